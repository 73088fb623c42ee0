using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Backup;

/// <summary>Reads one page of an unopened group from this replica's disk. A page fits into a call's reply.</summary>
internal sealed class UnopenedReader(IEngineShard shard, UnopenedCopy copy)
{
    private const int SnapshotPageBytes = 4 * SnapshotFormat.SlabBytes;

    /// <summary>A page ends with the record that reaches this size.</summary>
    private const int LogPageBytes = PeerCalls.MaxMessageBytes - Limits.RecordBodyBytesMax - 1024;

    private readonly EngineLoop _loop = shard.Loop;
    private readonly ByteBuffer _page = new();
    private LogCursor? _cursor;

    internal async Task<ReadOnlyMemory<byte>> ReadSnapshotAsync(long offset, CancellationToken token)
    {
        string name = await EngineBackup.OnShardAsync(_loop, () =>
        {
            RequireUnchanged();
            return _loop.Shard.Snapshots.Newest(copy.Id)!.Name;
        }).WaitAsync(token).ConfigureAwait(false);
        using var buffer = new AlignedSlab(SnapshotPageBytes);
        using IIoRing ring = shard.OpenReader();
        var io = new BlockingIo(ring);
        int file = io.Run(new IoOp(IoKind.Open, IoFlags.ReadOnly, 0, 0, 0, 0, name));
        int read = file;
        if (file >= 0)
        {
            read = io.Run(new IoOp(IoKind.Read, IoFlags.None, file, offset, buffer.Address, buffer.Length));
            _ = io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0));
        }

        return read > 0 ? buffer.GetSpan()[..read].ToArray() : throw new BackupException($"{name} cannot be read");
    }

    internal async Task<ReadOnlyMemory<byte>> ReadLogAsync(ulong first, CancellationToken token)
    {
        try
        {
            while (!await EngineBackup.OnShardAsync(_loop, () => TryFill(first)).ConfigureAwait(false))
            {
                await Ambient.Delay(1, token).ConfigureAwait(false);
            }

            return _page.Memory;
        }
        finally
        {
            _loop.Post(() => _cursor?.Dispose(), static () => { });
        }
    }

    /// <returns>False while the disk is being read, or all cursors are in use.</returns>
    private bool TryFill(ulong first)
    {
        RequireUnchanged();
        if (_cursor is null)
        {
            _cursor = _loop.Shard.Log.TryOpenCursor();
            _ = _cursor?.Seek(copy.Id, first);
        }

        while (_cursor is not null && _cursor.TryNext(out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            if (header.Type == RecordType.Entry)
            {
                _page.Raw(record);
                if (header.Index >= copy.LastIndex || _page.Length >= LogPageBytes)
                {
                    return true;
                }
            }
        }

        return _cursor is null or { State: CursorState.Pending } ? false : throw new BackupException(
            $"its log cannot be read ({_cursor.Fault?.ToString() ?? $"entry {_cursor.NextIndex} is missing"})");
    }

    private void RequireUnchanged()
    {
        if (_loop.Service<GroupCatalog>().CopyOf(copy.Id, copy.Shard) is not { } now
            || (now.SnapshotIndex, now.LastIndex, now.LastTerm) != (copy.SnapshotIndex, copy.LastIndex, copy.LastTerm))
        {
            throw new BackupException("it was opened or deleted during the backup");
        }
    }
}
