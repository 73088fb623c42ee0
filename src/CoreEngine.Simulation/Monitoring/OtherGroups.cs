using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Recovery;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks the groups other than the fully monitored one: all replicas apply each command once and at the same index,
/// and acknowledged commands are at the index in their receipts.
/// </summary>
internal sealed class OtherGroups(World world)
{
    /// <summary>The ID of each replica's local, unreplicated group, if enabled.</summary>
    internal const uint Local = 1_000;

    /// <summary>See <see cref="WorldOptions.NeglectsGroup"/>.</summary>
    internal const uint Neglected = 4;

    private readonly Dictionary<(uint Group, uint Replica), CommittedHistory> _histories = [];

    /// <summary>Opens the groups at a starting replica.</summary>
    internal static IEnumerable<(GroupRuntime Group, JournalMachine Machine)> Open(
        World world, EngineLoop loop, GroupRecovery recovery, GroupOptions options, GroupMembership membership)
    {
        for (uint id = 2; id <= world.Options.Groups; id++)
        {
            if (id != Neglected || !world.Options.NeglectsGroup || world[loop.Shard.Replica].BootId % 2 == 1)
            {
                yield return OpenOne(world, loop, recovery, options with { Group = id }, membership);
            }
        }

        if (world.Options.HasLocalGroups)
        {
            yield return OpenOne(world, loop, recovery, options with { Group = Local, IsLocal = true }, membership);
        }
    }

    private static (GroupRuntime Group, JournalMachine Machine) OpenOne(
        World world, EngineLoop loop, GroupRecovery recovery, GroupOptions options, GroupMembership membership)
    {
        var machine = new JournalMachine { HasNoSnapshots = options.Group == Neglected && world.Options.NeglectsGroup };
        GroupRuntime other = GroupOpening.Create(
            loop,
            recovery.Find(options.Group),
            new GroupRequest($"other-{options.Group}", machine, options),
            membership);
        loop.Add(other);
        return (other, machine);
    }

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        foreach ((GroupRuntime group, JournalMachine machine) in replica.Others)
        {
            if (machine.Compared < machine.Count)
            {
                Compare(replica, group, machine);
            }
        }
    }

    /// <summary>Awaits a proposal to one of these groups and checks its receipt.</summary>
    internal async Task<Receipt> Watch(
        SimulatedReplica proposer, GroupRuntime group, ulong value, ValueTask<Receipt> pending)
    {
        Receipt receipt = await pending.ConfigureAwait(false);
        Answered(proposer, group, value, receipt);
        return receipt;
    }

    private void Answered(SimulatedReplica proposer, GroupRuntime group, ulong value, in Receipt receipt)
    {
        if (receipt.Outcome == Outcome.Committed)
        {
            // It may have been applied during the current turn.
            foreach (SimulatedReplica replica in world.Replicas)
            {
                Observe(replica);
            }

            bool stands = HistoryOf(proposer, group).Indexes.TryGetValue(value, out ulong index)
                && index == receipt.Coordinate.Index;
            world.Check(
                Monitor.AcknowledgedStays,
                stands,
                $"group {group.Id}: value {value} was acknowledged at {receipt.Coordinate.Index} and is at "
                + $"{index}");
        }
    }

    private void Compare(SimulatedReplica replica, GroupRuntime group, JournalMachine machine)
    {
        CommittedHistory history = HistoryOf(replica, group);
        for (int seen = machine.Compared; seen < machine.Count; seen++)
        {
            (ulong index, ulong value) = machine.Entries[seen];
            if (seen == history.Entries.Count)
            {
                history.Entries.Add((index, value));
                world.Check(
                    Monitor.Once,
                    history.Indexes.TryAdd(value, index),
                    $"group {group.Id}: value {value} is applied twice");
            }

            world.Check(
                Monitor.StateMachineSafety,
                history.Entries[seen] == (index, value),
                $"group {group.Id}: replica {replica.Id} has {value} at {index}, others differ");
        }

        machine.Compared = machine.Count;
    }

    /// <summary>A group's history. A local group has a separate one for each replica.</summary>
    private CommittedHistory HistoryOf(SimulatedReplica replica, GroupRuntime group)
    {
        (uint Group, uint Replica) key = (group.Id, group.Options.IsLocal ? replica.Id : 0);
        return _histories.GetOrAddNew(key);
    }

    private sealed class CommittedHistory
    {
        internal List<(ulong Index, ulong Value)> Entries { get; } = [];

        internal Dictionary<ulong, ulong> Indexes { get; } = [];
    }
}
