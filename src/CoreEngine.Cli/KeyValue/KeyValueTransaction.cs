using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Cli.KeyValue;

/// <summary>A log entry whose parts are commands and reads, applied in order with nothing in between.</summary>
/// <remarks>The reply has the same layout, with a <see cref="KeyValueReply"/> for each part. A valid entry is always
/// applied, because a reader of the change feed cannot see replies.</remarks>
internal static class KeyValueTransaction
{
    /// <summary>The space that <see cref="Apply"/> needs.</summary>
    internal const int BufferBytes = Limits.ReplyBytesMax + KeyValueParts.LengthBytesMax;

    internal static bool IsRead(ReadOnlySpan<byte> part) =>
        part is [(byte)KeyValueOperation.Get or (byte)KeyValueOperation.TimeToLive, ..]
            or [(byte)KeyValueOperation.Count];

    /// <summary>The most that a part adds to the reply, apart from a value.</summary>
    internal static int ReplyBytesOf(KeyValueOperation operation) => operation switch
    {
        KeyValueOperation.Set or KeyValueOperation.SetIfAbsent or KeyValueOperation.SetIfPresent
            or KeyValueOperation.SetExpiring or KeyValueOperation.SetMany or KeyValueOperation.SetManyIfAbsent => 3,
        KeyValueOperation.Get => 1 + KeyValueParts.LengthBytesMax,
        _ => 1 + KeyValueReply.CommandReplyBytesMax,
    };

    /// <summary>Checks any bytes. False unless they are a transaction whose reply fits, apart from values.</summary>
    /// <param name="spareBytes">The bytes of the reply that are left for values.</param>
    internal static bool TryRead(ReadOnlySpan<byte> entry, out KeyValueParts parts, out int spareBytes)
    {
        bool isValid = entry is [(byte)KeyValueOperation.Transaction, ..];
        parts = new KeyValueParts(isValid ? entry[1..] : default);
        spareBytes = Limits.ReplyBytesMax - 1;
        KeyValueParts walk = parts;
        while (isValid && walk.TryRead(out ReadOnlySpan<byte> part))
        {
            isValid = IsRead(part) || KeyValueCommand.TryRead(part, out _);
            spareBytes -= isValid ? ReplyBytesOf((KeyValueOperation)part[0]) : 0;
        }

        return isValid && walk.IsAtEnd && spareBytes >= 0;
    }

    /// <summary>Applies what <see cref="TryRead"/> returned, and returns the length of the reply.</summary>
    /// <param name="wallMs">For reads outside the log, whose time does not advance while the group is idle.</param>
    internal static int Apply(
        KeyValueStore store, KeyValueParts parts, int spareBytes, Span<byte> reply, long wallMs = 0)
    {
        reply[0] = (byte)KeyValueOperation.Transaction;
        int written = 1;
        while (parts.TryRead(out ReadOnlySpan<byte> part))
        {
            Span<byte> target = reply[(written + KeyValueParts.LengthBytesMax)..];
            int length = IsRead(part)
                ? Read(store, part, long.Max(wallMs, store.NowMs), ref spareBytes).Write(target)
                : store.Apply(part, target);
            written += KeyValueCommandWriter.Frame(reply[written..], length);
        }

        Invariant.Holds(written <= reply.Length - KeyValueParts.LengthBytesMax);
        return written;
    }

    /// <summary>An upper bound on the bytes of the values that the parts would read now. Changes nothing.</summary>
    /// <param name="lengths">Empty. Receives, by a key's hash, the most that its value can grow to.</param>
    internal static long ValueBytesOf(KeyValueStore store, KeyValueParts parts, Dictionary<ulong, int> lengths)
    {
        long total = 0;
        while (parts.TryRead(out ReadOnlySpan<byte> part))
        {
            if (!KeyValueCommand.TryRead(part, out KeyValueCommand command))
            {
                total += part[0] == (byte)KeyValueOperation.Get ? LengthOf(store, part[1..], lengths) : 0;
                continue;
            }

            KeyValueParts pairs = command.Keys;
            while (pairs.TryRead(out ReadOnlySpan<byte> key))
            {
                pairs.TryRead(out ReadOnlySpan<byte> value);
                int length = LengthOf(store, key, lengths);
                lengths[KeyValueHash.Of(key)] = command.Operation switch
                {
                    KeyValueOperation.Delete or KeyValueOperation.Expire => length,
                    KeyValueOperation.Append => length + value.Length,
                    KeyValueOperation.Increment or KeyValueOperation.IncrementBy =>
                        int.Max(length, KeyValueStore.DigitsMax),
                    KeyValueOperation.CompareAndSet => int.Max(length, command.Third.Length),
                    _ => int.Max(length, value.Length),
                };
                pairs = KeyValueCommand.IsKey(command.Operation, 2) ? pairs : default;
            }
        }

        return total;
    }

    private static int LengthOf(KeyValueStore store, ReadOnlySpan<byte> key, Dictionary<ulong, int> lengths) =>
        int.Max(
            store.TryGet(key, out ReadOnlySpan<byte> value) ? value.Length : 0,
            lengths.GetValueOrDefault(KeyValueHash.Of(key)));

    private static KeyValueReply Read(
        KeyValueStore store, ReadOnlySpan<byte> part, long nowMs, scoped ref int spareBytes)
    {
        bool isPresent = store.TryGet(part[1..], out ReadOnlySpan<byte> value);
        switch ((KeyValueOperation)part[0])
        {
            case KeyValueOperation.Count:
                return KeyValueReply.Number(store.LiveCount);
            case KeyValueOperation.TimeToLive:
                long dueMs = store.Deadlines.Of(part[1..]);
                return KeyValueReply.Number(
                    !isPresent ? -2 : dueMs == Deadlines.Never ? -1 : long.Max(0, dueMs - nowMs));
            case KeyValueOperation.Get when isPresent && value.Length <= spareBytes:
                spareBytes -= value.Length;
                return KeyValueReply.Value(value);
            default:
                return isPresent ? KeyValueReply.Refuse(KeyValueError.ReplyTooLarge) : KeyValueReply.Nil;
        }
    }
}
