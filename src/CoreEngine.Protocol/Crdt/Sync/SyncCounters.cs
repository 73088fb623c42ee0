using System;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Replication statistics of one document, for metrics and tests.</summary>
internal sealed class SyncCounters
{
    private readonly long[] _messages = new long[32];

    /// <summary>Messages sent, of all types.</summary>
    internal long Messages { get; private set; }

    /// <summary>Bytes of their bodies.</summary>
    internal long Bytes { get; private set; }

    /// <summary>Received messages that were malformed.</summary>
    internal long Malformed { get; set; }

    /// <summary>Intervals that had no new event.</summary>
    internal long Duplicates { get; set; }

    /// <summary>Intervals that arrived before their dependencies.</summary>
    internal long Early { get; set; }

    /// <summary>Intervals and offered states that were rejected: see <see cref="RejectReason"/>.</summary>
    internal long Refused { get; set; }

    /// <summary>States of peers that were joined.</summary>
    internal long StatesFetched { get; set; }

    /// <summary>Messages of one type.</summary>
    internal long MessagesOf(SyncMessage type) => _messages[(int)type];

    internal void Sent(SyncMessage type, int bytes)
    {
        _messages[(int)type]++;
        Messages++;
        Bytes += bytes;
    }

    /// <summary>Such as <c>Interval 3, Acknowledge 2</c>.</summary>
    public override string ToString()
    {
        var text = new System.Text.StringBuilder();
        foreach (SyncMessage type in Enum.GetValues<SyncMessage>())
        {
            if (MessagesOf(type) > 0)
            {
                _ = text.Append(text.Length > 0 ? ", " : "").Append(type).Append(' ').Append(MessagesOf(type));
            }
        }

        return text.ToString();
    }
}
