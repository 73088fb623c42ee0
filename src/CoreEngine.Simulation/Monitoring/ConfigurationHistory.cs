using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks the group's configurations: one per entry, one committed per epoch, quorums that intersect the previous
/// one's, and no change during a joint one. Other monitors look up a certificate's configuration here.
/// </summary>
/// <remarks>
/// A certificate names an epoch, an index that uncommitted configurations of different terms may share. It means the
/// one in the log of the leader that made it, which does not change within that leader's term.
/// </remarks>
internal sealed class ConfigurationHistory(World world)
{
    /// <summary>Keyed by the index and term of its entry. The initial one has no entry and uses term 0.</summary>
    private readonly Dictionary<(ulong Epoch, ulong Term), Configuration> _known = [];

    /// <summary>By a leader's term and the epoch in its log.</summary>
    private readonly Dictionary<(ulong Term, ulong Epoch), Configuration> _ofLeaders = [];

    private readonly SortedList<ulong, Configuration> _committed = [];
    private readonly Seen[] _seen = new Seen[world.Options.Replicas + 1];

    /// <summary>The newest committed configuration; <see cref="Configuration.None"/> before bootstrap.</summary>
    internal Configuration Newest => _committed.Count == 0 ? Configuration.None : _committed.Values[^1];

    /// <summary>Whether an epoch is committed. Its successor can replace it within one turn, before any replica reports
    /// it, so the committed entry at that index is checked too.</summary>
    internal bool IsCommitted(ulong epoch) =>
        _committed.ContainsKey(epoch) || _known.ContainsKey((epoch, world.Monitors.Prefix.TermAt(epoch)));

    /// <summary>The configuration of an epoch in the log of a term's leader; null if there is none.</summary>
    internal Configuration? Of(ulong term, ulong epoch)
    {
        // The certificate may be shown again after a restart has erased the last trace of its configuration.
        if (!_ofLeaders.TryGetValue((term, epoch), out Configuration? known)
            && (known = FindInMemory(term, epoch)) is not null)
        {
            _ofLeaders[(term, epoch)] = known;
        }

        return known;
    }

    private Configuration? FindInMemory(ulong term, ulong epoch)
    {
        Configuration? known = null;

        // The entry was appended in the current turn, which has not been observed yet. Its leader may have stepped down
        // in that turn, and even replaced the entry with its successor's.
        foreach (SimulatedReplica replica in world.Replicas)
        {
            bool leads = replica.IsRunning && replica.Core.Role == Role.Leader && replica.Core.Term == term;
            bool isOfTerm = replica.IsRunning && epoch <= replica.Core.LastIndex
                && epoch > replica.Core.Log.BaseIndex && replica.Core.Log.TermAt(epoch) == term;
            known ??= leads || isOfTerm ? replica.Core.Log.Configurations.Find(epoch) : null;
        }

        foreach (SimulatedReplica replica in world.Replicas)
        {
            Configuration? givenUp = replica.IsRunning ? replica.Core.Log.Configurations.LastTruncated : null;
            known ??= givenUp?.Epoch == epoch && replica.Core.Term > term ? givenUp : null;
        }

        return known;
    }

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        ConfigurationLog log = core.Log.Configurations;
        ulong leads = core.Role == Role.Leader ? core.Term : 0;
        bool isCommitted = log.Latest.Epoch <= core.CommitIndex;
        var now = new Seen(replica.BootId, log.Base, log.Latest, leads, isCommitted);
        if (now == _seen[replica.Id])
        {
            return;
        }

        bool isNew = !ReferenceEquals(_seen[replica.Id].Latest, log.Latest);
        _seen[replica.Id] = now;
        foreach (Configuration configuration in log.All)
        {
            if (configuration.Epoch != 0)
            {
                Note(replica, configuration, leads);
            }
        }

