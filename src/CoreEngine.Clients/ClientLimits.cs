using System;

namespace CoreEngine.Clients;

/// <summary>The bounds of the clients' protocol. Both sides rely on them.</summary>
internal static class ClientLimits
{
    internal const int MiB = 1024 * 1024;

    /// <summary>On one replica.</summary>
    internal const int ClientsMax = 1024;

    /// <summary>In flight on one connection. A client queues further ones.</summary>
    internal const int CallsMax = 1024;
    internal const int CallBytesMax = 8 * MiB;

    /// <summary>Further slots, with as many bytes, for calls that must not wait behind those of a stalled service.
    /// </summary>
    internal const int UrgentCallsMax = 1024;

    /// <summary>Calls on one connection that wait for a change: live queries and queued locks.</summary>
    internal const int WatchesMax = 4096;

    /// <summary>What a replica holds for one connection, in calls and unsent replies.</summary>
    internal const int ConnectionBytesMax = 32 * MiB;

    /// <summary>Each of a replica's two reserves, for small and for urgent calls, and one connection's part of it.
    /// </summary>
    internal const int ReserveBytes = 8 * MiB;
    internal const int ConnectionReserveBytesMax = MiB / 4;

    /// <summary>A call or reply that may use a reserve.</summary>
    internal const int SmallBytesMax = 16 * 1024;

    /// <summary>Counted for each call, beside its message. A unary call also has an HTTP/2 stream.</summary>
    internal const int CallOverheadBytes = 1024;
    internal const int UnaryOverheadBytes = 4 * 1024;

    /// <summary>All unfinished calls of a client.</summary>
    internal const int QueuedCallsMax = 16_384;
    internal const int QueuedBytesMax = 128 * MiB;

    internal const int ResultBytesMax = 4 * MiB;

    /// <summary>A batch ends with the message that reaches this size.</summary>
    internal const int BatchBytes = MiB / 4;

    /// <summary>A batch, a cache's largest value and its tags fit.</summary>
    internal const int MessageBytesMax = 7 * MiB;

    /// <summary>A replica that was paused must not run a call that its client abandoned long ago.</summary>
    internal static readonly TimeSpan CallAgeMax = TimeSpan.FromSeconds(10);

    /// <summary>A replica disconnects a client that stops sending, or reading, for this long.</summary>
    internal static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(15);

    /// <summary>A client moves about this often, which spreads the load again and checks the certificates.</summary>
    internal static readonly TimeSpan MoveInterval = TimeSpan.FromMinutes(10);
}
