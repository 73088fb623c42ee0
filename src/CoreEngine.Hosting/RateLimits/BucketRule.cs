using System;
using static System.Buffers.Binary.BinaryPrimitives;

namespace CoreEngine.Hosting.RateLimits;

/// <summary>A bucket that is not full. Times are Unix milliseconds of log time.</summary>
/// <remarks>The pool is the one whose capacity it uses: its policy's hash, or 0 for the common one.</remarks>
internal readonly record struct Bucket(int Tokens, long RefilledAt, long FullAt, ulong Pool = 0);

/// <summary>A policy's arithmetic, and the start of its commands. The format is stored: see docs/internals/cache.md.
/// </summary>
/// <param name="Policy">A hash of the policy's name.</param>
/// <param name="Limit">The tokens in a full bucket.</param>
/// <param name="Refill">The tokens that each period adds.</param>
/// <param name="PeriodMs">The length of a period.</param>
internal readonly record struct BucketRule(ulong Policy, int Limit, int Refill, long PeriodMs)
{
    internal const int Bytes = 25;
    internal const int RequestBytes = 20;
    internal const int RequestsMax = 1024;
    internal const long PeriodMsMax = 366 * TimeSpan.MillisecondsPerDay;

    private const byte Version = 1;
    private const byte OwnPoolVersion = 2;
    private const long WaitMsMax = 1000 * PeriodMsMax;

    /// <summary>Whether new buckets count against the policy's own capacity. Only old entries do not.</summary>
    internal bool HasOwnPool { get; init; }

    internal ulong Pool => HasOwnPool ? Policy : 0;

    internal bool IsValid => this is { Limit: > 0, Refill: > 0, PeriodMs: > 0 and <= PeriodMsMax };

    internal static bool TryRead(ReadOnlySpan<byte> command, out BucketRule rule, out int requests)
    {
        rule = default;
        requests = Math.DivRem(command.Length - Bytes, RequestBytes, out int rest);
        if (requests is < 0 or > RequestsMax || rest != 0 || command[0] is not (Version or OwnPoolVersion))
        {
            return false;
        }

        rule = new(
            ReadUInt64LittleEndian(command[1..]),
            ReadInt32LittleEndian(command[9..]),
            ReadInt32LittleEndian(command[13..]),
            ReadInt64LittleEndian(command[17..]))
        {
            HasOwnPool = command[0] == OwnPoolVersion,
        };
        return rule.IsValid;
    }

    internal static (UInt128 Key, uint Permits) ReadRequest(ReadOnlySpan<byte> command, int index)
    {
        ReadOnlySpan<byte> request = command[(Bytes + (index * RequestBytes))..];
        return (ReadUInt128LittleEndian(request), ReadUInt32LittleEndian(request[16..]));
    }

    internal byte[] Encode(ReadOnlySpan<(UInt128 Key, uint Permits)> requests)
    {
        byte[] command = new byte[Bytes + (requests.Length * RequestBytes)];
        command[0] = HasOwnPool ? OwnPoolVersion : Version;
        WriteUInt64LittleEndian(command.AsSpan(1), Policy);
        WriteInt32LittleEndian(command.AsSpan(9), Limit);
        WriteInt32LittleEndian(command.AsSpan(13), Refill);
        WriteInt64LittleEndian(command.AsSpan(17), PeriodMs);
        for (int i = 0; i < requests.Length; i++)
        {
            Span<byte> request = command.AsSpan(Bytes + (i * RequestBytes));
            WriteUInt128LittleEndian(request, requests[i].Key);
            WriteUInt32LittleEndian(request[16..], requests[i].Permits);
        }

        return command;
    }

    /// <summary>Adds the tokens of the periods that have ended. The default bucket is full.</summary>
    internal Bucket At(Bucket bucket, long now)
    {
        long periods = long.Clamp((now - bucket.RefilledAt) / PeriodMs, 0, Limit);
        long tokens = bucket.Tokens + (periods * Refill);
        return now >= bucket.FullAt || tokens >= Limit
            ? new(Limit, now, now)
            : bucket with { Tokens = (int)tokens, RefilledAt = bucket.RefilledAt + (periods * PeriodMs) };
    }

    /// <summary>Takes permits from a bucket that is up to date. Zero permits ask whether any token is left.</summary>
    /// <returns>Zero, or else the milliseconds until the bucket has enough.</returns>
    internal long Take(ref Bucket bucket, uint permits, long now)
    {
        long missing = long.Max(permits, 1) - bucket.Tokens;
        if (missing > 0)
        {
            return long.Max(1, bucket.RefilledAt + TimeFor(missing) - now);
        }

        int left = bucket.Tokens - (int)permits;
        bucket = new(left, bucket.RefilledAt, bucket.RefilledAt + TimeFor(Limit - left));
        return 0;
    }

    private long TimeFor(long tokens) => long.Min((tokens + Refill - 1) / Refill, WaitMsMax / PeriodMs) * PeriodMs;
}
