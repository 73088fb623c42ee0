using System;
using System.IO;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Typed.Rows;

/// <summary>Frames a transaction's effects, which precede its changes: <c>u8 3 | bytes(effects)</c>.</summary>
internal static class RowEffects
{
    /// <summary>As a change, it would clear the catalog, which nothing does.</summary>
    private const byte Mark = (RowVersion.CatalogTree << RowChanges.KindBits) + (int)RowChange.Clear;

    internal static void Write(ByteBuffer changes, ReadOnlySpan<byte> effects)
    {
        if (!effects.IsEmpty)
        {
            changes.Byte(Mark);
            changes.Bytes(effects);
        }
    }

    /// <summary>Removes the effects from the start of a transaction's changes, and returns them.</summary>
    internal static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> changes)
    {
        if (changes is not [Mark, ..])
        {
            return default;
        }

        var reader = new ByteReader(changes[1..]);
        bool isValid = reader.TryBytes(int.MaxValue, out ReadOnlySpan<byte> effects);
        changes = reader.Rest;
        return isValid ? effects : throw new InvalidDataException("A transaction's effects are malformed.");
    }

    /// <exception cref="InvalidDataException">Only one of the class and its stored state has an outbox.</exception>
    internal static void RequireSameKind(IRowEffects? own, bool isStored)
    {
        if (own is not null != isStored)
        {
            throw new InvalidDataException(isStored
                ? "The group has an outbox, whose effects would be lost. Derive the class from ReplicatedOutbox."
                : "The group has no outbox, and cannot get one. Give the ReplicatedOutbox a new group.");
        }
    }
}
