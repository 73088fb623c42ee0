using System;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Wire;
using CoreEngine.Reads;
using CoreEngine.Telemetry;
using CoreEngine.Threading;

namespace CoreEngine.Loop;

/// <summary>Accepts a group's proposals, reads and administrative calls from any thread.</summary>
internal sealed class GroupInbox(EngineLoop loop, GroupRuntime group)
{
    private readonly GroupContext _context = group.Context;
    private readonly ProposalQueue _queue = group.Queue;
    private readonly ProposalSlots _slots = group.Slots;
    private readonly Refusal _subQuorumRefusal = group.Driver.SubQuorumRefusal;
    private readonly int _commandBytesMax = group.Driver.CommandBytesMax;
    private readonly CallMonitor? _monitor = group.Context.Monitor;
    private readonly IGroupStage[] _screens = [.. group.Stages.All.Where(static stage => stage.Screens)];
    private readonly Func<ReadOnlySpan<byte>, bool>? _isReserved = group.Machine.ReservedCommands;
    private bool _skipsBatchDelay;

    internal CommandCompressor Compressor { get; } =
        new(group.Options is { CompressCommands: true, Protocol.HasFeatureLevels: true });

    /// <summary>
    /// Any thread. A queued proposal needs only memory durability, so the queue is drained without a batch delay. Set
    /// after enqueuing, and cleared before the queue is read.
    /// </summary>
    internal bool SkipsBatchDelay => Volatile.Read(ref _skipsBatchDelay);

    private bool HasScreens => _screens.Length > 0 || _isReserved is not null;

