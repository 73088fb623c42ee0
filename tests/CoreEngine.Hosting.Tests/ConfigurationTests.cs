using System;
using System.IO;
using System.Linq;
using System.Text;
using CoreEngine.Hosting.Configuration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class ConfigurationTests
{
    private const string Valid = """ "Replica": 1, "Directory": "d", "Peers": { "1": "a:7101", "2": "b:7102" } """;

    [Theory]
    [InlineData(Valid)]
    [InlineData("""
        "replica": " 1 ", "directory": "d", "listen": "localhost:7101", "advertise": "a:7101", "join": null, // comment
        "peers": [{ "replica": 2, "address": " b:7102 " }], "transportSecurity": {}, "heartbeat": "",
        """)]
    public void Peers_are_a_map_or_a_list_and_may_include_this_replica(string json)
    {
        EngineOptions options = Read(json).Engine;
        Assert.Equal([Peer.Parse(2, "b:7102")], options.Peers);
        Assert.Equal("127.0.0.1:7101 a:7101", $"{options.Listen} {options.Advertise}");
        Assert.Equal(Path.GetFullPath("d"), options.Directory);
        Assert.Null(options.TransportSecurity);
    }

    [Fact]
    public void A_trusted_network_listens_on_all_addresses_and_may_use_the_fabric()
    {
        EngineOptions options = Read(
            Valid, "TrustedNetwork=true", "PeerTransport=Fabric", "FabricProvider=efa", "FabricInterface=ib0").Engine;
        string any = System.Net.Sockets.Socket.OSSupportsIPv6 ? "::" : "0.0.0.0";
        Assert.Equal($"{any} efa ib0", $"{options.Listen.Address} {options.FabricProvider} {options.FabricInterface}");
    }

    [Fact]
    public void Names_give_the_same_IDs_in_every_version_and_nested_defaults_are_kept()
    {
        HostSettings settings = Read(
            Valid, "Cluster=orders", "Groups:Orders:Lease:Duration=0.25 s", "Documents:cart:Snapshots:Age=1.00:00:00");
        Assert.Equal("1c168adb00d208e42f93314529f1fa9c", $"{settings.Engine.Cluster}");
        Assert.Equal(1191551670u, settings.Groups["orders"].Group);
        Assert.Equal(TimeSpan.FromMilliseconds(250), settings.Groups["orders"].Lease!.Duration);
        Assert.Equal(
            new DocumentOptions { Number = 1 }.Snapshots with { Age = TimeSpan.FromDays(1) },
            settings.Documents["cart"].Snapshots);
    }

    [Fact]
    public void An_unrelated_variable_named_like_the_section_is_ignored()
    {
        IConfiguration configuration = new ConfigurationBuilder().AddCommandLine(
            ["COREENGINE=/usr/bin/tool", "CoreEngine:Replica=1", "CoreEngine:Directory=d", "CoreEngine:Peers:1=a:1"])
            .Build();
        using ServiceProvider services =
            new ServiceCollection().AddCoreEngine(configuration).Services.BuildServiceProvider();
        Assert.Equal(1u, services.GetRequiredService<EngineOptions>().Replica);
    }

    [Theory]
    [InlineData("orders", "orders")]
    [InlineData("1c168adb00d208e42f93314529f1fa9c", null)]
    public void A_cluster_has_a_name_unless_it_is_given_by_ID(string cluster, string? name) =>
        Assert.Equal(name, Read(Valid, $"Cluster={cluster}").ClusterName);

    [Fact]
    public void The_options_of_a_deployment_are_keys_of_their_group()
    {
        string[] keys = ["MaxApplicationVersion=0", "Rebuild=true", "SkipCommands:0=4711-9f3a21c0", "SkipCommands:1="];
        GroupOptions options = Read(Valid, [.. keys.Select(static key => $"Groups:orders:{key}")]).Groups["orders"];
        Assert.Equal(0, options.MaxApplicationVersion);
        Assert.True(options.Rebuild);
        Assert.Equal(["4711-9f3a21c0"], options.SkipCommands);
    }

    [Fact]
    public void All_mistakes_are_reported_at_once_with_their_keys()
    {
        string[] mistakes =
        [
            "CloseTimeout=24:00:00", "Cluster=0123456789abcdef0123456789abcde", "DiskRing=7",
            "Documents:cart:EventBytes=1", "ElectionMax=1ms", "Groups:order:Forward=true", "Groups:orders:QueueBytes=3",
            "Groups:orders:Shard=99", "Groups:orders:Snapshots:KeptLogBytes=-1", "Hartbeat=1s", "Join=y\nes",
            "Listen=127.0.0.1", "Log=x", "Peers:0=c:1", "Peers:2=b", "ProposalTimeout=5", "ScrubEvery=1,5h",
            "SegmentBytes=64MB", "Shards=65",
        ];
        var error = Assert.ThrowsAny<OptionsValidationException>(() => Read(Valid, mistakes));
        Assert.Equal(
            mistakes.Select(static text => text.Split('=')[0].Replace(":Forward", "", StringComparison.Ordinal)),
            KeysOf(error));
        Assert.Matches("did you mean Heartbeat", error.Message);
        Assert.Equal(mistakes.Length, error.Message.Count(static letter => letter == '\n'));
    }

    [Theory]
    [InlineData("", "Join=false", "Directory Peers Replica")]
    [InlineData("", "Peers=a:1,b:2", "Directory Peers Replica")]
    [InlineData(Valid, "Replica=3", "Replica")]
    [InlineData(Valid, "Directory=~/data", "Directory")]
    [InlineData(Valid, "Backups:Directory=s3://bucket", "Backups:Directory")]
    [InlineData(Valid, "Listen=127.0.0.010:1", "Listen")]
    [InlineData(Valid, "Delete:0=cart", "Delete")]
    [InlineData(Valid, "Delete=notes", "Delete")]
    [InlineData(Valid, "Peers:2=", "Peers:2")]
    [InlineData(Valid, "Peers:01=c:1", "Peers")]
    [InlineData(Valid, "Listen:Port=1", "Listen")]
    [InlineData(Valid, "Listen=0.0.0.0:1", "TransportSecurity")]
    [InlineData(Valid + """, "PeerTransport": "Fabric" """, "Listen=10.0.0.1:1", "FabricProvider")]
    [InlineData(
        Valid + """, "PeerTransport": "Fabric", "FabricProvider": "efa" """, "Listen=10.0.0.1:1", "TrustedNetwork")]
    [InlineData(Valid, "FabricInterface=eth0", "FabricInterface")]
    [InlineData(Valid, "FormatIfEmpty=true", "Cluster")]
    [InlineData(Valid, "Documents:cart:Number=1191551670", "Documents:cart:Number")]
    [InlineData(Valid, "Groups:orders:SkipCommands=4711-9f3a21c0", "Groups:orders:SkipCommands")]
    [InlineData(Valid, "Groups:orders:Keys=missing", "Groups:orders:Keys")]
    [InlineData(Valid, "Groups:orders:HotStuff:RoundsPerLeader=1", "Groups:orders:HotStuff")]
    [InlineData(
        Valid + """, "Cluster": "c", "FormatIfEmpty": true, "RestoreFrom": "b" """,
        "Groups:orders:Protocol=HotStuff",
        "FormatIfEmpty Groups Groups:orders:Keys RestoreFrom")]
    [InlineData(
        Valid,
        "TransportSecurity:KeyFile=missing",
        "TransportSecurity:CertificateFile TransportSecurity:KeyFile TransportSecurity:TrustFile")]
    public void Missing_and_conflicting_settings_are_named(string json, string setting, string keys) => Assert.Equal(
        keys, string.Join(' ', KeysOf(Assert.ThrowsAny<OptionsValidationException>(() => Read(json, setting)))));

    [Theory]
    [InlineData("COREENGINE_DIRECTORY=e", "Directory")]
    [InlineData("CoreEngine.Heartbeat=1s", "Heartbeat")]
    [InlineData("CORE_ENGINE:PROPOSAL_TIMEOUT=1s", "ProposalTimeout")]
    [InlineData("CoreEngin:Backups:Directory=b", "Backups:Directory")]
    [InlineData("Logging:CoreEngine:Heartbeat=1s", "Heartbeat")]
    [InlineData("TransportSecurity:KeyFile=k", "TransportSecurity:KeyFile")]
    [InlineData("Backups:Directory=b", "Backups:Directory")]
    [InlineData("Groups:orders:Forward=true", "Groups:orders:Forward")]
    [InlineData("COREENGINE_TRANSPORT_SECURITY_KEY_FILE=k", "TransportSecurity:KeyFile")]
    [InlineData("COREENGINE_GROUPS_ORDERS_SNAPSHOTS_KEPT_LOG_BYTES=1", "Groups:orders:Snapshots:KeptLogBytes")]
    [InlineData("COREENGINE_PEERS_2=b:1", "Peers:2")]
    [InlineData("COREENGINE_REPLICA_ID=2", "Replica")]
    [InlineData("COREENGINE_CLUSTER_NAME=shop", "Cluster")]
    [InlineData("COREENGINE_REPLICA_ID=1", null)]
    [InlineData("COREENGINE_REPLICA_COUNT=3", null)]
    [InlineData("COREENGINE_DIRECTORY=d", null)]
    [InlineData("COREENGINE_TOKEN=t", null)]
    [InlineData("COREENGINE_PEERS_PORT_7101_TCP=t", null)]
    [InlineData("Logging:LogLevel:CoreEngine=Debug", null)]
    [InlineData("Logging:LogLevel:CoreEngine.Documents=Debug", null)]
    [InlineData("Groups:admins:Name=x", null)]
    [InlineData("Address=x", null)]
    public void A_setting_outside_the_section_is_named_unless_it_may_be_the_applications(string stray, string? meant)
    {
        IConfiguration configuration = new ConfigurationBuilder()
            .AddCommandLine([stray, "CoreEngine:Replica=1", "CoreEngine:Directory=d", "CoreEngine:Peers:1=a:1"])
            .Build();

        string? error = Open(configuration)?.Message;

        Assert.Equal(meant, error?.Split("did you mean CoreEngine:")[1].Split(',')[0]);
        Assert.Null(Open(configuration.GetSection("CoreEngine")));

        static Exception? Open(IConfiguration source)
        {
            using ServiceProvider services =
                new ServiceCollection().AddCoreEngine(source).AddGroup<Tally>("orders").Services.BuildServiceProvider();
            return Record.Exception(services.GetRequiredService<HostSettings>);
        }
    }

    private static string[] KeysOf(OptionsValidationException error) =>
        [.. error.Failures.Select(static line => line.Split(' ')[0]["CoreEngine:".Length..])];

    private static HostSettings Read(string json, params string[] overrides)
    {
        using var file = new MemoryStream(Encoding.UTF8.GetBytes($$"""{ "CoreEngine": { {{json}} } }"""));
        IConfiguration configuration = new ConfigurationBuilder()
            .AddJsonStream(file).AddCommandLine([.. overrides.Select(static text => $"CoreEngine:{text}")]).Build();
        using ServiceProvider services = new ServiceCollection()
            .AddCoreEngine(configuration).AddGroup<Tally>("orders").AddDocument("cart").Services.BuildServiceProvider();
        return services.GetRequiredService<HostSettings>();
    }
}
