// Goal: every setting that makes no sense is named, with what to do; everything that makes sense is read as written.
// Method: a sound configuration in which one place is replaced at a time, and the message that comes of it.
using System;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipes;
using System.Linq;
using System.Text;
using CoreEngine.Cli.Config;
using Microsoft.Win32.SafeHandles;
using Xunit;

namespace CoreEngine.Cli.Tests.Config;

public sealed class ReplicaConfigTests : IDisposable
{
    private const string Sound = """
        {
          // A comment.
          "replica": 1,
          "directory": "data",
          "listen": "127.0.0.1:7101",
          "client": "127.0.0.1:7201",
          "peers": [ { "replica": 2, "address": "127.0.0.1:7102" }, { "replica": 3, "address": "[::1]:7103" }, ],
          "heartbeatMs": 50, "electionMinMs": 300, "electionMaxMs": 600,
        }
        """;

    private readonly ScratchDirectory _directory = new();

    public ReplicaConfigTests() => Directory.CreateDirectory(_directory.Sub("data"));

    [Fact]
    public void A_sound_file_is_read_as_written()
    {
        ReplicaConfig config = Load(Sound);

        Assert.Equal(1u, config.Replica);
        Assert.Equal(_directory.Sub("data"), config.Options.Directory);
        Assert.Equal("127.0.0.1:7101", config.Options.Listen.ToString());
        Assert.Equal("127.0.0.1:7201", config.Client.ToString());
        Assert.Equal(2, config.Options.Peers.Count);
        Assert.Equal("[::1]:7103", config.Options.Peers[1].Address.ToString());
        Assert.Equal(
            [50, 300, 600],
            new[] { config.Options.Heartbeat, config.Options.ElectionMin, config.Options.ElectionMax }
                .Select(static time => time.TotalMilliseconds));
    }

    [Fact]
    public void Host_names_are_read_without_being_resolved()
    {
        EngineOptions options = Load(Sound
            .Replace("127.0.0.1:7102", "two.test:7102", StringComparison.Ordinal)
            .Replace("// A comment.", "\"advertise\": \"one.test:7101\",", StringComparison.Ordinal))
            .ToEngineOptions(static _ => { });

        Assert.Equal("one.test:7101 two.test:7102", $"{options.Advertise} {options.Peers[0].EndPoint}");
    }

    [Fact]
    public void The_sample_beside_the_readme_is_sound()
    {
        string text = File.ReadAllText(Path.Combine(SourceTree.Root, "replica.json"));
        Directory.CreateDirectory(_directory.Sub("data/replica-1"));

        ReplicaConfig config = Load(text);

        Assert.Equal(1u, config.Replica);
        Assert.Equal(ReplicaConfig.Defaults.Options.SegmentBytes, config.Options.SegmentBytes);
        Assert.Equal(ReplicaConfig.Defaults.Options.ProposalTimeout, config.Options.ProposalTimeout);
    }

    [Fact]
    public void Certificates_are_seen_from_the_file_and_open_the_way_off_loopback()
    {
        foreach (string name in new[] { "r.pem", "r.key", "trust.pem" })
        {
            File.WriteAllText(_directory.Sub(name), string.Empty);
        }

        ReplicaConfig config = Load(Sound
            .Replace("127.0.0.1:7101", "0.0.0.0:7101", StringComparison.Ordinal)
            .Replace("127.0.0.1:7102", "10.0.0.2:7102", StringComparison.Ordinal)
            .Replace(
                "\"replica\": 1,",
                "\"replica\": 1, \"tlsCertificate\": \"r.pem\", \"tlsKey\": \"r.key\", "
                    + "\"tlsTrust\": \"trust.pem\", \"tlsReloadSeconds\": 3,",
                StringComparison.Ordinal));

        TransportSecurity? security = config.ToEngineOptions(static _ => { }).TransportSecurity;
        Assert.Equal(_directory.Sub("r.pem"), security?.CertificateFile);
        Assert.Equal(_directory.Sub("trust.pem"), security?.TrustFile);
        Assert.Equal(TimeSpan.FromSeconds(3), security?.ReloadEvery);
        Assert.Null(Load(Sound).ToEngineOptions(static _ => { }).TransportSecurity);
    }

