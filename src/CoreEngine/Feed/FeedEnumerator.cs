using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.Feed;

/// <summary>The arguments of <c>Group.ReadFeedAsync</c>. Each enumeration starts at the same position.</summary>
internal sealed record FeedEnumerable(
    Group Group, GroupFeed Feed, FeedPosition After, bool Follows, CancellationToken Token) : IAsyncEnumerable<FeedItem>
{
    internal bool IncludesRejected { get; init; }

    /// <summary>Whether it throws on a replica that is cut off, instead of waiting or ending early.</summary>
    internal bool NeedsQuorum { get; init; } = true;

    public IAsyncEnumerator<FeedItem> GetAsyncEnumerator(CancellationToken cancellationToken = default) =>
        new FeedEnumerator(this, cancellationToken);
}

/// <summary>One consumer's progress. It is not a compiler-made iterator, so that a step within a batch costs only a few
/// instructions.</summary>
internal sealed class FeedEnumerator : IAsyncEnumerator<FeedItem>
{
    private readonly FeedEnumerable _source;
    private readonly GroupFeed _feed;
    private readonly CancellationTokenSource _cancellation;
    private FeedBatch? _batch;
    private FeedSlot[] _slots = [];
    private int _slot = -1;
    private object? _content;

    /// <summary>The last index of the current batch or snapshot.</summary>
    private ulong _after;
    private ulong _end = ulong.MaxValue;

    /// <summary>Null before the start and after the end.</summary>
    private WeakReference<FeedEnumerator>? _place;

    /// <summary>It is disposed, or has thrown and so cannot continue without a gap.</summary>
    private bool _isOver;

    internal FeedEnumerator(FeedEnumerable source, CancellationToken cancellationToken)
    {
        (_source, _feed, _after) = (source, source.Feed, source.After.Index);
        _cancellation = CancellationTokenSource.CreateLinkedTokenSource(source.Token, cancellationToken);
        Token = _cancellation.Token;
    }

    public FeedItem Current => new(_batch, _slot, _content);

    private CancellationToken Token { get; }

    public ValueTask<bool> MoveNextAsync()
    {
        (FeedSlot[] slots, int next) = (_slots, unchecked(_slot + 1));
        if (next < slots.Length && slots[next].IsPlain && _content is null && !Token.IsCancellationRequested)
        {
            _slot = next;
            return new ValueTask<bool>(true);
        }

        return _isOver ? default : AdvanceAsync();
    }

    public ValueTask DisposeAsync()
    {
        End();
        _cancellation.Dispose();
        return default;
    }

    /// <summary>Any thread. Approximate while the consumer moves, because that takes no lock.</summary>
    internal long Lag(ulong applied) =>
        (long)(applied - ulong.Min(applied, _after)) + int.Max(0, _slots.Length - 1 - _slot);

    private void End()
    {
        (_content as SnapshotStream)?.Close();
        _feed.Leave(_place);
        (_isOver, _place, _slots, _batch, _content) = (true, null, [], null, null);
    }

    private async ValueTask<bool> AdvanceAsync()
    {
        bool hasItem = false;
        try
        {
            Token.ThrowIfCancellationRequested();
            LeaveItem();
            if (_place is null && !await TryResumeAsync().ConfigureAwait(false))
            {
                return hasItem = await EnterSnapshotAsync(_after + 1).ConfigureAwait(false);
            }

            while (!TryStep())
            {
                if (_after >= _end)
                {
                    return false;
                }

                if ((_batch?.Next ?? await ReadAsync(_after).ConfigureAwait(false)) is not { } batch)
                {
                    return hasItem = await EnterSnapshotAsync(_after + 1).ConfigureAwait(false);
                }

                Enter(batch);
            }

            // Only a snapshot is right whether or not such a command took effect.
            FeedSlot slot = _slots[_slot];
            bool isKnown = slot.Length != FeedSlot.Unknown
                && (slot.Status != CommandStatus.Unknown || _source.IncludesRejected);
            _content = isKnown && slot.Length == FeedSlot.Compressed ? _batch!.Expand(_slot) : null;
            return hasItem = isKnown
                || await EnterSnapshotAsync(RecordHeader.IndexOf(_batch!.RecordAt(_slot))).ConfigureAwait(false);
        }
        finally
        {
            if (!hasItem)
            {
                End();
            }
        }
    }

    private ValueTask<FeedBatch?> ReadAsync(ulong after) => _feed.ReadAsync(after, _source.NeedsQuorum, Token);

    /// <summary>Moves to the batch's next command that is not omitted. Returns false if there is none.</summary>
    private bool TryStep()
    {
        while (_slot + 1 < _slots.Length)
        {
            if (_slots[++_slot].Status != CommandStatus.Rejected || _source.IncludesRejected)
            {
                return true;
            }
        }

        return false;
    }

