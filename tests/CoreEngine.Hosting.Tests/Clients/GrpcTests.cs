using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Clients.Transport;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: what the simulated network leaves out works too. Method: real sockets, gRPC and TLS.</summary>
public sealed class GrpcTests
{
    private static readonly ClusterId Cluster = new(7, 7);
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);
    private static readonly string Proto = Path.Combine(SourceTree.Root, "src/CoreEngine.Clients/coreengine.proto");

    [Fact]
    public async Task Calls_and_their_telemetry_cross_mutual_tls_and_a_restart()
    {
        var patient = new CacheOptions { Timeout = TimeSpan.FromMinutes(1) };
        await using var site =
            new ClientSite(1, it => it.AddGroup<Notes>("traced").AddDistributedCache(options: patient));
        TestCertificateFiles files = Secure(site);
        await site.Hosts.StartAllAsync();
        await site.StartClientAsync(A, SettingsOf(files.Of(PeerName.Client)));
        byte[] large = new byte[4 * 1024 * 1024];
        await site.Get<IDistributedCache>(A).SetAsync("k", large);
        await site.Hosts.StopAsync(1);
        await site.Hosts.StartAllAsync();
        Assert.Equal(large, await site.Get<IDistributedCache>(A).GetAsync("k"));

        ConcurrentQueue<Activity> spans = [];
        ConcurrentQueue<string> counts = [];
        using var request = new Activity("request") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        using var traces = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == Engine.ActivitySourceName,
            Sample = (ref options) => options.Parent.TraceId == request.TraceId
                ? ActivitySamplingResult.AllDataAndRecorded
                : ActivitySamplingResult.None,
            ActivityStarted = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(traces);
        using var metrics = new MeterListener
        {
            InstrumentPublished = static (it, listener) => Enable(it, listener),
        };
        metrics.SetMeasurementEventCallback<long>(
            (_, _, tags, _) => counts.Enqueue(string.Join(' ', tags.ToArray().Select(static it => it.Value))));
        metrics.Start();

        Assert.Equal("x", (await site.Hosts.Group<Notes>(A).AppendAsync("k", "x", CallTests.NewKey())).Reply);

        Assert.Equal(
            spans.First(static it => it.Kind == ActivityKind.Client).SpanId,
            spans.First(static it => it.Kind == ActivityKind.Server).ParentSpanId);
        Assert.Contains("none Group:traced Append answered", counts);
        Assert.Contains("1 Group:traced Append answered", counts);

        static void Enable(Instrument instrument, MeterListener listener)
        {
            if (instrument.Name == "coreengine.clients.calls")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        }
    }

    [Fact]
    public async Task Only_a_clients_certificate_opens_the_client_port_and_it_opens_no_other()
    {
        using var log = new WarningLog();
        await using var site =
            new ClientSite(1, it => it.AddGroup<Notes>("notes").Services.AddSingleton<ILoggerProvider>(log));
        TestCertificateFiles files = Secure(site);
        await site.Hosts.StartAllAsync();
        var foreign = new TestCertificateFiles(Path.Combine(site.Hosts.Root, "foreign"));
        _ = foreign.EnsureAuthority(Cluster);
        foreign.Issue(Cluster, PeerName.Client, Day);

        var own = await Assert.ThrowsAnyAsync<IOException>(() => site.LaunchClientAsync(B));
        Assert.Contains("is a replica's, which no client may have", own.Message, StringComparison.Ordinal);

        Assert.NotNull(await OpenAsync(Load(files.Of(PeerName.Client), PeerName.Client)));
        await Assert.ThrowsAsync<IOException>(() => OpenAsync(Load(files.Of(1), 1)));
        await UntilAsync(() => log.Lines.Any(static it => it.Contains("is a replica's", StringComparison.Ordinal)));
        await Assert.ThrowsAsync<IOException>(() => OpenAsync(null));
        await File.AppendAllTextAsync(foreign.Trust, await File.ReadAllTextAsync(files.Trust));
        await Assert.ThrowsAsync<IOException>(() => OpenAsync(Load(foreign.Of(PeerName.Client), PeerName.Client)));

        // This is the handshake of the replicas' port.
        string? refusal = TlsSelfTest.FindProblem(Load(files.Of(PeerName.Client), PeerName.Client), Cluster, 1);
        Assert.Contains("names no replica", refusal, StringComparison.Ordinal);

        static Credentials Load(CredentialFiles pem, uint id) =>
            CredentialReader.Read(pem, pem.Read(), Cluster, id, null, DateTime.UtcNow);

        async Task<object?> OpenAsync(Credentials? credentials)
        {
            IClientStream stream = new GrpcNetwork().Connect(site.PortOf(1), Cluster, credentials, isTrusted: false);
            try
            {
                return (await stream.ReceiveAsync())?.State;
            }
            finally
            {
                stream.Abort();
            }
        }
    }

    [Fact]
    public async Task A_client_of_another_cluster_says_so()
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        await site.Hosts.StartAllAsync();

        await site.LaunchClientAsync(A, new() { ["Cluster"] = "other" });

        await UntilAsync(async () => await site.Hosts.CheckAsync(A, "ready") is { Status: HealthStatus.Unhealthy } it
            && it.Description!.Contains("belongs to cluster", StringComparison.Ordinal));
    }

    /// <summary>Both sides take the path from one place, so no other test would notice a change.</summary>
    [Fact]
    public void The_stream_has_the_path_that_earlier_releases_use() =>
        Assert.Equal("/coreengine.v1.Replica/Connect", CoreEngine.Clients.Wire.Replica.Connect.FullName);

    [InstalledFact("node")]
    [Trait("Category", "Slow")]
    public Task Node_calls_a_command_and_a_query_with_the_proto_file() => CheckCallerAsync(static _ =>
        Task.FromResult<string[]>(["node", Path.Combine(SourceTree.Root, "out/grpc-client/call.mjs"), Proto]));

    /// <summary>Go's generator needs no compiler, and fails unless the file names a package.</summary>
    [InstalledFact("protoc", "grpc_python_plugin", "protoc-gen-go")]
    [Trait("Category", "Slow")]
    public Task Python_calls_a_command_and_a_query_with_generated_stubs() => CheckCallerAsync(static async stubs =>
    {
        var protoc = await ChildProcess.RunAsync(
        [
            "protoc", $"-I{Path.GetDirectoryName(Proto)}", $"--python_out={stubs}", $"--grpc_out={stubs}",
            $"--plugin=protoc-gen-grpc={InstalledFactAttribute.Find("grpc_python_plugin")}", $"--go_out={stubs}", Proto,
        ]);
        _ = protoc.RequireSuccess();

        // Debian's packages are for its own Python, which may not be the first on the PATH.
        string script = Path.Combine(SourceTree.Root, "tests/grpc-client/call.py");
        return ["env", $"PYTHONPATH={stubs}", "/usr/bin/python3", script];
    });

    /// <param name="prepare">Gets a directory for stubs, and returns the caller's command line.</param>
    private static async Task CheckCallerAsync(Func<string, Task<string[]>> prepare)
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        TestCertificateFiles files = Secure(site);
        await site.Hosts.StartAllAsync();
        CredentialFiles client = files.Of(PeerName.Client);

        var run = await ChildProcess.RunAsync(
        [
            .. await prepare(site.Hosts.Root), $"{site.PortOf(1)}",
            PeerName.Of(Cluster, 1), client.Trust, client.Key, client.Certificate,
        ]);

        JsonNode seen = JsonNode.Parse(run.RequireSuccess())!;
        Assert.Equal(
            "APPLIED a|APPLIED a|REJECTED No shouting.|REFUSED NotSerializable|REFUSED NotDeployed|a|UNKNOWN",
            string.Join('|', seen["results"]!.AsArray()));
        Assert.Equal($"{Model.Guarantees.Guarantee.SessionRead}", (string?)seen["guarantee"]);
        Assert.Equal(CoreEngine.Clients.ClientLimits.ResultBytesMax, (int?)seen["largest"]);
    }

    private static Dictionary<string, string?> SettingsOf(CredentialFiles files) => new()
    {
        ["TransportSecurity:CertificateFile"] = files.Certificate,
        ["TransportSecurity:KeyFile"] = files.Key,
        ["TransportSecurity:TrustFile"] = files.Trust,
    };

    private static TestCertificateFiles Secure(ClientSite site)
    {
        var files = new TestCertificateFiles(Path.Combine(site.Hosts.Root, "certificates"));
        _ = files.EnsureAuthority(Cluster);
        files.Issue(Cluster, 1, 30 * Day);
        files.Issue(Cluster, PeerName.Client, 30 * Day);
        site.Hosts.Settings["Cluster"] = $"{Cluster}";
        SettingsOf(files.Of(1)).ToList().ForEach(it => site.Hosts.Settings[it.Key] = it.Value);
        return files;
    }
}
