using System;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol.Sessions;

namespace CoreEngine;

/// <summary>What an operator sees of a group at this replica.</summary>
/// <param name="Role">Follower, PreCandidate, Candidate or Leader; Stopped after a fault or disposal.</param>
/// <param name="Term">Current term.</param>
/// <param name="Leader">The leader of that term; 0 when unknown.</param>
/// <param name="Mode">How much the group may promise now.</param>
/// <param name="Frontiers">The boundaries.</param>
/// <param name="PendingProposals">Undecided proposals, tickets that have not been taken, and receipts of the last two
/// seconds that have not been awaited.</param>
public readonly record struct GroupStatus(
    string Role, ulong Term, uint Leader, Mode Mode, FrontierValues Frontiers, int PendingProposals);

/// <summary>A Line history behind the host's machine. All members may be called from any thread.</summary>
/// <remarks>
/// <para>Await a returned <see cref="ValueTask{TResult}"/> at most once. Reading its result early or twice throws
/// <see cref="InvalidOperationException"/> and does not affect the operation; call <c>AsTask()</c> to block on it or
/// share it. It may be awaited late or dropped: the operation still runs, and holds no capacity once it has completed.
/// Only the tickets of <see cref="TryPropose"/> must be taken.</para>
/// <para>A token that is already cancelled starts nothing. Later cancellation ends the wait only, and the reply buffer
/// is not written afterwards. A refused call had no effect and can be retried. A cancelled proposal may still commit:
/// use an <see cref="IdempotencyKey"/> or a <see cref="Session"/> to retry it without applying it twice.</para>
/// <para>When the group faults or the engine is disposed, every pending call completes and new calls are
/// refused.</para>
/// </remarks>
public sealed partial class Group
{
    private readonly GroupRuntime _runtime;

    /// <summary>The loop's side of it, for tests and the simulation.</summary>
    internal GroupRuntime Runtime => _runtime;

    internal Group(GroupRuntime runtime) => _runtime = runtime;

    /// <summary>The group's name, as its first record holds it.</summary>
    public string Name => _runtime.Name;

    /// <summary>The group's number.</summary>
    public uint Number => _runtime.Number;

    /// <summary>Why the group stopped; null while it runs.</summary>
    public EngineFault? Fault => _runtime.Fault;

    /// <summary>When a proposal is acknowledged that says nothing of its own, and what that survives, e.g.
    /// <c>quorum/power</c>.</summary>
    public string Durability => new Contract
    {
        Durability = _runtime.Options.Durability,
        Medium = _runtime.Options.Durability == Model.Durability.Memory
            ? MediumClass.Process
            : _runtime.Medium,
    }.ToString();

    /// <summary>The boundaries E, D, A, C, T at this replica, as of the last turn.</summary>
    public FrontierValues Frontiers => _runtime.View.Read().Frontiers;

    /// <summary>Role, term, leader, mode and boundaries, as of the last turn.</summary>
    public GroupStatus Status
    {
        get
        {
            (FrontierValues frontiers, Protocol.CoreStatus status) = _runtime.View.Read();
            string role = _runtime.View.IsStopped ? "Stopped" : status.Role.ToString();
            return new GroupStatus(role, status.Term, status.Leader, status.Mode, frontiers, _runtime.Slots.InUse);
        }
    }

    /// <summary>Why the group makes no progress here: which condition fails. Works also while the shard
    /// is stuck.</summary>
    public ProgressReport ExplainProgress() =>
        _runtime.WithConflicts(StallExplainer.Explain(_runtime, MonotonicClock.Now()));

    /// <summary>Proposes a command and waits until it is decided; the machine's reply is dropped.</summary>
    /// <inheritdoc cref="ProposeAsync(ReadOnlySpan{byte}, Memory{byte}, CancellationToken)"/>
    public ValueTask<Receipt> ProposeAsync(ReadOnlySpan<byte> command, CancellationToken cancellationToken = default) =>
        ProposeAsync(command, default, cancellationToken);

