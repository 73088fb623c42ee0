using System;
using System.IO;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Raft;
using CoreEngine.Recovery;

namespace CoreEngine.Backup;

/// <summary>Appends the entries of a backup's logged items to the newly formatted logs.</summary>
/// <remarks>Every initial member gets the same entries, so the first leader commits them all.</remarks>
internal sealed class RestoredLogs(EngineOptions options, RestoredSnapshots snapshots) : IDisposable
{
    private IIoRing? _ring;
    private SegmentedLog? _log;

    /// <summary>Disposes the ring first, because its threads may use the log's buffers until they end.</summary>
    public void Dispose()
    {
        _ring?.Dispose();
        _log?.Dispose();
        (_ring, _log) = (null, null);
    }

    /// <param name="record">The item's next entry.</param>
    internal void Add(ItemHeader item, ReadOnlySpan<byte> record)
    {
        if (snapshots.Omits(item))
        {
            return;
        }

        if (RecordHeader.IndexOf(record) == item.Index + 1)
        {
            Begin(item);
        }

        Append(record);
        if (RecordHeader.IndexOf(record) == item.LastIndex)
        {
            Append(RaftRecords.HardStateOf(item.Id, RecordHeader.TermOf(record), item.Index));
            Require(_log!.Seal());
            Dispose();
        }
    }

    private void Begin(ItemHeader item)
    {
        int shard = snapshots.ShardOf(item);
        _ring = Ambient.OpenRing(ShardStorage.DirectoryOf(options.Directory, shard));
        _log = ShardStorage.OpenLog(_ring, options, shard);
        Append(new GroupDescriptor(item.Name, item.Contract, []) { Backup = snapshots.Backup | 1 }.ToRecord(item.Id));
        if (item.Index > 0)
        {
            Span<byte> mark = stackalloc byte[RecordHeader.Bytes];
            foreach (RecordType type in (ReadOnlySpan<RecordType>)[RecordType.Snapshot, RecordType.Trim])
            {
                RecordHeader.Seal(mark, 0, type, 0, item.Id, item.Index, item.Term);
                Append(mark);
            }
        }
    }

    private void Append(ReadOnlySpan<byte> record)
    {
        while (!_log!.TryAppend(record))
        {
            Require(_log.TryFlush());
        }
    }

    private void Require(bool isWritten)
    {
        if (!isWritten)
        {
            throw new IOException(
                $"Cannot write the log in {options.Directory}: {_log!.Fault?.ToString() ?? "the disk is full"}");
        }
    }
}
