using System;
using System.Net;

namespace CoreEngine.IO.Transport;

/// <summary>Keeps a connection that nothing authenticates as private as the data files: its other end must belong to
/// this process's user or to root. Thread-safe.</summary>
/// <remarks>Only Linux names a socket's owner, so on other systems every connection passes.</remarks>
internal static class LocalUserRule
{
    /// <summary>Why a connection fails if its other end has been closed, as a probe's has.</summary>
    internal const string Closed = "its other end is closed or is not a socket of this machine";

    private const uint Root = 0;

    /// <summary>Checks a loopback connection that both sides have accepted.</summary>
    /// <returns>Null if it passes. Otherwise the cause, to which the caller adds its port's remedy.</returns>
    internal static string? Check(EndPoint? local, EndPoint? remote)
    {
        if (!OperatingSystem.IsLinux())
        {
            return null;
        }

        uint own = NativeMethods.GetEffectiveUser();
        uint? owner = (local, remote) is (IPEndPoint here, IPEndPoint there) ? SocketOwners.Find(there, here) : null;
        return owner is null ? Closed
            : owner == own || owner == Root ? null
            : $"its other end belongs to user {owner}, and this process runs as user {own}";
    }
}