    /// <summary>Proposes a command and waits until it is decided. On a follower it is handed to the leader.</summary>
    /// <param name="command">Copied before the call returns; at most <see cref="Limits.EntryBytesMax"/> bytes.</param>
    /// <param name="reply">Receives the machine's reply before the await ends; the caller's until then only if it
    /// leaves it alone.</param>
    /// <param name="cancellationToken">Stops the wait, not the proposal: it may still commit.</param>
    /// <returns>
    /// Committed: durable at a quorum and applied here. Refused: surely without effect. Unknown: not decided in time.
    /// Await it once.
    /// </returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command, Memory<byte> reply, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return _runtime.ProposeAsync(command, reply, default, out _, cancellationToken);
    }

    /// <summary>Proposes a command and says where the caller goes on.</summary>
    /// <param name="command">As for a plain proposal.</param>
    /// <param name="resumption">Inline is for callers that propose a few at a time and want them soon.</param>
    /// <param name="reply">Receives the machine's reply.</param>
    /// <param name="cancellationToken">Stops the wait, not the proposal.</param>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command,
        Resumption resumption,
        Memory<byte> reply = default,
        CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var terms = new ProposalTerms(default, Resumption: resumption);
        return _runtime.ProposeAsync(command, reply, terms, out _, cancellationToken);
    }

    /// <summary>Proposes a command that is acknowledged at a level of its own.</summary>
    /// <param name="command">As for a plain proposal.</param>
    /// <param name="durability">Below a quorum the answer is Acknowledged as soon as the leader alone holds the entry,
    /// in memory or on its medium: it carries no reply and no certificate, and the entry may be lost with that
    /// leader.</param>
    /// <param name="reply">Receives the machine's reply when the answer is Committed.</param>
    /// <param name="cancellationToken">Stops the wait, not the proposal.</param>
    /// <exception cref="ArgumentException">There is no such level.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command,
        Model.Durability durability,
        Memory<byte> reply = default,
        CancellationToken cancellationToken = default)
    {
        OptionsCheck.Verify(durability);
        cancellationToken.ThrowIfCancellationRequested();
        var terms = new ProposalTerms(default, Level: durability);
        return _runtime.ProposeAsync(command, reply, terms, out _, cancellationToken);
    }

    /// <summary>Proposes a command under a name of the host's: within the key's retention it takes effect once, however
    /// often it is proposed.</summary>
    /// <param name="command">As for a plain proposal; a repeat must be the same command.</param>
    /// <param name="key">The name.</param>
    /// <param name="reply">Receives the reply of the one time.</param>
    /// <param name="cancellationToken">Stops the wait, not the proposal.</param>
    /// <returns>As for a plain proposal. Unknown may be proposed again under the same key.</returns>
    /// <exception cref="ArgumentException">The key is <c>default</c>: it has no retention.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command,
        in IdempotencyKey key,
        Memory<byte> reply = default,
        CancellationToken cancellationToken = default)
    {
        if (key.RetentionSeconds == 0)
        {
            throw new ArgumentException("a key needs a retention: make it by its constructor", nameof(key));
        }

        cancellationToken.ThrowIfCancellationRequested();
        bool sweeps = FeatureLevel >= FeatureLevels.KeyExpiry;
        var identity = EntryIdentity.OfKey(key.High, key.Low, key.RetentionSeconds, key.RetentionEntries, sweeps);
        return _runtime.ProposeAsync(command, reply, new ProposalTerms(identity), out _, cancellationToken);
    }

    /// <summary>Opens a client session: what is proposed in it takes effect exactly once.</summary>
    /// <param name="options">Null takes the defaults.</param>
    /// <param name="cancellationToken">Stops the wait; a session that is opened all the same expires.</param>
    /// <returns>The session. When <see cref="Session.Opening"/> is not Committed it is not open, and the refusal says
    /// why.</returns>
    /// <exception cref="ArgumentException">The timeout is too short or too long.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<Session> OpenSessionAsync(
        SessionOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new SessionOptions();
        OptionsCheck.Verify(options);
        cancellationToken.ThrowIfCancellationRequested();
        var open = EntryIdentity.OfControl(SessionControl.Open, 0, options.TimeoutMs);
        Receipt receipt = await _runtime.AskAsync(
            new ProposalTerms(open), default, default, cancellationToken).ConfigureAwait(false);
        return new Session(_runtime, options, receipt, receipt.Coordinate.Index, next: 1);
    }

    /// <summary>Goes on with a session that this client opened in an earlier life, or at another replica.</summary>
    /// <param name="number">The session's number.</param>
    /// <param name="nextSequence">The first sequence that the client has not used; 1 when it does not know: then those
    /// that the group has seen are left out.</param>
    /// <param name="options">Null takes the defaults; the timeout stays as it was opened with.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The session; not open, with the refusal, when it has expired.</returns>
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
        byte[] highest = new byte[sizeof(ulong)];
        var alive = EntryIdentity.OfControl(SessionControl.KeepAlive, number, 0);
        Receipt receipt = await _runtime.AskAsync(
            new ProposalTerms(alive, IsRetried: true), default, highest, cancellationToken).ConfigureAwait(false);
        ulong used = ulong.Min(BinaryPrimitives.ReadUInt64LittleEndian(highest), Session.SequenceLimit - 1);
        ulong next = ulong.Max(nextSequence, used + 1);
        return new Session(_runtime, options, receipt, number, next);
    }

    /// <summary>Proposes without a task: the receipt is polled by <see cref="TryTake"/>, or awaited by <see
    /// cref="TakeAsync"/>. Allocates nothing.</summary>
    /// <param name="command">Copied before the call returns.</param>
    /// <param name="ticket">Names the proposal; every ticket must be taken, its place is free only then.</param>
    /// <param name="refusal">Why not: typed back-pressure.</param>
    /// <returns>False when the proposal was refused at once.</returns>
    public bool TryPropose(ReadOnlySpan<byte> command, out ProposalTicket ticket, out Refusal refusal) =>
        _runtime.TryEnqueue(command, out ticket, out refusal);

    /// <summary>Takes the receipt of a ticket, once.</summary>
    /// <param name="reply">Receives as much of the machine's reply as it has room for.</param>
    /// <returns>False while the proposal is undecided, and for a ticket taken before.</returns>
    public bool TryTake(in ProposalTicket ticket, Span<byte> reply, out Receipt receipt)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(ticket.Slot, nameof(ticket));
        return _runtime.Slots.TryTake(ticket, reply, out receipt);
    }

    /// <summary>Takes the receipt of a ticket as soon as there is one: for who has taken all that were decided, and
    /// would poll in vain.</summary>
    /// <param name="ticket">Once the call was made, nobody else may take it.</param>
    /// <param name="reply">Receives as much of the machine's reply as it has room for; left alone until then.</param>
    /// <exception cref="InvalidOperationException">The ticket was taken before, or is waited for.</exception>
    public ValueTask<Receipt> TakeAsync(in ProposalTicket ticket, Memory<byte> reply = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(ticket.Slot, nameof(ticket));
        ProposalSource? source = _runtime.Slots.At(ticket.Slot);
        if (source is not null && source.TryAwait(ticket.Generation, reply))
        {
            return source.Answer;
        }

        return _runtime.Slots.TryTake(ticket, reply.Span, out Receipt receipt)
            ? new ValueTask<Receipt>(receipt)
            : throw new InvalidOperationException(
                "the ticket was taken before, or somebody waits for it: each has one receipt");
    }

    /// <summary>Waits for a read point: afterwards this replica's machine reflects everything up to it.</summary>
    /// <returns>The point with its certificate; or a refusal that names the missing evidence.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<ReadResult> ReadAsync(Read level, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<ReadResult>(cancellationToken);
        }

        if (Validate(level) is { } error)
        {
            return ValueTask.FromException<ReadResult>(error);
        }

        var source = QuerySource<IStateMachine, bool, bool>.Rent(static (_, argument) => argument, true, level);
        var result = new ValueTask<ReadResult>(source, source.Await(cancellationToken));
        Submit(source);
        return result;
    }

    /// <summary>
    /// Runs a query against the machine between two batches, when a read point of the wanted freshness is reached.
    /// </summary>
    /// <typeparam name="TMachine">The host's machine, as given to the group.</typeparam>
    /// <typeparam name="TArgument">What the query needs; passed along to avoid a closure.</typeparam>
    /// <typeparam name="TResult">What it returns; must not refer to the machine's own memory.</typeparam>
    /// <param name="query">Must not change the machine. Runs on the machine's thread; an exception reaches this
    /// caller only. A query that blocks has the same effect as a blocked <see cref="IStateMachine.Apply"/>.</param>
    /// <param name="argument">Handed to the query.</param>
    /// <param name="level">How fresh.</param>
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
                $"the machine is a {_runtime.Machine.GetType().Name}, the query wants a {typeof(TMachine).Name}",
                nameof(query));
        }

        if (Validate(level) is { } error)
        {
            throw error;
        }

        cancellationToken.ThrowIfCancellationRequested();
        var source = QuerySource<TMachine, TArgument, TResult>.Rent(query, argument, level);
        var result = new ValueTask<QueryResult<TResult>>(source, source.Await(cancellationToken));
        Submit(source);
        return result;
    }

    /// <summary>
    /// Hands leadership to another replica, from whichever replica this is called on. Proposals wait meanwhile; none is
    /// lost.
    /// </summary>
    /// <param name="target">A voter of the group; null: the fittest other one.</param>
    /// <param name="deadline">After this the old leader goes on. Positive, at most an hour.</param>
    /// <param name="cancellationToken">Stops the wait, not the transfer.</param>
    /// <returns>Done, also when the target led already; or a refusal that says why not.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The deadline or the target makes no sense.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<TransferResult> TransferLeadershipAsync(
        uint? target, TimeSpan deadline, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(deadline, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(deadline, TimeSpan.FromHours(1));
        ArgumentOutOfRangeException.ThrowIfEqual(target ?? uint.MaxValue, 0u, nameof(target));
        cancellationToken.ThrowIfCancellationRequested();
        ValueTask<TransferResult> result = _runtime.TransferAsync(target ?? 0, deadline.Ticks * 100);
        return cancellationToken.CanBeCanceled
            ? new ValueTask<TransferResult>(result.AsTask().WaitAsync(cancellationToken))
            : result;
    }

    /// <summary>Waits until a boundary of this replica has reached an index.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    /// <exception cref="InvalidOperationException">The group stopped first; the message names the fault.</exception>
    public Task WaitAsync(Frontier frontier, ulong index, CancellationToken cancellationToken = default) =>
        _runtime.Waiters.WaitAsync(frontier, index, cancellationToken);

    /// <summary>Takes a snapshot now, whatever the policy says, and waits until it is durable and the log is trimmed as
    /// far as the members allow.</summary>
    /// <returns>What it covers; or why there is none.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<SnapshotResult> SnapshotAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var done = new TaskCompletionSource<SnapshotResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        _runtime.Snapshots.Ask(done);
        return await done.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Whether this replica's log still holds everything behind a position (the cliff theorem).</summary>
    /// <param name="index">The last index that the asker holds.</param>
    /// <param name="refusal">Otherwise: BelowTrim, with the position and T.</param>
    public bool CanReplayFrom(ulong index, out Refusal refusal)
    {
        refusal = Protocol.Raft.Cliff.Judge(index, Frontiers.Trimmed);
        return refusal.Code == RefusalCode.None;
    }

    private ArgumentException? Validate(in Read level) => level.Group == 0 || level.Group == Number
        ? null
        : new ArgumentException(
            $"the place belongs to group {level.Group}, this one is {Number}: a token is good for its own group",
            nameof(level));

    private void Submit(IReadRequest read)
    {
        if (!_runtime.TryEnqueue(read, out Refusal refusal))
        {
            read.Run(_runtime.Machine, ReadResult.Refused(refusal));
            read.Resume();
        }
    }
}
