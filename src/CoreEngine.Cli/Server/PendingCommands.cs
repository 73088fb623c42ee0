using System;
using System.Runtime.CompilerServices;
using System.Threading.Tasks;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Sockets;

namespace CoreEngine.Cli.Server;

/// <summary>The batch of one connection's commands that have started and are not answered. Decides which command may
/// join it, so that each sees the connection's earlier commands and none of its later ones.</summary>
/// <remarks>Writes and markers take effect in the order in which they are proposed. Reads without a marker are queried
/// after all writes are decided, and no write may follow them. Nothing is ever proposed twice. Loop's thread only.
/// </remarks>
internal sealed class PendingCommands(ServerState server, SessionParts parts, ClientPipe pipe, TransferShare share)
{
    private readonly PendingWrites _writes = parts.Writes;
    private readonly PendingReads _reads = parts.Reads;
    private readonly DocumentSession _documents = parts.Documents;
    private readonly ConnectionState _connection = parts.Connection;
    private readonly Wakeup _wakeup = parts.Wakeup;

    /// <summary>A weaker read must not depend on a commit. A session's retry could pass a marker. Under HotStuff, a
    /// faulty replica could copy a marker to an earlier position.</summary>
    private bool MayMark => _connection.Level == Read.Linearizable && !_connection.HasSession
        && !server.Machine.IsByzantine && !_connection.Outage.IsActive;

    /// <summary>Prepares for one more command.</summary>
    /// <returns>False if the batch must be settled first.</returns>
    internal bool TryJoin(CommandKind kind, RespWriter output) => kind switch
    {
        CommandKind.Write => _documents.Count == 0 && !_writes.IsFull && TryMark(output),
        CommandKind.Read => _documents.Count == 0 && !_reads.IsFull && !_writes.IsFull,
        CommandKind.DocumentWrite => _writes.Count == 0 && _reads.Count == 0 && !_documents.IsFull,
        _ => _writes.Count == 0 && _reads.Count == 0 && _documents.Count == 0,
    };

    /// <summary>No more commands are at hand. Reads after writes commit with those, instead of a round later.</summary>
    internal void Submit(RespWriter output) => _ = _writes.Count > 0 && TryMark(output);

    /// <summary>Writes the replies that are ready.</summary>
    /// <returns>True if the caller must await the wake-up before more can be answered.</returns>
    internal bool IsWaiting(RespWriter output) =>
        _writes.IsWaiting(output) || (_reads.Count > 0 && !_reads.TryQuery(output, share));

    /// <summary>Waits for all commands and writes their replies. Finished replies are sent before each wait.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    internal async ValueTask SettleAsync(RespWriter output)
    {
        if (_documents.Count > 0)
        {
            await pipe.FlushAsync();
            await _documents.SettleAsync(output);
        }

        while (_writes.Count > 0 || _reads.Count > 0)
        {
            while (IsWaiting(output))
            {
                if (pipe.Output.UnflushedBytes > 0)
                {
                    await pipe.FlushAsync();
                }
                else
                {
                    await _wakeup;
                }
            }

            if (_reads.Count > 0)
            {
                await _reads.QueryAsync(pipe, output, share);
                if (_writes.Count == 0)
                {
                    _reads.Reset();
                }
            }
        }
    }

    /// <summary>Proposes a marker for the reads that have none. False if they cannot have one.</summary>
    private bool TryMark(RespWriter output)
    {
        Span<byte> marker = stackalloc byte[ReadMarkers.Bytes];
        if (_reads.HasUnmarked && MayMark && _reads.TryMark(output, share, _writes.ValueBytesMax, marker))
        {
            _writes.ProposeMarker(marker);
        }

        return !_reads.HasUnmarked;
    }
}
