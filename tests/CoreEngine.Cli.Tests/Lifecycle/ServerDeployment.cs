using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Tests.Admin;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Processes of the key-value server.</summary>
internal sealed class ServerDeployment : IDeployment
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly ScratchDirectory _directory = new(AppContext.BaseDirectory);

    internal ServerDeployment() => Servers = Enumerable.Range(1, Site.MachinesMax).ToDictionary(
        id => id,
        id => new ServerProcess(_directory.Path, (uint)id, FreePorts.Addresses(1)[0]) { Tool = ReleasedTool });

    /// <summary>If set, the servers begin with that release's tool.</summary>
    internal static string? ReleasedTool => Environment.GetEnvironmentVariable("COREENGINE_RELEASED_TOOL");

    /// <remarks>Releases up to 0.6.0 acknowledge one copy, so they cannot keep the promise of a Document.</remarks>
    public Parts Parts => Parts.Group | Parts.Named | (ReleasedTool is null ? Parts.Document : 0);

    public int RunningJobs => 0;

    public IEnumerable<string> Log => Servers.Select(static it => $"replica {it.Key}: {it.Value.Tail()}");

    internal Dictionary<int, ServerProcess> Servers { get; }

    /// <summary>Further members of each configuration file, with a comma after each.</summary>
    internal string Settings { get; init; } = "";

    public ValueTask DisposeAsync()
    {
        Array.ForEach([.. Servers.Values], static server => server.Dispose());
        _directory.Dispose();
        return default;
    }

    public string DirectoryOf(int id) => Servers[id].DataDirectory;

    public async Task StartAsync(Machine machine)
    {
        ServerProcess server = Servers[machine.Id];
        await File.WriteAllTextAsync(server.ConfigFile, $$"""
            {
              "cluster": "shop", "replica": {{machine.Id}}, "replicas": {{machine.Replicas}},
              "address": "{{machine.Address}}", "listen": "{{machine.Listen}}", "client": "{{server.Client}}",
              "directory": "replica-{id}", "segmentBytes": 4194304, {{Settings}}
              {{(server.Tool is null ? "\"backupDirectory\": \".\"," : "")}}
              {{(machine.Zone is null ? "" : $"\"zone\": \"{machine.Zone}\"")}}
            }
            """);
        if (machine.RestoreFrom is { } backup)
        {
            (await AdminCalls.RunToolAsync("restore", backup, "--config", server.ConfigFile)).RequireSuccess();
        }

        await server.StartAsync();
    }

    public Task EndAsync(int id, Ending ending) => Servers[id].KillAsync();

    /// <summary>The probe that the manual recommends.</summary>
    public async Task<Health> CheckAsync(int id)
    {
        JsonNode status = await StatusAsync(id);
        string problems = (string)status["problems"]!;
        if ((bool?)status["ready"] == false || (string?)status["standing"] != "member"
            || !(await CallAsync(id, "GET", "probe")).IsDone || !(await CallAsync(id, "C.GET", "probe")).IsDone)
        {
            return new(HealthStatus.Unhealthy, $"{problems}; {status["explanation"]}");
        }

        return new(problems == "none" ? HealthStatus.Healthy : HealthStatus.Degraded, problems);
    }

    public async Task<bool> CoordinatesAsync(int id) => (string?)(await StatusAsync(id))["change"] != "none";

    public Task<(bool IsDone, string Reply)> AdminAsync(int id, params string[] words) =>
        CallAsync(id, ["CE.ADMIN", .. words]);

    public async Task BackUpAsync(int id, string file) =>
        (await AdminCalls.RunToolAsync("backup", file, "--connect", $"{Servers[id].Client}")).RequireSuccess();

    public async Task<bool> WriteAsync(int id, Parts part, int number, CancellationToken token)
    {
        (bool isDone, string reply) =
            await CallAsync(id, part == Parts.Group ? "SET" : "C.WRITE", $"{number}", "1").WaitAsync(token);
        return isDone || (part == Parts.Named && reply.StartsWith("LOCALONLY ", StringComparison.Ordinal));
    }

    public async Task<IEnumerable<int>> ReadAsync(int id, Parts part, int[] numbers, CancellationToken token)
    {
        using RespConnection client = await RespConnection.ConnectAsync(Servers[id].Client, Timeout, token);
        List<int> found = [];
        foreach (int[] chunk in numbers.Chunk(256))
        {
            string command = part == Parts.Group ? "GET" : "C.READ";
            client.AddEncoded(Encoding.ASCII.GetBytes(string.Concat(chunk.Select(it => $"{command} {it}\r\n"))));
            await client.FlushAsync();
            foreach (int number in chunk)
            {
                RespReply reply = await client.ReadAsync();
                if (reply.Type == RespReplyType.Error)
                {
                    throw new IOException(reply.String);
                }

                if (reply.String == "1")
                {
                    found.Add(number);
                }
            }
        }

        return found;
    }

    private async Task<JsonNode> StatusAsync(int id) => JsonNode.Parse((await AdminAsync(id, "STATUS")).Reply)!;

    private async Task<(bool IsDone, string Reply)> CallAsync(int id, params string[] words)
    {
        using RespConnection client = await RespConnection.ConnectAsync(Servers[id].Client, Timeout, default);
        RespReply reply = await client.CallAsync(words);
        return (reply.Type != RespReplyType.Error, reply.String ?? "");
    }
}
