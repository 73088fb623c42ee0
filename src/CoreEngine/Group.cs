using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Checkpoints;
using CoreEngine.Context;
using CoreEngine.Diagnostics;
using CoreEngine.Feed;
using CoreEngine.Idempotency;
using CoreEngine.IO.Ring;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Modes;
using CoreEngine.Proposals;
using CoreEngine.Reads;
using CoreEngine.Threading;
using CoreEngine.Typed.Rows;

namespace CoreEngine;

/// <summary>The status of a group on this replica.</summary>
/// <param name="Role">Follower, PreCandidate, Candidate or Leader; Stopped after a fault or disposal.</param>
/// <param name="Term">Current term.</param>
/// <param name="Leader">The leader of that term; 0 when unknown.</param>
/// <param name="Mode">The current level of service.</param>
/// <param name="Frontiers">The log indexes.</param>
/// <param name="PendingProposals">Undecided proposals, tickets that have not been taken, and receipts of the last two
/// seconds that have not been awaited.</param>
public readonly record struct GroupStatus(
    string Role, ulong Term, uint Leader, Mode Mode, FrontierValues Frontiers, int PendingProposals);

/// <summary>A group that replicates commands to a state machine. All members are thread-safe.</summary>
/// <remarks>
/// <para>Await a returned <see cref="ValueTask{TResult}"/> at most once. Reading its result early or twice throws
/// <see cref="InvalidOperationException"/> and does not affect the operation; call <c>AsTask()</c> to block on it or
/// share it. It may be awaited late or dropped: the operation still runs, and holds no capacity once it has completed.
/// Only the tickets of <c>TryPropose</c> must be taken.</para>
/// <para>A token that is already cancelled starts nothing. Later cancellation ends the wait only, and the reply buffer
/// is not written afterwards. A refused call had no effect and can be retried. A cancelled proposal may still commit:
/// use an <see cref="IdempotencyKey"/> or a <see cref="Session"/> to retry it without applying it twice.</para>
/// <para>When the group faults or the engine is disposed, every pending call completes and new calls are
/// refused.</para>
/// </remarks>
public sealed partial class Group
{
    private GroupRuntime _runtime;

    /// <summary>The last second of system time in which a keyed command passed although memory was full.</summary>
    private long _keyPassedAt;

    /// <summary>The shard's side of the group, for tests and the simulator.</summary>
    /// <remarks>Replaced only when a faulted group is rebuilt.</remarks>
    internal GroupRuntime Runtime { get => _runtime; set => Volatile.Write(ref _runtime, value); }

    /// <summary>Ends live queries. A web server waits for its open requests before the engine stops.</summary>
    internal CancellationToken HostStopping { get; set; }

    internal Group(GroupRuntime runtime) => _runtime = runtime;

    /// <summary>The group's name.</summary>
    public string Name => _runtime.Name;

    /// <summary>The group ID.</summary>
    public uint Number => _runtime.Id;

    /// <summary>The ID of this replica.</summary>
    public uint Replica => _runtime.Context.Shard.Replica;

    /// <summary>Why the group stopped; null while it runs.</summary>
    public EngineFault? Fault => _runtime.Fault;

    /// <summary>What needs an operator's attention although the group has not stopped, such as failing snapshots, a
    /// nearly full key table or a paused replica. Each text names its cause, and goes away with it.</summary>
    public IReadOnlyList<string> Problems => [.. _runtime.Context.Problems.Values];

    /// <summary>Completes when the group stops on this replica: with the fault, or with null if it was closed or the
    /// engine was disposed. It never throws.</summary>
    public Task<EngineFault?> Stopped => _runtime.Events.Stopped;

    /// <summary>The assumptions under which the group commits. Its certificates carry the fingerprint.</summary>
    /// <remarks>All replicas have the same. <see cref="Durability"/> tells what this one's storage provides.</remarks>
    public Contract Contract => Protocol.Membership.QuorumSystem.InForce(_runtime.Contract, _runtime.Configuration);

