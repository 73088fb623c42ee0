namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>What replicas of a document say to each other. The byte on the wire.</summary>
internal enum SyncMessage : byte
{
    /// <summary>Events: an <see cref="Crdt.Interval"/>.</summary>
    Interval = 1,

    /// <summary>What the sender has applied, hence durable, as far as it is news: a vector.</summary>
    Acknowledge = 2,

    /// <summary>All that the sender has, and the digest of its state: see <see cref="Digests"/>.</summary>
    Digest = 3,

    /// <summary>Asks for events: see <see cref="Pulling"/>.</summary>
    Pull = 4,

    /// <summary>The answer to a pull is complete; names what is not kept any more.</summary>
    Served = 5,

    /// <summary>Asks for the whole state, but for what is covered: see <see cref="StateServing"/>.</summary>
    Open = 6,

    /// <summary>What the state reflects that is being served from now on.</summary>
    Opened = 7,

    /// <summary>Entries of it: see <see cref="StatePiece"/>.</summary>
    Entries = 8,

    /// <summary>Coded symbols of those that are covered.</summary>
    Symbols = 9,

    /// <summary>Asks for more of either.</summary>
    More = 10,

    /// <summary>That state is not needed any more, or not served.</summary>
    Close = 11,

    /// <summary>Asks what it holds in some ranges: see <see cref="RangeComparison"/>.</summary>
    Ranges = 12,

    /// <summary>Says that.</summary>
    Pages = 13,

    /// <summary>Names the ranges whose entries are wanted.</summary>
    Select = 14,

    /// <summary>Requests the peer's wall clock: see <see cref="ClockCheck"/>. Older builds ignore it.</summary>
    ClockRequest = 15,

    /// <summary><c>varint wall clock in milliseconds | varint highest timestamp in the document</c>.</summary>
    ClockReply = 16,
}
