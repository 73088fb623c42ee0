using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>The settings of a client session.</summary>
public sealed record SessionOptions
{
    /// <summary>The idle time after which the session may expire, from one second to a week. The default is one
    /// minute.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Whether an idle handle sends a keep-alive every third of the timeout. The default is true.</summary>
    public bool KeepAlive { get; init; } = true;

    /// <summary>Whether only the opening replica may use the session, so that a faulty member of a HotStuff group
    /// cannot close it or consume its sequences. It then cannot be resumed elsewhere. Raft groups ignore this. The
    /// default is false.</summary>
    public bool Pinned { get; init; }

    internal ulong TimeoutMs => (ulong)Timeout.TotalMilliseconds;
}

/// <summary>A client session whose commands take effect exactly once across leader changes and restarts.</summary>
/// <remarks>
/// The group remembers the last 256 sequences, which also limits the proposals in
/// flight. Use one handle per session at a time. All members are thread-safe. If a handle is not disposed, its session
/// expires after garbage collection. Awaiting and cancellation work as for <see cref="Group"/>.
/// </remarks>
public sealed class Session : IAsyncDisposable
{
    /// <summary>Sequences stay below this. Older builds cannot restore a snapshot that holds a larger one.</summary>
    internal const ulong SequenceLimit = long.MaxValue;

    private const ulong Window = Limits.SessionWindow;

    private readonly GroupRuntime _runtime;
    private readonly SequenceState[] _states = new SequenceState[Window];
    private readonly Lock _lock = new();
    private readonly ITimer? _keepAliveTimer;
    private readonly ulong _index;
    private ulong _next;
    private bool _expired;
    private bool _disposed;
    private int _proposedSinceKept;

    internal Session(GroupRuntime runtime, SessionOptions options, in Receipt opening, ulong number, ulong next)
    {
        _runtime = runtime;
        Opening = opening;
        Number = number;
        _index = SessionNumber.IndexOf(number, opening.Coordinate.Index);
        _next = next;
        _expired = opening.Outcome != Outcome.Committed;
        if (options.KeepAlive && IsOpen)
        {
            TimeSpan period = options.Timeout / 3;

            // The reference is weak so that a dropped handle is collected and its session expires.
            _keepAliveTimer = Ambient.Time.CreateTimer(
                static state => (((WeakReference)state!).Target as Session)?.KeepAlive(),
                new WeakReference(this),
                period,
                period);
        }
    }

    private enum SequenceState : byte
    {
        Settled = 0,
        InFlight,
        Unknown,
    }

    /// <summary>The session ID. Save it with <see cref="NextSequence"/> for
    /// <see cref="Group.ResumeSessionAsync"/>.</summary>
    public ulong Number { get; }

    /// <summary>The result of opening the session. Unless it is Committed, every proposal is refused.</summary>
    public Receipt Opening { get; }

    /// <summary>Whether the session is open, as far as this handle knows.</summary>
    public bool IsOpen => !Volatile.Read(ref _expired) && !Volatile.Read(ref _disposed);

    /// <summary>The sequence of the next proposal.</summary>
    public ulong NextSequence => Volatile.Read(ref _next);

    /// <summary>The sequences whose wait was cancelled or ended as Unknown. Pass them to <see cref="ResolveAsync"/>
    /// before they leave the session's window.</summary>
    public IReadOnlyList<ulong> Unresolved
    {
        get
        {
            var found = new List<ulong>();
            lock (_lock)
            {
                ulong first = _next > Window ? _next - Window : 1;
                for (ulong sequence = first; sequence < _next; sequence++)
                {
                    if (_states[sequence % Window] == SequenceState.Unknown)
                    {
                        found.Add(sequence);
                    }
                }
            }

            return found;
        }
    }

    /// <summary>Proposes a command with the next sequence, and retries until it is decided or
    /// <see cref="EngineOptions.ProposalTimeout"/> has passed.</summary>
    /// <param name="command">Copied before the call returns; at most 512 KiB.</param>
    /// <param name="reply">Receives the state machine's reply.</param>
    /// <param name="cancellationToken">Stops waiting and retrying. The command may still take effect once.</param>
    /// <returns>
    /// The receipt. It is Unknown if the call timed out, the group stopped, the session expired, or a retry was refused
    /// while an earlier attempt may still commit. Then pass <see cref="Receipt.Sequence"/> to <see cref="RepeatAsync"/>
    /// or <see cref="ResolveAsync"/>.
    /// </returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command, Memory<byte> reply, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (!TryTake(out ulong sequence, out Refusal refusal))
        {
            return _runtime.Inbox.Refused(refusal);
        }

