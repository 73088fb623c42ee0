using System;
using System.Net;

namespace CoreEngine.IO.Transport;

/// <summary>Keeps a connection that nothing authenticates as private as the data files: its other end must belong to
/// this process's user or to root. Thread-safe.</summary>
/// <remarks>Only Linux names a socket's owner. On other systems connections pass only during development.</remarks>
internal static class LocalUserRule
{
    /// <summary>Why a connection fails if its other end has been closed, as a probe's has.</summary>
    internal const string Closed = "its other end is closed or is not a socket of this machine";

    internal const string EnvironmentVariable = "DOTNET_ENVIRONMENT";
    internal const string Development = "Development";

    private const string Unknowable = "this system cannot tell which local user is at the other end";
    private const uint Root = 0;

    /// <summary>Why no connection can pass in this process, or null.</summary>
    internal static string? Obstacle => FindObstacle(OperatingSystem.IsLinux(), Environment.GetEnvironmentVariable);

    /// <summary>Reads the environment's name as a web application does.</summary>
    internal static string? FindObstacle(bool isLinux, Func<string, string?> variable) =>
        isLinux || Development.Equals(
            variable(EnvironmentVariable) ?? variable("ASPNETCORE_ENVIRONMENT"), StringComparison.OrdinalIgnoreCase)
            ? null
            : Unknowable;

    /// <summary>Checks a loopback connection that both sides have accepted.</summary>
    /// <returns>Null if it passes. Otherwise the cause, for <see cref="Explain"/>.</returns>
    internal static string? Check(EndPoint? local, EndPoint? remote)
    {
        if (!OperatingSystem.IsLinux())
        {
            return Obstacle;
        }

        uint own = NativeMethods.GetEffectiveUser();
        uint? owner = (local, remote) is (IPEndPoint here, IPEndPoint there) ? SocketOwners.Find(there, here) : null;
        return owner is null ? Closed
            : owner == own || owner == Root ? null
            : $"its other end belongs to user {owner}, and this process runs as user {own}";
    }

    /// <summary>The cause and its first remedy. The caller adds the settings of its port.</summary>
    /// <param name="sameUser">How to get one user at both ends.</param>
    internal static string Explain(string cause, string sameUser) => cause == Unknowable
        ? $"{cause}; on a developer's machine set {EnvironmentVariable}={Development}"
        : $"{cause}; {sameUser}";
}
