using System;
using System.Buffers;
using CoreEngine.Hosting.Caching;
using CoreEngine.Model;

namespace CoreEngine.Fuzz.Targets;

/// <summary>A cache command, whose deadline is read before the rest is validated.</summary>
internal static class CacheTarget
{
    internal static Target Target { get; } = new(
        "cache-command",
        Decode,
        [
            Encode(new(CacheOperation.Set, "key") { Sequence = CacheCommand.SequenceAt(1000) + 1 }, [1, 2]),
            Encode(new(CacheOperation.Remove, "") { Sequence = ulong.MaxValue }, []),
            Encode(new(CacheOperation.Remove, "key") { Sequence = 1 }, []),
            Encode(new(CacheOperation.Renew, "key") { Sequence = CacheCommand.SequenceAt(0) }, []),
        ]);

    private static bool Decode(ReadOnlySpan<byte> bytes)
    {
        long? deadline = CacheCommand.DeadlineOf(bytes);
        Invariant.Holds(deadline is not < 0);
        if (!CacheCommand.TryRead(bytes, out CacheCommand command))
        {
            return false;
        }

        ulong first = CacheCommand.SequenceAt(0);
        long? expected = command.HasDeadline && command.Sequence >= first
            ? (long)((command.Sequence - first) / (CacheCommand.SequenceAt(1) - first))
            : null;
        Invariant.Holds(deadline == expected);
        Invariant.Holds(bytes.SequenceEqual(Encode(command, bytes[command.ValueOffset..].ToArray())));
        return true;
    }

    private static byte[] Encode(CacheCommand command, byte[] value)
    {
        byte[] bytes = new byte[command.ValueOffset + value.Length];
        command.Write(new ReadOnlySequence<byte>(value), bytes);
        return bytes;
    }
}
