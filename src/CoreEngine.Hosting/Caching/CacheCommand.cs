using System;
using System.Buffers;
using static System.Buffers.Binary.BinaryPrimitives;

namespace CoreEngine.Hosting.Caching;

internal enum CacheOperation : byte
{
    /// <summary>Only advances log time.</summary>
    Tick = 0,
    Set = 1,
    Remove = 2,
    Renew = 3,

    /// <summary>Stores a leading part of a value that is too large for one command.</summary>
    Part = 4,

    /// <summary>Only in a hybrid cache.</summary>
    RemoveTag = 5,
}

/// <summary>A command without its value. The format is stored: see docs/internals/cache.md.</summary>
internal readonly record struct CacheCommand(CacheOperation Operation, string Key)
{
    /// <summary>Leaves room for the longest key in a HotStuff command.</summary>
    internal const int PartBytes = 224 * 1024;

    private const byte Version = 1;
    private const byte SparingVersion = 2;
    private const int HeaderBytes = 53;
    private const ulong DeadlineFlag = 1UL << 63;
    private const int CounterBits = 12;

    /// <summary>More milliseconds than any TimeSpan, and few enough that sums cannot overflow.</summary>
    private const long DurationMax = 1L << 50;

    /// <summary>The number of this part, from 1; for Set, the number of parts before its own bytes.</summary>
    internal byte Part { get; init; }

    internal ulong Writer { get; init; }

    /// <summary>Rises with each command of the writer, and is the same when one is repeated.</summary>
    internal ulong Sequence { get; init; }

    /// <summary>The proposer's setting, which all replicas apply.</summary>
    internal long SizeLimit { get; init; }

    /// <summary>Unix milliseconds, or 0.</summary>
    internal long Absolute { get; init; }

    /// <summary>Milliseconds from the command's log time, or 0.</summary>
    internal long Relative { get; init; }

    /// <summary>Milliseconds, or 0.</summary>
    internal long Sliding { get; init; }

    /// <summary>It evicts by <see cref="CacheTable.VictimAbove"/> instead of by age alone.</summary>
    internal bool SparesSessions { get; init; }

    internal bool HasDeadline => Operation is CacheOperation.Set or CacheOperation.Remove;

    internal int ValueOffset => HeaderBytes + (Key.Length * sizeof(char));

    /// <summary>The least sequence that carries a deadline in log time.</summary>
    internal static ulong SequenceAt(long deadline) => DeadlineFlag | ((ulong)long.Max(deadline, 0) << CounterBits);

    /// <summary>The log time at which the caller of a Set or Remove gives up, if the command says so.</summary>
    internal static long? DeadlineOf(ReadOnlySpan<byte> bytes) =>
        bytes is [Version or SparingVersion, (byte)CacheOperation.Set or (byte)CacheOperation.Remove, ..]
        && bytes.Length >= HeaderBytes && ReadUInt64LittleEndian(bytes[13..]) is >= DeadlineFlag and var sequence
            ? (long)((sequence - DeadlineFlag) >> CounterBits)
            : null;

    internal static bool TryRead(ReadOnlySpan<byte> bytes, out CacheCommand command)
    {
        command = default;
        if (bytes.Length < HeaderBytes
            || bytes is not [Version or SparingVersion, <= (byte)CacheOperation.RemoveTag, ..])
        {
            return false;
        }

        int keyBytes = ReadUInt16LittleEndian(bytes[3..]) * sizeof(char);
        if (keyBytes > bytes.Length - HeaderBytes)
        {
            return false;
        }

        command = new CacheCommand((CacheOperation)bytes[1], CacheKey.ReadText(bytes.Slice(HeaderBytes, keyBytes)))
        {
            SparesSessions = bytes[0] == SparingVersion,
            Part = bytes[2],
            Writer = ReadUInt64LittleEndian(bytes[5..]),
            Sequence = ReadUInt64LittleEndian(bytes[13..]),
            SizeLimit = ReadInt64LittleEndian(bytes[21..]),
            Absolute = ReadInt64LittleEndian(bytes[29..]),
            Relative = ReadInt64LittleEndian(bytes[37..]),
            Sliding = ReadInt64LittleEndian(bytes[45..]),
        };
        return command is
        {
            SizeLimit: >= 0, Absolute: >= 0, Relative: >= 0 and <= DurationMax, Sliding: >= 0 and <= DurationMax,
        };
    }

    /// <summary>Turns the absolute expiration into a duration, because log time can be far from the clock.</summary>
    internal CacheCommand RelativeTo(long wallTime, long logTime) => Absolute == 0 ? this : this with
    {
        // It bounds a write that is delayed on its way to the leader.
        Absolute = logTime + long.Clamp(Absolute - wallTime, 1, DurationMax),
        Relative = long.Clamp(Absolute - wallTime, 1, Relative == 0 ? DurationMax : Relative),
    };

    internal void Write(in ReadOnlySequence<byte> value, Span<byte> target)
    {
        target[0] = SparesSessions ? SparingVersion : Version;
        target[1] = (byte)Operation;
        target[2] = Part;
        WriteUInt16LittleEndian(target[3..], (ushort)Key.Length);
        WriteUInt64LittleEndian(target[5..], Writer);
        WriteUInt64LittleEndian(target[13..], Sequence);
        WriteInt64LittleEndian(target[21..], SizeLimit);
        WriteInt64LittleEndian(target[29..], Absolute);
        WriteInt64LittleEndian(target[37..], Relative);
        WriteInt64LittleEndian(target[45..], Sliding);
        CacheKey.WriteText(Key, target[HeaderBytes..]);
        value.CopyTo(target[ValueOffset..]);
    }
}