    /// <summary>The default durability level and the storage class, for example <c>quorum/power</c> or
    /// <c>grid(2 of 3 zones)/power</c>.</summary>
    public string Durability => (Contract with
    {
        Durability = _runtime.Options.Durability,
        Medium = _runtime.Options.Durability == Model.Durability.Memory
            ? MediumClass.Process
            : _runtime.Medium,
    }).ToString();

    /// <summary>This replica's appended, durable, applied, committed and trimmed indexes.</summary>
    internal FrontierValues Frontiers => _runtime.View.Read().Frontiers;

    /// <summary>The <see cref="LineCoordinate.History"/> of the newest term that this replica knows. It is current once
    /// the replica has found a leader, but the state may still be catching up.</summary>
    public ulong History => HistoryTerms.IdOf(_runtime.View.Read().Status.Term);

    /// <summary>The group's current status on this replica.</summary>
    public GroupStatus Status
    {
        get
        {
            (FrontierValues frontiers, Protocol.CoreStatus status) = _runtime.View.Read();
            string role = _runtime.View.IsStopped ? "Stopped" : Enum.GetName(status.Role)!;
            return new GroupStatus(role, status.Term, status.Leader, status.Mode, frontiers, _runtime.Slots.InUse);
        }
    }

    /// <summary>Reports what prevents progress, if anything. It works even if the shard's thread is blocked.</summary>
    public ProgressReport ExplainProgress() =>
        _runtime.WithConflicts(StallExplainer.Explain(_runtime.Context, MonotonicClock.Now()));

    /// <summary>Proposes a command and waits for its outcome, discarding the reply.</summary>
    /// <inheritdoc cref="ProposeAsync(ReadOnlySpan{byte}, Memory{byte}, CancellationToken)"/>
    public ValueTask<Receipt> ProposeAsync(ReadOnlySpan<byte> command, CancellationToken cancellationToken = default) =>
        ProposeAsync(command, default, cancellationToken);

