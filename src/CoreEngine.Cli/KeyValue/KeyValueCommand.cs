using System;
using CoreEngine.Model;

namespace CoreEngine.Cli.KeyValue;

/// <summary>A command's operation. The values are stored in the log and must never change meaning.</summary>
internal enum KeyValueOperation : byte
{
    /// <summary>key value: sets. Reply: ok.</summary>
    Set = 1,

    /// <summary>key value: sets an absent key. Reply: ok, or nil when it exists.</summary>
    SetIfAbsent = 2,

    /// <summary>key value: sets a key that exists. Reply: ok, or nil when it is absent.</summary>
    SetIfPresent = 3,

    /// <summary>key...: deletes the keys. Reply: how many existed.</summary>
    Delete = 4,

    /// <summary>key: adds one to a 64-bit decimal; an absent key counts as 0. Reply: the sum.</summary>
    Increment = 5,

    /// <summary>key value: appends; an absent key counts as empty. Reply: the length.</summary>
    Append = 6,

    /// <summary>
    /// key old new: sets if the value is old. Reply: 1, or 0 when it is not (an absent key never is).
    /// </summary>
    CompareAndSet = 7,

    /// <summary>key i64: adds the amount.</summary>
    IncrementBy = 16,

    /// <summary>(key value)...: sets all. Reply: ok.</summary>
    SetMany = 17,

    /// <summary>(key value)...: sets all if none exists. Reply: ok or nil.</summary>
    SetManyIfAbsent = 18,

    /// <summary>key value <see cref="Expiry"/>: sets with a deadline. Reply: ok, or nil if a condition fails.</summary>
    SetExpiring = 19,

    /// <summary>key <see cref="Expiry"/>: sets the deadline. Reply: 1 or 0.</summary>
    Expire = 20,

    /// <summary>key: removes the deadline. Reply: 1 or 0.</summary>
    Persist = 21,

    /// <summary>Advances log time and frees expired keys. Reply: how many.</summary>
    Tick = 22,

    /// <summary>The rest of the entry is a command of the lock table, not of the store.</summary>
    Lock = 32,

    /// <summary>command...: see <see cref="KeyValueTransaction"/>.</summary>
    Transaction = 33,

    /// <summary>This and the other reads occur only in a transaction. The rest of the part is the key.</summary>
    Get = 34,

    /// <summary>Reply: milliseconds of log time; -1 without a deadline; -2 if the key is absent.</summary>
    TimeToLive = 35,

    /// <summary>Has no key. Reply: the number of keys.</summary>
    Count = 36,
}