    /// <summary>Any thread: rents a slot, queues a copy of the command and wakes the shard.</summary>
    /// <param name="reply">Receives the state machine's reply.</param>
    /// <param name="isQueued">False if the proposal was refused at once.</param>
    /// <param name="cancellationToken">Cancels the wait, not the proposal.</param>
    /// <remarks>Not inlined: clearing the enlarged frame of a caller's async method costs more than the call.</remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    internal ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command,
        Memory<byte> reply,
        in ProposalTerms terms,
        out bool isQueued,
        CancellationToken cancellationToken)
    {
        isQueued = false;
        if (_context.IsStopped(out Refusal refusal) || IsTooLarge(command.Length, out refusal)
            || (HasScreens && !TryScreen(ref command, terms, out refusal)))
        {
            return Refused(refusal);
        }

        Model.Durability level = terms.Identity.Kind == EntryFlags.None
            ? terms.Level ?? _context.Options.Durability
            : Model.Durability.QuorumDurable;
        if (IsUnsupported(level, out refusal))
        {
            return Refused(refusal);
        }

        ProposalSource? source = _slots.Rent();
        if (source is null)
        {
            return Refused(new Refusal(RefusalCode.QueueFull, (ulong)_slots.Capacity));
        }

        source.Rent(reply, isTicket: false);
        if (terms.IsRetried)
        {
            source.KeepForRetry(terms.Owner, terms.Identity, command);
        }

        source.Await(cancellationToken);

        // Built early and by a call. If its fields had just been stored, copying it on return would stall until the
        // stores to the queue had finished.
        source.GetCompletion(out ValueTask<Receipt> task);
        source.Cell.Level = level;
        source.Cell.Mode = terms.Mode;
        source.Cell.IsSampled = terms.Identity.Kind != EntryFlags.SessionControl && IsSampled(source.Correlation);
        QueueMarks marks = Fence(terms.Identity.Kind, source.Correlation);
        if (terms.Identity.Kind == EntryFlags.Key || CallDeadline.IsSet)
        {
            CallDeadline.Attach(_slots.Group, source);
            marks = QueueMarks.Tracked;
        }

        if (!Compressor.TryEnqueue(_queue, source.Correlation, terms.Identity, command, level, marks))
        {
            source.Withdraw();
            return Refused(new Refusal(RefusalCode.QueueFull, (ulong)_slots.InUse));
        }

        SkipDelayIfMemory(level);
        if (terms.Mode != ResumeMode.Batched)
        {
            loop.Parking.ProposalArrived(group);
        }

        isQueued = true;
        return task;
    }

    /// <summary>Any thread: completes a proposal that was not queued.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    internal ValueTask<Receipt> Refused(Refusal refusal)
    {
        Receipt receipt = Receipts.Refused(refusal);
        _monitor?.RefusedAtOnce(_context.Name, receipt);
        return new ValueTask<Receipt>(receipt);
    }

    /// <summary>Any thread: proposes from within an async method.</summary>
    internal ValueTask<Receipt> ProposeMemoryAsync(
        in ProposalTerms terms,
        ReadOnlyMemory<byte> command,
        Memory<byte> reply,
        CancellationToken cancellationToken) =>
        ProposeAsync(command.Span, reply, terms, out _, cancellationToken);

    /// <summary>Any thread: proposes a command without session or key, whose receipt is polled by ticket.</summary>
    internal bool TryEnqueue(
        ReadOnlySpan<byte> command, out ProposalTicket ticket, out Refusal refusal, Durability? durability = null)
    {
        Durability level = durability ?? _context.Options.Durability;
        ticket = default;
        if (_context.IsStopped(out refusal) || IsTooLarge(command.Length, out refusal)
            || IsUnsupported(level, out refusal)
            || (HasScreens && !TryScreen(ref command, default, out refusal)))
        {
            return RefuseTicket(refusal);
        }

        ticket = _slots.RentTicket();
        if (ticket.Generation == 0)
        {
            refusal = new Refusal(RefusalCode.QueueFull, (ulong)_slots.Capacity);
            return RefuseTicket(refusal);
        }

        ulong correlation = ((ulong)ticket.Generation << 32) | (uint)ticket.Slot;
        ref ProposalCell cell = ref _slots.CellOf(correlation);
        cell.Level = level;
        cell.IsSampled = IsSampled(correlation);
        QueueMarks marks = Fence(EntryFlags.None, correlation);
        if (!Compressor.TryEnqueue(_queue, correlation, default, command, level, marks))
        {
            cell.Stage = ProposalStage.Free;
            _slots.Return(ticket.Slot);
            ticket = default;
            refusal = new Refusal(RefusalCode.QueueFull, (ulong)_slots.InUse);
            return RefuseTicket(refusal);
        }

        SkipDelayIfMemory(level);
        loop.Parking.ProposalArrived(group);
        return true;
    }

    /// <summary>Any thread: hands a read to the shard, or completes it with a refusal.</summary>
    internal void Submit(IReadRequest request)
    {
        request.Observe(_monitor, _context.Name);

        // Once it is queued, the request may complete and be reused.
        bool isBatched = request.Mode == ResumeMode.Batched;
        if (!TryEnqueue(request, out Refusal refusal))
        {
            request.Run(group.Machine, ReadResult.Refused(refusal));
            request.Resume();
        }
        else if (!isBatched)
        {
            loop.Parking.RequestArrived(group);
        }
    }

    /// <summary>Any thread.</summary>
    internal CallBatch CreateBatch() => new(loop, group);

    /// <summary>Any thread: starts a membership operation in the group's next turn.</summary>
    internal void PostToShard(
        Action<TaskCompletionSource<MembershipOutcome>> start,
        TaskCompletionSource<MembershipOutcome> done)
    {
        Post(StartOrDefer, Refuse);

        void StartOrDefer()
        {
            if (!group.Stages.All.Any(stage => stage.TryDeferChange(Start, Refuse)))
            {
                Start();
            }
        }

        void Start() => start(done);

        void Refuse(Refusal refusal) => done.SetResult(new MembershipOutcome(Outcome.Refused, 0, refusal));
    }

    /// <summary>Called just before the queue is drained.</summary>
    internal void ResetSkipDelay()
    {
        if (SkipsBatchDelay)
        {
            _ = Interlocked.Exchange(ref _skipsBatchDelay, false);
        }
    }

    /// <inheritdoc cref="SkipsBatchDelay"/>
    private void SkipDelayIfMemory(Durability level)
    {
        if (level == Durability.Memory)
        {
            Volatile.Write(ref _skipsBatchDelay, true);
        }
    }

    /// <summary>Runs an action in the group's next turn, unless the group stops first.</summary>
    internal void Post(Action start, Action<Refusal> refuse)
    {
        if (_context.IsStopped(out Refusal refusal))
        {
            refuse(refusal);
            return;
        }

        loop.Post(() =>
        {
            if (_context.IsStopped(out Refusal late))
            {
                refuse(late);
                return;
            }

            loop.Activate(group);
            start();
        }, () => refuse(new Refusal(RefusalCode.Closing)));
    }

    internal bool IsTooLarge(int length, out Refusal refusal)
    {
        int limit = int.Min(_commandBytesMax, _queue.PayloadBytesMax - EntryIdentity.BytesMax);
        refusal = length > limit ? new Refusal(RefusalCode.EntryTooLarge, (ulong)length, (ulong)limit) : default;
        return length > limit;
    }

    private bool TryEnqueue(IReadRequest request, out Refusal refusal)
    {
        if (_context.IsStopped(out refusal) || IsWitness(out refusal))
        {
            return false;
        }

        refusal = group.Reads.Inbox.TryEnqueue(request) ? default : new(RefusalCode.QueueFull, ReadInbox.Capacity);
        return refusal.Code == RefusalCode.None;
    }

    private bool TryScreen(
        scoped ref ReadOnlySpan<byte> command, scoped in ProposalTerms terms, out Refusal refusal)
    {
        if (!terms.IsReserved && _isReserved?.Invoke(command) == true)
        {
            refusal = new Refusal(RefusalCode.InvalidCommand, 1);
            return false;
        }

        foreach (IGroupStage stage in terms.SkipsScreens ? [] : _screens)
        {
            command = stage.Screen(command, terms.Identity, out refusal);
            if (refusal.Code != RefusalCode.None)
            {
                return false;
            }
        }

        return !IsTooLarge(command.Length, out refusal);
    }

    internal bool IsWitness(out Refusal refusal)
    {
        bool isWitness = _context.Configuration.Find(loop.Shard.Replica)?.Kind == MemberKind.Witness;
        refusal = new Refusal(isWitness ? RefusalCode.WitnessServesNothing : RefusalCode.None);
        return isWitness;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool RefuseTicket(Refusal refusal)
    {
        _monitor?.RefusedAtOnce(_context.Name, Receipts.Refused(refusal));
        return false;
    }

    /// <summary>A job's session may still be kept alive and closed after its term.</summary>
    private QueueMarks Fence(EntryFlags kind, ulong correlation) =>
        JobFence.Current is { } job && kind != EntryFlags.SessionControl && job.TryAttach(_slots.Group, correlation)
            ? QueueMarks.Tracked
            : QueueMarks.None;

    private bool IsSampled(ulong correlation) => _monitor is not null && _monitor.BeginProposal(correlation);

    private bool IsUnsupported(Durability level, out Refusal refusal)
    {
        refusal = level == Durability.QuorumDurable ? default : _subQuorumRefusal;
        return refusal.Code != RefusalCode.None;
    }
}
