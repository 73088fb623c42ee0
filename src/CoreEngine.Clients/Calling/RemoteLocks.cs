using System;
using System.Buffers;
using System.Collections.Generic;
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
        return ReplyOf(await CallAsync(request, cancellationToken).ConfigureAwait(false));
    }

    public async ValueTask<LockReply> WatchAsync(
        SessionKey session, ulong request, CancellationToken cancellationToken) =>
        ReplyOf(await CallAsync(About(Operation.Watch, session, [request]), cancellationToken).ConfigureAwait(false));

    public async ValueTask<(LockRequest[]? All, LockReply Failure)> ListAsync(CancellationToken cancellationToken)
    {
        LockResult? result = await CallAsync(new() { Operation = Operation.List }, cancellationToken)
            .ConfigureAwait(false);
        LockReply reply = ReplyOf(result);
        return reply.Status != LockStatus.Ok ? (null, reply with { Detail = reply.Detail ?? TimedOut().Detail }) : (
            [
                .. result!.Entries.Select(static it =>
                    new LockRequest(it.Name, it.Token, it.LeaseMs, new(it.Session, it.Nonce), it.Request)),
            ],
            reply);
    }

    private static LockCall About(Operation operation, SessionKey session, IEnumerable<ulong> requests) =>
        new() { Operation = operation, Session = session.Id, Nonce = session.Nonce, Requests = { requests } };

    private LockReply ReplyOf(LockResult? result) =>
        result is not null ? new((LockStatus)result.Status, result.Value, result.Detail is "" ? null : result.Detail)
        : HasEnded ? TimedOut()
        : new(LockStatus.Unknown);

    private async Task<LockResult?> CallAsync(LockCall request, CancellationToken token) =>
        (await caller.CallAsync(new() { Service = service, Lock = request }, Once, token).ConfigureAwait(false))
            .Reply?.Lock;

    private async Task CheckAsync()
    {
        await Ambient.Delay(CheckMs).ConfigureAwait(false);
        (SessionKey session, LockCall request) = TakeHeld();
        if (await CallAsync(request, default).ConfigureAwait(false) is { } result)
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
