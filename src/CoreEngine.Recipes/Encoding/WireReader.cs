using System;
using System.Buffers.Binary;
using System.Text.Unicode;

namespace CoreEngine.Recipes.Encoding;

internal delegate T ItemReader<out T>(ref WireReader reader);

/// <summary>Reads what <see cref="WireWriter"/> wrote, and never throws.</summary>
/// <remarks>After a malformed field, every read returns zero or empty. Read all fields, then check
/// <see cref="IsComplete"/> before using any of them.</remarks>
internal ref struct WireReader(ReadOnlySpan<byte> bytes)
{
    /// <summary>The bytes that were not read yet.</summary>
    internal ReadOnlySpan<byte> Rest { get; private set; } = bytes;

    internal bool HasFailed { get; private set; }

    /// <summary>Every field was valid, and no byte is left.</summary>
    internal readonly bool IsComplete => !HasFailed && Rest.IsEmpty;

    /// <summary>Marks the input as malformed unless <paramref name="condition"/> holds.</summary>
    internal void Require(bool condition)
    {
        if (!condition)
        {
            HasFailed = true;
            Rest = default;
        }
    }

    /// <summary>Reads fields that must have exactly these bytes.</summary>
    internal void Expect(scoped ReadOnlySpan<byte> fields) => Require(Take(fields.Length).SequenceEqual(fields));

    internal byte ReadByte() => Take(1) is [byte value] ? value : (byte)0;

    internal bool ReadBool()
    {
        byte value = ReadByte();
        Require(value <= 1);
        return value == 1;
    }

    internal ulong ReadUInt64() =>
        BinaryPrimitives.TryReadUInt64LittleEndian(Take(sizeof(ulong)), out ulong value) ? value : 0;

    /// <summary>Reads an unsigned LEB128 number of at most <paramref name="max"/>.</summary>
    internal ulong ReadVarint(ulong max = ulong.MaxValue)
    {
        ReadOnlySpan<byte> rest = Rest;
        ulong value = 0;
        for (int i = 0; i < rest.Length && (i < 9 || rest[i] <= 1); i++)
        {
            value |= (ulong)(rest[i] & 0x7F) << (7 * i);
            if (rest[i] < 0x80)
            {
                Rest = rest[(i + 1)..];
                Require(value <= max);
                return HasFailed ? 0 : value;
            }
        }

        Require(false);
        return 0;
    }

    /// <summary>Reads a length, or a number of items that take at least one byte each. It never exceeds the bytes that
    /// are left, so it is safe to allocate by.</summary>
    internal int ReadCount(int max = int.MaxValue)
    {
        int count = (int)ReadVarint((ulong)max);
        Require(count <= Rest.Length);
        return HasFailed ? 0 : count;
    }

    internal ReadOnlySpan<byte> ReadBytes(int max = int.MaxValue) => Take(ReadCount(max));

    internal string ReadString(int maxBytes = int.MaxValue)
    {
        ReadOnlySpan<byte> text = ReadBytes(maxBytes);
        Require(Utf8.IsValid(text));
        return HasFailed ? "" : System.Text.Encoding.UTF8.GetString(text);
    }

    internal T[] ReadList<T>(int max, ItemReader<T> read)
    {
        int count = ReadCount(max);
        T[] items = count == 0 ? [] : new T[count];
        for (int i = 0; i < count; i++)
        {
            items[i] = read(ref this);
        }

        return items;
    }

    private ReadOnlySpan<byte> Take(int length)
    {
        Require(length <= Rest.Length);
        if (HasFailed)
        {
            return default;
        }

        ReadOnlySpan<byte> taken = Rest[..length];
        Rest = Rest[length..];
        return taken;
    }
}
