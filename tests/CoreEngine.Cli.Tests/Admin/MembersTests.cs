using System;
using System.Globalization;
using System.IO;
using System.Net;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Resp;
using Xunit;
// Goal: the operator's commands for members and snapshots do what they say, on real processes: a replica that joins is
// added and becomes a voter with all data, one is removed and knows it, and a senseless wish is refused with a reason.

namespace CoreEngine.Cli.Tests.Admin;

public sealed class MembersTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly ScratchDirectory _scratch = new(AppContext.BaseDirectory);

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Cli_Admin_AddsSnapshotsAndRemoves()
    {
        using ServerCluster cluster = DemoCluster.Format(_scratch.Path);
        await cluster.StartAsync();
        ServerProcess asked = await cluster.FindLeaderAsync(Patience, default);
        using RespConnection client = await RespConnection.ConnectAsync(asked.Client, Patience, default);
        Assert.Equal("OK", (await client.CallAsync("SET", "greeting", "hello")).String);
        await AdminCalls.VotersAsync(asked, 1, 2, 3);

        using ServerProcess joiner = AdminCalls.FormatJoiner(_scratch, 4, asked.ConfigFile, out IPEndPoint listen);
        await joiner.StartAsync();
        JsonElement before = await AdminCalls.AdminAsync(asked, "members");
        JsonElement added = await AdminCalls.AdminAsync(asked, "add", "4", $"localhost:{listen.Port}");
        Assert.True(added.GetProperty("epoch").GetUInt64() > before.GetProperty("epoch").GetUInt64());
        await AdminCalls.VotersAsync(joiner, 1, 2, 3, 4);
        using RespConnection other = await RespConnection.ConnectAsync(joiner.Client, Patience, default);
        Assert.Equal("hello", (await FinalReads.GetAsync(other, "greeting")).String);

        JsonElement taken = await AdminCalls.AdminAsync(joiner, "snapshot");
        ulong index = taken.GetProperty("index").GetUInt64();
        JsonElement status = await AdminCalls.AdminAsync(joiner, "status");
        Assert.InRange(index, added.GetProperty("epoch").GetUInt64(), status.GetProperty("applied").GetUInt64());
        Assert.True(taken.GetProperty("bytes").GetInt64() > 0);
        JsonElement erased = await AdminCalls.AdminAsync(joiner, "erase-history");
        Assert.StartsWith("every member has", erased.GetProperty("result").GetString(), StringComparison.Ordinal);

        await AdminCalls.AdminAsync(joiner, "remove", "4");
        await AdminCalls.VotersAsync(asked, 1, 2, 3);
        await RefusedAsync(asked, "refused", "remove", "9");
        await RefusedAsync(asked, "error", "add", "5", "nowhere");
        Assert.Contains("ID starts at 1", await RefusedAsync(asked, "error", "remove", "0"), StringComparison.Ordinal);
        (int code, _) = await AdminCalls.ToolAsync("admin", "force-recover", "--connect", asked.Client.ToString());
        Assert.Equal(ExitCode.BadInput, code);
        Assert.Equal("hello", (await FinalReads.GetAsync(client, "greeting")).String);
    }

    [Fact]
    public async Task Cli_Admin_ForceRecoverRightAfterARestartIncludesTheDocument()
    {
        using ServerCluster cluster = DemoCluster.Format(_scratch.Path);
        await cluster.StartAsync();
        ServerProcess survivor = await cluster.FindLeaderAsync(Patience, default);
        await AdminCalls.DocumentOpensAsync(survivor);
        foreach (ServerProcess replica in cluster.Replicas)
        {
            await replica.KillAsync();
        }

        await survivor.StartAsync();
        await AdminCalls.AdminAsync(survivor, "force-recover", "--accept-data-loss");

        using ServerProcess joiner = AdminCalls.FormatJoiner(_scratch, 4, survivor.ConfigFile, out IPEndPoint listen);
        await joiner.StartAsync();
        await AdminCalls.AdminAsync(survivor, "add", "4", listen.ToString());
        await AdminCalls.DocumentOpensAsync(joiner);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Cli_Admin_ReplacesALostDiskAndChangesSeveralReplicasWithTheDocument()
    {
        using ServerCluster cluster = DemoCluster.Format(_scratch.Path);
        await cluster.StartAsync();
        (ServerProcess first, ServerProcess lost) = (cluster.Replicas[0], cluster.Replicas[2]);
        await AdminCalls.DocumentOpensAsync(first);
        await RefusedAsync(first, "refused", "abandon");
        await RefusedAsync(first, "error", "replace", "3", "3", "nowhere");
        await RefusedAsync(first, "error", "remove", "2", "2");
        await RefusedAsync(first, "refused", "remove", "1", "2", "3");

        await lost.KillAsync();
        Directory.Delete(lost.DataDirectory, recursive: true);
        cluster.Format(lost);
        lost.Flags = ["--join"];
        await lost.StartAsync();
        JsonElement replaced = await AdminCalls.AdminAsync(first, "replace", "3", "3", $"{lost.Listen}");
        Assert.Equal("Done. The members are [1, 2, 3].", replaced.GetProperty("result").GetString());
        await AdminCalls.DocumentOpensAsync(lost);

        using ServerProcess fourth = AdminCalls.FormatJoiner(_scratch, 4, first.ConfigFile, out _);
        using ServerProcess fifth = AdminCalls.FormatJoiner(_scratch, 5, first.ConfigFile, out _);
        await Task.WhenAll(fourth.StartAsync(), fifth.StartAsync());
        await AdminCalls.AdminAsync(lost, "add", "4", $"{fourth.Listen}", "5", $"{fifth.Listen}");
        await AdminCalls.AdminAsync(first, "remove", "1", "2");
        await AdminCalls.VotersAsync(fifth, 3, 4, 5);
        await AdminCalls.DocumentOpensAsync(fifth);
        await UntilAsync(async () =>
            (await AdminCalls.AdminAsync(fifth, "documents")).GetProperty("peers").GetArrayLength() == 2);
        Assert.Equal("none", (await AdminCalls.AdminAsync(first, "members")).GetProperty("change").GetString());
    }

    public void Dispose() => _scratch.Dispose();

    private static async Task<string> RefusedAsync(ServerProcess at, string kind, params string[] words)
    {
        (int code, string text) = await AdminCalls.ToolAsync(
            ["admin", .. words, "--json", "--connect", at.Client.ToString()]);
        Assert.NotEqual(ExitCode.Ok, code);
        Assert.Contains(
            string.Create(CultureInfo.InvariantCulture, $"\"error\":\"{kind}\""), text, StringComparison.Ordinal);
        return text;
    }
}
