using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Load.Regions;

namespace CoreEngine.Load.Peers;

/// <summary>A leader and two followers of <c>server_floor.c</c>, which do only the I/O of a replicated write.</summary>
internal sealed class FloorServers(string directory, CancellationToken stop) : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly ProcessGroup _servers = new(directory);
    private readonly IPEndPoint[] _addresses = FreePorts.Addresses(2);

    internal IPEndPoint Leader => _addresses[0];

    internal IReadOnlyList<ChildProcess> Processes => _servers.Members;

    public void Dispose() => _servers.Dispose();

    internal Task StartAsync()
    {
        string[] follower = [Helper.Compile(directory, "server_floor"), directory, $"{_addresses[1].Port}"];
        _servers.Start([.. follower, $"{Leader.Port}"]);
        _servers.Start(follower);
        _servers.Start(follower);
        return _servers.FindLeaderAsync("the floor", [Leader], address => TakesWritesAsync(address, stop), stop);
    }

    internal static async Task<bool> TakesWritesAsync(IPEndPoint address, CancellationToken stop)
    {
        try
        {
            using RespConnection link = await RespConnection.ConnectAsync(address, Timeout, stop);
            return (await link.CallAsync("SET", "probe", "1")).Type == RespReplyType.Simple;
        }
        catch (IOException)
        {
            return false;
        }
    }
}
