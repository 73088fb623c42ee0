using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol;

namespace CoreEngine.Proposals;

/// <summary>Makes one replica's proposals for a group take effect in their queue order, or not at all.</summary>
/// <remarks>
/// First attempts cannot overtake each other: a leader appends a frame only in the frame's term, and drops one that is
/// older than its last. Only a retry could. So a proposal is retried only if no later one may have taken effect, and
/// retries leave before the queue.
/// To make retries possible, nothing leaves on a new route while attempts on the old one are open. A route ends with
/// its term, its link, or its first failed attempt. How long this waits decides what is retried, but never the order.
/// Shard's thread only.
/// </remarks>
internal sealed class ProposalOrder(GroupProposals group, ulong term)
{
    /// <summary>Sorted when a route begins, the earliest last. Some may have timed out.</summary>
    private readonly List<Retry> _retries = [];

    /// <summary>The number of the last proposal that has left the queue.</summary>
    private ulong _last;

    /// <summary>The highest number that has taken effect, or may do so unseen. No lower one is retried.</summary>
    private ulong _passed;
    private ulong _route = 1;

    /// <summary>The undecided attempts on this route, and their term.</summary>
    private int _open;
    private ulong _term = term;

    /// <summary>When the route failed within its term; 0 while it works. Monotonic nanoseconds.</summary>
    private long _failedNs;
    private (uint Leader, long AtNs) _lastFrame;

    internal bool HasRetries => _retries.Count > 0;

    internal bool IsIdle => _open == 0 && !HasRetries;

    /// <summary>Until then, a leader that has handed over may still return the last frame.</summary>
    internal long ReturnsDueNs => _lastFrame.Leader == 0 ? 0
        : _lastFrame.AtNs + (2 * group.Shard.Paths.RoundTripNs(_lastFrame.Leader))
        + ShardContext.Nanoseconds(group.Shard.Options.Heartbeat);

    /// <summary>Records an attempt that leaves for the log or the leader.</summary>
    internal void Begin(ProposalSource source)
    {
        Invariant.Holds(source.Details.Route == 0);
        if (source.Stage == ProposalStage.Queued)
        {
            source.Details.Number = ++_last;
        }

        _passed = group.Context.Options.Protocol.KeepsProposals ? source.Details.Number : _passed;
        source.Details.Route = _route;
        _open++;
    }

    internal void FrameSent(uint leader) => _lastFrame = (leader, group.Shard.Now);

    /// <summary>Records that a proposal's attempt is over, if it has one.</summary>
    /// <returns>Whether the proposal could be retried in its order.</returns>
    internal bool End(ProposalSource source, bool mayTakeEffect)
    {
        ProposalDetails details = source.Details;
        bool isCurrent = details.Route == _route;
        details.Route = 0;
        _open -= isCurrent ? 1 : 0;
        Invariant.Holds(_open >= 0);
        _passed = isCurrent && mayTakeEffect ? ulong.Max(_passed, details.Number) : _passed;
        return isCurrent && details.Number >= _passed;
    }

    /// <summary>Any open attempt may take effect unseen, as after a snapshot was installed.</summary>
    internal void LoseTrack() => _passed = _open > 0 ? _last : _passed;

    /// <summary>A proposal has left without being tracked, so all before it are passed.</summary>
    internal void Pass() => _passed = ++_last;

    internal void FailRoute() => _failedNs = group.Shard.Now;

    /// <summary>Keeps a proposal for the next route, until its deadline.</summary>
    /// <param name="proposal">In the queue's layout.</param>
    /// <param name="refusal">Its outcome if a later one passes it.</param>
    internal void Add(ProposalSource source, byte[] proposal, Refusal refusal)
    {
        source.Stage = ProposalStage.Retrying;
        group.Tracker.Retrying.Add(source);
        _retries.Add(new(source.Details.Number, source.Correlation, proposal, refusal));
        _failedNs = _failedNs == 0 ? group.Shard.Now : _failedNs;
        group.Context.Control.Signal();
        group.Shard.TurnAgain = true;
    }

