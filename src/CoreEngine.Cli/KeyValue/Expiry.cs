using System;
using System.Buffers.Binary;

namespace CoreEngine.Cli.KeyValue;

/// <summary>The options of SET and EXPIRE. The values are stored in the log.</summary>
[Flags]
internal enum ExpiryOptions : byte
{
    None = 0,
    IfAbsent = 1,
    IfPresent = 2,
    IfLater = 4,
    IfEarlier = 8,
    Absolute = 16,
    Keep = 32,
}

/// <summary>The last part of a command that sets a deadline: <c>u8 options | i64 milliseconds</c>.</summary>
internal readonly record struct Expiry(ExpiryOptions Options, long Milliseconds)
{
    internal const int Bytes = 9;

    internal static Expiry Read(ReadOnlySpan<byte> part) =>
        new((ExpiryOptions)part[0], BinaryPrimitives.ReadInt64LittleEndian(part[1..]));

    internal void Write(Span<byte> part)
    {
        part[0] = (byte)Options;
        BinaryPrimitives.WriteInt64LittleEndian(part[1..], Milliseconds);
    }

    internal bool Has(ExpiryOptions option) => (Options & option) != 0;

    /// <summary>Evaluates NX and XX.</summary>
    internal bool Allows(bool isPresent) => !Has(isPresent ? ExpiryOptions.IfAbsent : ExpiryOptions.IfPresent);

    /// <summary>Evaluates the conditions of EXPIRE.</summary>
    internal bool Allows(long current, long next) => Allows(current != Deadlines.Never)
        && (!Has(ExpiryOptions.IfLater) || next > current) && (!Has(ExpiryOptions.IfEarlier) || next < current);

    internal long DeadlineAt(long nowMs) =>
        (long)Int128.Clamp((Int128)Milliseconds + (Has(ExpiryOptions.Absolute) ? 0 : nowMs), 0, Deadlines.Never - 1);
}
