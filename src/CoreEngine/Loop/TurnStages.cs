using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Threading;

namespace CoreEngine.Loop;

/// <summary>Takes the active groups through the stages of a turn. Shard's thread only.</summary>
/// <remarks>A few groups pass each stage together. Hundreds would evict each other from the processor's caches between
/// the stages, so they go through all stages in slices.</remarks>
internal sealed class TurnStages(EngineLoop loop)
{
    /// <summary>Frames and writes leave after this many slices, so that peers and disk need not wait for all.</summary>
    private const int SlicesPerFlush = 16;

    private readonly int _sliceGroups = int.Max(1, loop.Shard.Options.CrowdedGroups / 4);
    private readonly HeldFrames _held = new();
    private readonly List<GroupRuntime> _slice = [];
    private readonly List<GroupRuntime> _unfinished = [];

    /// <summary>The number of log writes started so far.</summary>
    internal long Submissions { get; private set; }

    /// <summary>More groups are awake than fit into the processor's caches.</summary>
    internal bool AreMany => loop.Schedule.Awake >= loop.Shard.Options.CrowdedGroups;

    /// <summary>Keeps a frame until its group's part of the turn begins. False if it must be delivered now.</summary>
    internal bool TryHold(GroupRuntime group, in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (!AreMany || group.Schedule.BegunTurn == loop.Shard.Counters.Turns || !_held.TryHold(group, header, body))
        {
            return false;
        }

        _ = loop.Schedule.Activate(group);
        return true;
    }

    /// <summary>Runs whole turns for all but the last slice of the groups, and begins the turn of those that are left.
    /// </summary>
    internal bool RunSlices(List<GroupRuntime> groups)
    {
        bool any = false;
        int sliced = AreMany && groups.Count > 0 ? (groups.Count - 1) / _sliceGroups * _sliceGroups : 0;
        for (int done = 0; done < sliced; done += _sliceGroups)
        {
            _slice.AddRange(CollectionsMarshal.AsSpan(groups).Slice(done, _sliceGroups));
            PrefetchGroups(_slice);
            any |= Begin(_slice) | Decide(_slice);
            any |= (done + _sliceGroups) % (SlicesPerFlush * _sliceGroups) == 0 ? Write(_slice) : Stage(_slice);
            any |= Complete(_slice);
            foreach (GroupRuntime group in _slice)
            {
                // Its messages are sent. Without a new tick, a later read could join a round that has already left.
                group.Schedule.BegunTurn = 0;
            }

            loop.Schedule.EndTurn(loop, _slice);
            _unfinished.AddRange(_slice);
            _slice.Clear();
        }

        groups.RemoveRange(0, sliced);
        groups.AddRange(_unfinished);
        _unfinished.Clear();
        any |= Begin(groups);
        _held.Clear();
        return any;
    }

    internal bool Begin(List<GroupRuntime> groups)
    {
        bool any = false;
        for (int i = 0; i < groups.Count; i++)
        {
            any |= Begin(groups[i]);
        }

        return any;
    }

    /// <summary>A group's part of the turn begins: the core gets the time, completed writes and held frames.</summary>
    internal bool Begin(GroupRuntime group)
    {
        if (group.Schedule.BegunTurn == loop.Shard.Counters.Turns && group.Context.HasOutputs)
        {
            return false;
        }

        group.Schedule.BegunTurn = loop.Shard.Counters.Turns;
        loop.Schedule.LendOutputs(group);
        bool any = group.Fault is null && Tick(group);
        while (_held.TryTake(group, out FrameHeader header, out ReadOnlySpan<byte> body))
        {
            Ingress.Deliver(loop, group, header, body);
        }

        return any;
    }

    internal bool Decide(List<GroupRuntime> groups)
    {
        bool any = false;
        for (int i = 0; i < groups.Count; i++)
        {
            any |= Decide(groups[i]);
        }

        return any;
    }

    /// <summary>Sends frames before it starts the write, because the followers' round trip takes longer.</summary>
    internal bool Write(List<GroupRuntime> groups) => Send(groups) | Submit(groups);

    internal bool Complete(List<GroupRuntime> groups)
    {
        bool any = false;
        for (int i = 0; i < groups.Count; i++)
        {
            any |= Complete(groups[i]);
        }

        return any;
    }

