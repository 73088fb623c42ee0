using System;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Threading;

namespace CoreEngine.Proposals;

/// <summary>The reusable awaitable of a proposal slot: the caller awaits it and the shard completes it.</summary>
/// <remarks>
/// The state that both sides use is in the slot's <see cref="ProposalCell"/>. Normally the caller frees the slot by
/// collecting the receipt. If it cancels or does not collect, this object is detached: it keeps the outcome for a late
/// await, and a new one takes over the slot. <c>_settled</c> arbitrates between the shard and cancellation,
/// <c>_claim</c> between the caller and a sweep, and the cell's ticket between those who take a ticket.
/// </remarks>
/// <param name="cellIndex">The index of the slot's cell in <paramref name="cells"/>.</param>
internal sealed class ProposalSource(int slot, ProposalCells cells, int cellIndex)
    : IValueTaskSource<Receipt>, IResumable
{
    /// <summary>The size of an instance, all of which is touched when its caller resumes.</summary>
    internal const int Bytes = Prefetch.SourceBytes;

    private const int ByLoop = 1;
    private const int ByCancellation = 2;

    /// <summary>Only signals completion. The receipt is not copied into it.</summary>
    private ManualResetValueTaskSourceCore<bool> _core;

    /// <summary>The caller's buffer, which receives the reply when the receipt is collected.</summary>
    private Memory<byte> _callerReply;

    /// <summary>In use only while <see cref="ProposalCell.IsCancellable"/> is set.</summary>
    private CancellationTokenRegistration _registration;

    /// <summary>Created on first use, then kept for the slot's later uses.</summary>
    private ProposalDetails? _details;

    /// <summary>The continuation's state, usually the caller's async method; null until it awaits.</summary>
    private object? _waiter;

    /// <summary>0 until the shard or a cancellation wins the race to complete a cancellable proposal.</summary>
    private int _settled;

    /// <summary>
    /// The state of a <see cref="ReceiptClaim"/>. A struct field would be padded beyond <see cref="Bytes"/>.
    /// </summary>
    private int _claim;

    private ReceiptClaim Claim => new(ref _claim);

    /// <summary>The slot's index in the shard's pool.</summary>
    internal int Slot { get; } = slot;

    internal ref ProposalCell Cell => ref cells[cellIndex];

    /// <summary>The group that uses the slot, or used it last. Never null while the slot is rented.</summary>
    internal ProposalSlots? Owner { get; set; }

    /// <summary>The tracking state and receipt of a proposal that is not on the fast path.</summary>
    internal ProposalDetails Details => _details ??= new ProposalDetails();

    /// <inheritdoc cref="ProposalCell.Stage"/>
    internal ProposalStage Stage
    {
        get => Cell.Stage;
        set => Cell.Stage = value;
    }

    /// <summary>Null unless the proposal may be retried. Owned by the shard once the proposal is queued.</summary>
    internal RetryState? Retry => _details?.Retry;

    /// <summary>Identifies this use of the slot in the queue, in the log and to peers.</summary>
    internal ulong Correlation => ((ulong)Cell.Generation << 32) | (uint)Slot;

    /// <summary>The caller has cancelled its wait.</summary>
    internal bool IsAbandoned => Volatile.Read(ref _settled) == ByCancellation;

    /// <summary>The caller's side: starts a new use of the slot.</summary>
    internal void Rent(Memory<byte> callerReply, bool isTicket)
    {
        _callerReply = callerReply;
        _ = Cell.Open(isTicket);
    }

    /// <summary>The caller's side, before the enqueue: keeps a copy of the command for retries.</summary>
    internal void KeepForRetry(Session? owner, in EntryIdentity identity, ReadOnlySpan<byte> command)
    {
        Details.Retry = Details.KeptRetry ??= new RetryState();
        Details.Retry.Keep(owner, identity, command);
    }

    /// <summary>The caller's side: the task to await, once.</summary>
    internal ValueTask<Receipt> Completion => new(this, _core.Version);

    /// <inheritdoc cref="Completion"/>
    [MethodImpl(MethodImplOptions.NoInlining)]
    internal void GetCompletion(out ValueTask<Receipt> task) => task = Completion;

    /// <summary>The caller's side, before the enqueue: registers for cancellation.</summary>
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

    /// <summary>The caller's side: frees the slot of a proposal that could not be queued.</summary>
    internal void Withdraw()
    {
        EndRegistration();
        Free();
    }

    /// <summary>
    /// The shard's side: stores the outcome. Returns false if no caller needs to be resumed, because it has cancelled
    /// or is not awaiting its ticket.
    /// </summary>
    internal bool Decide(in Receipt receipt, ReadOnlySpan<byte> reply)
    {
        ref ProposalCell cell = ref Cell;
        Invariant.Holds(cell.Stage != ProposalStage.Free);
        Invariant.Holds(receipt.WrittenReplyLength == reply.Length);
        Details.Receipt = receipt;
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

    /// <summary>
    /// The shard's side, after storing the outcome. If a cancellation won, frees the slot and returns false.
    /// </summary>
    internal bool TrySettle()
    {
        if (Interlocked.CompareExchange(ref _settled, ByLoop, 0) == 0)
        {
            return true;
        }

        Vacate(NewSuccessor());
        return false;
    }

    /// <summary>After a ticket's receipt is published and a barrier: claims it for a waiting caller, if any.</summary>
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

    /// <summary>The shard's side, before the decision: stores a reply of any length.</summary>
    internal void KeepReply(ReadOnlySpan<byte> reply)
    {
        ref ProposalCell cell = ref Cell;
        cell.ReplyLength = reply.Length;
        if (reply.Length <= ProposalCell.ShortReplyBytes)
        {
            reply.CopyTo(cell.Reply);
            return;
        }

        Details.KeepReply(reply);
    }

    /// <summary>The shard's side: prefetches the details.</summary>
    internal void PrefetchDetails() => Prefetch.Object(_details, ProposalDetails.Bytes);

    public void PrefetchState()
    {
        Prefetch.Value(ref Cell);
        Prefetch.Object(_waiter, Prefetch.MethodBytes);
        Prefetch.Target(_callerReply);
    }

    /// <summary>Resumes the caller, usually on a worker, once the shard has decided the proposal.</summary>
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
            var details = new ProposalDetails { Receipt = receipt };
            details.KeepReply(reply);
            _details = details;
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

    /// <summary>The caller's side: starts to await a ticket, through <see cref="Completion"/>.</summary>
    /// <remarks>
    /// The caller announces its wait and then checks for the receipt, while the shard publishes the receipt and then
    /// checks for a waiter. So at least one sees the other.
    /// </remarks>
    /// <returns>False if the receipt is already ready, taken or awaited.</returns>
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

        // Another thread took the receipt concurrently.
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

        // Throws if cancelled. The shard frees the slot in that case.
        _ = _core.GetResult(token);
        if (!Claim.TryTake(out bool isDetached))
        {
            AwaitMisuse.ThrowConsumed();
        }

        if (isDetached)
        {
            Details.LongReply.CopyTo(GrowableReply.Fit(_callerReply, Details.LongReply.Length));
            return Details.Receipt;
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

    /// <summary>After claiming: copies out the receipt and the reply, wherever they are stored.</summary>
    internal void Take(Span<byte> reply, out Receipt receipt)
    {
        ref ProposalCell cell = ref Cell;
        if (cell.TryRead(reply, out receipt))
        {
            return;
        }

        receipt = cell.HasReceipt ? Details.Receipt : cell.ToReceipt();
        int length = cell.ReplyLength;
        ReadOnlySpan<byte> kept = length <= ProposalCell.ShortReplyBytes ? cell.Reply : Details.LongReply;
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
            // The caller's continuation must not run inside the call that cancels.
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

    private ProposalSource NewSuccessor() => new(Slot, cells, cellIndex) { Owner = Owner };

    private void Free()
    {
        _settled = 0;
        if (Retry is { } last)
        {
            last.Release();
            Details.Retry = null;
        }

        _waiter = null;
        _core.Reset();
        Stage = ProposalStage.Free;
        Owner!.Return(Slot);
    }
}

/// <summary>A proposal's progress, as the shard sees it.</summary>
internal enum ProposalStage : byte
{
    Free = 0,

    /// <summary>In the queue. A fast-path proposal keeps this stage in the log too, until it is decided.</summary>
    Queued,

    /// <summary>Appended to this replica's log while it led.</summary>
    InLog,

    /// <summary>Sent to the leader, which may have appended it.</summary>
    Forwarded,

    /// <summary>Its attempt has failed, and it waits in the <see cref="ProposalOrder"/> for the next.</summary>
    Retrying,

    /// <summary>The receipt is ready.</summary>
    Decided,
}
