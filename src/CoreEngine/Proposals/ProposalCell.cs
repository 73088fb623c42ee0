using System;
using System.Runtime.CompilerServices;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>The 128 bytes of a proposal slot that the caller and the shard both use.</summary>
/// <remarks>
/// Under load, cache misses on memory written by another core dominate a proposal's cost. So the shared state is all
/// here, and consecutive slots have adjacent cells, which the processor prefetches. The caller writes a cell before it
/// queues the proposal; the shard then owns it until it publishes the receipt.
/// </remarks>
internal struct ProposalCell
{
    /// <summary>Replies up to this length are stored in the cell.</summary>
    internal const int ShortReplyBytes = 16;

    /// <summary>The ticket's receipt is ready and unclaimed.</summary>
    internal const long ReadyMark = 1L << 32;

    /// <summary>The receipt is claimed for the caller that awaits it.</summary>
    internal const long AwaitedMark = 2L << 32;

    /// <summary>The receipt was taken, or the proposal has no ticket.</summary>
    internal const long TakenMark = 3L << 32;

    /// <summary>The generation in the low 32 bits, and a mark above once the ticket is not pending.</summary>
    internal long Ticket;

    /// <summary>Increases with each use of the slot, and skips 0 when it wraps around.</summary>
    internal uint Generation;

    /// <summary>The generation whose ticket a caller awaits; 0 if none.</summary>
    internal uint Awaits;

    private byte _stage;

    /// <summary>The receipt is polled by ticket, not awaited.</summary>
    internal bool IsTicket;

    /// <summary>The caller may cancel its wait, so completion must race with cancellation.</summary>
    internal bool IsCancellable;

    /// <summary>The receipt is in the <see cref="ProposalSource"/>. If false, it is built from this cell.</summary>
    internal bool HasReceipt;

    /// <summary>The requested durability until the proposal is decided, then the achieved one.</summary>
    internal Durability Level;

    /// <summary>The failures that the stored entry survives. Valid once decided on the fast path.</summary>
    internal MediumClass Medium;

    /// <summary>Where the caller is resumed.</summary>
    internal ResumeMode Mode;

    /// <summary>The proposal was selected for a span or a latency measurement.</summary>
    internal bool IsSampled;

    /// <summary>The length of the state machine's reply in bytes, wherever it is stored.</summary>
    internal int ReplyLength;

    /// <summary>The <see cref="ProposalSlots.Id"/> of the slot's current or last group; 0 if none.</summary>
    internal int Owner;

    /// <summary>The entry's log index. Like the term and the proof, valid once decided on the fast path.</summary>
    internal ulong Index;

    /// <summary>The entry's term, which may be older than the proof's.</summary>
    internal ulong Term;

    /// <summary>The reply, if it has at most <see cref="ShortReplyBytes"/> bytes.</summary>
    internal ShortReply Reply;

    /// <summary>The entry's HLC timestamp. Set only at quorum durability.</summary>
    internal ulong Timestamp;

    /// <summary>Covers the entry. Below quorum durability it only names the group and the configuration.</summary>
    internal CommitCertificate Proof;

    /// <summary>
    /// Only the shard changes it from the enqueue until the decision. Written after <see cref="Generation"/>.
    /// </summary>
    internal ProposalStage Stage
    {
        readonly get => (ProposalStage)Volatile.Read(in _stage);
        set => Volatile.Write(ref _stage, (byte)value);
    }

    /// <summary>The shard's side: whether this generation is still undecided.</summary>
    /// <remarks>
    /// A resumed caller may be reusing the slot concurrently. It writes the generation before the stage, and this reads
    /// them in the opposite order, so a new use's stage is never paired with an old generation.
    /// </remarks>
    internal readonly bool IsOpen(uint generation) =>
        Stage is not (ProposalStage.Free or ProposalStage.Decided) && Generation == generation;

    /// <summary>The caller's side, after claiming: reads a fast-path receipt and its reply.</summary>
    /// <returns>False if either is stored in the <see cref="ProposalSource"/>.</returns>
    internal readonly bool TryRead(Span<byte> reply, out Receipt receipt)
    {
        receipt = default;
        if (HasReceipt || ReplyLength > ShortReplyBytes)
        {
            return false;
        }

        receipt = ToReceipt();
        ReadOnlySpan<byte> kept = Reply;
        kept[..int.Min(ReplyLength, reply.Length)].CopyTo(reply);
        return true;
    }

    /// <summary>Builds the receipt of a fast-path proposal.</summary>
    internal readonly Receipt ToReceipt() => Level == Durability.QuorumDurable
        ? new(Proof, Index, Term, Timestamp, Medium, ReplyLength)
        : Receipts.Acknowledged(Level, Medium, new LineCoordinate(Proof.Group, Proof.ConfigEpoch, Term, Index));

    /// <summary>The caller's side: starts a new use of the slot, and returns its generation.</summary>
    internal uint Open(bool isTicket)
    {
        uint generation = Generation == uint.MaxValue ? 1 : Generation + 1;
        Generation = generation;
        Awaits = 0;
        Stage = ProposalStage.Queued;
        IsTicket = isTicket;
        IsCancellable = false;
        Mode = ResumeMode.Pool;
        IsSampled = false;
        Level = Durability.QuorumDurable;
        Ticket = isTicket ? generation : TakenMark | generation;
        return generation;
    }

    /// <summary>The shard's side: makes the receipt visible to a caller that polls the ticket.</summary>
    internal void Publish() => Volatile.Write(ref Ticket, ReadyMark | Generation);

    /// <summary>Any thread: claims a ready receipt. Exactly one claimant succeeds.</summary>
    internal bool TryClaim(uint generation, long mark)
    {
        long ready = ReadyMark | generation;
        return Volatile.Read(ref Ticket) == ready
            && Interlocked.CompareExchange(ref Ticket, mark | generation, ready) == ready;
    }

    [InlineArray(ShortReplyBytes)]
    internal struct ShortReply
    {
        private byte _first;
    }
}
