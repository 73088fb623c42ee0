using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;
using CoreEngine.Recipes.Locks;
using Operation = CoreEngine.Clients.Wire.LockCall.Types.Operation;

namespace CoreEngine.Clients.Calling;

/// <summary>Reaches a lock table from a client. The replicas expire its sessions.</summary>
internal sealed class RemoteLocks(Caller caller, string service) : ILockTransport
{
    private const int CheckMs = 250;

    /// <summary>The session repeats a command by itself, and measures its lease from before the attempt.</summary>
    private static readonly CallTerms Once = new(TimeSpan.FromSeconds(1), MayRepeat: true);

    /// <summary>Guards the fields after it.</summary>
    private readonly Lock _gate = new();
    private readonly HashSet<ulong> _held = [];
    private HashSet<ulong> _released = [];
    private SessionKey _session;
    private Task _check = Task.CompletedTask;

    public bool HasEnded => caller.Link.IsStopped;

    public uint? Replica => 0;

    public LockReply TimedOut() => new(LockStatus.Unavailable, Detail: caller.Link.Problem is { } problem
        ? $"The lock group did not answer in time: {problem}."
        : null);

    /// <summary>A session asks this often for each of its handles. Those are checked together, a moment later.
    /// </summary>
    public bool WasReleased(SessionKey session, ulong request)
    {
        lock (_gate)
        {
            if (session != _session)
            {
                (_session, _released) = (session, []);
                _held.Clear();
            }

            _ = _held.Add(request);
            _check = _check.IsCompleted ? Task.Run(CheckAsync) : _check;
            return _released.Contains(request);
        }
    }

    public async ValueTask<LockReply> SendAsync(LockCommand command, CancellationToken cancellationToken)
    {
        var bytes = new ArrayBufferWriter<byte>();
        command.Write(bytes);
        var request = new LockCall { Operation = Operation.Send, Command = Bytes.Share(bytes.WrittenMemory) };
        Answer answer = await CallAsync(request, cancellationToken).ConfigureAwait(false);

        // Giving up either would end the session with all its locks. Its lease bounds the repeats.
        bool mustPersist = command.Operation is LockOperation.Renew or LockOperation.Release;
        return mustPersist && answer.Reply?.Failure is not null ? new(LockStatus.Unknown) : ReplyOf(answer);
    }

    [SuppressMessage("Reliability", "CA2000", Justification = "the slot goes to the caller")]
    public (IDisposable? Slot, LockReply? Refusal) BeginWait() => caller.Watches.TryTake() is { } slot
        ? (slot, null)
        : (null, new LockReply(LockStatus.LimitReached, Detail: WatchSlots.Full));

    /// <remarks>A watch that no replica has answered says nothing of the request, so only the watch is repeated.
    /// </remarks>
    public async ValueTask<LockReply> WatchAsync(SessionKey session, ulong request, CancellationToken cancellationToken)
    {
        Answer answer =
            await CallAsync(About(Operation.Watch, session, [request]), cancellationToken).ConfigureAwait(false);
        if (answer.Reply is not null || HasEnded)
        {
            return ReplyOf(answer);
        }

        await Ambient.Delay(answer.MayHaveRun ? 0 : CheckMs, cancellationToken).ConfigureAwait(false);
        return new(LockStatus.Queued);
    }

    public async ValueTask<(LockRequest[]? All, LockReply Failure)> ListAsync(CancellationToken cancellationToken)
    {
        Answer answer = await CallAsync(new() { Operation = Operation.List }, cancellationToken).ConfigureAwait(false);
        LockReply reply = ReplyOf(answer);
        return reply.Status != LockStatus.Ok ? (null, reply with { Detail = reply.Detail ?? TimedOut().Detail }) : (
            [
                .. answer.Reply!.Lock.Entries.Select(static it =>
                    new LockRequest(it.Name, it.Token, it.LeaseMs, new(it.Session, it.Nonce), it.Request)),
            ],
            reply);
    }

    private static LockCall About(Operation operation, SessionKey session, IEnumerable<ulong> requests) =>
        new() { Operation = operation, Session = session.Id, Nonce = session.Nonce, Requests = { requests } };

    private LockReply ReplyOf(in Answer answer) => answer.Reply switch
    {
        { Lock: { } it } => new((LockStatus)it.Status, it.Value, it.Detail is "" ? null : it.Detail),
        { Failure: { } it } => new(LockStatus.Unavailable, Detail: $"The call threw on the replica: {it.Message}"),
        _ => HasEnded ? TimedOut() : new(LockStatus.Unknown),
    };

    private Task<Answer> CallAsync(LockCall request, CancellationToken token) =>
        caller.CallAsync(new() { Service = service, Lock = request }, Once, token);

    private async Task CheckAsync()
    {
        await Ambient.Delay(CheckMs).ConfigureAwait(false);
        (SessionKey session, LockCall request) = TakeHeld();
        if ((await CallAsync(request, default).ConfigureAwait(false)).Reply?.Lock is { } result)
        {
            lock (_gate)
            {
                _released = session == _session ? [.. result.Released] : _released;
            }
        }
    }

    private (SessionKey, LockCall) TakeHeld()
    {
        lock (_gate)
        {
            LockCall request = About(Operation.Check, _session, _held.TakeLast(LockLimits.RequestsMax));
            _held.Clear();
            return (_session, request);
        }
    }
}
