using System;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.Threading;

/// <summary>A waiting caller whose result is ready.</summary>
internal interface IResumable
{
    /// <summary>Prefetches the memory that the continuation touches first.</summary>
    void PrefetchState();

    /// <summary>Any thread, once: runs the caller's continuation.</summary>
    void Resume();
}

/// <summary>The thread that resumes the callers of a <c>CallBatch</c>.</summary>
internal interface IBatchThread
{
    /// <summary>Any thread: calls have completed.</summary>
    /// <param name="waiting">If set, the shard may delay small writes until <see cref="Completions.BatchResumed"/>.
    /// </param>
    void Wake(Completions? waiting);
}

/// <summary>A <see cref="Resumption"/>, or at once for a <see cref="BlockingCall"/>.</summary>
internal enum ResumeMode : byte
{
    Pool,
    Inline,
    AtOnce,

    /// <summary>At once, for a call of a <c>CallBatch</c>.</summary>
    Batched,
}

/// <summary>Resumes callers on workers, up to 256 per work item.</summary>
/// <remarks>
/// A continuation may block, even on a proposal in the same chunk. So a chunk that is unfinished after
/// <see cref="RescueAfterNs"/> gets another worker, which continues with the next caller.
/// Callers that resume together usually propose again together. If the first woke the shard, the rest would wait for
/// its write. So their wake-ups are coalesced into one at the end of the chunk, and the shard polls in case the chunk
/// is stuck. See also <c>BatchDelay</c> and <see cref="ThreadSlotCache"/>.
/// A few callers that all chose <see cref="Resumption.Inline"/> resume on the shard's thread after its turn. Shard's
/// thread only, except <see cref="Chunk.Execute"/> and members that say otherwise.
/// </remarks>
/// <param name="call">Any thread: wakes the shard, if it waits for resumed callers. True if they queued calls.</param>
internal sealed class Completions(IWorkers workers, Action<bool> call)
{
    private const int ChunkLength = 256;
    private const long RescueAfterNs = 2_000_000;

    /// <summary>More inline callers than this go to a worker, so that the shard can continue.</summary>
    internal const int InlineMax = 64;

    /// <summary>Workers write to a running chunk, so polling it often would cause cache misses on both sides.</summary>
    private const long PollPeriodNs = RescueAfterNs / 4;

    /// <summary>The chunk whose callers this thread is resuming.</summary>
    [ThreadStatic]
    private static Chunk? _resuming;

    /// <summary>The instance that is resuming a batched call on this thread.</summary>
    [ThreadStatic]
    private static Completions? _notifying;

    private readonly Action<bool> _call = call;

    /// <summary>The thread whose batched calls have completed since the last dispatch, and how many it awaited.
    /// </summary>
    private IBatchThread? _batchThread;
    private int _batchCallers;

    /// <summary>That thread has yet to call <see cref="BatchResumed"/>.</summary>
    private volatile bool _isBatchResuming;
    private Chunk? _free;
    private Chunk? _filling;
    private Chunk? _running;
    private long _pollAt;
    private long _inlineSince;

    /// <summary>Any thread. Since when the shard's thread has been in a continuation, or 0. Monotonic ns.</summary>
    internal long InlineSince => Volatile.Read(ref _inlineSince);

    /// <summary>
    /// Some caller has not started to resume, so the loop must wake in time for <see cref="Rescue"/>. If only a chunk's
    /// last caller blocks, it delays no other, and the shard may sleep.
    /// </summary>
    internal bool IsWaiting { get; private set; }

    internal static long RescuePeriodNs => RescueAfterNs;

    /// <summary>
    /// Any thread. Whether workers have taken all completed callers, except perhaps behind a blocked one. Chunks start
    /// in order, so only the newest is checked.
    /// </summary>
    internal bool AreAllTaken =>
        Volatile.Read(ref _filling) is null && (Volatile.Read(ref _running)?.IsTaken ?? true) && !_isBatchResuming;

    /// <summary>The last wake-up of an <see cref="IBatchThread"/> was for several callers.</summary>
    internal bool HasBatchCallers { get; private set; }

    /// <summary>Any thread. Returns true if a caller need not wake the shard, because its chunk will.</summary>
    internal bool TryCoalesceWake()
    {
        Chunk? chunk = _resuming;
        return chunk is not null && chunk.Owner == this && chunk.TryCoalesceWake();
    }