    /// <summary>Whether proposals may leave now. Begins a new route if the old one is over.</summary>
    internal bool TryOpen(in CoreStatus status)
    {
        // HotStuff passes every earlier proposal with each new one, so there is nothing to wait for.
        if ((_failedNs == 0 && status.Term == _term) || group.Context.Options.Protocol.KeepsProposals)
        {
            return true;
        }

        if (_open > 0)
        {
            bool isFenced = LostProposals.HasAppliedLaterTerm(group.Context, _term);
            if (!HasWaited(status, isFenced))
            {
                return false;
            }

            CloseAttempts(isFenced);
        }

        (_route, _open, _term, _failedNs, _lastFrame) = (_route + 1, 0, status.Term, 0, default);
        _retries.Sort(static (x, y) => y.Number.CompareTo(x.Number));
        RefuseBelow(_passed, null);
        return true;
    }

    /// <summary>Copies the earliest retries that share a deadline. Empty if none is left.</summary>
    internal Span<byte> PeekRetries(int bytesMax, out long deadline)
    {
        DropSent();
        deadline = HasRetries ? Waiting(_retries[^1])!.Details.Deadline : 0;
        (int first, int bytes) = (_retries.Count, 0);
        while (first > 0 && Waiting(_retries[first - 1])?.Details.Deadline == deadline
            && (bytes == 0 || bytes + _retries[first - 1].Proposal.Length <= bytesMax))
        {
            bytes += _retries[--first].Proposal.Length;
        }

        byte[] batch = new byte[bytes];
        for (int i = first; i < _retries.Count; i++)
        {
            bytes -= _retries[i].Proposal.Length;
            _retries[i].Proposal.CopyTo(batch, bytes);
        }

        return batch;
    }

    /// <summary>Forgets the earliest retries, as far as they have left or timed out.</summary>
    internal void DropSent()
    {
        while (HasRetries && Waiting(_retries[^1]) is null)
        {
            _retries.RemoveAt(_retries.Count - 1);
        }
    }

    internal void RefuseRetries(Refusal refusal) => RefuseBelow(ulong.MaxValue, refusal);

    private bool HasWaited(in CoreStatus status, bool isFenced)
    {
        if (status.Term != _term)
        {
            return isFenced && group.Shard.Now >= ReturnsDueNs;
        }

        // An answer may have been lost, and the queue must not wait for that attempt's timeout. Nor does it wait for
        // attempts that were passed, which cannot be retried anyway.
        _failedNs = status.Leader == 0 ? group.Shard.Now : _failedNs;
        return _passed == _last || group.Shard.Now - _failedNs >= group.Context.LeaderlessTimeoutNs;
    }

    /// <param name="isFenced">The open attempts are lost for certain. Otherwise they may still take effect.</param>
    private void CloseAttempts(bool isFenced)
    {
        ProposalSource? next = group.Tracker.Undecided.First;
        for (int left = _open; left > 0 && next is { } source;)
        {
            next = source.Details.Later;
            if (source.Owner != group.Slots || source.Details.Route != _route)
            {
                continue;
            }

            left--;
            if (!isFenced)
            {
                _passed = ulong.Max(_passed, source.Details.Number);
            }
            else if (source.Retry is not null)
            {
                SessionRetry.Lost(group, source);
            }
        }
    }

    private void RefuseBelow(ulong number, Refusal? refusal)
    {
        while (HasRetries && _retries[^1] is var retry && retry.Number < number)
        {
            _retries.RemoveAt(_retries.Count - 1);
            if (Waiting(retry) is { } source)
            {
                group.Decide(source, Receipts.Refused(refusal ?? retry.Refusal), default);
            }
        }
    }

    private ProposalSource? Waiting(in Retry retry) =>
        group.Slots.Find(retry.Correlation) is { Stage: ProposalStage.Retrying } source ? source : null;

    private readonly record struct Retry(ulong Number, ulong Correlation, byte[] Proposal, Refusal Refusal);
}