    /// <summary>Proposes a command and waits for its outcome. A follower forwards it to the leader.</summary>
    /// <param name="command">Copied before the call returns; at most 512 KiB.</param>
    /// <param name="reply">Receives the state machine's reply. Do not use it until the call completes.</param>
    /// <param name="cancellationToken">Stops the wait, not the proposal: it may still commit.</param>
    /// <returns>The receipt; always check <see cref="Receipt.Outcome"/>. Await the task only once.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command, Memory<byte> reply, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return _runtime.Inbox.ProposeAsync(command, reply, default, out _, cancellationToken);
    }

    /// <summary>Proposes a command and chooses the thread on which the caller continues.</summary>
    /// <param name="command">The command, copied before the call returns.</param>
    /// <param name="resumption">Where the continuation runs.</param>
    /// <param name="reply">Receives the state machine's reply.</param>
    /// <param name="cancellationToken">Stops the wait, not the proposal.</param>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command,
        Resumption resumption,
        Memory<byte> reply = default,
        CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var terms = new ProposalTerms(
            default, Mode: resumption == Resumption.Inline ? ResumeMode.Inline : ResumeMode.Pool);
        return _runtime.Inbox.ProposeAsync(command, reply, terms, out _, cancellationToken);
    }

    /// <summary>Proposes a command with a specific durability level.</summary>
    /// <param name="command">The command, copied before the call returns.</param>
    /// <param name="durability">With a level below quorum, the call returns Acknowledged without a reply once the
    /// leader has the entry. The entry can be lost if that leader fails.</param>
    /// <param name="reply">Receives the state machine's reply if the outcome is Committed.</param>
    /// <param name="cancellationToken">Stops the wait, not the proposal.</param>
    /// <exception cref="ArgumentException">The level is undefined.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command,
        Model.Durability durability,
        Memory<byte> reply = default,
        CancellationToken cancellationToken = default)
    {
        OptionsCheck.Verify(durability);
        cancellationToken.ThrowIfCancellationRequested();
        var terms = new ProposalTerms(default, Level: durability, Mode: BlockingCall.Mode);
        return _runtime.Inbox.ProposeAsync(command, reply, terms, out _, cancellationToken);
    }

    /// <summary>Proposes a command that takes effect at most once within the key's retention period.</summary>
    /// <param name="command">The command, which must be identical on every retry.</param>
    /// <param name="key">The key that identifies the request.</param>
    /// <param name="reply">Receives the reply of the first execution.</param>
    /// <param name="cancellationToken">Stops the wait, not the proposal.</param>
    /// <returns>The receipt. After Unknown, it is safe to retry with the same key.</returns>
    /// <exception cref="ArgumentException">The key is <c>default</c>: it has no retention.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command,
        in IdempotencyKey key,
        Memory<byte> reply = default,
        CancellationToken cancellationToken = default)
    {
        key.ThrowIfDefault();
        cancellationToken.ThrowIfCancellationRequested();
        return CheckKeyMemory(command.Length) is { Code: not RefusalCode.None } full
            ? _runtime.Inbox.Refused(full)
            : KeyedProposals.ProposeAsync(_runtime, command, key, reply, isReserved: false, cancellationToken);
    }

    /// <summary>Opens a client session, whose commands take effect exactly once.</summary>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Stops the wait. If the session opens anyway, it later expires.</param>
    /// <returns>The session. If it is not open, <see cref="Session.Opening"/> gives the reason.</returns>
    /// <exception cref="ArgumentException">The timeout is too short or too long.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<Session> OpenSessionAsync(
        SessionOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new SessionOptions();
        OptionsCheck.Verify(options);
        cancellationToken.ThrowIfCancellationRequested();
        return await Session.OpenAsync(_runtime, options, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Resumes a session after a client restart or on another replica.</summary>
    /// <param name="number">The session ID.</param>
    /// <param name="nextSequence">The first unused sequence. Pass 1 to continue after the highest the group has
    /// seen.</param>
    /// <param name="options">The options, or null for the defaults. The original timeout still applies.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The session, which is not open if it has expired or its history is lost.</returns>
    /// <exception cref="ArgumentException">The number or sequence is 0, the sequence is above
    /// <see cref="long.MaxValue"/>, or the options are invalid.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<Session> ResumeSessionAsync(
        ulong number,
        ulong nextSequence,
        SessionOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfZero(number);
        ArgumentOutOfRangeException.ThrowIfZero(nextSequence);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(nextSequence, Session.SequenceLimit);
        options ??= new SessionOptions();
        OptionsCheck.Verify(options);
        cancellationToken.ThrowIfCancellationRequested();
        return await Session.ResumeAsync(_runtime, options, number, nextSequence, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Queues a proposal without allocating. Get its receipt from <see cref="TryTake"/> or
    /// <see cref="TakeAsync"/>.</summary>
    /// <param name="command">Copied before the call returns.</param>
    /// <param name="ticket">Identifies the proposal. Take every ticket to free its slot.</param>
    /// <param name="refusal">The reason, if the proposal was not queued.</param>
    /// <returns>False when the proposal was refused at once.</returns>
    public bool TryPropose(ReadOnlySpan<byte> command, out ProposalTicket ticket, out Refusal refusal) =>
        _runtime.Inbox.TryEnqueue(command, out ticket, out refusal);

    /// <summary>Queues a proposal with a specific durability level, without allocating.</summary>
    /// <exception cref="ArgumentException">The level is undefined.</exception>
    /// <inheritdoc cref="TryPropose(ReadOnlySpan{byte}, out ProposalTicket, out Refusal)" path="/returns"/>
    public bool TryPropose(
        ReadOnlySpan<byte> command, Model.Durability durability, out ProposalTicket ticket, out Refusal refusal)
    {
        OptionsCheck.Verify(durability);
        return _runtime.Inbox.TryEnqueue(command, out ticket, out refusal, durability);
    }

    /// <summary>Waits until the proposal queue has space for a command. Nothing is reserved, so with several producers
    /// wait again after <see cref="RefusalCode.QueueFull"/>.</summary>
    /// <param name="commandBytes">The size of the command.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns><see cref="RefusalCode.None"/> if there is space. Otherwise the group has stopped, the command is too
    /// large, or 4,096 callers are already waiting.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Refusal> WaitToProposeAsync(int commandBytes, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(commandBytes);
        cancellationToken.ThrowIfCancellationRequested();
        return _runtime.Inbox.IsTooLarge(commandBytes, out Refusal refusal)
            ? new ValueTask<Refusal>(refusal)
            : CapacityWaiters.WaitAsync(_runtime.Proposals, commandBytes, cancellationToken);
    }

    /// <summary>Takes the receipt of a ticket, once.</summary>
    /// <param name="reply">Receives as much of the reply as fits.</param>
    /// <returns>False while the proposal is undecided, and for a ticket taken before.</returns>
    public bool TryTake(in ProposalTicket ticket, Span<byte> reply, out Receipt receipt)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(ticket.Slot, nameof(ticket));
        return _runtime.Slots.TryTake(ticket, reply, out receipt);
    }

    /// <summary>Waits for a ticket's receipt and takes it.</summary>
    /// <param name="ticket">The ticket, which must not be used again.</param>
    /// <param name="reply">Receives as much of the reply as fits. Do not use it until the call completes.</param>
    /// <exception cref="InvalidOperationException">The ticket was already taken or is being awaited.</exception>
    public ValueTask<Receipt> TakeAsync(in ProposalTicket ticket, Memory<byte> reply = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(ticket.Slot, nameof(ticket));
        ProposalSource? source = _runtime.Slots.At(ticket.Slot);
        if (source is not null && source.TryAwait(ticket.Generation, reply))
        {
            return source.Completion;
        }

        return _runtime.Slots.TryTake(ticket, reply.Span, out Receipt receipt)
            ? new ValueTask<Receipt>(receipt)
            : throw new InvalidOperationException(
                "the ticket was already taken or is being awaited; take each ticket once");
    }

    /// <summary>Waits until the local state machine is as fresh as the level requires.</summary>
    /// <returns>The position reached, or a refusal.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<ReadResult> ReadAsync(Read level, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<ReadResult>(cancellationToken);
        }

        var source = QuerySource<IStateMachine, bool, bool>.Rent(static (_, argument) => argument, true, level);
        var result = new ValueTask<ReadResult>(source, source.Await(cancellationToken));
        _runtime.Inbox.Submit(source);
        return result;
    }

    /// <summary>Runs a query between two batches, once the state machine is as fresh as the level requires.</summary>
    /// <typeparam name="TMachine">The type of the group's state machine.</typeparam>
    /// <typeparam name="TArgument">The type of the argument, which lets the query avoid a closure.</typeparam>
    /// <typeparam name="TResult">The type of the result, which must not refer to mutable state.</typeparam>
    /// <param name="query">A read-only function that runs on the state machine's thread. Its exceptions reach only this
    /// caller. Blocking has the same effect as in <see cref="IStateMachine.Apply"/>.</param>
    /// <param name="argument">Passed to the query.</param>
    /// <param name="level">The required freshness. The default is linearizable.</param>
    /// <param name="cancellationToken">Stops the wait; the query may still run.</param>
    public ValueTask<QueryResult<TResult>> QueryAsync<TMachine, TArgument, TResult>(
        Func<TMachine, TArgument, TResult> query,
        TArgument argument,
        Read level = default,
        CancellationToken cancellationToken = default)
        where TMachine : IStateMachine
    {
        ArgumentNullException.ThrowIfNull(query);
        if (_runtime.Machine is not TMachine)
        {
            throw new ArgumentException(
                $"the machine is a {_runtime.Machine.GetType().Name}, the query expects a {typeof(TMachine).Name}",
                nameof(query));
        }

        return Query(query, argument, level, SlowQueries.Lambdas, cancellationToken);
    }

    /// <param name="slot">See <see cref="SlowQueries"/>.</param>
    internal ValueTask<QueryResult<TResult>> Query<TMachine, TArgument, TResult>(
        Func<TMachine, TArgument, TResult> query, TArgument argument, Read level, int slot, CancellationToken token)
        where TMachine : IStateMachine
    {
        token.ThrowIfCancellationRequested();
        return _runtime.Sessions.Rows is RowMachine rows
            ? RowQueries.RunAsync<TMachine, TArgument, TResult>(this, new(rows, query, argument, slot), level, token)
            : QueryBetweenBatches(query, argument, level, token);
    }

    internal ValueTask<QueryResult<TResult>> QueryBetweenBatches<TMachine, TArgument, TResult>(
        Func<TMachine, TArgument, TResult> query, TArgument argument, Read level, CancellationToken cancellationToken)
        where TMachine : IStateMachine
    {
        var source = QuerySource<TMachine, TArgument, TResult>.Rent(query, argument, level);
        var result = new ValueTask<QueryResult<TResult>>(source, source.Await(cancellationToken));
        _runtime.Inbox.Submit(source);
        return result;
    }

    /// <summary>Transfers leadership. It can be called on any replica, and proposals wait meanwhile.</summary>
    /// <param name="target">The new leader's replica ID, or null to choose another voter automatically.</param>
    /// <param name="deadline">The timeout, up to one hour, after which the current leader continues.</param>
    /// <param name="cancellationToken">Stops the wait, not the transfer.</param>
    /// <returns>The result. It also succeeds if the target is already the leader.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The timeout or target is out of range.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<TransferResult> TransferLeadershipAsync(
        uint? target, TimeSpan deadline, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(deadline, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(deadline, TimeSpan.FromHours(1));
        ArgumentOutOfRangeException.ThrowIfEqual(target ?? uint.MaxValue, 0u, nameof(target));
        cancellationToken.ThrowIfCancellationRequested();
        ValueTask<TransferResult> result = _runtime.Driver.TransferAsync(target ?? 0, deadline.Ticks * 100);
        return cancellationToken.CanBeCanceled
            ? new ValueTask<TransferResult>(result.AsTask().WaitAsync(cancellationToken))
            : result;
    }

    /// <summary>Waits until one of this replica's frontiers reaches an index.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    /// <exception cref="InvalidOperationException">The group stopped first, or this replica was removed.</exception>
    public Task WaitAsync(Frontier frontier, ulong index, CancellationToken cancellationToken = default) =>
        _runtime.Waiters.WaitAsync(frontier, index, cancellationToken);

    /// <summary>Takes a snapshot now, waits until it is durable, and trims the log as far as possible.</summary>
    /// <returns>The snapshot's position and size, or a refusal.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<SnapshotResult> SnapshotAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<SnapshotResult>(cancellationToken);
        }

        var done = new TaskCompletionSource<SnapshotResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        _runtime.Snapshots.Request(done);
        return new(done.Task.WaitAsync(cancellationToken));
    }

    /// <summary>Removes from the files of every member whatever the state had lost before this call: the log up to now,
    /// older snapshots, cached replies and the unused space of a SQLite file. It can be called on any replica.
    /// </summary>
    /// <param name="cancellationToken">Stops the wait. An erasure that has been logged continues.</param>
    /// <returns>Committed once all members have finished. Unknown if one is down or blocked: the message names it, and
    /// it erases as soon as it can. Refused with HotStuff, without snapshots, if a member is too old, or while a
    /// state migration is being deployed.</returns>
    /// <remarks>It rewrites the shard's log, so call it once for many deletions. Backups are not changed. The retry of
    /// an earlier command does not run again, but its reply is lost.</remarks>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task<ReplicaChangeResult> EraseHistoryAsync(CancellationToken cancellationToken = default) =>
        new HistoryErasure(this, cancellationToken).RunAsync();

    /// <summary>Returns a proof of a command and its outcome, which anyone can verify offline. It reveals no other
    /// command.</summary>
    /// <param name="coordinate">From the command's receipt. A leader epoch of 0 matches any.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The proof, or a refusal.</returns>
    /// <remarks>The group needs keys. Call it right after the receipt: replicas keep only recent outcomes, in memory.
    /// It waits up to <see cref="EngineOptions.ProposalTimeout"/> for a quorum's signatures.</remarks>
    /// <exception cref="ArgumentException">The coordinate is empty or belongs to another group.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<ProofResult> GetProofAsync(
        LineCoordinate coordinate, CancellationToken cancellationToken = default) =>
        GroupCheckpoints.ProveAsync(_runtime, coordinate, isPrivate: true, mustHaveRun: true, cancellationToken);

    /// <summary>Does what <see cref="GetProofAsync"/> does, and also proves a retry, or a refusal at
    /// <see cref="Receipt.RefusedAt"/>.</summary>
    /// <inheritdoc cref="GetProofAsync"/>
    public ValueTask<ProofResult> GetOutcomeProofAsync(
        LineCoordinate coordinate, CancellationToken cancellationToken = default) =>
        GroupCheckpoints.ProveAsync(_runtime, coordinate, isPrivate: true, mustHaveRun: false, cancellationToken);

    /// <summary>Returns a signed part of the log for an auditor: a command, and up to 8 KiB and one more of the
    /// commands next to it. It has no outcomes, so check it with <c>TryVerifyInclusion</c>.
    /// </summary>
    /// <remarks>The group needs keys, and the command must still be in this replica's log.</remarks>
    /// <inheritdoc cref="GetProofAsync"/>
    public ValueTask<ProofResult> GetLogExcerptAsync(
        LineCoordinate coordinate, CancellationToken cancellationToken = default) =>
        GroupCheckpoints.ProveAsync(_runtime, coordinate, isPrivate: false, mustHaveRun: true, cancellationToken);

    /// <summary>Reads the commands that the state machine has applied, in order and once each. Those that it
    /// rejected are omitted.</summary>
    /// <param name="after">The last item that the consumer has, from any replica. The default is the start.</param>
    /// <param name="follow">Whether to wait for new commands. If false, the feed ends once it has passed every
    /// write that was acknowledged before the enumeration began. That needs a quorum.</param>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <returns>The commands. Those that are no longer in the log are replaced by a <see cref="FeedItem.Snapshot"/>,
    /// which can come at any point. A slow consumer delays nothing and holds no log.</returns>
    /// <remarks>If this replica has not reached the position, it first catches up with the leader, as for a
    /// linearizable read.</remarks>
    /// <exception cref="FeedException">Thrown by the enumeration: with <see cref="RefusalCode.ForeignFeedPosition"/> or
    /// <see cref="RefusalCode.FutureFeedPosition"/> for an invalid position, with <see cref="RefusalCode.NotReached"/>
    /// if the replica could not catch up, and when the group stops or this replica is removed. A feed that follows also
    /// throws if no quorum has confirmed for <see cref="EngineOptions.ProposalTimeout"/> that it is current.
    /// </exception>
    public IAsyncEnumerable<FeedItem> ReadFeedAsync(
        FeedPosition after = default, bool follow = true, CancellationToken cancellationToken = default) =>
        new FeedEnumerable(this, GroupFeed.Open(_runtime), after, follow, cancellationToken);

    /// <summary>Reads the feed, optionally with the commands that the state machine rejected.</summary>
    /// <param name="after">The last item that the consumer has, or <c>default</c> for the start.</param>
    /// <param name="follow">Whether to wait for new commands.</param>
    /// <param name="includeRejected">If true, check each item's <see cref="FeedItem.Status"/>.</param>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <inheritdoc cref="ReadFeedAsync(FeedPosition, bool, CancellationToken)"/>
    [SuppressMessage("ApiDesign", "RS0026", Justification = "calls that fit the released overload still choose it")]
    public IAsyncEnumerable<FeedItem> ReadFeedAsync(
        FeedPosition after, bool follow, bool includeRejected, CancellationToken cancellationToken = default) =>
        new FeedEnumerable(this, GroupFeed.Open(_runtime), after, follow, cancellationToken)
        {
            IncludesRejected = includeRejected,
        };

    /// <summary>A small table may grow, and so may that of group 0, whose document changes were checked. Only a
    /// keyed command frees expired keys, so one passes each second.</summary>
    private Refusal CheckKeyMemory(int bytes)
    {
        if (_runtime.Sessions.Keys is not { IsLarge: true } || _runtime.Id == 0
            || ChargeMemory(bytes) is not { Code: RefusalCode.MemoryFull } full)
        {
            return default;
        }

        long second = HeapBudget.NowMs / 1000;
        return Interlocked.Exchange(ref _keyPassedAt, second) == second ? full : default;
    }
}