    /// <summary>Any thread. Within the continuation of a batched call, postpones a wake-up until the turn has
    /// completed the other calls too. A thread that woke at the first would take them one by one.</summary>
    /// <returns>False if the caller must wake its thread itself.</returns>
    internal static bool TryWakeLater(IBatchThread thread)
    {
        if (_notifying is not { } completions || (completions._batchThread ??= thread) != thread)
        {
            return false;
        }

        completions._batchCallers++;
        return true;
    }

    /// <summary>Any thread: the callers of a batch have resumed, and their next calls are queued.</summary>
    internal void BatchResumed()
    {
        // The shard sets its parked flag, then checks this one.
        _isBatchResuming = false;
        Interlocked.MemoryBarrier();
        _call(false);
    }

    /// <summary>Adds a waiting caller whose result is ready.</summary>
    internal void Add(IResumable source, ResumeMode mode = ResumeMode.Pool)
    {
        if (mode >= ResumeMode.AtOnce)
        {
            _notifying = mode == ResumeMode.Batched ? this : null;
            source.Resume();
            _notifying = null;
            return;
        }

        _filling ??= Take();
        _filling.Add(source, mode == ResumeMode.Inline);
        if (_filling.IsFull)
        {
            SendAll();
        }
    }

    /// <summary>Within a turn: sends the callers added so far to workers, unless they will resume inline.</summary>
    internal void Dispatch()
    {
        WakeBatch();
        if (_filling is { IsInline: false })
        {
            SendAll();
        }
    }

    /// <summary>Resumes the remaining callers at the end of a turn.</summary>
    /// <returns>True if any resumed on this thread, and so may have queued new calls.</returns>
    internal bool EndTurn(long now)
    {
        bool isInline = _filling is { IsInline: true };
        if (isInline)
        {
            Chunk few = _filling!;
            _filling = null;
            Volatile.Write(ref _inlineSince, now);
            try
            {
                few.ResumeAll();
            }
            finally
            {
                Volatile.Write(ref _inlineSince, 0);
            }

            few.Next = _free;
            _free = few;
        }

        Flush(now);
        return isInline;
    }

    /// <summary>Sends all added callers to workers, and checks for stuck chunks.</summary>
    internal void Flush(long now)
    {
        WakeBatch();
        SendAll();
        if (now >= _pollAt)
        {
            _pollAt = now + PollPeriodNs;
            Rescue(now);
        }
    }

    /// <summary>
    /// At shutdown, after which no rescue comes: gives each waiting caller its own worker, so that none hangs behind
    /// one that blocks.
    /// </summary>
    internal void HelpAll()
    {
        for (Chunk? chunk = _running; chunk is not null; chunk = chunk.Next)
        {
            chunk.HelpAll(workers);
        }
    }

    private void WakeBatch()
    {
        if (_batchThread is { } thread)
        {
            HasBatchCallers = _batchCallers > 1;
            (_batchThread, _batchCallers) = (null, 0);
            if (HasBatchCallers)
            {
                _isBatchResuming = true;
            }

            thread.Wake(HasBatchCallers ? this : null);
        }
    }

    private void SendAll()
    {
        if (_filling is not { } chunk)
        {
            return;
        }

        chunk.Next = _running;
        Volatile.Write(ref _running, chunk);
        _filling = null;
        IsWaiting |= !chunk.IsSingle;
        chunk.Start(workers);
    }

    /// <summary>Recycles finished chunks and sends help to those that are stuck.</summary>
    private void Rescue(long now)
    {
        RecycleFinished();
        IsWaiting = false;
        for (Chunk? chunk = _running; chunk is not null; chunk = chunk.Next)
        {
            IsWaiting |= chunk.HelpIfStuck(workers, now, RescueAfterNs);
        }
    }

    private void Unlink(Chunk? previous, Chunk? next)
    {
        if (previous is null)
        {
            _running = next;
        }
        else
        {
            previous.Next = next;
        }
    }

    private void RecycleFinished()
    {
        Chunk? previous = null;
        for (Chunk? chunk = _running, next; chunk is not null; chunk = next)
        {
            next = chunk.Next;
            if (chunk.IsFinished)
            {
                Unlink(previous, next);
                chunk.Next = _free;
                _free = chunk;
            }
            else
            {
                previous = chunk;
            }
        }
    }

