using System.IO;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Why a connection ends, as its close code. After 4400 to 4499, y-websocket does not reconnect.</summary>
internal enum CloseReason
{
    ClientLeft = 1000,
    RoomFailed = 1011,
    Stopping = 1012,
    Unavailable = 1013,
    Malformed = 1007,
    SlowReader = 1008,
    Invalid = 4400,
    Denied = 4403,
    RoomDeleted = 4404,
    TooLarge = 4413,
}

/// <summary>Ends one connection, or all connections of a room.</summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1032", Justification = "it always has a reason")]
internal sealed class CloseException(CloseReason reason, string message) : IOException(message)
{
    internal CloseReason Reason => reason;

    /// <summary>The write is on this replica's disk, and lacks only its copies or the memory to merge it.</summary>
    internal bool IsStored { get; init; }
}
