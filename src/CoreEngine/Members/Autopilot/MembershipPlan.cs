using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Autopilot;

/// <summary>Decides which replicas to add, replace or retire, from the members and the running replicas' intents.
/// </summary>
/// <remarks>Pure. Absence alone changes nothing.</remarks>
internal sealed class MembershipPlan
{
    /// <summary>A replica that returns empty more often than this in a day has no persistent volume.</summary>
    internal const int ReturnsMax = 3;

    /// <summary>Two machines with one ID take each other's connection, which this gives time to show.</summary>
    private const long AloneNs = 1_000_000_000;

    private readonly uint[] _voters;
    private readonly uint[] _lost;
    private readonly Intent[] _intact;
    private readonly Configuration? _grid;
    private readonly bool _hasLeader;

    /// <param name="members">The rows of all groups that span the cluster.</param>
    /// <param name="grid">The configuration of one of those groups that has grid quorums, if any.</param>
    /// <param name="hasLeader">That group has one, which may still commit although no other could be elected.</param>
    internal MembershipPlan(
        ConfigurationMember[] members, Intent[] running, long nowNs, Configuration? grid = null, bool hasLeader = false)
    {
        _grid = grid;
        _hasLeader = hasLeader;
        _voters = [.. members.Where(static row => row.IsVoter).Select(static row => row.Replica).Distinct()];
        _lost = [.. _voters.Intersect(running.Where(it => it.Asks && !IsVoter(it)).Select(static it => it.Replica))];
        _intact = Array.FindAll(running, it => _voters.Except(_lost).Contains(it.Replica));
        foreach (Intent intent in _voters is [] ? [] : running)
        {
            ConfigurationMember[] rows = Array.FindAll(members, row => row.Replica == intent.Replica);
            if (intent.Replica > intent.Replicas)
            {
                PlanRetirement(intent.Replica, intent.Replicas, isMember: rows is not []);
            }
            else if ((intent.Asks || IsPartlyReplaced(intent, rows)) && nowNs - intent.AloneSinceNs >= AloneNs)
            {
                PlanAddition(intent, isBegun: rows.Any(row => row.Incarnation == intent.Incarnation));
            }
        }

        // A group that the application had dropped while the replica healed still lists its lost directory.
        bool IsPartlyReplaced(Intent intent, ConfigurationMember[] rows) =>
            IsVoter(intent) && rows.Any(row => row.Incarnation != 0 && row.Incarnation != intent.Incarnation);

        bool IsVoter(Intent intent) =>
            members.Any(row => row.IsVoter && (row.Replica, row.Incarnation) == (intent.Replica, intent.Incarnation));
    }

    /// <summary>The replicas to add, each in place of its earlier incarnation if it has one.</summary>
    internal List<uint> Add { get; } = [];

    internal List<uint> Retire { get; } = [];

    /// <summary>By replica, why it is not added or retired yet, with the remedy.</summary>
    internal Dictionary<uint, string> Obstacles { get; } = [];

    private uint[] IntactIds => Array.ConvertAll(_intact, static it => it.Replica);

    private string Quorum => _grid is null ? "majority" : "grid quorum";

    private bool IsMajority(int count) => 2 * count > _voters.Length;

    private bool IsQuorum(uint[] replicas) => _grid switch
    {
        null => IsMajority(replicas.Length),
        _ when _hasLeader => QuorumSystem.CanCommit(_grid, row => replicas.Contains(row.Replica)),
        _ => QuorumSystem.HasQuorum(_grid, row => replicas.Contains(row.Replica)),
    };

    private void PlanAddition(Intent intent, bool isBegun)
    {
        uint id = intent.Replica;
        if (!IsQuorum(IntactIds))
        {
            Obstacles[id] = DescribeMissingQuorum();
        }
        else if (intent.Returns.Length > ReturnsMax && !isBegun)
        {
            Obstacles[id] = $"replica {id} keeps coming back with an empty directory, and is no longer replaced. Give "
                + $"it a persistent volume and an ID of its own, then run 'coreengine admin replace {id} {id} ADDRESS'";
        }
        else
        {
            Add.Add(id);
        }
    }

    private void PlanRetirement(uint id, int replicas, bool isMember)
    {
        if (isMember && _voters.Count(voter => voter <= replicas) < replicas)
        {
            Obstacles[id] = $"replica {id} is retired once replicas 1 to {replicas} are all voters. Start the others";
        }
        else if (isMember && IsMajority(_intact.Count(it => it.Replicas < id)))
        {
            Retire.Add(id);
        }
        else if (isMember)
        {
            Obstacles[id] = $"replica {id} is retired once a majority of the members runs with the lower Replicas";
        }
    }

    private string DescribeMissingQuorum() => IsQuorum([.. _voters.Except(_lost)])
        ? $"no replica is added until a {Quorum} of the members runs with Replicas set. Start replica "
            + string.Join(", ", _voters.Except(_lost).Except(IntactIds))
        : $"no {Quorum} is left, because replica {string.Join(", ", _lost)} came back empty. Mount the volumes again "
            + "if you can. Otherwise run 'coreengine admin force-recover --accept-data-loss' at the most up-to-date "
            + $"of replica {string.Join(", ", _voters.Except(_lost))}, which loses the writes that it lacks, or "
            + "restore a backup";
}
