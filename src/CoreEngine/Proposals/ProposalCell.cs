using System;
using System.Runtime.CompilerServices;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Proposals;

/// <summary>What a pending proposal's host and its shard tell each other: 128 bytes.</summary>
/// <remarks>
/// With many proposals under way, waiting for memory that another core has written is most of what one costs. So all
/// of it stands here, and the cells of places that are given out one after the other lie one behind the other: the
/// processor fetches the next ones while the last ones are in work.
/// </remarks>
internal struct ProposalCell
{
    /// <summary>Replies up to this length lie in the cell.</summary>
    internal const int ShortReplyBytes = 16;

    /// <summary>A ticket's receipt is made, and nobody has it.</summary>
    internal const long ReadyMark = 1L << 32;

    /// <summary>It is on its way to the host that awaits it.</summary>
    internal const long AwaitedMark = 2L << 32;

    /// <summary>It was taken; or there never was a ticket.</summary>
    internal const long TakenMark = 3L << 32;

    /// <summary>The generation, with one of the marks from the moment on from which it holds.</summary>
    internal long Ticket;

    /// <summary>Which use of the place; never 0 while it is in use.</summary>
    internal uint Generation;

    /// <summary>The generation whose ticket a host waits for; 0: none.</summary>
    internal uint Awaits;

    private byte _stage;

    /// <summary>The receipt is polled by ticket, not awaited.</summary>
    internal bool IsTicket;

    /// <summary>The host may give up waiting.</summary>
    internal bool IsCancellable;

    /// <summary>The receipt stands in the <see cref="ProposalSource"/>: only that of a plain commit is made of what
    /// stands here.</summary>
    internal bool HasReceipt;

    /// <summary>By what it is to be held when it is answered, then by what it was.</summary>
    internal Durability Level;

    /// <summary>What that medium survives.</summary>
    internal MediumClass Medium;

    /// <summary>The host may go on on the shard's thread.</summary>
    internal bool IsInline;

    /// <summary>The proposal was selected for a span or a latency measurement.</summary>
    internal bool IsSampled;

    /// <summary>Bytes of the machine's reply.</summary>
    internal int ReplyLength;

    /// <summary>Whose place it is, see <see cref="ProposalSlots.Id"/>; of the last one when free.</summary>
    internal int Owner;

    /// <summary>Where the entry stands.</summary>
    internal ulong Index;

    /// <summary>The entry's own term.</summary>
    internal ulong Term;

    /// <summary>The reply, when it is short.</summary>
    internal ShortReply Reply;

    /// <summary>The entry's hybrid clock.</summary>
    internal ulong Stamp;

    /// <summary>Covers the entry; of one that was answered below a quorum it names group and configuration, and proves
    /// nothing.</summary>
    internal CommitCertificate Proof;

    /// <summary>The loop's own note; other threads leave it alone from the moment in which the proposal is queued until
    /// it is decided. Written behind <see cref="Generation"/>.</summary>
    internal ProposalStage Stage
    {
        readonly get => (ProposalStage)Volatile.Read(in _stage);
        set => Volatile.Write(ref _stage, (byte)value);
    }

    /// <summary>The loop's side: this use of the place is not decided yet.</summary>
    /// <remarks>A host that was answered may propose again from this place while the loop looks at it. Its generation
    /// is written before the stage and read behind it: an open stage is that of the generation which is read then, or
    /// of one before it.</remarks>
    internal readonly bool IsOpen(uint generation) =>
        Stage is not (ProposalStage.Free or ProposalStage.Decided) && Generation == generation;

    /// <summary>The host's side, which has claimed it: receipt and reply of a plain command.</summary>
    /// <returns>False when something of them stands in the <see cref="ProposalSource"/>.</returns>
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

    /// <summary>The receipt of a plain command.</summary>
    internal readonly Receipt ToReceipt() => Level == Durability.QuorumDurable
        ? new(Proof, Index, Term, Stamp, Medium, ReplyLength)
        : Receipts.Acknowledged(Level, Medium, new LineCoordinate(Proof.Group, Proof.ConfigEpoch, Term, Index));

    /// <summary>The host's side: a new use of the place begins.</summary>
    /// <returns>Its generation.</returns>
    internal uint Open(bool isTicket)
    {
        uint generation = Generation == uint.MaxValue ? 1 : Generation + 1;
        Generation = generation;
        Awaits = 0;
        Stage = ProposalStage.Queued;
        IsTicket = isTicket;
        IsCancellable = false;
        IsInline = false;
        IsSampled = false;
        Level = Durability.QuorumDurable;
        Ticket = isTicket ? generation : TakenMark | generation;
        return generation;
    }

    /// <summary>The loop's side: who polls the ticket finds the answer from now on.</summary>
    internal void Publish() => Volatile.Write(ref Ticket, ReadyMark | Generation);

    /// <summary>Any thread: whoever moves the mark first has the receipt.</summary>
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
