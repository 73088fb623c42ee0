using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Load.Regions;

/// <summary>A <c>coreengine run</c> process on each host, with TLS and default options.</summary>
internal sealed class EngineServers(Lab lab, string tool, bool isHotStuff) : IServers
{
    private static readonly IPEndPoint ClientAddress = new(IPAddress.Loopback, 6379);
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly ServerCluster _cluster = new(lab.Home, new()
    {
        Replicas = lab.Hosts.Count,
        IsHotStuff = isHotStuff,
        CertificateLifetime = TimeSpan.FromDays(1),
        CreateReplica = id => new ServerProcess(lab.Home, id, ClientAddress)
        {
            Listen = new IPEndPoint(Lab.AddressOf((int)id - 1), 7101),
            Through = lab.Through((int)id - 1),
            DataDirectory = Path.Combine(lab.DiskOf((int)id - 1), "data"),
            Tool = tool,
            Timeout = Patience,
        },
    });

    public Task StartAsync(int host) => _cluster.Replicas[host].StartAsync();

    public Task StopAsync(int host, bool isOrderly) =>
        isOrderly ? _cluster.Replicas[host].StopAsync() : _cluster.Replicas[host].KillAsync();

    public async Task<MemberStatus> StatusAsync(int host)
    {
        Dictionary<string, string> fields = await InfoAsync(host);
        return new MemberStatus(fields["role"] == "leader", Number(fields["term"]), Number(fields["applied"]));
    }

    public async Task<IClient> ConnectAsync(int host, TimeSpan timeout) => new Client(await OpenAsync(host, timeout));

    /// <summary>The last index that the replica's log no longer holds.</summary>
    internal async Task<long> TrimmedAsync(int host) => Number((await InfoAsync(host))["trimmed"]);

    /// <summary>Takes a snapshot. Returns null or the server's error.</summary>
    internal async Task<string?> SnapshotAsync(int host)
    {
        using RespConnection connection = await OpenAsync(host, Patience);
        return ErrorOf(await connection.CallAsync("CE.ADMIN", "SNAPSHOT"));
    }

    public void Dispose() => _cluster.Dispose();

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    private static string? ErrorOf(RespReply reply) => reply.Type == RespReplyType.Error ? reply.String : null;

    private Task<RespConnection> OpenAsync(int host, TimeSpan timeout) =>
        RespConnection.ConnectAsync(ClientAddress, timeout, CancellationToken.None, () => lab.OpenSocket(host));

    private async Task<Dictionary<string, string>> InfoAsync(int host)
    {
        using RespConnection connection = await OpenAsync(host, Trio.CallTimeout);
        RespReply reply = await connection.CallAsync("INFO", "replication");
        return ErrorOf(reply) is { } error ? throw new IOException(error) : RespReply.FieldsOf(reply.String!);
    }

    private sealed class Client(RespConnection connection) : IClient
    {
        public async Task<string?> PutAsync(string key, byte[] value)
        {
            connection.Begin(3);
            connection.Add("SET");
            connection.Add(key);
            connection.Add(value);
            await connection.FlushAsync();
            return ErrorOf(await connection.ReadAsync());
        }

        public async Task<string?> GetAsync(string key) => ErrorOf(await connection.CallAsync("GET", key));

        public void Dispose() => connection.Dispose();
    }
}
