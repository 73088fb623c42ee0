using System;
using System.Collections.Generic;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>This replica's uncommitted batches and the proposals in them.</summary>
/// <remarks>
/// A batch is recognized by its bytes in a committed block. No message from a peer can complete or refuse a proposal.
/// </remarks>
internal sealed class OwnBatches(EngineLoop loop, GroupRuntime group)
{
    /// <summary>Each batch costs every replica a signature check, so further small ones wait and merge.</summary>
    private const int SmallBatchesMax = 3;
    private const int LargeQueueBytes = 128 * 1024;

    private readonly List<Batch> _open = [];
    private readonly Stack<Batch> _free = new();

    /// <summary>How many of the open batches the current core has accepted.</summary>
    private int _submitted;

    /// <summary>The number of the newest batch. Numbers start at 1 in each process.</summary>
    internal ulong LastCreated { get; private set; }

    internal ulong LastCommitted { get; private set; }

    internal bool IsEmpty => _open.Count == 0;

    internal bool HasWaiters => _open.Exists(static batch => batch.Waiters.Count > 0);

    internal bool HasCapacity =>
        _open.Count < SmallBatchesMax || (_submitted == _open.Count && group.Queue.Bytes >= LargeQueueBytes);

    /// <summary>One more batch is allowed for reads and approvals, so that writes cannot starve them.</summary>
    internal bool HasControlCapacity => _open.Count <= SmallBatchesMax || _submitted == _open.Count;

    /// <param name="proposals">A part of the proposal queue, or empty.</param>
    internal void Add(ReadOnlySpan<byte> proposals, ReadOnlySpan<byte> approval)
    {
        Batch batch = _free.TryPop(out Batch? free) ? free : new Batch();
        (batch.Number, batch.Deadline) = (++LastCreated, loop.Shard.Now + loop.Shard.ProposalTimeoutNs);
        batch.Body.Clear();
        CommandBatch.WriteHeader(batch.Body, group.Context.BootId, batch.Number, approval);
        Func<ReadOnlySpan<byte>, bool>? validator = group.Options.Byzantine!.ValidateCommand;
        var reader = new ProposalReader(proposals);
        while (reader.TryRead(out Proposal proposal))
        {
            ulong correlation = proposal.Origin.Correlation;
            bool hasIdentity = proposal.Kind != EntryFlags.None;
            if (validator is not null && !CommandBatch.IsAccepted(validator, proposal.Kind, proposal.Payload))
            {
                group.Proposals.Decide(correlation, Receipts.Refused(new(RefusalCode.InvalidCommand)), default);
                continue;
            }

            _ = hasIdentity ? group.Proposals.Dequeue(proposal) : null;
            CommandBatch.WriteCommand(batch.Body, proposal.Kind, proposal.Payload);
            batch.Waiters.Add((correlation, hasIdentity));
        }

        loop.Shard.Counters.Proposals += batch.Waiters.Count;
        _open.Add(batch);
    }

    internal void SubmitTo(HotStuffCore core)
    {
        while (_submitted < _open.Count && core.TrySubmit(_open[_submitted].Body.Written, out _))
        {
            _submitted++;
        }
    }

    /// <summary>Batches signed for an epoch that has ended can never commit, so they are signed again.</summary>
    internal void EpochEnded() => _submitted = 0;

    /// <summary>If the batch is one of these, hands its proposals to the applier.</summary>
    internal void Committed(uint origin, ReadOnlySpan<byte> body, ulong index, ulong term)
    {
        for (int i = 0; origin == loop.Shard.Replica && i < _submitted; i++)
        {
            if (body.SequenceEqual(_open[i].Body.Written))
            {
                LastCommitted = _open[i].Number;
                AwaitApply(_open[i], index, term);
                RemoveOldest(i + 1);
                return;
            }
        }
    }

    /// <summary>Completes overdue proposals as Unknown. Their batches may still commit.</summary>
    internal void Expire()
    {
        for (int i = 0; i < _open.Count && _open[i].Deadline <= loop.Shard.Now; i++)
        {
            CompleteAsUnknown(_open[i]);
        }
    }

    /// <summary>Drops all batches when their outcome can no longer be observed.</summary>
    internal void Abandon() => RemoveOldest(_open.Count);

    private void AwaitApply(Batch batch, ulong index, ulong term)
    {
        foreach ((ulong correlation, bool hasIdentity) in batch.Waiters)
        {
            if (!hasIdentity)
            {
                group.Pending.Add(index, term, correlation, batch.Deadline);
            }
            else if (group.Slots.Find(correlation) is { Stage: ProposalStage.Queued } source)
            {
                loop.Proposals.Leave(source, ProposalStage.InLog);
                (source.Details.LastIndex, source.Details.LastTerm) = (index, term);
                group.Pending.Add(new PendingEntry(index, term, correlation));
            }

            index++;
        }

        loop.Proposals.Proposing.Add(group.Proposals);
        batch.Waiters.Clear();
    }

    private void RemoveOldest(int count)
    {
        for (int i = 0; i < count; i++)
        {
            CompleteAsUnknown(_open[i]);
            _free.Push(_open[i]);
        }

        _open.RemoveRange(0, count);
        _submitted = int.Max(0, _submitted - count);
    }

    private void CompleteAsUnknown(Batch batch)
    {
        foreach ((ulong correlation, _) in batch.Waiters)
        {
            group.Proposals.Decide(correlation, Receipts.Unknown(), default);
        }

        batch.Waiters.Clear();
    }

    private sealed class Batch
    {
        internal ByteBuffer Body { get; } = new();

        /// <summary>One for each command, or none after the deadline.</summary>
        internal List<(ulong Correlation, bool HasIdentity)> Waiters { get; } = [];

        internal ulong Number { get; set; }

        internal long Deadline { get; set; }
    }
}
