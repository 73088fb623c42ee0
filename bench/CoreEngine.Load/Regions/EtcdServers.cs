using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Peers;

namespace CoreEngine.Load.Regions;

/// <summary>Three members of etcd in plaintext, with pre-vote and otherwise default options.</summary>
internal sealed class EtcdServers(Lab lab, string program) : IServers
{
    private static readonly IPEndPoint ClientAddress = new(IPAddress.Loopback, 2379);

    private readonly ChildProcess?[] _members = new ChildProcess?[lab.Hosts.Count];

    public Task StartAsync(int host)
    {
        IPEndPoint[] peers = [.. lab.Hosts.Select(static one => new IPEndPoint(Lab.AddressOf(one), 2380))];
        string[] command = EtcdCluster.Command(program, host, lab.DiskOf(host), peers, ClientAddress);
        _members[host]?.Dispose();
        _members[host] = ChildProcess.Spawn(
            [.. lab.Through(host), .. command, "--pre-vote"],
            new() { OnOutput = static _ => { }, OnError = static _ => { } });
        return Task.CompletedTask;
    }

    public Task StopAsync(int host, bool isOrderly)
    {
        ChildProcess member = _members[host]!;
        if (isOrderly)
        {
            Helper.Run("sh", "-c", $"kill -TERM {member.Id}");
        }
        else
        {
            member.Kill();
        }

        return member.WaitAsync().WaitAsync(Trio.Patience);
    }

    public async Task<MemberStatus> StatusAsync(int host)
    {
        using SocketsHttpHandler handler = GrpcChannel.CreateHandler(() => lab.OpenSocket(host));
        using var http = new HttpClient(handler, disposeHandler: false) { Timeout = Trio.CallTimeout };
        using var request = new StringContent("{}");
        try
        {
            using HttpResponseMessage answer =
                await http.PostAsync(new Uri($"http://{ClientAddress}/v3/maintenance/status"), request);
            JsonNode status = JsonNode.Parse(await answer.EnsureSuccessStatusCode().Content.ReadAsStringAsync())!;
            bool isLeader = (string?)status["leader"] == (string?)status["header"]!["member_id"];
            return new MemberStatus(isLeader, Number(status["raftTerm"]), Number(status["raftAppliedIndex"]));
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            string last = _members[host] is { HasExited: true } member ? member.Tail() : "";
            throw new IOException($"etcd reports no status: {error.Message} {last}", error);
        }
    }

    public Task<IClient> ConnectAsync(int host, TimeSpan timeout) =>
        Task.FromResult<IClient>(new Client(lab, host, timeout));

    public void Dispose() => Array.ForEach(_members, static member => member?.Dispose());

    /// <summary>The gateway writes 64-bit numbers as strings, and omits zeros.</summary>
    private static long Number(JsonNode? node) => long.Parse((string?)node ?? "0", CultureInfo.InvariantCulture);

    private sealed class Client(Lab lab, int host, TimeSpan timeout) : IClient
    {
        private readonly GrpcChannel _puts = new(ClientAddress, EtcdCaller.Method, () => lab.OpenSocket(host));
        private readonly GrpcChannel _gets = new(ClientAddress, "/etcdserverpb.KV/Range", () => lab.OpenSocket(host));

        public Task<string?> PutAsync(string key, byte[] value) =>
            CallAsync(_puts, [.. KeyOf(key), .. EtcdCaller.Field(EtcdCaller.ValueField, value)]);

        public Task<string?> GetAsync(string key) => CallAsync(_gets, KeyOf(key));

        public void Dispose()
        {
            _puts.Dispose();
            _gets.Dispose();
        }

        private static byte[] KeyOf(string key) => EtcdCaller.Field(EtcdCaller.KeyField, Encoding.UTF8.GetBytes(key));

        private async Task<string?> CallAsync(GrpcChannel channel, byte[] message)
        {
            using var timer = new CancellationTokenSource(timeout);
            try
            {
                return await channel.CallAsync(GrpcChannel.Frame(message), timer.Token);
            }
            catch (OperationCanceledException error)
            {
                throw new IOException($"no answer within {timeout.TotalSeconds} s", error);
            }
        }
    }
}
