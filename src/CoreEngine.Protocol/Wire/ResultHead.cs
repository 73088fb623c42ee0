using System;

namespace CoreEngine.Protocol.Wire;

/// <summary>What the leader has done with the command of an <see cref="EntryFlags.Executed"/> entry.</summary>
internal enum ResultKind : byte
{
    /// <summary>The entry has no result. Every replica runs its command.</summary>
    None,

    /// <summary>The leader has run it. The body is the transaction.</summary>
    Whole,

    /// <summary>The same, but the transaction is in the parts before this entry.</summary>
    Last,

    /// <summary>The entry has no command, and its body starts a large transaction.</summary>
    FirstPart,

    Part,

    /// <summary>The leader took it for a repeat, and has not run it. It must not take its key or sequence.</summary>
    Unexecuted,

    /// <summary>An outbox's own command. Every replica applies it, whatever transactions precede it.</summary>
    Outbox,
}

/// <summary>The start of an entry's result: <c>kind basis body</c>.</summary>
/// <param name="Basis">How many transactions preceded this one at the leader. It applies only to that state.</param>
internal readonly record struct ResultHead(ResultKind Kind, ulong Basis)
{
    /// <summary>The head, and the result's length that ends the entry.</summary>
    internal const int OverheadBytesMax = 1 + Varint.BytesMax + sizeof(int);

    internal bool IsTransaction => Kind is ResultKind.Whole or ResultKind.Last;

    /// <summary>Returns the default for an empty result.</summary>
    internal static ResultHead Read(ReadOnlySpan<byte> result, out ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(result);
        ResultHead head = reader.TryByte(out byte kind) && reader.TryVarint(out ulong basis)
            ? new((ResultKind)kind, basis)
            : default;
        body = reader.Rest;
        return head;
    }

    /// <summary>Whether the entry may take effect after so many transactions. Once there has been one, a command that
    /// no leader has run comes from a release that is about to pause.</summary>
    internal bool Follows(ulong position) =>
        IsTransaction ? Basis == position : Kind != ResultKind.None || position == 0;
}
