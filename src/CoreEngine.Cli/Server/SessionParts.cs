using System;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Server;

/// <summary>What a session needs and the next one can use: reader, batches and what the client has asked for, with the
/// buffers that they have grown.</summary>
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

    /// <summary>Forgets the client.</summary>
    /// <returns>False when something of it is under way still: a reply may yet be written into these buffers, so nobody
    /// else may have them.</returns>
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
