using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>Reads untrusted fields. After an error every read returns zeros, so callers check once at the end.
/// </summary>
internal ref struct FieldReader(ReadOnlySpan<byte> source)
{
    private ByteReader _reader = new(source);

    internal bool IsValid { get; private set; } = true;

    /// <summary>Every field was valid and no bytes are left.</summary>
    internal readonly bool IsComplete => IsValid && _reader.IsAtEnd;

    internal ulong Number(ulong max = ulong.MaxValue)
    {
        IsValid &= _reader.TryVarint(out ulong value) && value <= max;
        return IsValid ? value : 0;
    }

    internal bool Flag() => Number(1) == 1;

    internal ReadOnlySpan<byte> Bytes(int max)
    {
        IsValid &= _reader.TryBytes(max, out ReadOnlySpan<byte> value);
        return IsValid ? value : default;
    }

    internal ReadOnlySpan<byte> Fixed(int length)
    {
        IsValid &= _reader.TryTake(length, out ReadOnlySpan<byte> value);
        return IsValid ? value : new byte[length];
    }

    internal Digest Digest() => Model.Digest.Read(Fixed(Model.Digest.Bytes));
}