/// <summary>A command in its log encoding, parsed without copying.</summary>
/// <remarks>
/// Layout: <c>u8 operation | (length, LEB128 of at most 3 bytes | bytes)...</c> to the end. Bytes come from the log and
/// still are checked: a command of a later version is refused, never guessed.
/// </remarks>
internal readonly ref struct KeyValueCommand
{
    /// <summary>
    /// The maximum key length in bytes. Longer ones are refused before they are proposed, and again when they are read.
    /// </summary>
    internal const int KeyBytesMax = 16 * 1024;

    /// <summary>The maximum number of keys in one Delete.</summary>
    internal const int KeysMax = 1024;

    /// <summary>Bytes that the operation and the lengths of key, old and new value take at most.</summary>
    internal const int OverheadBytesMax = 1 + (3 * KeyValueParts.LengthBytesMax);

    /// <summary>The maximum value length in bytes. An entry fits the longest key and one such value, or two of half the
    /// length for CompareAndSet.</summary>
    internal const int ValueBytesMax = Limits.EntryBytesMax - KeyBytesMax - OverheadBytesMax;

    private KeyValueCommand(KeyValueOperation operation, KeyValueParts parts)
    {
        Operation = operation;
        Keys = parts;
        parts.TryRead(out Key);
        parts.TryRead(out Second);
        parts.TryRead(out Third);
    }

    internal readonly KeyValueOperation Operation;

    /// <summary>The key, or the first key of a Delete.</summary>
    internal readonly ReadOnlySpan<byte> Key;

    /// <summary>
    /// The value of a Set or Append, the expected one of a CompareAndSet; else empty or, of a Delete, a key.
    /// </summary>
    internal readonly ReadOnlySpan<byte> Second;

    /// <summary>The new value of a CompareAndSet.</summary>
    internal readonly ReadOnlySpan<byte> Third;

    /// <summary>All parts from the first on: the keys of a Delete.</summary>
    internal readonly KeyValueParts Keys;

    /// <summary>Parses a command from arbitrary bytes. False if they are malformed.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> bytes, out KeyValueCommand command)
    {
        command = default;
        if (bytes.IsEmpty || bytes.Length > Limits.EntryBytesMax)
        {
            return false;
        }

        var operation = (KeyValueOperation)bytes[0];
        var parts = new KeyValueParts(bytes[1..]);
        KeyValueParts walk = parts;
        int count = 0;
        int operand = OperandBytes(operation);
        while (walk.TryRead(out ReadOnlySpan<byte> part))
        {
            if (part.Length > (IsKey(operation, count) ? KeyBytesMax : ValueBytesMax)
                || (operand > 0 && walk.IsAtEnd && part.Length != operand))
            {
                return false;
            }

            count++;
        }

        if (!walk.IsAtEnd || !HasCount(operation, count))
        {
            return false;
        }

        command = new KeyValueCommand(operation, parts);
        return true;
    }

    internal static bool IsKey(KeyValueOperation operation, int part) => part == 0
        || operation == KeyValueOperation.Delete
        || (operation is KeyValueOperation.SetMany or KeyValueOperation.SetManyIfAbsent && part % 2 == 0);

    /// <summary>The size of the last part if that is binary, or else 0.</summary>
    internal static int OperandBytes(KeyValueOperation operation) => operation switch
    {
        KeyValueOperation.IncrementBy => sizeof(long),
        KeyValueOperation.SetExpiring or KeyValueOperation.Expire => Expiry.Bytes,
        _ => 0,
    };

    private static bool HasCount(KeyValueOperation operation, int count) => operation switch
    {
        KeyValueOperation.Set or KeyValueOperation.SetIfAbsent or KeyValueOperation.SetIfPresent => count == 2,
        KeyValueOperation.Append or KeyValueOperation.IncrementBy or KeyValueOperation.Expire => count == 2,
        KeyValueOperation.Delete => count is >= 1 and <= KeysMax,
        KeyValueOperation.Increment or KeyValueOperation.Persist => count == 1,
        KeyValueOperation.CompareAndSet or KeyValueOperation.SetExpiring => count == 3,
        KeyValueOperation.SetMany or KeyValueOperation.SetManyIfAbsent => count is > 0 and <= KeysMax && count % 2 == 0,
        KeyValueOperation.Tick => count == 0,
        _ => false,
    };
}

/// <summary>Iterates over the parts of a command. A copy iterates independently.</summary>
internal ref struct KeyValueParts(ReadOnlySpan<byte> bytes)
{
    /// <summary>Bytes of a part's length: 21 bits hold every legal one.</summary>
    internal const int LengthBytesMax = 3;

    private ReadOnlySpan<byte> _rest = bytes;

    /// <summary>Whether all bytes have been consumed.</summary>
    internal readonly bool IsAtEnd => _rest.IsEmpty;

    /// <summary>
    /// Reads the next part. False at the end, or on malformed bytes, in which case <see cref="IsAtEnd"/> is false.
    /// </summary>
    internal bool TryRead(out ReadOnlySpan<byte> part)
    {
        part = default;
        int length = 0;
        for (int i = 0; i < LengthBytesMax && i < _rest.Length; i++)
        {
            length |= (_rest[i] & 0x7F) << (7 * i);
            if (_rest[i] < 0x80)
            {
                if (length > _rest.Length - i - 1)
                {
                    return false;
                }

                part = _rest.Slice(i + 1, length);
                _rest = _rest[(i + 1 + length)..];
                return true;
            }
        }

        return false;
    }
}
