using System;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Cli.Server;

/// <summary>Answers <c>CE.LOCK</c>. The client owns its session, so it can continue on any replica.</summary>
internal static class LockCommands
{
    /// <summary>WAIT returns after this time, so that a client notices a dead replica and a server can stop.</summary>
    internal static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(1);

    private static readonly byte[] Prefix = [(byte)KeyValueOperation.Lock];

    internal static GroupLockTransport TransportOf(Group group) => new(group, Prefix);

    /// <summary>Proposes nothing before a session exists.</summary>
    internal static Task ExpireSessionsAsync(ServerState server, CancellationToken stop) =>
        server.Locks.ExpireSessionsAsync(LeaseClock.Now, stop);

    internal static async ValueTask AnswerAsync(RespReader reader, ServerState server, RespWriter replies)
    {
        LockCommand? parsed = LockSyntax.Parse(reader, out bool isWait);
        if (parsed is not { } command)
        {
            replies.Error(Encoding.UTF8.GetBytes(LockSyntax.Usage));
            return;
        }

        GroupLockTransport transport = server.Locks;
        LockReply reply = isWait ? await WaitAsync(transport, command) : await transport.SendAsync(command, default);
        string word = reply.Status.ToString().ToUpperInvariant();
        switch (reply.Status)
        {
            case LockStatus.Ok:
                replies.Integer(reply.Value);
                break;
            case LockStatus.Queued or LockStatus.Busy:
                replies.SimpleString(Encoding.ASCII.GetBytes(word));
                break;
            case LockStatus.Unknown when isWait:
                replies.Error("UNKNOWN This replica does not have the request. Repeat ACQUIRE."u8);
                break;
            default:
                replies.Error(Encoding.UTF8.GetBytes($"{word} {reply.Message}"));
                break;
        }
    }

    private static async ValueTask<LockReply> WaitAsync(GroupLockTransport transport, LockCommand command)
    {
        using var timeout = new CancellationTokenSource(WaitMax);
        try
        {
            return await transport.WatchAsync(command.Session, command.Argument, timeout.Token);
        }
        catch (OperationCanceledException)
        {
            return new LockReply(LockStatus.Queued);
        }
    }
}