        if (isNew)
        {
            // Previously rejected peers may be admitted now, so the transports reconnect.
            world.Network.Redial(replica.Id);
            world.Monitors.Members.Adopted(replica, log.Latest);
        }
    }

    /// <summary>Every configuration that a replica may still use: the newest committed one, and later ones in the logs
    /// of replicas, running or not.</summary>
    internal List<Configuration> InPlay()
    {
        Configuration newest = Newest;
        List<Configuration> all = [newest.Epoch == 0 ? Plan() : newest];
        foreach (SimulatedReplica replica in world.Replicas)
        {
            if (replica.Disk.Faults.IsHarmed && !replica.IsRunning)
            {
                continue;
            }

            ConfigurationLog log = replica.IsRunning
                ? replica.Core.Log.Configurations
                : replica.ReadDisk().Suffix.Configurations;
            foreach (Configuration later in log.All)
            {
                if (later.Epoch > newest.Epoch && later.Epoch > Configuration.FirstEpoch)
                {
                    all.Add(later);
                }
            }
        }

        return all;
    }

    /// <summary>A bit mask, by member index, of the members whose incarnations satisfy a condition.</summary>
    internal ulong PlacesOf(Configuration configuration, Func<SimulatedReplica, ConfigurationMember, bool> holds)
    {
        ulong places = 0;
        for (int i = 0; i < configuration.Members.Length; i++)
        {
            ConfigurationMember member = configuration.Members[i];
            places |= holds(world[member.Replica], member) ? 1UL << i : 0;
        }

        return places;
    }

    /// <summary>The initial configuration, before bootstrap.</summary>
    private Configuration Plan()
    {
        IEnumerable<ConfigurationMember> rows = world.Replicas.Take(world.Options.Founders ?? world.Options.Replicas)
            .Select(static one => new ConfigurationMember { Replica = one.Id, Incarnation = one.Incarnation });
        return new Configuration(Configuration.FirstEpoch, [.. rows]);
    }

    private void Note(SimulatedReplica replica, Configuration configuration, ulong leads)
    {
        RaftState core = replica.Core;
        ulong epoch = configuration.Epoch;
        ulong term = TermOf(core, epoch);
        bool isFirst = epoch == Configuration.FirstEpoch;
        if ((isFirst || term != 0) && !_known.TryAdd((epoch, term), configuration))
        {
            CheckSame(replica, configuration, _known[(epoch, term)]);
        }

        if (leads != 0)
        {
            _ofLeaders[(leads, epoch)] = configuration;
        }

        if (isFirst || epoch <= core.CommitIndex)
        {
            Commit(replica, configuration);
        }
    }

    private ulong TermOf(RaftState core, ulong epoch) =>
        epoch == Configuration.FirstEpoch ? 0
        : epoch >= core.Log.BaseIndex && epoch <= core.Log.LastIndex ? core.Log.TermAt(epoch)
        : world.Monitors.Prefix.TermAt(epoch);

    private void Commit(SimulatedReplica replica, Configuration configuration)
    {
        Configuration before = Newest;
        if (!_committed.TryAdd(configuration.Epoch, configuration))
        {
            CheckSame(replica, configuration, _committed[configuration.Epoch]);
            return;
        }

        if (configuration.Epoch > before.Epoch && before.Epoch != 0)
        {
            CheckStep(before, configuration);
        }

        world.Monitors.Members.Committed(configuration);
    }

    private void CheckSame(SimulatedReplica replica, Configuration one, Configuration other)
    {
        bool isSame = ReferenceEquals(one, other)
            || ConfigurationBody.ToBytes(one).AsSpan().SequenceEqual(ConfigurationBody.ToBytes(other));
        world.Check(
            Monitor.OneConfiguration,
            isSame,
            $"replica {replica.Id} holds another configuration at epoch {one.Epoch} than was seen there");
    }

    /// <summary>Checks that consecutive configurations intersect, and that a joint one leads to its target.</summary>
    private void CheckStep(Configuration before, Configuration after)
    {
        if (after.ForcedEpoch != before.ForcedEpoch)
        {
            // Forced recovery: the operator has accepted data loss.
            return;
        }

        bool isEnd = !before.IsJoint || (!after.IsJoint && HasIncomingOf(before, after));
        world.Check(
            Monitor.NestedJoint,
            isEnd,
            $"joint configuration {before.Epoch} is followed by {after.Epoch}, not its end");
        world.Check(
            Monitor.ConfigurationsMeet,
            !Majorities.MayPart(before, after),
            $"configurations {before.Epoch} and {after.Epoch} have quorums without a common member");
    }

    private static bool HasIncomingOf(Configuration joint, Configuration after) =>
        after.Members.Length <= joint.Members.Length
        && after.GridFailures == joint.GridFailures
        && joint.Members.ToArray().All(member => after.Find(member.Replica) is { } row
            ? member.Kind != MemberKind.None && row.Kind == member.Kind && row.Weight == member.Weight
                && row.Zone == member.Zone
            : member.Kind == MemberKind.None);

    private readonly record struct Seen(
        int BootId, Configuration? Base, Configuration? Latest, ulong Leads, bool IsCommitted);
}
