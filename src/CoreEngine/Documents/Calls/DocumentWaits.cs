using System;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Numerics;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Callers that wait until other replicas have a change, or until this replica can serve a read.</summary>
/// <remarks>Waits can be started from any thread; everything else runs on the shard thread.</remarks>
internal sealed class DocumentWaits(DocumentReplication document, DocumentMachine machine, AntiEntropy sync)
{
    /// <summary>Message types from here on request and report version vectors.</summary>
    internal const ulong FirstMessage = 64;

    /// <summary>Waits in flight, including cancelled ones that have not timed out yet.</summary>
    internal const int WaitsMax = 64 * 1024;

    private const ulong VectorRequest = FirstMessage;
    private const ulong VectorReply = FirstMessage + 1;

    /// <summary>Waits that were started and that the shard has not seen yet.</summary>
    private readonly ConcurrentQueue<Wait> _arrivals = new();
    private readonly List<Wait> _waits = [];
    private readonly List<Wait> _copyWaits = [];
    private readonly VersionVector _vector = new();
    private readonly ByteBuffer _body = new(64);

    /// <summary>The last request. Its start is random, so that replies to an earlier process do not match.</summary>
    private ulong _round = (ulong)document.Loop.Shard.BootId << 31;
    private long _requestAtNs;
    private int _count;

    /// <summary>1 while a wake-up for new arrivals is posted to the shard.</summary>
    private int _isSignalled;

    /// <summary>The next timeout or repeated request. Monotonic nanoseconds.</summary>
    internal long DeadlineNs { get; private set; } = long.MaxValue;

    internal CopyQuorum Quorum { get; } = new(document, sync);

    private Refusal Stopped => new(document.Log.IsClosing ? RefusalCode.Closing : RefusalCode.GroupFaulted);

    private Action OnArrival => field ??= () =>
    {
        _ = Interlocked.Exchange(ref _isSignalled, 0);
        document.Wake();
    };

    private Action OnShardStopped => field ??= () =>
    {
        _ = Interlocked.Exchange(ref _isSignalled, 0);
        EndArrivals();
    };

    /// <summary>Starts waiting until enough replicas have everything that a token covers on disk.</summary>
    internal Wait ForCopies(in DocumentToken token, int copies) =>
        ForCopies(new Wait(null), token, copies, CopyWait.Fresh);

    /// <summary>Starts waiting until the local state satisfies a read.</summary>
    internal Wait ForState(DocumentRead read) => ForState(new Wait(null), read);

    /// <summary>Waits for copies without allocating.</summary>
    /// <param name="copies">A number, or <see cref="CopyQuorum.Majority"/>.</param>
    internal ValueTask<WaitResult> CopiesAsync(
        in DocumentToken token, int copies, CopyWait kind, CancellationToken cancellationToken)
    {
        var pooled = PooledWait.Rent();
        ValueTask<WaitResult> result = pooled.AwaitAsync(cancellationToken);
        _ = ForCopies(pooled.Wait, token, copies, kind);
        return result;
    }

    /// <summary>Waits for a state without allocating.</summary>
    internal ValueTask<WaitResult> StateAsync(in DocumentRead read, CancellationToken cancellationToken)
    {
        var pooled = PooledWait.Rent();
        ValueTask<WaitResult> result = pooled.AwaitAsync(cancellationToken);
        _ = ForState(pooled.Wait, read);
        return result;
    }

    /// <summary>Waits until this replica has every acknowledged change. It is refused with NoQuorum if too few peers
    /// are reachable or reply, and with Behind if they reply but their changes do not arrive in time.</summary>
    internal ValueTask<WaitResult> CatchUpAsync(CancellationToken cancellationToken)
    {
        var pooled = PooledWait.Rent();
        ValueTask<WaitResult> result = pooled.AwaitAsync(cancellationToken);
        pooled.Wait.ReadersMin = Quorum.CountReaders();
        _ = ForState(pooled.Wait, DocumentRead.Quorum(pooled.Wait.ReadersMin));
        return result;
    }

    /// <summary>Completes the waits that are satisfied or timed out, and polls peers for the others.</summary>
    internal void Poll(long nowNs)
    {
        while (_arrivals.TryDequeue(out Wait? arrived))
        {
            Begin(arrived);
        }

        DeadlineNs = long.MaxValue;
        int kept = 0;
        ulong round = _copyWaits.Count > 0 ? PollCopies(nowNs) : 0;
        for (int i = 0; i < _waits.Count; i++)
        {
            Wait wait = _waits[i];
            if (VerdictOn(wait, nowNs) is { } verdict)
            {
                End(wait, verdict);
            }
            else
            {
                DeadlineNs = long.Min(DeadlineNs, wait.DeadlineNs);
                round = wait.NeedsVectors ? ulong.Max(round, wait.Round) : round;
                _waits[kept++] = wait;
            }
        }

        _waits.RemoveRange(kept, _waits.Count - kept);
        if (round > _round || (round != 0 && nowNs >= _requestAtNs))
        {
            RequestVectors(nowNs);
        }

        DeadlineNs = round == 0 ? DeadlineNs : long.Min(DeadlineNs, _requestAtNs);
    }

