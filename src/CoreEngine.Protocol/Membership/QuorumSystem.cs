using System;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>
/// Decides whether members form a quorum: by weight of the whole membership or by zones, and in both halves of a
/// joint configuration (Raft thesis, 4.3).
/// </summary>
/// <remarks>Immutable. Bit i of a mask is the member at index i. Learners have an index but no weight.</remarks>
internal sealed class QuorumSystem
{
    private readonly Configuration _configuration;
    private readonly VoterSet _incoming;
    private readonly VoterSet? _outgoing;

    /// <param name="voters">The distinct IDs of equal voters, in any order.</param>
    internal QuorumSystem(ReadOnlySpan<uint> voters)
        : this(Configuration.OfVoters(voters))
    {
    }

    internal QuorumSystem(Configuration configuration)
    {
        _configuration = configuration;
        _incoming = IncomingOf(configuration);
        _outgoing = configuration.IsJoint ? OutgoingOf(configuration) : null;
    }

    /// <summary>The number of members, including outgoing voters and learners.</summary>
    internal int Count => _configuration.Members.Length;

    /// <summary>The mask of members that vote in either half.</summary>
    internal ulong Voters => _incoming.Voters | (_outgoing?.Voters ?? 0);

    internal int VoterCount => BitOperations.PopCount(Voters);

    /// <summary>The weight needed to commit in the incoming half.</summary>
    internal int Majority => (int)_incoming.CommitSize;

    /// <summary>The replica ID at a member index, voter or not.</summary>
    internal uint ReplicaAt(int member) => _configuration.Members[member].Replica;

    /// <summary>Whether the member votes in either half. False for index -1.</summary>
    internal bool IsVoter(int member) => member >= 0 && ((Voters >> member) & 1) != 0;

    /// <summary>The replica's member index; -1 for a non-member.</summary>
    internal int IndexOf(uint replica) => _configuration.IndexOf(replica);

    /// <summary>Whether the mask contains only members, and enough weight to commit or confirm a read.</summary>
    internal bool IsQuorum(ulong bitmap) =>
        HasMembersOnly(bitmap)
        && _incoming.WeightOf(bitmap) >= _incoming.CommitSize
        && (_outgoing is null || _outgoing.WeightOf(bitmap) >= _outgoing.CommitSize);

    /// <summary>Whether the mask contains only members, and enough weight to elect a leader.</summary>
    internal bool IsElectionQuorum(ulong bitmap) =>
        HasMembersOnly(bitmap)
        && _incoming.WeightOf(bitmap) >= _incoming.ElectionSize
        && (_outgoing is null || _outgoing.WeightOf(bitmap) >= _outgoing.ElectionSize);

    /// <summary>The highest value that a commit quorum has reached; 0 if there is none.</summary>
    /// <param name="values">By member index. Values missing at the end count as zero.</param>
    internal ulong Reached(ReadOnlySpan<ulong> values)
    {
        ulong reached = _incoming.Reached(values);
        return _outgoing is null ? reached : ulong.Min(reached, _outgoing.Reached(values));
    }

    /// <inheritdoc cref="VoterSet.ToleranceOf"/>
    internal int ToleranceOf(Func<ConfigurationMember, bool> isRunning)
    {
        ulong running = MaskOf(_configuration, isRunning);
        return int.Min(_incoming.ToleranceOf(running), _outgoing?.ToleranceOf(running) ?? int.MaxValue);
    }

    /// <summary>Whether the running members can both commit and elect a leader. Allocates.</summary>
    internal static bool HasQuorum(Configuration configuration, Func<ConfigurationMember, bool> isRunning) =>
        new QuorumSystem(configuration).ToleranceOf(isRunning) >= 0;

    /// <summary>Whether the running members can commit under a leader that they have. Allocates.</summary>
    internal static bool CanCommit(Configuration configuration, Func<ConfigurationMember, bool> isRunning) =>
        new QuorumSystem(configuration).IsQuorum(MaskOf(configuration, isRunning));

    /// <summary>Adds the configuration's grid, if it has one, to a contract.</summary>
    internal static Contract InForce(Contract contract, Configuration configuration)
    {
        if (configuration.GridFailures is null)
        {
            return contract;
        }

        VoterSet grid = IncomingOf(configuration);
        return contract with { Quorum = QuorumRule.Grid, Zones = (grid.Total, grid.CommitSize, grid.ElectionSize) };
    }

    /// <summary>The voters that remain after a joint configuration ends.</summary>
    internal static VoterSet IncomingOf(Configuration configuration)
    {
        Span<uint> weights = stackalloc uint[Limits.ReplicasMax];
        weights = weights[..configuration.Members.Length];
        for (int i = 0; i < weights.Length; i++)
        {
            weights[i] = configuration.Members[i].IsVoter ? configuration.Members[i].Weight : 0;
        }

        return configuration.GridFailures is { } failures
            ? new VoterSet(weights, ZonesOf(configuration, static row => row.Zone), failures)
            : new VoterSet(weights, configuration.ElectionSize, configuration.CommitSize);
    }

    /// <summary>Whether the old and new quorums intersect, so that the joint configuration can be skipped.</summary>
    internal static bool IsOneStep(Configuration joint) =>
        !joint.IsJoint || QuorumCheck.IntersectAcross(OutgoingOf(joint), IncomingOf(joint));

    private static VoterSet OutgoingOf(Configuration configuration)
    {
        Span<uint> weights = stackalloc uint[Limits.ReplicasMax];
        weights = weights[..configuration.Members.Length];
        for (int i = 0; i < weights.Length; i++)
        {
            ConfigurationMember member = configuration.Members[i];
            weights[i] = member.IsOutgoingVoter ? member.OutgoingWeight : 0;
        }

        return configuration.OutgoingGridFailures is { } failures
            ? new VoterSet(weights, ZonesOf(configuration, static row => row.OutgoingZone), failures)
            : new VoterSet(weights, configuration.OutgoingElectionSize, configuration.OutgoingCommitSize);
    }

    private static string?[] ZonesOf(Configuration configuration, Converter<ConfigurationMember, string?> zoneOf) =>
        Array.ConvertAll(configuration.Members.ToArray(), zoneOf);

    private bool HasMembersOnly(ulong bitmap) => Count == 64 || (bitmap >> Count) == 0;

    internal static ulong MaskOf(Configuration configuration, Func<ConfigurationMember, bool> isRunning)
    {
        ulong running = 0;
        for (int i = 0; i < configuration.Members.Length; i++)
        {
            running |= isRunning(configuration.Members[i]) ? 1UL << i : 0;
        }

        return running;
    }
}
