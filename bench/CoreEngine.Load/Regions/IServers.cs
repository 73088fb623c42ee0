using System;
using System.Threading.Tasks;

namespace CoreEngine.Load.Regions;

/// <summary>One server of CoreEngine or etcd on each host of a <see cref="Lab"/>.</summary>
internal interface IServers : IDisposable
{
    Task StartAsync(int host);

    /// <summary>Asks the server to stop or sends SIGKILL, and waits until the process has exited.</summary>
    Task StopAsync(int host, bool isOrderly);

    /// <exception cref="System.IO.IOException">The server does not answer.</exception>
    Task<MemberStatus> StatusAsync(int host);

    /// <summary>A client on the server's own host. The timeout applies to each call.</summary>
    Task<IClient> ConnectAsync(int host, TimeSpan timeout);
}

/// <summary>One connection, for one call at a time.</summary>
/// <remarks>A call returns null or the server's error. Without an answer it throws an I/O exception.</remarks>
internal interface IClient : IDisposable
{
    Task<string?> PutAsync(string key, byte[] value);

    /// <summary>A linearizable read.</summary>
    Task<string?> GetAsync(string key);
}

internal readonly record struct MemberStatus(bool IsLeader, long Term, long Applied);
