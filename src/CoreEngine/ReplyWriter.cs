using System;
using CoreEngine.Apply;

namespace CoreEngine;

/// <summary>Collects the state machine's replies to a batch.</summary>
public readonly ref struct ReplyWriter
{
    private readonly ReplyBuffer? _buffer;

    internal ReplyWriter(ReplyBuffer buffer, bool isWanted)
    {
        _buffer = buffer;
        IsWanted = isWanted;
    }

    /// <summary>Whether replies are needed on this replica. If false, you can skip building them.</summary>
    public bool IsWanted { get; }

    /// <summary>
    /// Sets the reply of one entry. Entries without a call get an empty reply. A second call for an entry replaces its
    /// reply. Calls are fastest in the order of the entries.
    /// </summary>
    /// <param name="bytes">Copied. A reply of more than 64 KiB is discarded: the
    /// command is still committed, and its receipt has <see cref="Receipt.IsReplyTooLarge"/> set.</param>
    public void Reply(in CommittedEntry entry, ReadOnlySpan<byte> bytes)
    {
        if (IsWanted)
        {
            _buffer!.Add(entry.Index, bytes);
        }
    }

    /// <summary>Keeps a rejection even if no caller wants it, because the change feed needs it.</summary>
    internal void ReplyTyped(in CommittedEntry entry, ReadOnlySpan<byte> bytes)
    {
        if (IsWanted || ReplyBuffer.IsRejection(bytes))
        {
            _buffer?.Add(entry.Index, bytes);
        }
    }
}
