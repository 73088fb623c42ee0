// Goal: what was acknowledged survives SIGKILL of the leader, and of all replicas at once, in real processes.
// Method: the demonstration's own cluster of three processes; conditions are waited for with a bound, never slept for.
using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Resp;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Cli.Tests.Demo;

public sealed class ThreeProcessTests : IDisposable
{
    private const int Keys = 200;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly ScratchDirectory _scratch = new(AppContext.BaseDirectory);

    [Fact]
    public async Task Cli_ThreeProcesses_KeepWhatWasAcknowledgedThroughEveryKill()
    {
        using ServerCluster cluster = DemoCluster.Format(_scratch.Path);
        await cluster.StartAsync();
        ServerProcess leader = await cluster.FindLeaderAsync(Patience, default);
        await WriteAsync(leader, "first");

        await leader.KillAsync();
        ServerProcess[] others = [.. cluster.Replicas.Where(replica => replica != leader)];
        await LeaderProbe.WaitForWriteAsync([.. others.Select(static replica => replica.Client)], Patience, default);
        foreach (ServerProcess other in others)
        {
            await ReadAsync(other, "first");
        }

        await WriteAsync(others[0], "second");
        await leader.StartAsync();
        await ReadAsync(leader, "second");

        await Task.WhenAll(cluster.Replicas.Select(static replica => replica.KillAsync()));
        await cluster.StartAsync();
        await LeaderProbe.WaitForWriteAsync(cluster.Endpoints, Patience, default);
        foreach (ServerProcess replica in cluster.Replicas)
        {
            await ReadAsync(replica, "second");
        }
    }

    /// <summary>Every replica's certificate changes under it, and then the authority: nothing is lost, nobody
    /// restarts, and a process whose certificate is another replica's is not believed.</summary>
    [Fact]
    [Trait("Category", "Slow")]
    public async Task Cli_ThreeProcesses_SpeakTlsAndTakeNewCertificatesWithoutAStop()
    {
        using ServerCluster cluster = DemoCluster.Format(_scratch.Path, withTls: true);
        await cluster.StartAsync();
        ServerProcess leader = await cluster.FindLeaderAsync(Patience, default);
        await WriteAsync(leader, "first");

        string name = _scratch.Sub(ServerCluster.CertificateFolder);
        var files = new TestCertificateFiles(name);
        ClusterId id = cluster.Id;
        for (uint replica = 1; replica <= DemoCluster.ReplicaCount; replica++)
        {
            files.Issue(id, replica, TimeSpan.FromDays(1));
        }

        foreach (ServerProcess replica in cluster.Replicas)
        {
            await UntilLoggedAsync(replica, "credentials were renewed");
        }

        await LeaderProbe.WaitForWriteAsync(cluster.Endpoints, Patience, default);
        await WriteAsync(await cluster.FindLeaderAsync(Patience, default), "second");
        foreach (ServerProcess replica in cluster.Replicas)
        {
            await ReadAsync(replica, "second");
        }

        // Replica 3 with the files of replica 2: its own process says so, and does not start.
        ServerProcess third = cluster.Replicas[2];
        await third.KillAsync();
        string config = await File.ReadAllTextAsync(third.ConfigFile);
        await File.WriteAllTextAsync(
            third.ConfigFile,
            config.Replace("replica-3.pem", "replica-2.pem", StringComparison.Ordinal)
                .Replace("replica-3.key", "replica-2.key", StringComparison.Ordinal));
        ClusterException error = await Assert.ThrowsAsync<ClusterException>(third.StartAsync);
        Assert.Contains("belongs to replica 2", error.Message, StringComparison.Ordinal);
    }

    private static Task UntilLoggedAsync(ServerProcess replica, string text) => UntilAsync(
        async () => (await ReadSharedAsync(replica.LogFile)).Contains(text, StringComparison.Ordinal),
        $"replica {replica.Replica} to log: {text}",
        Patience);

    private static async Task<string> ReadSharedAsync(string path)
    {
        await using var stream = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        using var reader = new StreamReader(stream);
        return await reader.ReadToEndAsync();
    }

    public void Dispose() => _scratch.Dispose();

    private static async Task WriteAsync(ServerProcess replica, string value)
    {
        using RespConnection connection = await RespConnection.ConnectAsync(replica.Client, Patience, default);
        for (int i = 0; i < Keys; i++)
        {
            connection.Begin(3);
            connection.Add("SET");
            connection.Add(Key(i));
            connection.Add(value);
        }

        await connection.FlushAsync();
        for (int i = 0; i < Keys; i++)
        {
            Assert.Equal("OK", (await connection.ReadAsync()).String);
        }
    }

    /// <summary>
    /// A read is refused while no leader is known or proven; such a refusal is asked again, a wrong value is not.
    /// </summary>
    private static async Task ReadAsync(ServerProcess replica, string value)
    {
        using RespConnection connection = await RespConnection.ConnectAsync(replica.Client, Patience, default);
        long deadline = Environment.TickCount64 + (long)Patience.TotalMilliseconds;
        for (int i = 0; i < Keys; i++)
        {
            RespReply reply = await connection.CallAsync("GET", Key(i));
            while (reply.Type == RespReplyType.Error)
            {
                Assert.True(Environment.TickCount64 < deadline, reply.String);
                reply = await connection.CallAsync("GET", Key(i));
            }

            Assert.Equal(value, reply.String);
        }
    }

    private static string Key(int number) => string.Create(CultureInfo.InvariantCulture, $"key-{number}");
}
