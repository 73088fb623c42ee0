using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>This replica's uncommitted batches and the proposals in them.</summary>
/// <remarks>
/// A batch is recognized by its bytes in a committed block. No message from a peer alone completes a proposal.
/// To take a command back, an empty batch replaces all open ones. When it commits, those that have not committed never
/// will, and they are signed again without the command.
/// </remarks>
internal sealed class OwnBatches(EngineLoop loop, GroupRuntime group)
{
    /// <summary>Each batch costs every replica a signature check, so further small ones wait and merge.</summary>
    private const int SmallBatchesMax = 3;
    private const int LargeQueueBytes = 128 * 1024;
    private const int LimitBytesMin = 384 * 1024;

    private readonly List<OwnBatch> _open = [];
    private readonly Stack<OwnBatch> _free = new();

    /// <summary>How many of the open batches the current core has accepted.</summary>
    private int _submitted;
    private long _latencyNs;

    /// <summary>No batch of any member is known to have committed.</summary>
    private bool _isGroupNew = group.Suffix.LastIndex == 0;

    /// <summary>What can commit in a quarter of the timeout, at the rate that the last batch showed.</summary>
    private double _limitBytes = LimitBytesMin;

    /// <summary>The pending withdrawal and the sequence of its empty batch. Nothing is submitted meanwhile.</summary>
    private (Blockade Cause, ulong Sequence)? _withdrawal;

    /// <summary>The number of the newest batch. Numbers start at 1 in each process.</summary>
    internal ulong LastCreated { get; private set; }

    internal ulong LastCommitted { get; private set; }

    internal bool IsEmpty => _open.Count == 0;

    /// <summary>The signed batches that can be withdrawn: none while a withdrawal is pending.</summary>
    internal ReadOnlySpan<OwnBatch> Withdrawable =>
        _withdrawal is null ? CollectionsMarshal.AsSpan(_open)[.._submitted] : [];

    internal OwnBatch? OldestAwaited => _open.Find(static batch => batch.Waiters.Count > 0);

    /// <summary>How long a proposal may wait for a batch and still commit within its timeout.</summary>
    internal long PatienceNs => AdmissionWindow.PatienceFor(
        loop.Shard.ProposalTimeoutNs,
        _open.Count == 0 ? 0 : long.Max(_latencyNs, loop.Shard.Now - _open[0].CreatedNs),
        group.Queue.Bytes,
        OpenBytes);

    /// <summary>On a full link the rest stays in the queue, where it can still be refused.</summary>
    internal bool HasCapacity => OpenBytes < double.Min(_limitBytes, ReserveBytes)
        && (_open.Count < SmallBatchesMax || (_submitted == _open.Count && group.Queue.Bytes >= LargeQueueBytes));

    /// <summary>One more batch is allowed for reads and approvals, so that writes cannot starve them.</summary>
    internal bool HasControlCapacity => _open.Count <= SmallBatchesMax || _submitted == _open.Count;

    /// <summary>This replica's share of what a full log can still take, whatever the size of its segments.</summary>
    private long ReserveBytes => loop.Shard.Log.IsFull
        ? loop.Shard.Log.SegmentBytes / (3 * int.Max(1, group.Configuration.Members.Length))
        : long.MaxValue;

    private int OpenBytes
    {
        get
        {
            int bytes = 0;
            foreach (OwnBatch batch in _open)
            {
                bytes += batch.Body.Length;
            }

            return bytes;
        }
    }