    private void LeaveItem()
    {
        var stream = _content as SnapshotStream;

        // A consumer that ignored the stream's error must not apply commands to part of a state.
        if (stream?.Error is { } error)
        {
            throw new FeedException(error.Refusal, error);
        }

        stream?.Close();
        _content = null;
    }

    /// <returns>False if the consumer must start from a snapshot.</returns>
    private async ValueTask<bool> TryResumeAsync()
    {
        FeedPosition position = _source.After;
        var foreign = new Refusal(RefusalCode.ForeignFeedPosition, position.Index);
        if (!_feed.Origin.Owns(position))
        {
            throw new FeedException(foreign);
        }

        (bool isVerified, ulong committed) = await CatchUpAsync(position).ConfigureAwait(false);
        (_end, _place) = (_source.Follows ? ulong.MaxValue : committed, new(this));
        _feed.Join(_place);
        if (isVerified && position.Index > 0 && FeedOrigin.NamesEntry(position)
            && await ReadAsync(position.Index - 1).ConfigureAwait(false) is { } batch)
        {
            if (batch.Origin.PositionOf(position.Term, position.Index, batch.TimestampOf(position.Index)) != position)
            {
                throw new FeedException(foreign);
            }

            Enter(batch);
        }

        return isVerified;
    }

    /// <summary>Verifies the position, and returns this replica's commit index.</summary>
    private async ValueTask<(bool IsVerified, ulong Committed)> CatchUpAsync(FeedPosition position)
    {
        (Refusal refusal, ulong committed) =
            await _feed.CallAsync(() => _feed.Check(position), Token).ConfigureAwait(false);
        bool needsEnd = _source is { Follows: false, NeedsQuorum: true };
        if (refusal.Code == RefusalCode.NotReached || (needsEnd && IsValid(refusal)))
        {
            // After a linearizable read, this replica knows every position that had been handed out before it.
            // A read with a token would resume on the thread pool, outside the shard's workers and the simulator.
            ReadResult read =
                await _source.Group.ReadAsync(Read.Linearizable).AsTask().WaitAsync(Token).ConfigureAwait(false);
            (refusal, committed) = await _feed.CallAsync(() => _feed.Check(position), Token).ConfigureAwait(false);
            if (refusal.Code == RefusalCode.NotReached)
            {
                refusal = read.IsGranted ? new Refusal(RefusalCode.FutureFeedPosition, position.Index, committed)
                    : read.Refusal.IsTransient ? refusal
                    : read.Refusal;
            }
            else if (needsEnd && !read.IsGranted)
            {
                refusal = read.Refusal;
            }
        }

        return IsValid(refusal) ? (refusal.Code == RefusalCode.None, committed) : throw new FeedException(refusal);

        static bool IsValid(Refusal it) => it.Code is RefusalCode.None or RefusalCode.NoHistory;
    }

    private void Enter(FeedBatch batch)
    {
        (_batch, _slots, _slot) = (batch, batch.GetSlots(), -1);
        while (_slot + 1 < _slots.Length && RecordHeader.IndexOf(batch.RecordAt(_slot + 1)) <= _after)
        {
            _slot++;
        }

        _after = batch.Last;
    }

    /// <summary>Continues with a snapshot that covers an entry, and takes one if there is none.</summary>
    private async ValueTask<bool> EnterSnapshotAsync(ulong index)
    {
        (_batch, _slots, _slot) = (null, [], -1);
        SnapshotFile? tried = null;
        while (true)
        {
            (SnapshotFile? file, FeedOrigin origin) =
                await _feed.CallAsync(() => (_feed.Snapshots.Newest, _feed.CurrentOrigin), Token).ConfigureAwait(false);
            if (file is null || file.Manifest.Index < index)
            {
                await TakeSnapshotAsync(index).ConfigureAwait(false);
                continue;
            }

            if (ReferenceEquals(file, tried))
            {
                throw new FeedException(new Refusal(RefusalCode.FeedUnreadable, index));
            }

            var stream = new SnapshotStream(_feed, tried = file, origin);
            _content = stream;
            if (await stream.TryStartAsync(Token).ConfigureAwait(false))
            {
                _after = file.Manifest.Index;
                return true;
            }
        }
    }

    private async ValueTask TakeSnapshotAsync(ulong index)
    {
        Refusal refusal = (await _source.Group.SnapshotAsync(Token).ConfigureAwait(false)).Refusal;
        if (refusal.Code != RefusalCode.None)
        {
            throw new FeedException(
                refusal.Code == RefusalCode.NoSnapshots ? new Refusal(RefusalCode.FeedUnreadable, index) : refusal);
        }
    }
}