    /// <summary>Prefetches the groups' state. Each pass follows references that the one before has fetched.</summary>
    private void PrefetchGroups(List<GroupRuntime> groups)
    {
        const int SuffixBytes = 512;
        const int OptionsBytes = 256;
        const int AdmissionBytes = 160;
        foreach (GroupRuntime group in groups)
        {
            Prefetch.Between(group, group.Inbox);
        }

        foreach (GroupRuntime group in groups)
        {
            Prefetch.Between(group.Core, group);
            Prefetch.Object(group.Suffix, SuffixBytes);
            Prefetch.Object(group.Options, OptionsBytes);
            Prefetch.Object(group.Machine, 1);
        }

        foreach (GroupRuntime group in groups)
        {
            group.Queue.PrefetchRing();
            group.Backlog.PrefetchItems();
            Prefetch.Object(group.Proposals.Window, AdmissionBytes);
            Prefetch.Object(group.Proposals.Age, AdmissionBytes);
            group.Driver.PrefetchState();
            Prefetch.Object(group.Options.Snapshots, 1);
        }

        // Reads in a short loop overlap, whereas in the stages each would wait for the one before.
        ulong read = 0;
        foreach (GroupRuntime group in groups)
        {
            if (group.Schedule.FirstFrame != 0 || group.IsLeader)
            {
                group.Pending.PrefetchHead();
                read ^= (uint)group.Suffix.Prefetch() ^ loop.Shard.Log.Index.NewestPointOf(group.Id);
            }
        }

        Prefetch.Keep(read);
    }

    private bool Tick(GroupRuntime group)
    {
        group.Driver.BeginTurn();
        group.Core.Tick(loop.Shard.Now, loop.Shard.ConfirmedClock.NowNs, group.Outputs);
        group.Core.ReportSpace(!loop.Shard.IsLogFull);
        GroupCredits.Assign(loop, group);
        bool any = Persister.Release(loop, group);
        return group.Log.FinishLoaded() || any;
    }

    private bool Decide(GroupRuntime group)
    {
        if (group.Fault is not null)
        {
            loop.Drain(group);
            return false;
        }

        bool any = group.Driver.Step();
        foreach (IGroupStage stage in group.Stages.All)
        {
            any |= stage.BeforeProposals();
        }

        any |= !group.Applier.IsStalled && group.Reads.Drain();
        group.Reads.RequestHeld();
        any |= group.Driver.ServeRequests();
        any |= loop.Work.TakeProposals(group);
        return any;
    }

    /// <summary>Like <see cref="Write"/>, but makes no system call unless the log's batch is full.</summary>
    private bool Stage(List<GroupRuntime> groups)
    {
        bool any = Send(groups);
        _ = TryStageShardRecords() && Persister.StageAll(loop, groups);
        return groups.Exists(static group => !group.Backlog.IsEmpty) ? Submit(groups) | any : any;
    }

    private bool Send(List<GroupRuntime> groups)
    {
        bool any = false;
        foreach (GroupRuntime group in groups)
        {
            any |= group.Fault is null && group.Driver.Flush();
            if (group.Fault is null)
            {
                Persister.Collect(group);
                any |= Egress.Send(loop.Shard, group);
                group.Log.StartLoads();
            }
        }

        return any;
    }

    /// <summary>False if the batch is full. The groups must then wait, because their records depend on these.</summary>
    private bool TryStageShardRecords() =>
        loop.StateLosses.TryStage(loop.Shard.Log) && loop.Peers.TryStage(loop.Shard.Log);

    private bool Submit(List<GroupRuntime> groups)
    {
        if (loop.Shard.FlushNeeded)
        {
            loop.Shard.FlushNeeded = false;
            loop.Shard.Transport.Flush();
        }

        bool any = false;
        bool more = true;
        loop.Shard.Log.InFlightCredit = loop.Schedule.Awake > 1 ? GroupCredits.WritesShared : int.MaxValue;
        while (more && loop.Shard.Log.Fault is null)
        {
            more = !TryStageShardRecords() || Persister.StageAll(loop, groups);
            if (!loop.Shard.Log.TrySubmit())
            {
                break;
            }

            // Submit now, so that the disk works while entries are applied.
            loop.Shard.Ring.Submit();
            Submissions++;
            loop.Latencies?.Submitted(loop.Shard.Log.StagedEnd, loop.Shard.Now);
            any = true;
        }

        return any;
    }

    private bool Complete(GroupRuntime group)
    {
        if (group.Fault is not null)
        {
            return false;
        }

        if (group.Outputs.CommitProof.IsValid)
        {
            group.CommitProof = group.Outputs.CommitProof;
        }

        loop.Latencies?.Completed(group, loop.Shard.Now);
        group.Reads.ReceiveResults();
        group.Driver.EndTurn();
        group.Outputs.Clear();
        foreach (IGroupStage stage in group.Stages.All)
        {
            stage.BeforeApply();
        }

        bool any = group.Applier.Step();
        group.Proposals.Window?.Update(group.IsLeader);
        foreach (IGroupStage stage in group.Stages.All)
        {
            any |= group.Fault is null && stage.AfterApply();
        }

        any |= group.Snapshots.Step();
        foreach (IGroupStage stage in group.Stages.All)
        {
            stage.EndTurn();
        }

        group.Publish();
        return any;
    }
}
