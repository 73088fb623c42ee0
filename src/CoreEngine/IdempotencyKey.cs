using System;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>Identifies a command so that retries within a retention period take effect only once.</summary>
/// <remarks>A group remembers up to <see cref="GroupOptions.MaxIdempotencyKeys"/> keys and refuses new ones while none
/// has expired. Keys expire by the timestamps in the log. After Unknown, the application retries with the same
/// key.</remarks>
public readonly record struct IdempotencyKey
{
    /// <summary>Creates a 128-bit key.</summary>
    /// <param name="high">Upper half.</param>
    /// <param name="low">Lower half.</param>
    /// <param name="retention">The minimum time to remember the key, from one second to a week. It is rounded up to
    /// whole seconds.</param>
    /// <param name="entries">The minimum number of later log entries for which to remember it.</param>
    /// <exception cref="ArgumentOutOfRangeException">The retention is too short or too long.</exception>
    public IdempotencyKey(ulong high, ulong low, TimeSpan retention, uint entries = 0)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(retention, TimeSpan.FromSeconds(1));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            retention, TimeSpan.FromMilliseconds(Limits.SessionTimeoutMsMax));
        High = high;
        Low = low;
        RetentionSeconds = (uint)Math.Ceiling(retention.TotalSeconds);
        RetentionEntries = entries;
    }

    /// <summary>Upper half.</summary>
    public ulong High { get; }

    /// <summary>Lower half.</summary>
    public ulong Low { get; }

    /// <summary>The minimum time for which the key is remembered.</summary>
    public uint RetentionSeconds { get; }

    /// <summary>The minimum number of later log entries for which the key is remembered.</summary>
    public uint RetentionEntries { get; }

    /// <summary>Creates a key from the SHA-256 hash of some bytes.</summary>
    /// <param name="text">Bytes that identify the request, such as its ID in UTF-8.</param>
    /// <param name="retention">As for the constructor.</param>
    /// <param name="entries">As for the constructor.</param>
    /// <exception cref="ArgumentOutOfRangeException">The retention is too short or too long.</exception>
    public static IdempotencyKey Of(ReadOnlySpan<byte> text, TimeSpan retention, uint entries = 0)
    {
        var digest = Digest.Of(text);
        return new IdempotencyKey(digest.First, digest.Second, retention, entries);
    }

    /// <summary>Creates the same key as from the text's UTF-8 bytes.</summary>
    /// <param name="id">Identifies the request.</param>
    /// <param name="retention">As for the constructor.</param>
    /// <exception cref="ArgumentException">The ID is empty or not valid Unicode, or the retention is too short or too
    /// long.</exception>
    public static IdempotencyKey Of(string id, TimeSpan retention)
    {
        ArgumentException.ThrowIfNullOrEmpty(id);
        return Of(StrictUtf8.GetBytes(id), retention);
    }

    /// <summary>Creates a key from a GUID. It differs from the key of the GUID's text.</summary>
    /// <param name="name">Unique to the command.</param>
    /// <param name="retention">As for the constructor.</param>
    /// <param name="entries">As for the constructor.</param>
    /// <exception cref="ArgumentOutOfRangeException">The retention is too short or too long.</exception>
    public static IdempotencyKey Of(Guid name, TimeSpan retention, uint entries = 0)
    {
        Span<byte> bytes = stackalloc byte[16];
        bool written = name.TryWriteBytes(bytes, bigEndian: true, out _);
        Invariant.Holds(written);
        return new IdempotencyKey(
            BinaryPrimitives.ReadUInt64BigEndian(bytes),
            BinaryPrimitives.ReadUInt64BigEndian(bytes[8..]),
            retention,
            entries);
    }

    internal void ThrowIfDefault(string parameter = "key")
    {
        if (RetentionSeconds == 0)
        {
            throw new ArgumentException("the key has no retention; create it with IdempotencyKey.Of", parameter);
        }
    }
}
