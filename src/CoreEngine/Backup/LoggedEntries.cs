using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Backup;

/// <summary>Joins the log chunks of an item into entries, and checks that they continue its snapshot.</summary>
/// <param name="target">Receives the entries; null only validates them.</param>
internal sealed class LoggedEntries(ItemHeader item, Action<ItemHeader, ReadOnlySpan<byte>>? target)
{
    private readonly ByteBuffer _record = new();
    private ulong _index = item.Index;
    private ulong _term = ulong.Max(item.Term, 1);

    internal bool IsComplete => _index == item.LastIndex && _record.Length == 0;

    internal bool TryAdd(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            int part = int.Min(bytes.Length, Wanted() - _record.Length);
            _record.Raw(bytes[..part]);
            bytes = bytes[part..];
            if (Wanted() < 0 || (_record.Length == Wanted() && !TryEnd()))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The size of the header until it is whole, and then of the record. -1 if that is invalid.</summary>
    private int Wanted() => _record.Length < RecordHeader.Bytes ? RecordHeader.Bytes
        : RecordHeader.Read(_record.Written).BodyLength is > 0 and <= Limits.RecordBodyBytesMax and int length
        ? RecordHeader.SizeOf(length)
        : -1;

    private bool TryEnd()
    {
        if (!RecordHeader.TryRead(_record.Written, out RecordHeader header, out ReadOnlySpan<byte> record)
            || !EntryCodec.TryRead(header, record, out Entry entry)
            || (entry.Flags & (EntryFlags.Configuration | EntryFlags.DataLoss)) != 0
            || (header.Group, header.Index) != (item.Id, _index + 1)
            || header.Index > item.LastIndex || header.Term < _term || header.Term > ItemHeader.PositionMax)
        {
            return false;
        }

        (_index, _term) = (header.Index, header.Term);
        target?.Invoke(item, record);
        _record.Clear();
        return true;
    }
}