        _proposedSinceKept = 1;
        var terms = new ProposalTerms(EntryIdentity.OfSession(_index, sequence), IsRetried: true, this);
        ValueTask<Receipt> result = _runtime.Inbox.ProposeAsync(
            command, reply, terms, out bool isQueued, cancellationToken);
        if (!isQueued)
        {
            SetState(sequence, SequenceState.Settled);
        }

        return result;
    }

    /// <inheritdoc cref="ProposeAsync(ReadOnlySpan{byte}, Memory{byte}, CancellationToken)"/>
    public ValueTask<Receipt> ProposeAsync(
        ReadOnlySpan<byte> command, CancellationToken cancellationToken = default) =>
        ProposeAsync(command, default, cancellationToken);

    /// <summary>Retries a command with its original sequence, for example after a client restart.</summary>
    /// <param name="sequence">Below <see cref="NextSequence"/>.</param>
    /// <param name="command">The original command. A different one is refused.</param>
    /// <param name="reply">Receives the reply of the first execution.</param>
    /// <param name="cancellationToken">As for the first proposal.</param>
    /// <returns>The receipt. It is Unknown if the sequence has left the window.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The sequence has not been used yet.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<Receipt> RepeatAsync(
        ulong sequence,
        ReadOnlyMemory<byte> command,
        Memory<byte> reply = default,
        CancellationToken cancellationToken = default)
    {
        Verify(sequence);
        Receipt receipt = await SubmitAsync(
            EntryIdentity.OfSession(_index, sequence), command, reply, cancellationToken).ConfigureAwait(false);
        return RecordOutcome(sequence, receipt);
    }

    /// <summary>Determines the final outcome of a sequence without resending its command.</summary>
    /// <param name="sequence">A sequence that this client has used.</param>
    /// <param name="reply">Receives the reply, if the command took effect and the reply is still cached.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>Committed if the command took effect, Refused with SequenceSettled if it never will, or Unknown if the
    /// session no longer remembers it.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The sequence has not been used yet.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<Receipt> ResolveAsync(
        ulong sequence, Memory<byte> reply = default, CancellationToken cancellationToken = default)
    {
        Verify(sequence);
        var settle = EntryIdentity.OfControl(SessionControl.Settle, _index, sequence);
        Receipt receipt = await SubmitAsync(settle, default, reply, cancellationToken).ConfigureAwait(false);
        return RecordOutcome(sequence, receipt);
    }

    /// <summary>Resets the session's idle timeout.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<Receipt> KeepAliveAsync(CancellationToken cancellationToken = default)
    {
        var alive = EntryIdentity.OfControl(SessionControl.KeepAlive, _index, 0);
        Receipt receipt = await SubmitAsync(alive, default, default, cancellationToken).ConfigureAwait(false);
        RecordExpiry(receipt);
        return receipt;
    }

    /// <summary>Closes the session. If the group is unreachable, the session expires later.</summary>
    public async ValueTask DisposeAsync()
    {
        bool wasOpen = IsOpen;
        Volatile.Write(ref _disposed, true);
        if (_keepAliveTimer is not null)
        {
            await _keepAliveTimer.DisposeAsync().ConfigureAwait(false);
        }

        if (wasOpen)
        {
            var close = new ProposalTerms(EntryIdentity.OfControl(SessionControl.Close, _index, 0), IsRetried: false);
            _ = await _runtime.Inbox.ProposeMemoryAsync(close, default, default, default).ConfigureAwait(false);
        }
    }

    /// <summary>Releases this handle without closing the session, so that it can be resumed elsewhere.</summary>
    /// <returns>The first unused sequence.</returns>
    public ulong Detach()
    {
        Volatile.Write(ref _disposed, true);
        _keepAliveTimer?.Dispose();
        return NextSequence;
    }

    /// <summary>Uses up a sequence without a command, for a client that counts them.</summary>
    internal void Skip()
    {
        if (TryTake(out ulong sequence, out _))
        {
            _ = RecordOutcome(sequence, Receipts.Refused(new(RefusalCode.SequenceSettled)));
        }
    }

    internal static async ValueTask<Session> OpenAsync(
        GroupRuntime runtime, SessionOptions options, CancellationToken cancellationToken)
    {
        ulong flags = (options.Pinned ? 1UL : 0) | SessionNumber.OpenFlag;
        var open = EntryIdentity.OfControl(SessionControl.Open, flags, options.TimeoutMs);
        Receipt receipt = await runtime.Inbox.ProposeMemoryAsync(
            new ProposalTerms(open), default, default, cancellationToken).ConfigureAwait(false);
        ulong index = receipt.Coordinate.Index;
        ulong number = index == 0 ? 0 : SessionNumber.Of(index, receipt.Coordinate.LeaderEpoch);
        return new Session(runtime, options, receipt, number, next: 1);
    }

    internal static async ValueTask<Session> ResumeAsync(
        GroupRuntime runtime, SessionOptions options, ulong number, ulong next, CancellationToken cancellationToken)
    {
        byte[] reply = new byte[2 * sizeof(ulong)];
        ulong index = SessionNumber.IndexOf(number, runtime.View.Read().Frontiers.Appended);
        var alive = EntryIdentity.OfControl(SessionControl.KeepAlive, index, 1);
        Receipt receipt = await runtime.Inbox.ProposeMemoryAsync(
            new ProposalTerms(alive, IsRetried: true), default, reply, cancellationToken).ConfigureAwait(false);

        // After a restore, another client's session may have the same index.
        if (receipt.Outcome == Outcome.Committed && SessionNumber.Of(index, receipt.Coordinate.LeaderEpoch) != number
            && BinaryPrimitives.ReadUInt64LittleEndian(reply.AsSpan(sizeof(ulong))) != number)
        {
            return new(runtime, options, Receipts.Refused(new(RefusalCode.SessionExpired, number)), number, next);
        }

        ulong used = ulong.Min(BinaryPrimitives.ReadUInt64LittleEndian(reply), SequenceLimit - 1);
        return new(runtime, options, receipt, number, ulong.Max(next, used + 1));
    }

    internal bool BelongsTo(Group group) => _runtime == group.Runtime;

    /// <summary>Called on the shard's thread when a proposal of this session completes.</summary>
    internal void Ended(in Receipt receipt)
    {
        SetState(receipt.Sequence, receipt.Outcome == Outcome.Unknown ? SequenceState.Unknown : SequenceState.Settled);
        RecordExpiry(receipt);
    }

    private void Verify(ulong sequence)
    {
        ArgumentOutOfRangeException.ThrowIfZero(sequence);
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(sequence, NextSequence);
    }

    private bool TryTake(out ulong sequence, out Refusal refusal)
    {
        sequence = 0;
        if (!IsOpen)
        {
            refusal = new Refusal(RefusalCode.SessionExpired, Number);
            return false;
        }

        lock (_lock)
        {
            if (_next >= SequenceLimit)
            {
                refusal = new Refusal(RefusalCode.SequenceExhausted, Number);
                return false;
            }

            bool isFree = _states[_next % Window] != SequenceState.InFlight;
            refusal = isFree ? default : new Refusal(RefusalCode.QueueFull, Window);
            if (isFree)
            {
                sequence = _next++;
                _states[sequence % Window] = SequenceState.InFlight;
            }

            return isFree;
        }
    }

    private void SetState(ulong sequence, SequenceState state)
    {
        lock (_lock)
        {
            if (sequence + Window >= _next)
            {
                _states[sequence % Window] = state;
            }
        }
    }

    private Receipt RecordOutcome(ulong sequence, Receipt receipt)
    {
        bool isForgotten = receipt.Refusal.Code is RefusalCode.SessionExpired or RefusalCode.SequenceTooOld;
        receipt = receipt with
        {
            Sequence = sequence,
            Outcome = isForgotten ? Outcome.Unknown : receipt.Outcome,
        };
        if (receipt.Outcome == Outcome.Committed || receipt.Refusal.Code == RefusalCode.SequenceSettled)
        {
            SetState(sequence, SequenceState.Settled);
        }

        RecordExpiry(receipt);
        return receipt;
    }

    private void RecordExpiry(in Receipt receipt)
    {
        if (receipt.Refusal.Code == RefusalCode.SessionExpired)
        {
            Volatile.Write(ref _expired, true);
        }
    }

    private void KeepAlive()
    {
        // A proposal since the last tick has already reset the idle timeout.
        if (Interlocked.Exchange(ref _proposedSinceKept, 0) == 0 && IsOpen)
        {
            _ = KeepAliveAsync().AsTask();
        }
    }

    private ValueTask<Receipt> SubmitAsync(
        EntryIdentity identity, ReadOnlyMemory<byte> command, Memory<byte> reply, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return _runtime.Inbox.ProposeMemoryAsync(
            new ProposalTerms(identity, IsRetried: true), command, reply, cancellationToken);
    }
}
