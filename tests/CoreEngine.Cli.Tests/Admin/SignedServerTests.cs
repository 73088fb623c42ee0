using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Commands;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Keys;
using CoreEngine.Cli.Resp;
using CoreEngine.Crypto;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using Xunit;
using static CoreEngine.Cli.Tests.Admin.AdminCalls;

namespace CoreEngine.Cli.Tests.Admin;

/// <summary>HotStuff and signed Raft servers, as real processes.</summary>
public sealed class SignedServerTests : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private readonly ScratchDirectory _directory = new(AppContext.BaseDirectory);

    private string KeyPath => _directory.Sub(ServerCluster.KeyFolder);

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Four_processes_convict_an_equivocating_leader_and_remove_it()
    {
        using ServerCluster cluster = DemoCluster.Format(_directory.Path, withTls: true, hotStuff: true);
        cluster.Replicas[0].Flags = ["--equivocate"];
        await cluster.StartAsync();
        ServerProcess[] honest = [.. cluster.Replicas.Skip(1)];
        await UntilAsync(async () =>
        {
            await CallAsync(honest[0], "SET", "greeting", "hello");
            return (await CallAsync(honest[1], "CE.ADMIN", "EVIDENCE")).Contains("Double", StringComparison.Ordinal);
        });
        await UntilAsync(async () => await CallAsync(honest[0], "SET", "greeting", "hello") == "OK");
        List<(string, string Text)> report = await DemoEvidence.CollectAsync(
            DemoDirectory.Create(_directory.Path), [honest[1].Client], default);
        Assert.Matches("by replica 1", report[0].Text);

        await UntilAsync(async () =>
        {
            await Task.WhenAll(honest[..2].Select(replica => CallAsync(replica, "CE.ADMIN", "REMOVE", "1")));
            return JsonNode.Parse(await CallAsync(honest[2], "CE.ADMIN", "MEMBERS"))!["members"]!.AsArray().Count == 3;
        });
        await UntilAsync(async () => await CallAsync(honest[2], "GET", "greeting") == "hello");
        Assert.Equal(ExitCode.Ok, await honest[2].StopAsync());

        (int code, string text) = await ToolAsync("verify", honest[2].DataDirectory);
        Assert.Matches(@"HotStuff, key epoch 2.* [1-9]\d* valid, 0 invalid", text);
        Assert.Equal(ExitCode.Ok, code);
        var audit = new BlockAudit(ReplicaConfigReader.Load(honest[2].ConfigFile).Options.Cluster!.Value, 1);
        using PortableIoRing ring = PortableIoRing.OpenReadOnly(honest[2].DataDirectory);
        _ = LogWalk.Run(ring, new Rewriter(audit), static _ => { });
        Assert.False(audit.Report(TextWriter.Null));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_tool_restores_a_stale_backup_of_a_lone_HotStuff_survivor()
    {
        using ServerCluster cluster = DemoCluster.Format(_directory.Path, withTls: true, hotStuff: true);
        ServerProcess survivor = cluster.Replicas[0];
        await cluster.StartAsync();
        await UntilAsync(async () => await CallAsync(survivor, "SET", "greeting", "hello") == "OK");
        await survivor.StopAsync();
        await cluster.KillAsync();
        await survivor.StartAsync();
        string file = _directory.Sub("stale.backup");
        (int code, string text) = await ToolAsync("backup", file, "--connect", $"{survivor.Client}", "--allow-stale");
        Assert.True(code == ExitCode.Ok, text);

        string home = Directory.CreateDirectory(_directory.Sub("next")).FullName;
        using ServerCluster next = DemoCluster.Format(home, withTls: true, hotStuff: true);
        foreach (ServerProcess replica in next.Replicas)
        {
            Directory.Delete(replica.DataDirectory, recursive: true);
            (code, text) = await ToolAsync(
                "restore", file, "--config", replica.ConfigFile, "--from-cluster", $"{cluster.Id}");
            Assert.True(code == ExitCode.Ok, text);
        }

        await next.StartAsync();
        await UntilAsync(async () => await CallAsync(next.Replicas[1], "GET", "greeting") == "hello");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task HotStuff_replaces_a_member_once_two_have_approved()
    {
        using ServerCluster cluster = DemoCluster.Format(_directory.Path, withTls: true, hotStuff: true);
        ServerProcess[] kept = [.. cluster.Replicas.Take(3)];
        await Task.WhenAll(kept.Select(static replica => replica.StartAsync()));
        await UntilAsync(async () => await CallAsync(kept[0], "SET", "greeting", "hello") == "OK");
        _ = KeysCommand.CreateAll(_directory.Sub("new"), 5);
        string key = $"{KeyFiles.Load(_directory.Sub("new"), 5).Member}";
        string[] replace = ["CE.ADMIN", "REPLACE", "4", "5", $"{cluster.Replicas[3].Listen}"];
        Assert.Matches("^REFUSED .*--key", await CallAsync(kept[0], replace));
        Assert.Matches("^ERR the key is invalid", await CallAsync(kept[0], [.. replace, "junk"]));
        await UntilAsync(async () => (await CallAsync(kept[0], "CE.ADMIN", "ABANDON")).StartsWith('{'));

        await UntilAsync(async () => (await Task.WhenAll(kept[..2].Select(it => CallAsync(it, [.. replace, key]))))
            .All(static reply => reply.Contains("Done", StringComparison.Ordinal)));
        await VotersAsync(kept[2], 1, 2, 3, 5);
    }

    [Fact]
    public async Task HotStuff_refuses_a_transaction_and_applies_none_of_it()
    {
        using ServerProcess replica = FormatSingle(hotStuff: true);
        await replica.StartAsync();
        await UntilAsync(async () => await CallAsync(replica, "SET", "a", "1") == "OK");
        using var wire = new Server.RespWire(replica.Client);
        Server.StringCommandTests.Run(
            wire, "MULTI > +OK | INCR a > +QUEUED | EXEC > -EXECABORT a HotStuff | GET a > 1");
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_client_proves_its_own_write_after_a_key_rotation(bool hotStuff)
    {
        using ServerProcess replica = FormatSingle(hotStuff);
        await replica.StartAsync();
        await UntilAsync(async () => await CallAsync(replica, "SET", "first", "write") == "OK");
        await ToolAsync("keys", "add", "--replica", "1", "--dir", KeyPath);
        string next = Path.Combine(KeyPath, "replica-1.2.pub");
        Assert.Matches($"{KeyFiles.LoadMember(next).Key}", await CallAsync(replica, "CE.ADMIN", "RELOAD-KEYS"));
        (int code, _) = await ToolAsync("admin", "rotate-key", next, "--connect", $"{replica.Client}");
        Assert.Equal(hotStuff ? ExitCode.Ok : ExitCode.BadInput, code);

        using RespConnection client = await RespConnection.ConnectAsync(replica.Client, Timeout, default);
        await UntilAsync(async () =>
        {
            Assert.Equal("OK", (await client.CallAsync("SET", "key", "mine")).String);
            Assert.Equal("OK", await CallAsync(replica, "SET", "key", "theirs"));
            JsonNode reply = JsonNode.Parse((await client.CallAsync("CE.ADMIN", "PROOF")).String!)!;
            return Verify(Convert.FromBase64String((string)reply["base64"]!), "mine").Members[0]
                == KeyFiles.LoadMember(next);
        });
        await AdminAsync(replica, "proof", "--out", _directory.Sub("proof"));
        Verify(await File.ReadAllBytesAsync(_directory.Sub("proof")), "theirs");
        await AdminAsync(replica, "proof", "--outcome", "--out", _directory.Sub("outcome"));
        Assert.NotNull(Verify(await File.ReadAllBytesAsync(_directory.Sub("outcome")), "theirs").Outcome);
        await AdminAsync(replica, "proof", "--log-excerpt", "--out", _directory.Sub("excerpt"));
        Assert.Contains("mine", await File.ReadAllTextAsync(_directory.Sub("excerpt")), StringComparison.Ordinal);
        Assert.DoesNotContain("mine", await File.ReadAllTextAsync(_directory.Sub("proof")), StringComparison.Ordinal);
        Assert.Matches("^ERR .*positive", await CallAsync(replica, "CE.ADMIN", "PROOF", "-1"));

        // A new connection reuses the state of a closed one, but not its last write.
        Assert.Equal("OK", (await client.CallAsync("SET", "key", "latest")).String);
        JsonNode latest = JsonNode.Parse(await CallAsync(replica, "CE.ADMIN", "PROOF"))!;
        Verify(Convert.FromBase64String((string)latest["base64"]!), "latest");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_Byzantine_demo_leaves_a_history_evidence_and_a_proof_that_verify()
    {
        (string kept, string history) = (_directory.Sub("demo"), _directory.Sub("history.jsonl"));

        (int code, string text) =
            await ToolAsync("demo", "--byzantine", "--seconds", "5", "--history", history, "--keep", kept);

        Assert.True(code == ExitCode.Ok, text);
        Assert.Matches(@"(?s)verdict +linearizable.*evidence +Double\w+ by replica 1.*proof +the last write", text);
        Assert.Equal(ExitCode.Ok, (await ToolAsync("check", history)).Code);
        await Assert.AllAsync(Directory.GetFiles(kept, "*.bin"), async file => Assert.Matches(
            "^valid", (await ToolAsync("verify-certificate", file, "--keys", Path.Combine(kept, "keys"))).Text));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_operator_withdraws_an_approval_then_removes_and_adds_a_member()
    {
        using ServerCluster cluster = DemoCluster.Format(_directory.Path, withTls: true, hotStuff: true);
        await cluster.StartAsync();
        (ServerProcess first, ServerProcess last) = (cluster.Replicas[0], cluster.Replicas[3]);
        async Task<bool> RepliesAsync(string start, ServerProcess replica, params string[] words) =>
            (await CallAsync(replica, words)).StartsWith(start, StringComparison.Ordinal);
        Task RunAsync(params string[] words) => UntilAsync(
            async () => (await ToolAsync(["admin", .. words, "--connect", $"{first.Client}"])).Code == ExitCode.Ok);

        await UntilAsync(() => RepliesAsync("UNKNOWN", first, "CE.ADMIN", "REMOVE", "4"));
        Assert.Equal(ExitCode.Fault, (await ToolAsync(["admin", "remove", "4", "--connect", $"{first.Client}"])).Code);
        await RunAsync("withdraw");
        await UntilAsync(() => RepliesAsync("UNKNOWN", cluster.Replicas[1], "CE.ADMIN", "REMOVE", "4"));
        await VotersAsync(first, 1, 2, 3, 4);
        await UntilAsync(async () => !await RepliesAsync("REFUSED", first, "CE.ADMIN", "REMOVE", "4"));
        await VotersAsync(first, 1, 2, 3);
        await UntilAsync(() => RepliesAsync("OK", first, "SET", "key", "while removed"));
        string address = $"{ReplicaConfigReader.Load(last.ConfigFile).Options.Listen}";
        Assert.Matches("needs a key", await CallAsync(first, "CE.ADMIN", "ADD", "4", address));
        await RunAsync("add", "4", address, "--key", Path.Combine(KeyPath, "replica-4.pub"));

        await UntilAsync(() => RepliesAsync("while removed", last, "GET", "key"));
    }

    private static async Task<string> CallAsync(ServerProcess replica, params string[] words)
    {
        using RespConnection connection = await RespConnection.ConnectAsync(replica.Client, Timeout, default);
        return (await connection.CallAsync(words)).String ?? string.Empty;
    }

    private VerifiedCommit Verify(byte[] proof, string value)
    {
        Assert.True(
            CommitProof.Parse(proof).TryVerify(KeyFiles.LoadTrusted(KeyPath), out var commit, out var why), why);
        Assert.EndsWith(value, Encoding.Latin1.GetString(commit.Command.Span), StringComparison.Ordinal);
        return commit;
    }

    private ServerProcess FormatSingle(bool hotStuff)
    {
        var replica = ServerProcess.OnLoopback(_directory.Path, 1);
        Engine.Format(replica.DataDirectory, new ClusterId(1, 2), 1, 4 << 20);
        _ = KeysCommand.CreateAll(KeyPath, 1);
        File.WriteAllText(replica.ConfigFile, $$"""
            {
              "replica": 1, "directory": "replica-1", "keys": "keys", "segmentBytes": {{4 << 20}}, "peers": [],
              "listen": "{{replica.Listen}}", "client": "{{replica.Client}}", "proposalTimeoutMs": 50000,
              {{(hotStuff ? "\"protocol\": \"hotstuff\", \"allowUnauthenticatedPeers\": true" : string.Empty)}}
            }
            """);
        return replica;
    }

    /// <summary>Changes a stored value after its checksum has been verified.</summary>
    private sealed class Rewriter(BlockAudit audit) : ILogScanObserver
    {
        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn)
        {
            string text = Encoding.Latin1.GetString(record).Replace("hello", "jello", StringComparison.Ordinal);
            audit.OnRecord(header, Encoding.Latin1.GetBytes(text));
        }

        public void OnSegment(in SegmentHeader header, in SegmentGeneration generation)
        {
        }

        public void OnBatch(in BatchHeader header, ulong segment, long offset, RunList runs)
        {
        }

        public void OnCorruption(LogCorruption corruption) => Assert.Fail($"{corruption}");
    }
}
