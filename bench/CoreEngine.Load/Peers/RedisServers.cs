using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Load.Peers;

/// <summary>A Redis primary and its replicas, all with <c>appendfsync always</c>.</summary>
internal sealed class RedisServers(string directory, int replicas, CancellationToken stop) : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly ProcessGroup _servers = new(directory);
    private readonly IPEndPoint[] _addresses = FreePorts.Addresses(replicas + 1);

    internal IPEndPoint Primary => _addresses[0];

    internal IReadOnlyList<ChildProcess> Processes => _servers.Members;

    public void Dispose() => _servers.Dispose();

    internal Task StartAsync()
    {
        try
        {
            Array.ForEach(_addresses, Start);
        }
        catch (Win32Exception error)
        {
            throw new IOException($"redis-server cannot be started ({error.Message}): install that package", error);
        }

        return SettleAsync();
    }

    /// <summary>Waits until replication and rewrites have ended, so that they disturb no other measurement.</summary>
    internal async Task SettleAsync()
    {
        foreach (IPEndPoint address in _addresses)
        {
            _ = await _servers.FindLeaderAsync("redis-server", [address], IsSettledAsync, stop);
        }
    }

    private void Start(IPEndPoint address) => _servers.Start(
    [
        "redis-server",
        "--bind", $"{address.Address}",
        "--port", $"{address.Port}",
        "--dir", Directory.CreateDirectory(Path.Combine(directory, $"{address.Port}")).FullName,
        "--save", "",
        "--appendonly", "yes",
        "--appendfsync", "always",
        "--repl-diskless-sync-delay", "0",
        .. address == Primary ? Enumerable.Empty<string>() : ["--replicaof", $"{Primary.Address}", $"{Primary.Port}"],
    ]);

    private async Task<bool> IsSettledAsync(IPEndPoint address)
    {
        try
        {
            using RespConnection link = await RespConnection.ConnectAsync(address, Timeout, stop);
            if (address == Primary)
            {
                _ = await link.CallAsync("SET", "settled", "1");
                if ((await link.CallAsync("WAIT", $"{replicas}", "1000")).Integer < replicas)
                {
                    return false;
                }
            }

            string state = $"{(await link.CallAsync("INFO", "persistence")).String}";
            return state.Contains("aof_rewrite_in_progress:0", StringComparison.Ordinal);
        }
        catch (IOException)
        {
            return false;
        }
    }
}
