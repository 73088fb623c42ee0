using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Resp;
using Xunit;

namespace CoreEngine.Cli.Tests.Admin;

/// <summary>The tool as an operator uses it against running replicas, and replicas that join them.</summary>
internal static class AdminCalls
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LookEvery = TimeSpan.FromMilliseconds(50);

    /// <summary>Runs a command of the tool to its end.</summary>
    internal static Task<ChildResult> RunToolAsync(params string[] arguments) =>
        ChildProcess.RunAsync(ToolProcess.Command(arguments));

    /// <returns>The command's exit code, and its standard output without the last line break.</returns>
    internal static async Task<(int Code, string Text)> ToolAsync(params string[] arguments)
    {
        ChildResult result = await RunToolAsync(arguments);
        return (result.ExitCode, result.Output.TrimEnd('\n'));
    }

    /// <summary>One 'coreengine admin' with --json at a replica, which must succeed.</summary>
    internal static async Task<JsonElement> AdminAsync(ServerProcess at, params string[] words)
    {
        (int code, string text) = await ToolAsync(["admin", .. words, "--json", "--connect", at.Client.ToString()]);
        Assert.True(code == ExitCode.Ok, $"admin {string.Join(' ', words)} at replica {at.Replica}: {code} {text}");
        using JsonDocument document = JsonDocument.Parse(text);
        return document.RootElement.Clone();
    }

    /// <summary>Waits until a replica knows exactly these voters and nobody else, out of any joint
    /// configuration.</summary>
    internal static async Task VotersAsync(ServerProcess at, params uint[] wanted)
    {
        string expected = string.Join(' ', wanted.Select(static replica => $"{replica}:voter"));
        long end = Environment.TickCount64 + (long)Patience.TotalMilliseconds;
        using RespConnection connection = await RespConnection.ConnectAsync(at.Client, Patience, default);
        while (true)
        {
            using JsonDocument shown = JsonDocument.Parse((await connection.CallAsync("CE.ADMIN", "MEMBERS")).String!);
            string members = string.Join(' ', shown.RootElement.GetProperty("members").EnumerateArray().Select(
                static member => $"{member.GetProperty("replica")}:{member.GetProperty("kind")}"));
            if (members == expected && !shown.RootElement.GetProperty("joint").GetBoolean())
            {
                return;
            }

            Assert.True(
                Environment.TickCount64 < end, $"replica {at.Replica} knows [{members}], expected [{expected}]");
            await Task.Delay(LookEvery);
        }
    }

    internal static async Task DocumentOpensAsync(ServerProcess at)
    {
        using RespConnection client = await RespConnection.ConnectAsync(at.Client, Patience, default);
        await UntilAsync(
            async () => (await client.CallAsync("C.INCR", "n")).Type != RespReplyType.Error, timeout: Patience);
    }

    /// <summary>Formats a replica that joins the cluster of another one, whose file of settings names all
    /// founders.</summary>
    /// <param name="directory">Where its data and its settings go.</param>
    /// <param name="replica">Its number.</param>
    /// <param name="founder">The other replica's settings.</param>
    /// <param name="listen">Where it is to be reached by replicas.</param>
    /// <param name="hasField">Says that it joins in its settings; otherwise who starts it must.</param>
    internal static ServerProcess FormatJoiner(
        ScratchDirectory directory, uint replica, string founder, out IPEndPoint listen, bool hasField = true)
    {
        EngineOptions member = ReplicaConfigReader.Load(founder).Options;
        var joiner = ServerProcess.OnLoopback(directory.Path, replica);
        listen = joiner.Listen!;
        Engine.Format(joiner.DataDirectory, member.Cluster!.Value, replica, member.SegmentBytes);
        IEnumerable<Peer> peers = member.Peers.Append(new Peer(member.Replica, member.Listen));
        string text = string.Create(CultureInfo.InvariantCulture, $$"""
            {
              "replica": {{replica}}, "directory": "{{Path.GetFileName(joiner.DataDirectory)}}",
              "cluster": "{{member.Cluster}}", "listen": "{{listen}}", "client": "{{joiner.Client}}",
              "segmentBytes": {{member.SegmentBytes}}, "join": {{(hasField ? "true" : "false")}},
              "electionMinMs": {{member.ElectionMin.TotalMilliseconds}},
              "electionMaxMs": {{member.ElectionMax.TotalMilliseconds}},
              "proposalTimeoutMs": {{member.ProposalTimeout.TotalMilliseconds}},
              "peers": [{{string.Join(", ", peers.Select(static peer =>
                  $$"""{ "replica": {{peer.Replica}}, "address": "{{peer.Address}}" }"""))}}]
            }
            """);
        File.WriteAllText(joiner.ConfigFile, text);
        return joiner;
    }
}
