using System;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.Threading;

/// <summary>A host that waits, and whose answer is made.</summary>
internal interface IResumable
{
    /// <summary>It is resumed soon: asks for the memory that its continuation begins with.</summary>
    void Expect();

    /// <summary>Any thread, once: runs the host's continuation.</summary>
    void Resume();
}

/// <summary>Hands decided proposals to workers in chunks: one work item resumes up to 256 hosts.</summary>
/// <remarks>
/// A host may block inside its continuation, even on a proposal of the same chunk. So a chunk that is not through after
/// <see cref="RescueAfterNs"/> is given to a further worker, which goes on where the blocked one stands.
/// Hosts that are resumed together mostly propose again together: the first would wake the shard for itself alone, and
/// all others wait for its write. So the shard is called once, by the last host or behind it, or looks by itself when
/// the chunk may be stuck; and while it is awake it waits for them too: see <c>BatchDelay</c>. The place that
/// a host lets go is kept for what it proposes next: see <see cref="ThreadSlotCache"/>.
/// Few that are content with the shard's thread are resumed there, when its turn is over: see
/// <see cref="Resumption.Inline"/>.
/// Owned by the shard's thread; <see cref="Chunk.Execute"/> and <see cref="TryGather"/> run anywhere.
/// </remarks>
/// <param name="workers">Resume the hosts.</param>
/// <param name="call">Any thread: hosts were resumed; true when they have left something. Wakes the shard, if it
/// waits for that.</param>
internal sealed class Completions(IWorkers workers, Action<bool> call)
{
    private const int ChunkLength = 256;
    private const long RescueAfterNs = 2_000_000;

    /// <summary>More are resumed by a worker, while the shard goes on.</summary>
    internal const int InlineMax = 64;

    /// <summary>Workers write to a chunk while it runs: looking at it costs them and the shard.</summary>
    private const long LookEveryNs = RescueAfterNs / 4;

    /// <summary>What this thread is resuming hosts of.</summary>
    [ThreadStatic]
    private static Chunk? _resuming;

    private readonly Action<bool> _call = call;
    private Chunk? _free;
    private Chunk? _filling;
    private Chunk? _running;
    private long _lookAt;
    private long _inlineSince;

    /// <summary>Any thread. Since when the shard's own thread is inside a host; 0 while it is not. Monotonic
    /// nanoseconds.</summary>
    internal long InlineSince => Volatile.Read(ref _inlineSince);

    /// <summary>True while some host may need rescue: the loop then wakes in time for <see cref="Rescue"/>. A host that
    /// blocks behind all others holds up nobody, and the shard may sleep.</summary>
    internal bool IsWaiting { get; private set; }

    internal static long RescuePeriodNs => RescueAfterNs;

    /// <summary>Any thread: no answered host waits for a worker, but perhaps behind one that blocks. Workers take the
    /// oldest chunk first, so the newest one tells of all.</summary>
    internal bool AreAllTaken => Volatile.Read(ref _filling) is null && (Volatile.Read(ref _running)?.IsTaken ?? true);

    /// <summary>Any thread: a host wants to call the shard. True when that is done for it, with others.</summary>
    internal bool TryGather()
    {
        Chunk? chunk = _resuming;
        return chunk is not null && chunk.Owner == this && chunk.TryGather();
    }

    /// <summary>Adds a source that was decided and whose host waits.</summary>
    /// <param name="source">Resumes it.</param>
    /// <param name="isInline">The shard's thread will do.</param>
    internal void Add(IResumable source, bool isInline = false)
    {
        _filling ??= Take();
        _filling.Add(source, isInline);
        if (_filling.IsFull)
        {
            SendAll();
        }
    }

    /// <summary>Within a turn: those that were added so far are resumed, but for those that wait for its end.</summary>
    internal void Dispatch()
    {
        if (_filling is { IsInline: false })
        {
            SendAll();
        }
    }

    /// <summary>A turn is over, and nobody depends on what the shard's thread does next.</summary>
    /// <returns>True when hosts went on here: they may have left something.</returns>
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

    /// <summary>All that were added are resumed by workers.</summary>
    internal void Flush(long now)
    {
        SendAll();
        if (now >= _lookAt)
        {
            _lookAt = now + LookEveryNs;
            Rescue(now);
        }
    }

    /// <summary>
    /// The shard ends and nobody will come to the rescue any more: every host that still waits gets a worker of its
    /// own, so that none hangs
    /// behind one that blocks.
    /// </summary>
    internal void HelpAll()
    {
        for (Chunk? chunk = _running; chunk is not null; chunk = chunk.Next)
        {
            chunk.HelpAll(workers);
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
        IsWaiting = true;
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

    /// <summary>Up to 256 hosts to resume.</summary>
    private sealed class Chunk(Completions owner) : IThreadPoolWorkItem
    {
        private readonly Host[] _sources = new Host[ChunkLength];
        private int _count;
        private int _cursor;
        private int _itemsQueued;
        private long _helpAt;
        private bool _isForWorkers;

        /// <summary>Some host has left something for the shard.</summary>
        private bool _hasCalls;

        internal Completions Owner => owner;

        internal Chunk? Next { get; set; }

        internal bool IsFull => _count == ChunkLength;

        /// <summary>All of them may be resumed on the shard's thread, and they are few.</summary>
        internal bool IsInline => !_isForWorkers && _count <= InlineMax;

        /// <summary>Every host was resumed and no worker holds the chunk any more: a worker goes when all are taken and
        /// those that it took are resumed.</summary>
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

        /// <summary>Every host is resumed, or about to be.</summary>
        internal bool IsTaken => Volatile.Read(ref _cursor) >= _count;

        /// <summary>A resumed host has put something before the shard.</summary>
        /// <returns>False for the last one, which calls for all: it may block, and nobody comes after it. Until then
        /// the shard looks by itself, and does so once more after the last one was taken.</returns>
        internal bool TryGather()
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

        /// <returns>True while some host is not resumed.</returns>
        internal bool HelpIfStuck(IWorkers workers, long now, long patience)
        {
            if (Volatile.Read(ref _cursor) >= _count)
            {
                return false;
            }

            if (_helpAt == 0)
            {
                _helpAt = now + patience;
            }
            else if (now >= _helpAt)
            {
                _helpAt = now + patience;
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

            // Behind the barrier of the cursor: the shard notes that it sleeps, and then looks whether all were taken.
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
                int place = Interlocked.Increment(ref _cursor) - 1;
                if (place >= _count)
                {
                    break;
                }

                Expect(place);
                _sources[place].Source.Resume();
            }

            _resuming = null;
            ThreadSlotCache.Close();
        }

        /// <summary>In a structure of its own: to put a reference into an array of references costs a look at both
        /// types.</summary>
        private struct Host
        {
            internal IResumable Source;
        }

        /// <summary>Asks for what the next ones need: first the answer, then the method that waits for it.</summary>
        private void Expect(int place)
        {
            if (place + Prefetch.Ahead < _count)
            {
                Prefetch.Object(_sources[place + Prefetch.Ahead].Source, Prefetch.SourceBytes);
            }

            if (place + (Prefetch.Ahead / 2) < _count)
            {
                _sources[place + (Prefetch.Ahead / 2)].Source.Expect();
            }
        }
    }
}