    [Fact]
    public void Clients_of_other_machines_are_served_only_where_the_file_says_so()
    {
        string remote = Sound.Replace("127.0.0.1:7201", "10.0.0.1:7201", StringComparison.Ordinal);

        var error = Assert.Throws<BadInputException>(() => Load(remote));
        ReplicaConfig config = Load(remote.Replace(
            "\"replica\": 1,", "\"replica\": 1, \"remoteClientsInPlaintext\": true,", StringComparison.Ordinal));

        Assert.Contains("set remoteClientsInPlaintext to true", error.Message, StringComparison.Ordinal);
        Assert.Equal("10.0.0.1:7201", config.Client.ToString());
    }

    [Fact]
    public void That_word_opens_no_way_for_links_of_replicas()
    {
        string remote = Sound.Replace("127.0.0.1:7101", "10.0.0.1:7101", StringComparison.Ordinal).Replace(
            "\"replica\": 1,", "\"replica\": 1, \"remoteClientsInPlaintext\": true,", StringComparison.Ordinal);

        var error = Assert.Throws<BadInputException>(() => Load(remote));

        Assert.Contains("listen: 10.0.0.1:7101 is not a loopback address", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(""" "trustedNetwork": false """, "set tlsCertificate, tlsKey and tlsTrust, or set trustedNetwork")]
    [InlineData(""" "peerTransport": "fabric", "fabricProvider": "efa" """, "even with TLS; set trustedNetwork")]
    [InlineData(""" "peerTransport": "fabric", "trustedNetwork": true """, "set fabricProvider")]
    [InlineData(""" "fabricInterface": "ib0", "trustedNetwork": true """, "set peerTransport")]
    public void A_network_setting_that_is_missing_is_named(string settings, string remedy)
    {
        string remote = Sound.Replace("127.0.0.1:7102", "10.0.0.2:7102", StringComparison.Ordinal)
            .Replace("\"replica\": 1,", $"\"replica\": 1, {settings},", StringComparison.Ordinal);

        Assert.Contains(remedy, Assert.Throws<BadInputException>(() => Load(remote)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Each_shard_is_given_its_core()
    {
        ReplicaConfig config = Load(Sound.Replace(
            "\"replica\": 1,", "\"replica\": 1, \"shards\": 2, \"cores\": [3, 1],", StringComparison.Ordinal));

        Assert.Equal([3, 1], config.ToEngineOptions(static _ => { }).ShardCores);
        Assert.Null(Load(Sound).ToEngineOptions(static _ => { }).ShardCores);
    }

    [Theory]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"cores\": 2,", "cores: must be a list of whole numbers")]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"cores\": [\"a\"],", "cores: must be a whole number")]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"cores\": [1, 2],", "cores: lists 2 core(s) for 1 shard(s)")]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"cores\": [-1],", "cores: must be from 0 to 1023")]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"cores\": [1024],", "cores: must be from 0 to 1023")]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"remoteClientsInPlaintext\": 1,",
        "remoteClientsInPlaintext: must be true or false")]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"tlsKey\": \"data\",", "tlsCertificate: is missing")]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"tlsTrust\": \"none.pem\",", "none.pem does not exist")]
    [InlineData("\"replica\": 1,", "\"replica\": 1, \"tlsReloadSeconds\": 0,", "tlsReloadSeconds: is 0; use 1 to")]
    [InlineData("// A comment.", "\"protocol\": \"pbft\",", "protocol: must be")]
    [InlineData("// A comment.", "\"protocol\": \"hotstuff\",", "keys: is missing")]
    [InlineData("// A comment.", "\"protocol\": \"hotstuff\", \"keys\": \"k\",", "HotStuff needs TLS")]
    [InlineData("// A comment.", "\"roundsPerLeader\": 5,", "applies only to HotStuff")]
    [InlineData("\"replica\": 1", "\"replica\": 0", "replica: is 0")]
    [InlineData("\"replica\": 1", "\"replica\": \"one\"", "line 3: replica: must be a whole number")]
    [InlineData("\"replica\": 1", "\"replica\": 2", "peers.replica: 2 is this replica itself")]
    [InlineData("\"replica\": 1,", "", "replica: is missing")]
    [InlineData("\"directory\": \"data\",", "", "directory: is missing")]
    [InlineData("\"directory\": \"data\"", "\"directory\": \"\"", "directory: must be a non-empty string")]
    [InlineData("\"directory\": \"data\"", "\"directory\": \"\\ud800\"", "line 4: directory: is not valid text")]
    [InlineData("\"directory\": \"data\"", "\"directory\": \"nowhere\"",
        "nowhere does not exist; create it with 'coreengine format")]
    [InlineData("\"listen\": \"127.0.0.1:7101\",", "", "listen: is missing")]
    [InlineData("127.0.0.1:7101", "127.0.0.1", "listen: is '127.0.0.1', which lacks a host or a port")]
    [InlineData("127.0.0.1:7101", "host.example:7101", "listen: is 'host.example:7101'; expected an IP address")]
    [InlineData("127.0.0.1:7101", "127.0.0.1:99999", "listen: is '127.0.0.1:99999', which lacks a port from")]
    [InlineData("127.0.0.1:7101", "0.0.0.0:7101", "listen: 0.0.0.0:7101 is not a loopback address")]
    [InlineData("127.0.0.1:7201", "10.0.0.1:7201", "client: 10.0.0.1:7201 is not a loopback address")]
    [InlineData("127.0.0.1:7102", "10.0.0.1:7102", "peers.address: 10.0.0.1:7102 is not a loopback address")]
    [InlineData("127.0.0.1:7201", "127.0.0.1:7101", "client: 127.0.0.1:7101 is also 'listen'")]
    [InlineData("\"replica\": 3", "\"replica\": 2", "peers.replica: 2 appears twice")]
    [InlineData("\"replica\": 3", "\"replica\": 0", "peers.replica: is 0")]
    [InlineData("[::1]:7103", "127.0.0.1:7102", "peers.address: 127.0.0.1:7102 is used twice")]
    [InlineData("\"replica\": 3, ", "", "peers.replica: is missing")]
    [InlineData("\"replica\": 3, ", "\"replica\": 3, \"port\": 1, ", "peers.port: is not a peer setting")]
    [InlineData("{ \"replica\": 2, \"address\": \"127.0.0.1:7102\" }", "17", "peers: each element must be {")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\": 0", "heartbeatMs: is 0; use 1 to")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\": 101",
        "electionMinMs: is 300, must be at least three heartbeats (303)")]
    [InlineData(
        "\"electionMaxMs\": 600", "\"electionMaxMs\": 300", "electionMaxMs: is 300, must be above electionMinMs (300)")]
    [InlineData("\"electionMaxMs\": 600", "\"electionMaxMs\": {}", "electionMaxMs: must be a whole number")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\": 50, \"segmentBytes\": 1000000",
        "segmentBytes: is 1000000, must be a multiple of 1048576")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\": 50, \"connectionsMax\": 0", "connectionsMax: is 0; use 1 to")]
    [InlineData(
        "\"heartbeatMs\": 50", "\"heartbeatMs\": 50, \"proposalTimeoutMs\": -1", "proposalTimeoutMs: is -1; use 1 to")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\": 50, \"spinMicros\": 1001",
        "spinMicros: is 1001, must be from 0 to 1000")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\": 50, \"peerTransport\": \"pigeons\"",
        "peerTransport: must be \"auto\", \"pipelines\", \"io_uring\" or \"fabric\"")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\": 50, \"cluster\": \"0123456789abcdef0123456789abcde\"",
        "cluster: must be the 32 hexadecimal digits")]
    [InlineData("\"heartbeatMs\"", "\"hartbeatMs\"",
        "line 8: hartbeatMs: is not a known setting; remove it, or use one of: replica, directory")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\": 50, \"heartbeatMs\": 60", "heartbeatMs: appears twice")]
    [InlineData("\"heartbeatMs\"", "\"\\ud800\"", "is not valid text")]
    [InlineData("\"heartbeatMs\": 50", "\"heartbeatMs\" 50", "line 8: file: is not JSON")]
    public void A_setting_that_makes_no_sense_is_named(string sound, string senseless, string complaint)
    {
        Assert.Contains(sound, Sound, StringComparison.Ordinal);

        var error =
            Assert.Throws<BadInputException>(() => Load(Sound.Replace(sound, senseless, StringComparison.Ordinal)));

        Assert.Contains(complaint, error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("[]")]
    [InlineData("17")]
    [InlineData("null")]
    [InlineData("{} {}")]
    [InlineData("{")]
    public void A_file_that_is_no_object_is_refused(string text)
    {
        var error = Assert.Throws<BadInputException>(() => Load(text));

        Assert.Contains("replica.json", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void All_complaints_are_made_at_once()
    {
        string text = Sound.Replace("\"heartbeatMs\": 50", "\"heartbeatMs\": 0", StringComparison.Ordinal)
            .Replace("127.0.0.1:7201", "10.0.0.1:7201", StringComparison.Ordinal);

        var error = Assert.Throws<BadInputException>(() => Load(text));

        Assert.Contains("heartbeatMs", error.Message, StringComparison.Ordinal);
        Assert.Contains("client", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Quotation_marks_padding_and_UTF16_do_not_change_a_value()
    {
        string path = _directory.Sub("typed.json");
        string text = Sound.Replace("50", "\"50\", \"join\": \"true\"", StringComparison.Ordinal)
            .Replace("127.0.0.1:7201", " 127.000.000.001:7201 ", StringComparison.Ordinal);
        File.WriteAllText(path, text, Encoding.Unicode);

        ReplicaConfig config = ReplicaConfigReader.Load(path);

        Assert.Equal(50, config.Options.Heartbeat.TotalMilliseconds);
        Assert.Equal((true, "127.0.0.1:7201"), (config.Options.Join, $"{config.Client}"));
    }

    [Theory]
    [InlineData("COREENGINE_DIRECTORY", "other", true)]
    [InlineData("CoreEngine__HeartbeatMs", "60", true)]
    [InlineData("COREENGINE_ADMIN_PASSWORD_FILE", "admin", true)]
    [InlineData("COREENGINE_DIRECTORY", "data", false)]
    [InlineData("COREENGINE_REPLICA", "1", false)]
    [InlineData("COREENGINE_REPLICA_ID", "1", false)]
    [InlineData("COREENGINE_REPLICA_ID", "2", true)]
    [InlineData("COREENGINE_REPLICA_COUNT", "3", false)]
    [InlineData("COREENGINE_CLIENT_PORT", "27099", true)]
    [InlineData("COREENGINE_CLIENT_PORT", "7201", false)]
    [InlineData("COREENGINE_CLIENT_PORT", "tcp://10.0.0.1:6379", false)]
    [InlineData("COREENGINE_PEERS_PORT_7101_TCP_PORT", "7101", false)]
    [InlineData("COREENGINE_PEERS_SERVICE_HOST", "10.0.0.1", false)]
    [InlineData("COREENGINE_PASSWORD", "secret", false)]
    public void A_variable_that_would_be_ignored_is_refused(string name, string value, bool isRefused)
    {
        Exception? error = Record.Exception(() => Load(Sound, new() { [name] = value }));

        Assert.Equal(isRefused ? $"environment: {name}: has no effect" : null, error?.Message.Split(',')[0]);
    }

    [Theory]
    [InlineData("COREENGINE_CLIENT_PASSWORD", "clientPasswordFile")]
    [InlineData("COREENGINE_ADMIN_PASSWORD", "adminPasswordFile")]
    public void A_password_in_a_variable_is_refused_unless_its_file_is_set(string name, string key)
    {
        Dictionary<string, string> variables = new() { [name] = "hunter2" };
        const string Files = """ "clientPasswordFile": "c", "adminPasswordFile": "a", // """;

        string error = Assert.Throws<BadInputException>(() => Load(Sound, variables)).Message;

        Assert.Contains($"set \"{key}\"", error, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", error, StringComparison.Ordinal);
        Assert.Equal(1u, Load(Sound.Replace("//", Files, StringComparison.Ordinal), variables).Replica);
    }

    [Fact]
    public void The_file_may_be_a_pipe()
    {
        using var pipe = new AnonymousPipeServerStream(PipeDirection.Out);
        using SafePipeHandle reader = pipe.ClientSafePipeHandle;
        string path = $"/dev/fd/{pipe.GetClientHandleAsString()}";
        pipe.Write(Encoding.UTF8.GetBytes(Sound.Replace("data", _directory.Sub("data"), StringComparison.Ordinal)));
        pipe.SafePipeHandle.Dispose();

        Assert.Equal(1u, ReplicaConfigReader.Load(path, variables: new Dictionary<string, string>()).Replica);
    }

    [Fact]
    public void A_missing_file_is_named()
    {
        var error = Assert.Throws<BadInputException>(() => ReplicaConfigReader.Load(_directory.Sub("none.json")));

        Assert.Contains("none.json does not exist", error.Message, StringComparison.Ordinal);
    }

    public void Dispose() => _directory.Dispose();

    private ReplicaConfig Load(string text, Dictionary<string, string>? variables = null)
    {
        string path = _directory.Sub("replica.json");
        File.WriteAllBytes(path, Encoding.UTF8.GetBytes(text));
        return ReplicaConfigReader.Load(path, variables: variables);
    }
}