    /// <param name="proposals">A part of the proposal queue, or empty.</param>
    internal void Add(ReadOnlySpan<byte> proposals, ReadOnlySpan<byte> approval)
    {
        OwnBatch batch = _free.TryPop(out OwnBatch? free) ? free : new OwnBatch();
        (batch.Number, batch.Deadline, batch.CreatedNs) = (++LastCreated, group.Proposals.HeadDeadline, loop.Shard.Now);
        batch.SinceNs = group.Proposals.HeadSinceNs;
        batch.Body.Clear();
        ulong flag = _isGroupNew ? CommandBatch.NewHistoryFlag : 0;
        CommandBatch.WriteHeader(batch.Body, group.Context.BootId, batch.Number | flag, approval);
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

            if (!hasIdentity || group.Proposals.Dequeue(proposal) is null)
            {
                group.Proposals.Order?.Pass();
            }

            CommandBatch.WriteCommand(batch.Body, proposal.Kind, proposal.Payload);
            batch.Waiters.Add((correlation, hasIdentity));
        }

        batch.Commands = batch.Waiters.Count;
        loop.Shard.Counters.Proposals += batch.Waiters.Count;
        _open.Add(batch);
        batch.Backlog = OpenBytes;
    }

    internal void SubmitTo(HotStuffCore core)
    {
        while (_withdrawal is null && _submitted < _open.Count
            && core.TrySubmit(_open[_submitted].Body.Written, out ulong sequence))
        {
            _open[_submitted++].Signed(sequence);
        }
    }

    /// <summary>The open batch that the current core has signed with a sequence, or null.</summary>
    internal OwnBatch? Find(ulong sequence) =>
        _open.FindIndex(0, _submitted, batch => batch.Sequence == sequence) is >= 0 and var i ? _open[i] : null;

    internal bool TryWithdraw(HotStuffCore core, Blockade cause)
    {
        var empty = new ByteBuffer();
        CommandBatch.WriteHeader(empty, group.Context.BootId, number: 0, approval: default);
        _withdrawal = core.TryReplaceOpen(empty.Written, out ulong sequence) ? (cause, sequence) : null;
        return _withdrawal is not null;
    }

    /// <summary>Batches signed for an epoch that has ended can never commit, so they are signed again.</summary>
    internal void EpochEnded() => SignAgain();

    /// <summary>If the batch is one of these, hands its proposals to the applier.</summary>
    internal void Committed(BatchRange range, ReadOnlySpan<byte> body, ulong index, ulong term)
    {
        _isGroupNew = false;
        if (range.Origin == loop.Shard.Replica && range.Sequence == _withdrawal?.Sequence)
        {
            SignAgain();
        }

        for (int i = 0; range.Origin == loop.Shard.Replica && i < _submitted; i++)
        {
            if (body.SequenceEqual(_open[i].Body.Written))
            {
                (LastCommitted, _latencyNs) = (_open[i].Number, loop.Shard.Now - _open[i].CreatedNs);
                double quarters = loop.Shard.ProposalTimeoutNs / (4.0 * (_latencyNs + 1));
                _limitBytes = double.Max(LimitBytesMin, _open[i].Backlog * quarters);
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
    internal void Abandon()
    {
        RemoveOldest(_open.Count);
        _withdrawal = null;
    }

    /// <summary>Call only when no signed batch can commit any more.</summary>
    private void SignAgain()
    {
        Expire();
        if (_withdrawal is { Cause: var cause })
        {
            for (int i = 0; i < _submitted; i++)
            {
                _open[i].RemoveBlocked(cause, group);
            }
        }

        (_submitted, _withdrawal) = (0, null);
    }

    private void AwaitApply(OwnBatch batch, ulong index, ulong term)
    {
        foreach ((ulong correlation, bool hasIdentity) in batch.Waiters)
        {
            if (!hasIdentity)
            {
                group.Pending.Add(index, term, correlation, batch.Deadline);
            }
            else if (group.Slots.Find(correlation) is { Stage: ProposalStage.Queued } source)
            {
                loop.Proposals.Leave(source, ProposalStage.InLog, batch.Deadline);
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

    private void CompleteAsUnknown(OwnBatch batch)
    {
        foreach ((ulong correlation, _) in batch.Waiters)
        {
            group.Proposals.Decide(correlation, Receipts.Unknown(), default);
        }

        batch.Waiters.Clear();
    }
}
