using System;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>One pending proposal: the host awaits it, the loop completes it, then it is used again.</summary>
/// <remarks>
/// What both sides read is in the slot's <see cref="ProposalCell"/>. Normally the caller frees the slot by collecting
/// the receipt. If it cancels or does not collect, this object is detached: it keeps the outcome for a late await, and
/// a new one takes over the slot. <c>_settled</c> arbitrates between the loop and cancellation, <c>_claim</c> between
/// the caller and a sweep, and the cell's ticket between those who take a ticket.
/// </remarks>
/// <param name="slot">Number of the place.</param>
/// <param name="cells">Holds the place's cell.</param>
/// <param name="cellPlace">Where.</param>
internal sealed class ProposalSource(int slot, ProposalCells cells, int cellPlace)
    : IValueTaskSource<Receipt>, IResumable
{
    /// <summary>Bytes of one, all of which a host touches when it is resumed.</summary>
    internal const int Bytes = Prefetch.SourceBytes;

    private const int ByLoop = 1;
    private const int ByCancellation = 2;

    /// <summary>Only who waits and who is told: the receipt stands once, beside it.</summary>
    private ManualResetValueTaskSourceCore<bool> _core;
    private Memory<byte> _callerReply;
    private CancellationTokenRegistration _registration;

    /// <summary>What only few proposals need; kept with the place once it was made.</summary>
    private ProposalDetails? _note;

    /// <summary>What the continuation goes on with: mostly the host's async method.</summary>
    private object? _waiter;
    private int _settled;

    /// <summary>A struct field would be padded, and the object would outgrow <see cref="Bytes"/>.</summary>
    private int _claim;

    private ReceiptClaim Claim => new(ref _claim);

    internal int Slot { get; } = slot;

    /// <summary>What host and loop tell each other.</summary>
    internal ref ProposalCell Cell => ref cells[cellPlace];

    /// <summary>The group whose proposal it is; of the last one when free.</summary>
    internal ProposalSlots? Owner { get; set; }

    /// <summary>The loop's notes of one that it cannot just answer in the order of the log, and its answer when that
    /// is no plain commit.</summary>
    internal ProposalDetails Note => _note ??= new ProposalDetails();

    /// <summary>Which use of the place; rises by one at each rent, and is never 0.</summary>
    internal uint Generation => Cell.Generation;

    /// <summary>The loop's own note; other threads leave it alone once the proposal is queued.</summary>
    internal ProposalStage Stage
    {
        get => Cell.Stage;
        set => Cell.Stage = value;
    }

    /// <summary>What it takes to propose it again; the loop's, once the proposal is queued. Null for one that is
    /// proposed once.</summary>
    internal RetryState? Retry => _note?.Retry;

    /// <summary>The number by which queue, log and peers know this use of the place.</summary>
    internal ulong Correlation => ((ulong)Cell.Generation << 32) | (uint)Slot;

    /// <summary>The host no longer waits.</summary>
    internal bool IsAbandoned => Volatile.Read(ref _settled) == ByCancellation;

    /// <summary>The host's side: a new use of the place begins.</summary>
    internal void Rent(Memory<byte> callerReply, bool isTicket)
    {
        _callerReply = callerReply;
        _ = Cell.Open(isTicket);
    }

    /// <summary>The host's side, before the proposal is queued: it may be proposed more than once.</summary>
    internal void KeepForRetry(Session? owner, in EntryIdentity identity, ReadOnlySpan<byte> command)
    {
        Note.Retry = Note.KeptRetry ??= new RetryState();
        Note.Retry.Keep(owner, identity, command);
    }

    /// <summary>The host's side: what <c>ProposeAsync</c> returns, once.</summary>
    internal ValueTask<Receipt> Answer => new(this, _core.Version);

    /// <inheritdoc cref="Answer"/>
    [MethodImpl(MethodImplOptions.NoInlining)]
    internal void GetAnswer(out ValueTask<Receipt> answer) => answer = Answer;

    /// <summary>The host's side, before the proposal is queued: it will wait for the answer.</summary>
    internal void Await(CancellationToken cancellationToken)
    {
        if (!cancellationToken.CanBeCanceled)
        {
            return;
        }

        Cell.IsCancellable = true;
        _registration = cancellationToken.UnsafeRegister(
            static (source, token) => ((ProposalSource)source!).Cancel(token), this);
    }

    /// <summary>The host's side, before the proposal was queued: the queue was full after all.</summary>
    internal void Withdraw()
    {
        EndRegistration();
        Free();
    }

    /// <summary>
    /// The loop's side: decides. False when a cancellation came first, or for a ticket that nobody waits for: then
    /// nobody needs to be resumed.
    /// </summary>
    internal bool Decide(in Receipt receipt, ReadOnlySpan<byte> reply)
    {
        ref ProposalCell cell = ref Cell;
        Invariant.Holds(cell.Stage != ProposalStage.Free);
        Invariant.Holds(receipt.ReplyLength == reply.Length);
        Note.IsReturned = false;
        Note.Receipt = receipt;
        cell.HasReceipt = true;
        KeepReply(reply);
        cell.Stage = ProposalStage.Decided;
        if (!cell.IsTicket)
        {
            return !cell.IsCancellable || TrySettle();
        }

        uint generation = cell.Generation;
        cell.Publish();
        Interlocked.MemoryBarrier();
        return IsAwaited(generation);
    }

    /// <summary>The loop's side, once the answer is made: false when a cancellation came first.</summary>
    internal bool TrySettle()
    {
        if (Interlocked.CompareExchange(ref _settled, ByLoop, 0) == 0)
        {
            return true;
        }

        Vacate(NewSuccessor());
        return false;
    }

    /// <summary>The loop's side, behind a barrier after a ticket's answer was published: true when its host waits, and
    /// is to be resumed.</summary>
    internal bool IsAwaited(uint generation)
    {
        ref ProposalCell cell = ref Cell;
        if (Volatile.Read(ref cell.Awaits) != generation || !cell.TryClaim(generation, ProposalCell.AwaitedMark))
        {
            return false;
        }

        Owner!.AwaitEnded();
        return true;
    }

    /// <summary>The loop's side, before it decides: a reply of any length.</summary>
    internal void KeepReply(ReadOnlySpan<byte> reply)
    {
        ref ProposalCell cell = ref Cell;
        cell.ReplyLength = reply.Length;
        if (reply.Length <= ProposalCell.ShortReplyBytes)
        {
            reply.CopyTo(cell.Reply);
            return;
        }

        Note.KeepReply(reply);
    }

    /// <summary>The loop's side: it is decided soon, and no plain one.</summary>
    internal void ExpectNote() => Prefetch.Object(_note, ProposalDetails.Bytes);

    /// <summary>A worker's side.</summary>
    public void Expect()
    {
        Prefetch.Place(ref Cell);
        Prefetch.Object(_waiter, Prefetch.MethodBytes);
        Prefetch.Target(_callerReply);
    }

    /// <summary>A worker's side: resumes the host, after <see cref="Decide"/> said so.</summary>
    public void Resume()
    {
        ProposalSlots? unawaited = _waiter is null ? Owner : null;
        Claim.Offer();
        unawaited?.MarkUncollected();
        _core.SetResult(true);
    }

    /// <summary>Any thread: frees the slot if its receipt is ready and has not been collected.</summary>
    internal void Reclaim(bool isUrgent)
    {
        if (!Claim.TryBeginDetach(isUrgent))
        {
            return;
        }

        ProposalSource successor;
        try
        {
            successor = NewSuccessor();
            int length = int.Min(Cell.ReplyLength, GrowableReply.CapacityOf(_callerReply));
            byte[] reply = length == 0 ? [] : new byte[length];
            Take(reply, out Receipt receipt);
            var note = new ProposalDetails { Receipt = receipt };
            note.KeepReply(reply);
            _note = note;
        }
        catch (OutOfMemoryException)
        {
            // The receipt stays in its slot, for the caller or the next sweep.
            Claim.Offer();
            return;
        }

        _ = _registration.Unregister();
        Vacate(successor);
        Claim.EndDetach();
    }

    /// <summary>The host's side: from now on it waits for a ticket's receipt, and will have it with <see
    /// cref="Answer"/>.</summary>
    /// <remarks>The host says that it waits, then looks for the answer; the loop gives the answer, then looks who
    /// waits: one of them sees the other.</remarks>
    /// <returns>False when the receipt is made, or was taken, or is waited for.</returns>
    internal bool TryAwait(uint generation, Memory<byte> callerReply)
    {
        ref ProposalCell cell = ref Cell;
        uint seen = Volatile.Read(ref cell.Awaits);
        if (generation == 0 || seen == generation || Volatile.Read(ref cell.Ticket) != generation
            || Interlocked.CompareExchange(ref cell.Awaits, generation, seen) != seen)
        {
            return false;
        }

        _callerReply = callerReply;
        Owner!.AwaitBegins();
        if (Volatile.Read(ref cell.Ticket) == generation)
        {
            return true;
        }

        if (IsAwaited(generation))
        {
            Resume();
            return true;
        }

        if (Volatile.Read(ref cell.Ticket) == (ProposalCell.AwaitedMark | generation))
        {
            return true;
        }

        // Somebody else has taken it at the same moment.
        Owner!.AwaitEnded();
        return false;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    Receipt IValueTaskSource<Receipt>.GetResult(short token)
    {
        if (token != _core.Version)
        {
            AwaitMisuse.ThrowConsumed();
        }

        if (_core.GetStatus(token) == ValueTaskSourceStatus.Pending)
        {
            AwaitMisuse.ThrowPending();
        }

        // Throws if cancelled. The loop frees the slot in that case.
        _ = _core.GetResult(token);
        if (!Claim.TryTake(out bool isDetached))
        {
            AwaitMisuse.ThrowConsumed();
        }

        if (isDetached)
        {
            Note.LongReply.CopyTo(GrowableReply.Fit(_callerReply, Note.LongReply.Length));
            return Note.Receipt;
        }

        try
        {
            Take(GrowableReply.Fit(_callerReply, Cell.ReplyLength), out Receipt receipt);
            return receipt;
        }
        finally
        {
            EndRegistration();
            _callerReply = default;
            Free();
        }
    }

    ValueTaskSourceStatus IValueTaskSource<Receipt>.GetStatus(short token) =>
        token == _core.Version ? _core.GetStatus(token) : ValueTaskSourceStatus.Faulted;

    void IValueTaskSource<Receipt>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        if (_waiter is not null || token != _core.Version)
        {
            AwaitMisuse.Reject(continuation, state);
            return;
        }

        _waiter = state;
        _core.OnCompleted(continuation, state, token, flags);
    }

    /// <summary>The host's side, which has claimed it: hands out receipt and reply, wherever they stand.</summary>
    internal void Take(Span<byte> reply, out Receipt receipt)
    {
        ref ProposalCell cell = ref Cell;
        if (cell.TryRead(reply, out receipt))
        {
            return;
        }

        receipt = cell.HasReceipt ? Note.Receipt : cell.ToReceipt();
        int length = cell.ReplyLength;
        ReadOnlySpan<byte> kept = length <= ProposalCell.ShortReplyBytes ? cell.Reply : Note.LongReply;
        kept[..int.Min(length, reply.Length)].CopyTo(reply);
    }

    private void EndRegistration()
    {
        if (Cell.IsCancellable)
        {
            _registration.Dispose();
            _registration = default;
            _core.RunContinuationsAsynchronously = false;
        }
    }

    private void Cancel(CancellationToken token)
    {
        if (Interlocked.CompareExchange(ref _settled, ByCancellation, 0) == 0)
        {
            // The host must not go on inside the call that cancels.
            _core.RunContinuationsAsynchronously = true;
            _core.SetException(new OperationCanceledException(
                "the wait was cancelled; the proposal was not withdrawn and may still commit", token));
        }
    }

    /// <summary>Frees the slot and leaves this object to the caller. It never touches the cell again.</summary>
    private void Vacate(ProposalSource successor)
    {
        Stage = ProposalStage.Free;
        Owner!.Replace(successor);
    }

    private ProposalSource NewSuccessor() => new(Slot, cells, cellPlace) { Owner = Owner };

    private void Free()
    {
        _settled = 0;
        if (Retry is { } last)
        {
            last.Release();
            Note.Retry = null;
        }

        _waiter = null;
        _core.Reset();
        Stage = ProposalStage.Free;
        Owner!.Return(Slot);
    }
}

/// <summary>Where a proposal is, as the loop sees it.</summary>
internal enum ProposalStage : byte
{
    Free = 0,

    /// <summary>In the queue; it has left no trace elsewhere.</summary>
    Queued,

    /// <summary>In the leader's log, here.</summary>
    InLog,

    /// <summary>On its way to, or in the log of, another leader.</summary>
    Forwarded,

    /// <summary>Of a session, and not decided: waits to be queued again.</summary>
    Retrying,

    /// <summary>The receipt is made.</summary>
    Decided,
}