    /// <summary>Requests the peers' vectors at once for a new comparison, and later when a repetition is due.</summary>
    /// <param name="first">The comparison's first request, or 0. That number is returned.</param>
    internal ulong RepeatRequest(ulong first)
    {
        if (first == 0 || document.Loop.Shard.Now >= _requestAtNs)
        {
            RequestVectors(document.Loop.Shard.Now);
            document.Loop.Shard.TurnAgain = true;
        }

        return first == 0 ? _round : first;
    }

    /// <summary>The document has stopped.</summary>
    internal void EndAll()
    {
        EndArrivals();
        foreach (Wait wait in _waits.Concat(_copyWaits))
        {
            // Polling counts the holders only of the oldest waits.
            _ = wait.Copies > 0 && !document.IsBusy ? FindHolders(wait) : 0;
            End(wait, Stopped);
        }

        _waits.Clear();
        _copyWaits.Clear();
        DeadlineNs = long.MaxValue;
    }

    /// <summary>Handles a request for our version vector, or a reply with a peer's.</summary>
    internal void Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (body.Length < sizeof(ulong))
        {
            return;
        }

        ulong round = BinaryPrimitives.ReadUInt64LittleEndian(body);
        var reader = new ByteReader(body[sizeof(ulong)..]);
        if (header.DocumentMessage == VectorRequest)
        {
            _body.Clear();
            _body.Raw(body[..sizeof(ulong)]);
            machine.State.Vector.Write(_body);
            _ = document.TrySend(header.From, VectorReply, _body.Written, Lane.Control);
        }
        else if (header.DocumentMessage == VectorReply && round <= _round && _vector.TryRead(ref reader))
        {
            document.Copies.Record(header.From, round, _vector);
            foreach (Wait wait in _waits)
            {
                wait.Accept(header.From, round, _vector);
            }

            foreach (Wait wait in _copyWaits)
            {
                wait.Accept(header.From, round, _vector);
            }
        }
    }

    private Wait ForCopies(Wait wait, in DocumentToken token, int copies, CopyWait kind)
    {
        (wait.Token, wait.Copies, wait.Kind) = (token, copies, kind);
        return Start(wait, default);
    }

    private Wait ForState(Wait wait, in DocumentRead read)
    {
        Refusal refusal = read.Token.IsValid && read.Token.Document != document.Id
            ? new Refusal(RefusalCode.TokenOfAnotherDocument, read.Token.Document, document.Id)
            : read.Replicas > document.Members
            ? new Refusal(RefusalCode.TooFewMembers, (ulong)read.Replicas, (ulong)document.Members)
            : default;
        (wait.Token, wait.Missing) = (read.Token, read.Replicas - 1);
        return Start(wait, refusal);
    }

    private Wait Start(Wait wait, Refusal refusal)
    {
        refusal = Interlocked.Increment(ref _count) > WaitsMax ? new Refusal(RefusalCode.QueueFull, WaitsMax) : refusal;
        if (refusal.Code != RefusalCode.None)
        {
            End(wait, refusal);
            return wait;
        }

        _arrivals.Enqueue(wait);
        if (Interlocked.Exchange(ref _isSignalled, 1) == 0)
        {
            // The changes of one write arrive together. A turn for each would compete with their replication.
            bool isCoalesced = document.Loop.Shard.Completions.TryCoalesceWake();
            document.Loop.Requests.Add(OnArrival, OnShardStopped, wakes: !isCoalesced);
        }

        return wait;
    }

    private void EndArrivals()
    {
        while (_arrivals.TryDequeue(out Wait? arrived))
        {
            End(arrived, Stopped);
        }
    }

    private void Begin(Wait wait)
    {
        wait.DeadlineNs = document.Loop.Shard.Now + document.Loop.Shard.ProposalTimeoutNs;
        wait.Round = _round + 1;

        // The event of an older change may have been replaced already, if its actor is retired.
        bool isDoubtful = wait.Kind != CopyWait.Fresh && machine.State.Ends.ContainsKey(wait.Token.Dot.Actor);
        wait.Generation = isDoubtful ? ulong.MaxValue : GenerationOf(wait.Token.Dot);
        (wait.Copies > 0 ? _copyWaits : _waits).Add(wait);
    }

    /// <summary>Ends the waits for copies that have enough, have timed out or are hopeless.</summary>
    /// <returns>The latest round of version vectors that one of the others needs, or 0.</returns>
    private ulong PollCopies(long nowNs)
    {
        Quorum.FollowMembers();
        ulong available = Quorum.FindAvailable();
        bool isCutOff = !Quorum.IsEnough(available, 0, CopyQuorum.Majority);
        (int kept, int copiesMax, ulong round) = (0, 1, 0);
        Wait? lacking = null;
        for (int i = 0; i < _copyWaits.Count; i++)
        {
            Wait wait = _copyWaits[i];
            bool isDue = nowNs >= wait.DeadlineNs;
            if ((isDue || isCutOff || !wait.Follows(lacking)) && TryEnd(wait, isDue, isCutOff ? available : null))
            {
                continue;
            }

            lacking ??= wait.Generation == ulong.MaxValue ? null : wait;
            copiesMax = wait.Copies == CopyQuorum.Majority ? copiesMax : int.Max(copiesMax, wait.Copies);
            round = wait.NeedsVectors ? wait.Round : round;
            _copyWaits[kept++] = wait;
        }

        _copyWaits.RemoveRange(kept, _copyWaits.Count - kept);
        if (_copyWaits is [var oldest, ..])
        {
            DeadlineNs = long.Min(oldest.DeadlineNs, Quorum.Prompt(copiesMax, BeginningOf(oldest)));
        }

        return round;
    }

    /// <param name="available">If they are no majority, the replicas that can still confirm a change.</param>
    private bool TryEnd(Wait wait, bool isDue, ulong? available)
    {
        ulong holders = FindHolders(wait);
        bool isEnough = Quorum.IsEnough(holders, wait.Holders, wait.Copies);
        bool isHopeless = available is { } mask && wait.Kind != CopyWait.Patient
            && !Quorum.IsEnough(mask | holders, BitOperations.PopCount(mask | holders), wait.Copies);
        if (!isEnough && isDue && wait.Token.Dot.IsValid)
        {
            Quorum.RecordTimeout(wait.Token.Dot, BeginningOf(wait));
        }

        if (isEnough || isDue || isHopeless)
        {
            End(wait, isEnough ? default : new(RefusalCode.TooFewCopies), isInTurn: true);
        }

        return isEnough || isDue || isHopeless;
    }

    /// <summary>How a wait for a state ends; null if it continues.</summary>
    private Refusal? VerdictOn(Wait wait, long nowNs)
    {
        int age = AgeOf(wait);
        if (age == 0 && IsReached(wait))
        {
            return default(Refusal);
        }

        if (wait.ReadersMin > 0 && !PromptReaders(wait, nowNs))
        {
            return new Refusal(RefusalCode.NoQuorum, (ulong)(nowNs - BeginningOf(wait)) / 1_000_000);
        }

        return age > 0 || nowNs >= wait.DeadlineNs
            ? new Refusal(age == 0 ? RefusalCode.Behind : RefusalCode.AnotherHistory)
            : null;
    }

    /// <summary>Gets peers to answer a wait for catching up. Returns false if too few of them will.</summary>
    private bool PromptReaders(Wait wait, long nowNs)
    {
        Quorum.FollowMembers();
        DeadlineNs = long.Min(DeadlineNs, Quorum.Prompt(1, BeginningOf(wait)));
        return BitOperations.PopCount(Quorum.FindAvailable()) >= wait.ReadersMin
            && (wait.Missing <= 0 || nowNs < wait.DeadlineNs);
    }

    private long BeginningOf(Wait wait) => wait.DeadlineNs - document.Loop.Shard.ProposalTimeoutNs;

    /// <param name="isInTurn">The caller resumes with the turn's others, so that their next changes share a write.
    /// </param>
    private void End(Wait wait, Refusal refusal, bool isInTurn = false)
    {
        _ = Interlocked.Decrement(ref _count);

        // Whatever has ended a wait for copies, its change is stored.
        wait.Refusal = wait.Copies > 0 && refusal.Code != RefusalCode.None
            ? new(RefusalCode.TooFewCopies, (ulong)wait.Holders, (ulong)Quorum.CountOf(wait.Copies, wait.Holders))
            : refusal;
        if (wait.Owner is not { } pooled)
        {
            _ = wait.Done.TrySetResult(refusal.Code == RefusalCode.None);
        }
        else if (isInTurn)
        {
            document.Loop.Shard.Completions.Add(pooled);
        }
        else
        {
            document.Loop.Shard.Workers.Run(pooled);
        }
    }

    /// <summary>One request serves all waits. It is repeated, because a peer may be restarting.</summary>
    private void RequestVectors(long nowNs)
    {
        _requestAtNs = nowNs + (document.Loop.Shard.Options.Heartbeat.Ticks * 100);
        Span<byte> round = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(round, ++_round);
        for (int i = 0; i < sync.Peers.Count; i++)
        {
            _ = document.TrySend(sync.Peers[i].Id, VectorRequest, round, Lane.Control);
            document.Copies.RecordRequest(sync.Peers[i]);
        }
    }

    /// <summary>Positive for a token of an earlier history. A later one waits: this replica may be outdated.</summary>
    private int AgeOf(Wait wait) => wait.Token.IsValid ? document.History.CompareTo(wait.Token.History) : 0;

    private bool IsReached(Wait wait)
    {
        VersionVector vector = machine.State.Vector;
        return wait.Missing <= 0 && wait.Token.IsCoveredBy(vector) && vector.Includes(wait.Wanted);
    }

    /// <summary>Returns the mask of the replicas that have a wait's events, and updates their count.</summary>
    private ulong FindHolders(Wait wait)
    {
        // In a directory restored from an older copy, another event can replace this one under the same dot.
        Dot dot = wait.Token.Dot;
        bool isReplaced =
            dot.IsValid && machine.State.Ends.ContainsKey(dot.Actor) && GenerationOf(dot) != wait.Generation;
        bool isHere = !isReplaced && (!dot.IsValid || machine.State.Vector.Covers(dot.Value));
        (ulong mask, int count) = isHere ? (Quorum.Self, 1) : (0, 0);
        for (int i = 0; i < sync.Peers.Count && !isReplaced; i++)
        {
            SyncPeer peer = sync.Peers[i];
            if (!peer.HasSecondWriter && (wait.Token.IsCoveredBy(peer.Known) || wait.Replied.Contains(peer.Id)))
            {
                (mask, count) = (mask | Quorum.BitOf(peer.Id), count + 1);
            }
        }

        wait.Holders = int.Max(1, count);
        return mask;
    }

    private ulong GenerationOf(Dot dot) => dot.IsValid ? machine.State.Boots.At(dot.Actor, dot.Sequence) : 0;

    /// <summary>One caller's wait, for copies or for a state.</summary>
    /// <param name="owner">Is run when the wait ends. If null, <see cref="Done"/> completes instead.</param>
    internal sealed class Wait(PooledWait? owner)
    {
        private readonly TaskCompletionSource<bool>? _done =
            owner is null ? new(TaskCreationOptions.RunContinuationsAsynchronously) : null;

        internal PooledWait? Owner => owner;

        /// <summary>The events that must be copied, or be visible here.</summary>
        internal DocumentToken Token { get; set; }

        /// <summary>The replicas that must have the events; 0 when waiting for a state.</summary>
        internal int Copies { get; set; }

        internal CopyWait Kind { get; set; }

        /// <summary>The replicas known to have them, including this one.</summary>
        internal int Holders { get; set; } = 1;

        /// <summary>The actor generation that wrote the token's event.</summary>
        internal ulong Generation { get; set; }

        /// <summary>What peers reported for a quorum read.</summary>
        internal VersionVector Wanted { get; } = new();

        /// <summary>The replies that a quorum read still needs.</summary>
        internal int Missing { get; set; }

        /// <summary>If not 0, the wait is refused as soon as fewer replicas are reachable.</summary>
        internal int ReadersMin { get; set; }

        /// <summary>The first request sent after the wait began. Earlier replies do not count.</summary>
        internal ulong Round { get; set; }

        /// <summary>The peers whose reply has counted.</summary>
        internal List<uint> Replied { get; } = [];

        internal long DeadlineNs { get; set; }

        /// <summary>Why the wait failed; set before <see cref="Done"/> completes.</summary>
        internal Refusal Refusal { get; set; }

        /// <summary>True if the wait was satisfied in time.</summary>
        internal TaskCompletionSource<bool> Done => _done!;

        /// <summary>Peers acknowledge our own events by themselves, but not those of other replicas.</summary>
        internal bool NeedsVectors => Copies > 0 ? !Token.Dot.IsValid : Missing > 0;

        /// <summary>Whether it must lack copies, because an earlier event of the same actor does.</summary>
        internal bool Follows(Wait? lacking) => lacking is not null && lacking.Copies == Copies
            && lacking.Token.Dot is { IsValid: true } earlier && Token.Dot is var dot
            && dot.Actor == earlier.Actor && dot.Sequence >= earlier.Sequence;

        internal void Reset()
        {
            (Token, Copies, Kind, Holders, Missing, ReadersMin, Refusal) = (default, 0, default, 1, 0, 0, default);
            Wanted.Clear();
            Replied.Clear();
        }

        internal void Accept(uint peer, ulong round, VersionVector vector)
        {
            if (NeedsVectors && round >= Round && !Replied.Contains(peer) && Token.IsCoveredBy(vector))
            {
                Replied.Add(peer);
                Missing--;
                Wanted.Join(vector);
            }
        }
    }
}
