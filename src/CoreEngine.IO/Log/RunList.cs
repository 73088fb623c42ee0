using System;
using System.Buffers.Binary;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>
/// Describes consecutive records of one group and type in a batch, to identify them if they are lost.
/// </summary>
/// <param name="Type">Entry for both entries and configurations.</param>
/// <param name="First">The first record's index; for hard states, the last one's.</param>
/// <param name="Term">The entries' term; for other types, the last record's.</param>
/// <param name="Checksum">The checksum over the records' checksums, in order.</param>
/// <param name="Detail">The first four body bytes, such as a hard state's vote; 0 for entries.</param>
internal readonly record struct Run(
    uint Group, RecordType Type, int Count, ulong First, ulong Term, uint Checksum = 0, uint Detail = 0)
{
    /// <summary>
    /// On disk: <c>u32 group | u24 count, u8 type | u64 first | u64 term | u32 checksum | u32 detail</c>.
    /// </summary>
    internal const int Bytes = 32;

    /// <summary>Index of the last record.</summary>
    internal ulong Last => First + (ulong)Count - 1;

    internal static Run Read(ReadOnlySpan<byte> source)
    {
        uint packed = BinaryPrimitives.ReadUInt32LittleEndian(source[4..]);
        return new Run(
            BinaryPrimitives.ReadUInt32LittleEndian(source),
            (RecordType)(packed >> 24),
            (int)(packed & 0xFFFFFF),
            BinaryPrimitives.ReadUInt64LittleEndian(source[8..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[16..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[24..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[28..]));
    }

    internal void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(target, Group);
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], (uint)Count | ((uint)Type << 24));
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], First);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], Term);
        BinaryPrimitives.WriteUInt32LittleEndian(target[24..], Checksum);
        BinaryPrimitives.WriteUInt32LittleEndian(target[28..], Detail);
    }
}

/// <summary>The runs of a batch, bounded by <see cref="LogFormat.RunsMax"/>.</summary>
internal sealed class RunList
{
    private const int LookBack = 4;

    private const int InitialCapacity = 16;

    /// <summary>Grows as needed and never shrinks.</summary>
    private Run[] _runs = new Run[InitialCapacity];
    private int _count;

    /// <summary>How many of the next entries are copies that a repair marker has announced.</summary>
    private ulong _repairsLeft;

    internal int Count => _count;

    /// <summary>The list's size on disk.</summary>
    internal int Bytes => _count * Run.Bytes;

    /// <summary>The checksum of the last added record's run before that record; 0 if it began the run.</summary>
    internal uint ChecksumBefore { get; private set; }

    internal ReadOnlySpan<Run> Runs => _runs.AsSpan(0, _count);

    /// <summary>Whether records of this type occupy an index in the group's log.</summary>
    internal static bool IsLogEntry(RecordType type) => type is RecordType.Entry or RecordType.Configuration;

    /// <summary>An upper bound on the runs that these records add.</summary>
    internal static int CountAtMost(ReadOnlySpan<byte> records)
    {
        int runs = 0;
        RecordHeader before = default;
        while (records.Length >= RecordHeader.Bytes)
        {
            RecordHeader header = RecordHeader.Read(records);
            bool follows = header.Group == before.Group && header.Term == before.Term
                && IsLogEntry(header.Type) && IsLogEntry(before.Type) && header.Index == before.Index + 1;
            runs += follows ? 0 : 1;
            before = header;
            records = records[RecordHeader.SizeOf(header.BodyLength)..];
        }

        return runs;
    }

    internal void Clear()
    {
        _count = 0;
        _repairsLeft = 0;
    }

    internal void CopyFrom(RunList other)
    {
        EnsureCapacity(other._count);
        other.Runs.CopyTo(_runs);
        _count = other._count;
    }

    internal void Load(ReadOnlySpan<byte> source, int count)
    {
        Invariant.Holds(count <= LogFormat.RunsMax);
        EnsureCapacity(count);
        for (int i = 0; i < count; i++)
        {
            _runs[i] = Run.Read(source[(i * Run.Bytes)..]);
        }

        _count = count;
    }

    /// <summary>Adds a record to a recent run or a new one; false if the list is full.</summary>
    /// <param name="detail">See <see cref="Run.Detail"/>.</param>
    internal bool TryAdd(in RecordHeader header, uint detail)
    {
        bool isLogEntry = IsLogEntry(header.Type);
        if (isLogEntry && _repairsLeft > 0)
        {
            // The marker's run describes these copies. They do not extend the group's log.
            _repairsLeft--;
            return true;
        }

        RecordType type = isLogEntry ? RecordType.Entry : header.Type;
        for (int i = _count - 1; i >= 0 && i >= _count - LookBack; i--)
        {
            if (_runs[i].Group != header.Group)
            {
                continue;
            }

            uint before = _runs[i].Checksum;
            if (TryLengthen(ref _runs[i], in header, type, detail, out bool isLast))
            {
                ChecksumBefore = before;
                return true;
            }

            if (isLast)
            {
                break;
            }
        }

        if (_count == LogFormat.RunsMax)
        {
            return false;
        }

        EnsureCapacity(_count + 1);
        ChecksumBefore = 0;
        uint checksum = RecordChain.Add(0, header.Checksum);
        _runs[_count++] = new Run(header.Group, type, 1, header.Index, header.Term, checksum, detail);
        bool isRepair = type == RecordType.Repair && header.Flags == RepairFlags.Copies;
        _repairsLeft = isRepair ? header.Term - header.Index + 1 : 0;
        return true;
    }

    /// <summary>Adds consecutive entries after <paramref name="first"/>, which has just been added.</summary>
    /// <param name="checksum">The run's checksum, including the new entries.</param>
    internal void Extend(in RecordHeader first, int count, uint checksum)
    {
        ref Run run = ref _runs[RunOf(first)];
        run = run with { Count = run.Count + count, Checksum = checksum };
    }

    private int RunOf(in RecordHeader first)
    {
        int index = _count - 1;
        while (_runs[index].Type != RecordType.Entry
            || _runs[index].Group != first.Group
            || _runs[index].Last != first.Index)
        {
            index--;
        }

        return index;
    }

    /// <param name="isLast">No earlier run may be extended, because that would reorder dependent records.</param>
    private static bool TryLengthen(
        ref Run run, in RecordHeader header, RecordType type, uint detail, out bool isLast)
    {
        isLast = run.Type == type || run.Type is RecordType.Truncate or RecordType.Repair or RecordType.Snapshot;
        bool follows = run.Type == type && type switch
        {
            RecordType.Entry => run.Term == header.Term && run.First + (ulong)run.Count == header.Index,
            RecordType.HardState => true,
            _ => false,
        };
        if (!follows)
        {
            return false;
        }

        uint checksum = RecordChain.Add(run.Checksum, header.Checksum);
        run = type == RecordType.Entry
            ? run with { Count = run.Count + 1, Checksum = checksum }
            : new Run(run.Group, type, run.Count + 1, header.Index, header.Term, checksum, detail);
        return true;
    }

    private void EnsureCapacity(int count)
    {
        if (count > _runs.Length)
        {
            Array.Resize(ref _runs, int.Min(LogFormat.RunsMax, (int)BitOperations.RoundUpToPowerOf2((uint)count)));
        }
    }
}
