using System;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Keys;
using CoreEngine.Cli.Resp;
using Xunit;
using static CoreEngine.Cli.Tests.Admin.AdminCalls;

namespace CoreEngine.Cli.Tests.Admin;

/// <summary>Real server processes whose configuration files are all equal.</summary>
public sealed class OneConfigurationTests : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly ScratchDirectory _directory = new(AppContext.BaseDirectory);

    /// <summary>The peer ports without their last digit. The client ports are ten higher.</summary>
    private readonly int _prefix = (FreePorts.Below(25) / 10) + 1;
    private readonly ServerProcess[] _servers;

    public OneConfigurationTests()
    {
        _servers = [.. Enumerable.Range(1, 4).Select(id =>
            new ServerProcess(_directory.Path, (uint)id, new(IPAddress.Loopback, (10 * _prefix) + 10 + id))
            {
                Flags = ["--replica", $"{id}"],
            })];
        Configure(3);
    }

    public void Dispose()
    {
        Array.ForEach(_servers, static server => server.Dispose());
        _directory.Dispose();
    }

    [Theory]
    [InlineData("run --replica 1 --join", "--join: cannot be used")]
    [InlineData("run --replica 4", "Raise Replicas")]
    [InlineData("restore - --replica 4", "raise replicas")]
    public async Task A_refused_command_writes_nothing(string command, string error)
    {
        ChildResult result = await RunToolAsync([.. command.Split(' '), "--config", _servers[0].ConfigFile]);

        Assert.Contains(error, result.Errors, StringComparison.Ordinal);
        Assert.Equal(ExitCode.BadInput, result.ExitCode);
        Assert.Empty(Directory.GetDirectories(_directory.Path));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task An_empty_server_says_for_whom_it_waits()
    {
        await _servers[1].StartAsync();

        await ExpectAsync(_servers[1], "INFO replication", "problems:this replica is empty, and waits for replica 1");
        await ExpectAsync(_servers[1], "CE.ADMIN STATUS", $"replica 3 at 127.0.0.1:{_prefix}3");
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("")]
    [InlineData("\"keys\": \"keys\"")]
    public async Task The_cluster_heals_grows_and_shrinks_without_a_command(string more)
    {
        _ = KeysCommand.CreateAll(_directory.Sub("keys"), 4);
        Configure(3, more);
        await FormAsync();
        await WipeAsync(_servers[..1]);
        await _servers[0].StartAsync();
        await ServesAsync(_servers[0], 1, 2, 3);

        Configure(4, more);
        await _servers[3].StartAsync();
        await ServesAsync(_servers[3], 1, 2, 3, 4);

        Configure(3, more);
        Assert.Equal(ExitCode.Ok, await _servers[3].StopAsync());
        await _servers[3].StartAsync();
        await ServesAsync(_servers[0], 1, 2, 3);
        await ExpectAsync(_servers[3], "INFO replication", "problems:.*no longer a member");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_lost_majority_waits_for_forced_recovery()
    {
        await FormAsync();
        await WipeAsync(_servers[..2]);
        await StartAsync(_servers[..2]);
        await ExpectAsync(_servers[0], "INFO replication", "problems:.*admin force-recover");

        await AdminAsync(_servers[2], "force-recover", "--accept-data-loss");
        await ServesAsync(_servers[0], 1, 2, 3);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_backup_is_restored_with_the_same_file()
    {
        await FormAsync();
        string file = _directory.Sub("backup");
        (await RunToolAsync("backup", file, "--connect", $"{_servers[0].Client}")).RequireSuccess();
        await WipeAsync(_servers[..3]);
        foreach (ServerProcess server in _servers[..3])
        {
            (await RunToolAsync(["restore", file, "--config", server.ConfigFile, .. server.Flags])).RequireSuccess();
        }

        await StartAsync(_servers[..3]);
        await ServesAsync(_servers[1], 1, 2, 3);
    }

    private static Task StartAsync(ServerProcess[] all) => Task.WhenAll(all.Select(static it => it.StartAsync()));

    private static async Task WipeAsync(ServerProcess[] servers)
    {
        await Task.WhenAll(servers.Select(static server => server.KillAsync()));
        Array.ForEach(servers, static server => Directory.Delete(server.DataDirectory, recursive: true));
    }

    private static async Task ExpectAsync(ServerProcess at, string command, string pattern)
    {
        using RespConnection client = await RespConnection.ConnectAsync(at.Client, Timeout, default);
        string reply = "";
        Exception? error = await Record.ExceptionAsync(() => UntilAsync(
            async () => Regex.IsMatch(reply = (await client.CallAsync(command.Split(' '))).String ?? "", pattern),
            timeout: Timeout));
        Assert.True(error is null, $"{command} at replica {at.Replica}: {reply}\n{error?.Message}\n{at.Tail()}");
    }

    private static async Task ServesAsync(ServerProcess at, params uint[] voters)
    {
        await ExpectAsync(at, "GET greeting", "^hello$");
        await VotersAsync(at, voters);
        string peers = string.Concat(voters.Except([at.Replica]).Select(static _ => @"peer\S+\s+"));
        await ExpectAsync(at, "INFO documents", $@"(?s)objects:[1-9].*bytes_sent:\d+\s+{peers}document_fault:none");
        await DocumentOpensAsync(at);
        await ExpectAsync(at, "INFO replication", "problems:none");
    }

    private async Task FormAsync()
    {
        await StartAsync(_servers[..3]);
        await ExpectAsync(_servers[0], "SET greeting hello", "^OK$");
        await DocumentOpensAsync(_servers[0]);
        await Task.WhenAll(_servers[..3].Select(static server => ServesAsync(server, 1, 2, 3)));
    }

    private void Configure(int replicas, string more = "") =>
        Array.ForEach(_servers, server => File.WriteAllText(server.ConfigFile, $$"""
            {
              "cluster": "shop", "replicas": {{replicas}}, "address": "127.0.0.1:{{_prefix}}{id}",
              "directory": "replica-{id}", "client": "127.0.0.1:{{_prefix + 1}}{id}",
              "segmentBytes": 16777216, "proposalTimeoutMs": 2000, {{more}}
            }
            """));
}
