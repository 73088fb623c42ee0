namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The message types of document replication. The values are sent on the wire.</summary>
internal enum SyncMessage : byte
{
    /// <summary>Events: an <see cref="Crdt.Interval"/>.</summary>
    Interval = 1,

    /// <summary>A vector of the events that the sender has newly applied, and so has on disk.</summary>
    Acknowledge = 2,

    /// <summary>The sender's vector and state digest: see <see cref="Digests"/>.</summary>
    Digest = 3,

    /// <summary>Requests events: see <see cref="Pulling"/>.</summary>
    Pull = 4,

    /// <summary>Ends the reply to a pull, and lists the events that are no longer retained.</summary>
    Served = 5,

    /// <summary>Requests a state transfer: see <see cref="StateServing"/>.</summary>
    Open = 6,

    /// <summary>The header of the served state.</summary>
    Opened = 7,

    /// <summary>A chunk of its entries: see <see cref="StateChunk"/>.</summary>
    Entries = 8,

    /// <summary>Coded symbols of its covered entries.</summary>
    Symbols = 9,

    /// <summary>Requests more entries or symbols.</summary>
    More = 10,

    /// <summary>Ends or refuses a transfer.</summary>
    Close = 11,

    /// <summary>Requests the hashes of some ranges: see <see cref="RangeComparison"/>.</summary>
    Ranges = 12,

    /// <summary>The reply to <see cref="Ranges"/>.</summary>
    Pages = 13,

    /// <summary>Names the ranges whose entries are wanted.</summary>
    Select = 14,

    /// <summary>Requests the peer's wall clock: see <see cref="ClockCheck"/>.</summary>
    ClockRequest = 15,

    /// <summary><c>varint wall clock in milliseconds | varint highest timestamp in the document</c>.</summary>
    ClockReply = 16,

    /// <summary>Asks whether anything is still in flight: see <see cref="Probing"/>.</summary>
    Probe = 17,

    /// <summary>The reply to <see cref="Probe"/>.</summary>
    ProbeReply = 18,
}
