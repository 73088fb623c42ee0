using CoreEngine.Model;

namespace CoreEngine;

/// <summary>A bit in a context's text. Lower values are dropped last: only a group's dropped position is replaced by a
/// later read.</summary>
internal enum PositionKind : byte
{
    Store = 1,
    Document = 2,
    Group = 4,
}

internal readonly record struct PositionKey(PositionKind Kind, uint Id);

/// <summary>A client's position in one group, document or store.</summary>
internal sealed class ClientPosition
{
    internal ClientPosition(PositionKind kind, in SessionToken token) => (Key, Log) = (new(kind, token.Group), token);

    internal ClientPosition(in DocumentToken token) =>
        (Key, Document) = (new(PositionKind.Document, token.Document), token);

    internal PositionKey Key { get; }

    /// <summary>The position in a group or store.</summary>
    internal SessionToken Log { get; private set; }

    internal DocumentToken Document { get; private set; }

    internal ulong History => Key.Kind == PositionKind.Document ? Document.History : Log.History;

    /// <summary>Higher for a position that was observed more recently.</summary>
    internal long Rank { get; set; }

    /// <summary>The object has begun a later history, so no read can reach this position.</summary>
    internal bool IsLost { get; set; }

    /// <summary>This replica is known to have the events of <see cref="Document"/>.</summary>
    internal bool IsReached { get; set; }

    /// <summary>Covers another position in the same object too. A later history replaces an earlier one.</summary>
    internal void Join(ClientPosition other)
    {
        if (other.History == History)
        {
            (Log, Document, IsLost) = (Log.Join(other.Log), Document.Join(other.Document), other.IsLost);
        }
        else if (other.History > History)
        {
            (Log, Document, IsLost) = (other.Log, other.Document, other.IsLost);
        }
    }
}
