using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Cli.Locking;

/// <summary>Reaches a server's lock table, and moves on to the next replica if one fails or is slow.</summary>
/// <param name="addresses">The replicas.</param>
/// <param name="connect">Connects to one of them and logs in.</param>
/// <param name="slow">After this time without a reply, later calls go to the next replica.</param>
internal sealed class RespLockTransport(
    string[] addresses, Func<string, CancellationToken, Task<RespConnection>> connect, TimeSpan slow)
    : ILockTransport, IDisposable
{
    private readonly Lock _gate = new();

    /// <summary>At most one connection for each replica. Overlapping calls open their own.</summary>
    private readonly RespConnection?[] _idle = new RespConnection?[addresses.Length];

    /// <summary>Why each replica has failed. Null once any has answered: from then on, failures are retried.</summary>
    private Dictionary<int, string>? _failures = [];
    private int _current;

    public ValueTask<LockReply> SendAsync(LockCommand command, CancellationToken cancellationToken) =>
        CallAsync(LockSyntax.Format(command), slow, cancellationToken);

    public async ValueTask<LockReply> WatchAsync(SessionKey session, ulong request, CancellationToken cancellationToken)
    {
        // Unlike a renewal, a late reply is worth nothing: the next replica knows the same.
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(LockCommands.WaitMax + (slow * 2));
        try
        {
            return await CallAsync(LockSyntax.FormatWait(session, request), LockCommands.WaitMax + slow, timeout.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new LockReply(LockStatus.Unknown);
        }
    }

    public void Dispose()
    {
        for (int replica = 0; replica < _idle.Length; replica++)
        {
            Interlocked.Exchange(ref _idle[replica], null)?.Dispose();
        }
    }

    private static LockReply? Parse(in RespReply reply)
    {
        if (reply.Type == RespReplyType.Integer)
        {
            return new LockReply(LockStatus.Ok, reply.Integer);
        }

        string[] words = (reply.String ?? "").Split(' ', 2);
        return words[0] == "NOLEADER" ? new LockReply(LockStatus.Unknown)
            : Enum.TryParse(words[0], ignoreCase: true, out LockStatus status)
                && status is not (LockStatus.Ok or LockStatus.Unavailable) ? new LockReply(status, Detail: words[^1])
            : null;
    }

    private async ValueTask<LockReply> CallAsync(string[] words, TimeSpan expected, CancellationToken stop)
    {
        int replica = Volatile.Read(ref _current);
        await using var timer = new Timer(_ => Leave(replica), null, expected, Timeout.InfiniteTimeSpan);
        RespConnection? connection = Interlocked.Exchange(ref _idle[replica], null);
        try
        {
            connection ??= await connect(addresses[replica], stop);
            RespReply raw = await connection.CallAsync(words).AsTask().WaitAsync(stop);
            if (Parse(raw) is not { } reply)
            {
                return Fail(replica, raw.String ?? "an unexpected reply");
            }

            connection = Interlocked.Exchange(ref _idle[replica], connection);
            return Succeed(replica, reply);
        }
        catch (Exception error) when (error is IOException or BadInputException)
        {
            return Fail(replica, error.Message);
        }
        finally
        {
            connection?.Dispose();
        }
    }

    private LockReply Succeed(int replica, LockReply reply)
    {
        lock (_gate)
        {
            _failures = null;
        }

        if (reply.Status == LockStatus.Unknown)
        {
            Leave(replica);
        }

        return reply;
    }

    private LockReply Fail(int replica, string reason)
    {
        Leave(replica);
        lock (_gate)
        {
            _failures?[replica] = $"{addresses[replica]}: {reason}";
            return _failures?.Count == addresses.Length
                ? new LockReply(
                    LockStatus.Unavailable,
                    Detail: string.Join('\n', _failures.Values.Prepend("no replica serves locks; check --connect")))
                : new LockReply(LockStatus.Unknown);
        }
    }

    private void Leave(int replica) =>
        Interlocked.CompareExchange(ref _current, (replica + 1) % addresses.Length, replica);
}
