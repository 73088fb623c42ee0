using System;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Server;

/// <summary>The reusable parts of a session: its reader, batches and connection settings, with their buffers.</summary>
/// <remarks>Belongs to one session at a time.</remarks>
internal sealed class SessionParts : IDisposable
{
    internal SessionParts(Group group, ServerCounters counters)
    {
        Writes = new PendingWrites(group, counters, Connection);
        Reads = new PendingReads(group, counters, Connection);
        Transaction = new ClientTransaction(group, Connection, Writes);
    }

    internal RespReader Reader { get; } = new(new RespLimits());

    internal ConnectionState Connection { get; } = new();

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