    private Chunk Take()
    {
        if (_free is null)
        {
            // Short turns would otherwise allocate a chunk each until the next look.
            RecycleFinished();
        }

        Chunk? chunk = _free;
        if (chunk is null)
        {
            return new Chunk(this);
        }

        _free = chunk.Next;
        chunk.Clear();
        return chunk;
    }

    private sealed class Chunk(Completions owner) : IThreadPoolWorkItem
    {
        private readonly Caller[] _sources = new Caller[ChunkLength];
        private int _count;
        private int _cursor;
        private int _itemsQueued;
        private long _helpAt;
        private bool _isForWorkers;

        /// <summary>Some resumed caller has queued a call and left the wake-up to this chunk.</summary>
        private bool _hasCalls;

        internal Completions Owner => owner;

        internal Chunk? Next { get; set; }

        /// <summary>Nobody can be stuck behind its only caller.</summary>
        internal bool IsSingle => _count == 1;

        internal bool IsFull => _count == ChunkLength;

        /// <summary>The callers are few, and all may resume on the shard's thread.</summary>
        internal bool IsInline => !_isForWorkers && _count <= InlineMax;

        /// <summary>No worker holds the chunk any more, which implies that every caller has been resumed.</summary>
        internal bool IsFinished => Volatile.Read(ref _itemsQueued) == 0;

        internal void Add(IResumable source, bool isInline)
        {
            _sources[_count++].Source = source;
            _isForWorkers |= !isInline;
        }

        internal void Clear()
        {
            Invariant.Holds(_itemsQueued == 0);
            _count = 0;
            _cursor = 0;
            _helpAt = 0;
            _hasCalls = false;
            _isForWorkers = false;
        }

        /// <summary>Every caller has been taken by a thread that resumes it.</summary>
        internal bool IsTaken => Volatile.Read(ref _cursor) >= _count;

        /// <summary>Defers the wake-up for a call that a resumed caller has queued.</summary>
        /// <returns>
        /// False for the last caller, which must wake the shard itself because it may block next. Until then the shard
        /// polls, and does so once more after the last caller was taken.
        /// </returns>
        internal bool TryCoalesceWake()
        {
            if (IsTaken)
            {
                return false;
            }

            _hasCalls = true;
            return true;
        }

        internal void Start(IWorkers workers)
        {
            Invariant.Holds(_count > 0);
            Interlocked.Increment(ref _itemsQueued);
            workers.Run(this);
        }

        /// <returns>True while some caller has not been taken.</returns>
        internal bool HelpIfStuck(IWorkers workers, long now, long timeoutNs)
        {
            if (IsSingle || IsTaken)
            {
                return false;
            }

            if (_helpAt == 0)
            {
                _helpAt = now + timeoutNs;
            }
            else if (now >= _helpAt)
            {
                _helpAt = now + timeoutNs;
                Interlocked.Increment(ref _itemsQueued);
                workers.Run(this);
            }

            return true;
        }

        internal void HelpAll(IWorkers workers)
        {
            for (int left = _count - Volatile.Read(ref _cursor); left > 0; left--)
            {
                Interlocked.Increment(ref _itemsQueued);
                workers.Run(this);
            }
        }

        public void Execute()
        {
            ResumeAll();

            // The cursor's increment is the barrier. The shard sets its parked flag, then checks the cursor.
            if (_hasCalls || owner.AreAllTaken)
            {
                owner._call(_hasCalls);
            }

            Interlocked.Decrement(ref _itemsQueued);
        }

        internal void ResumeAll()
        {
            _resuming = this;
            ThreadSlotCache.Open();
            while (true)
            {
                int position = Interlocked.Increment(ref _cursor) - 1;
                if (position >= _count)
                {
                    break;
                }

                PrefetchAhead(position);
                _sources[position].Source.Resume();
            }

            _resuming = null;
            ThreadSlotCache.Close();
        }

        /// <summary>A struct wrapper avoids the covariance check on each store into an array of references.</summary>
        private struct Caller
        {
            internal IResumable Source;
        }

        /// <summary>Prefetches for later callers in two stages: the source, then the method that awaits it.</summary>
        private void PrefetchAhead(int position)
        {
            if (position + Prefetch.Ahead < _count)
            {
                Prefetch.Object(_sources[position + Prefetch.Ahead].Source, Prefetch.SourceBytes);
            }

            if (position + (Prefetch.Ahead / 2) < _count)
            {
                _sources[position + (Prefetch.Ahead / 2)].Source.PrefetchState();
            }
        }
    }
}
