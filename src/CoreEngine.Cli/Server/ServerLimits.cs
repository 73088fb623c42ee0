using System;

namespace CoreEngine.Cli.Server;

/// <summary>Per-connection limits.</summary>
internal static class ServerLimits
{
    /// <summary>Commands of one connection that wait for their outcome at a time.</summary>
    internal const int PendingMax = 1024;

    /// <summary>After a batch that took this long, a connection's further writes do not wait for earlier ones.
    /// </summary>
    internal const int SlowBatchMs = 20;

    /// <summary>Bytes of such commands, so that one connection cannot fill the group's queue alone.</summary>
    internal const int PendingBytesMax = 1024 * 1024;

    /// <summary>Bytes of replies that are buffered before they are sent.</summary>
    internal const int OutputBytesMax = 128 * 1024;

    /// <summary>Bytes of the values of one MGET, which is buffered whole so that it is atomic.</summary>
    internal const int MultiGetBytesMax = 4 * 1024 * 1024;

    /// <summary>Bytes that a connection asks the socket for at a time.</summary>
    internal const int InputBytes = 64 * 1024;

    /// <summary>Commands of one connection that start before the other connections get their turn.</summary>
    internal const int RoundCommandsMax = 256;

    /// <summary>A connection needs a <see cref="TransferShare"/> to buffer more of one command.</summary>
    internal const int LargeCommandBytes = 32 * 1024;

    /// <summary>Buffers larger than this are released once they are not needed.</summary>
    internal const int KeptBytesMax = 64 * 1024;

    /// <summary>How long a client may stall while the memory for reading ahead has run out.</summary>
    internal static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(5);
}
