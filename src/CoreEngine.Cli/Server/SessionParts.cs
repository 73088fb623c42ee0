using System;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Sockets;
using CoreEngine.Loop;

namespace CoreEngine.Cli.Server;

/// <summary>The reusable parts of a session: its reader, batches and connection settings, with their buffers.</summary>
/// <remarks>Belongs to one session at a time.</remarks>
internal sealed class SessionParts : IDisposable
{
    internal SessionParts(ServerState server, SocketLoop loop, CallBatch calls)
    {
        Wakeup = new Wakeup(loop);
        Connection = new ConnectionState(server.Group);
        Reads = new PendingReads(server, calls, Connection, Wakeup);
        Writes = new PendingWrites(calls, server.Counters, Connection, Reads, Wakeup);
        Transaction = new ClientTransaction(server.Group, Connection, Writes);
    }

    internal Wakeup Wakeup { get; }

    internal RespReader Reader { get; } = new(new RespLimits());

    internal ConnectionState Connection { get; }

    internal PendingWrites Writes { get; }

    internal PendingReads Reads { get; }

    internal ClientTransaction Transaction { get; }

    internal DocumentSession Documents { get; } = new();

    /// <summary>Clears the client's state.</summary>
    /// <returns>False if an operation is still in flight. Its reply may yet be written to these buffers, so they must
    /// not be reused.</returns>
    internal bool TryReset()
    {
        Connection.Reset();
        Reads.Abandon();
        Documents.Reset();
        Transaction.Reset();
        return Reader.IsBetweenCommands && Writes.Count == 0 && Reads.Count == 0
            && Documents.Count == 0;
    }

    public void Dispose()
    {
        Reader.Dispose();
        Writes.Dispose();
        Connection.Dispose();
    }
}
