using System;
using System.Collections.Concurrent;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Channels;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Diagnostics;
using CoreEngine.Histories;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Hosting.Dashboard;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting.Admin;

/// <summary>Runs one command. The reply is a backup, or JSON lines: progress, then the result or an error.</summary>
/// <param name="waiting">Ends when the client has gone. It may stop a wait or a backup, but never a change.</param>
/// <param name="stopping">Ends when the host stops.</param>
internal sealed class AdminCommand(
    Engine engine, HttpResponse response, CancellationToken waiting, CancellationToken stopping) : IProgress<string>
{
    private const int Refused = StatusCodes.Status409Conflict;
    private const int Unknown = StatusCodes.Status504GatewayTimeout;
    private const string Lines = "application/x-ndjson";

    private static readonly PerProcess<SemaphoreSlim> Rebuilding = new(static () => new(1));
    private static readonly Lock Reloading = new();

    /// <summary>The engine must never wait for a slow client.</summary>
    private readonly Channel<string> _progress =
        Channel.CreateBounded<string>(new BoundedChannelOptions(1024) { FullMode = BoundedChannelFullMode.DropOldest });

    private bool IsHotStuff => engine.Groups.Any(static group => group.HotStuffStatus is not null);

    public void Report(string value) => _progress.Writer.TryWrite(value);

    internal static void Require(bool holds, int status, string message)
    {
        if (!holds)
        {
            throw new BadHttpRequestException(message, status);
        }
    }

    internal async Task ShowAsync(string name)
    {
        JsonObject result = name == "STATUS"
            ? await ReadStatusAsync().ConfigureAwait(false)
            : new() { ["members"] = new JsonArray([.. engine.Members.Select(RowOf)]) };
        result["change"] = engine.PendingReplicaChange is { } change ? $"{change} ({change.Status})" : null;
        if (IsHotStuff)
        {
            result["approvals"] = new JsonArray([.. engine.Groups.SelectMany(
                static group => group.PendingApprovals,
                (group, it) => (JsonNode)$"{group.Name}: {(name == "STATUS" ? it.Summary : it.ToString())}")]);
        }

        await WriteAsync(result).ConfigureAwait(false);
    }

    internal async Task RunAsync(string name, string[] words)
    {
        if ((name, words) is ("BACKUP", [] or ["stale"]))
        {
            response.ContentType = "application/octet-stream";
            _ = await engine.BackupAsync(response.Body, null, words is [_], waiting).ConfigureAwait(false);
            return;
        }

        Task<string> result = StartAsync(name, words);
        _ = result.ContinueWith(_ => _progress.Writer.TryComplete(), TaskScheduler.Default);
        while (await Ambient.Adopt(_progress.Reader.WaitToReadAsync(CancellationToken.None)).ConfigureAwait(false))
        {
            if (_progress.Reader.TryRead(out string? line))
            {
                await WriteAsync(new() { ["progress"] = line }).ConfigureAwait(false);
            }
        }

        await WriteAsync(new() { ["result"] = await result.ConfigureAwait(false) }).ConfigureAwait(false);
    }

    internal Task FailAsync(Exception error, ILogger logger)
    {
        int status = (error as BadHttpRequestException)?.StatusCode
            ?? (error is BackupException ? Refused : error is ArgumentException or FormatException ? 400 : Unknown);
        if (!response.HasStarted)
        {
            response.StatusCode = status;
            response.Headers.WWWAuthenticate = status == 401 ? "Bearer" : default;
        }
        else if (response.ContentType != Lines)
        {
            logger.BackupFailed(LogLevel.Warning, HostLog.Escape(error.Message));
            response.HttpContext.Abort();
            return Task.CompletedTask;
        }

        return WriteAsync(new()
        {
            ["error"] = status is Refused or 429 ? "refused" : status is Unknown ? "unknown" : "error",
            ["message"] = error is OperationCanceledException ? "the host is stopping; see its status" : error.Message,
        });
    }

    private async Task<JsonObject> ReadStatusAsync()
    {
        ReplicaHealth health = await engine.Findings.ProbeAsync(waiting).ConfigureAwait(false);
        DashboardStatus status = await DashboardStatus.ReadAsync(
            engine, health, response.HttpContext.RequestServices, QueryCollection.Empty, [], int.MaxValue)
            .ConfigureAwait(false);
        JsonNode page = JsonSerializer.SerializeToNode(status, DashboardJson.Default.DashboardStatus)!;
        JsonObject result = page["engine"]!.DeepClone().AsObject();
        result["groups"] = page["groups"]!["rows"]!.DeepClone();
        return result;
    }

    private static JsonObject RowOf(Member member) => new()
    {
        ["replica"] = member.Replica,
        ["kind"] = JsonNamingPolicy.CamelCase.ConvertName($"{member.Kind}"),
        ["address"] = member.EndPoint is DnsEndPoint name ? $"{name.Host}:{name.Port}" : member.EndPoint?.ToString(),
    };

    private static MemberKey KeyOf(string word) => MemberKey.TryParse(word, out MemberKey? key)
        ? key
        : throw new FormatException("the key is invalid; pass a replica's .pub file to 'coreengine admin'");

    private static Member Joiner(string id, string address, string key) =>
        new() { Replica = Number(id), EndPoint = Peer.Parse(Number(id), address).EndPoint, Key = KeyOf(key) };

    private static uint Number(string word) => uint.TryParse(word, CultureInfo.InvariantCulture, out uint number)
        ? number
        : throw new FormatException($"'{word}' is not a whole number; expected, for example: add 4 node4:7101");

    private static async Task<string> EndAsync(Task<ReplicaChangeResult> change)
    {
        (Outcome outcome, string message) = await change.ConfigureAwait(false);
        Require(outcome == Outcome.Committed, outcome == Outcome.Refused ? Refused : Unknown, message);
        return message;
    }

    private static (bool, string) ReloadKeys(HostSettings settings, GroupKeys keys)
    {
        if (!settings.KeyDirectories.TryGetValue(keys, out string? directory))
        {
            return (false, "its keys were given in code; call KeyFiles.Reload or GroupKeys.AddSigner there");
        }

        try
        {
            lock (Reloading)
            {
                KeyFiles.Reload(directory, keys);
                return (true, $"the newest key is {keys.Member.Key}");
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return (false, error.Message);
        }
    }

    private Task WriteAsync(JsonObject line)
    {
        if (!response.HasStarted)
        {
            response.ContentType = Lines;
        }

        return response.WriteAsync($"{line.ToJsonString()}\n", CancellationToken.None);
    }

    private Task<string> StartAsync(string name, string[] words) => (name, words) switch
    {
        ("ADD", [_, _, ..]) when words.Length % 2 == 0 => ChangeAsync(words, []),
        ("REMOVE", [_, ..]) => ChangeAsync([], words),
        ("REPLACE", [var old, _, _]) => ChangeAsync(words[1..], [old]),
        ("ADD", [var id, var address, var key]) when IsHotStuff => ApproveAsync([Joiner(id, address, key)], []),
        ("REPLACE", [var old, var id, var address, var key]) =>
            ApproveAsync([Joiner(id, address, key)], [Number(old)]),
        ("ROTATE-KEY", [var key]) => RotateAsync(KeyOf(key)),
        ("RELOAD-KEYS", []) => ReloadKeysAsync(),
        ("WITHDRAW", []) => ApproveAsync([], []),
        ("RESTART-SIGNERS", []) => ForEachAsync(Select([]), RestartSignersAsync),
        ("ABANDON", []) when IsHotStuff => ApproveAsync([], []),
        ("ABANDON", []) => AbandonAsync(),
        ("TRANSFER", [var to, var ms, .. { Length: < 2 } group]) => TransferAsync(Number(to), Number(ms), group),
        ("SNAPSHOT", [] or [_]) => ForEachAsync(Select(words), SnapshotAsync),
        ("REBUILD", [_]) => RebuildAsync(words),
        ("FORCE-RECOVER", ["accept-data-loss"]) => EndAsync(engine.ForceRecoverAsync(true, stopping)),
        _ => throw new FormatException(
            "a hosted service has only: status, members, add ID ADDRESS..., remove ID..., replace OLD NEW ADDRESS, "
            + "abandon, transfer ID MS [GROUP], snapshot [GROUP], rebuild GROUP, backup [stale], force-recover "
            + "accept-data-loss, reload-keys, and with HotStuff a KEY after add or replace, rotate-key KEY, withdraw "
            + "and restart-signers. Its code exports proofs and evidence, with Group.GetProofAsync and Group.Evidence"),
    };

    private Task<string> ChangeAsync(string[] add, string[] remove) => EndAsync(engine.ChangeReplicasAsync(
        [.. add.Chunk(2).Select(it => Peer.Parse(Number(it[0]), it[1]))], [.. remove.Select(Number)], this, waiting));

    private Task<string> ApproveAsync(Member[] set, uint[] remove) =>
        EndAsync(engine.ApproveReplicasAsync(set, remove, stopping));

    private Task<string> RotateAsync(MemberKey key)
    {
        Require(engine.Members.Any(it => it.Replica == key.Replica), Refused, $"replica {key.Replica} is not a member");
        return ApproveAsync([new() { Replica = key.Replica, Key = key }], []);
    }

    private Task<string> ReloadKeysAsync()
    {
        HostSettings settings = response.HttpContext.RequestServices.GetRequiredService<HostSettings>();
        Group[] signed = [.. engine.Groups.Where(static group => group.Runtime.Options.Keys is not null)];
        Require(signed.Length > 0, Refused, $"no group has keys; set {settings.Path}:Groups:NAME:Keys");
        return ForEachAsync(signed, group => Task.FromResult(ReloadKeys(settings, group.Runtime.Options.Keys!)));
    }

    private async Task<string> AbandonAsync()
    {
        bool wasPending = await engine.AbandonReplicaChangeAsync().ConfigureAwait(false);
        Require(wasPending, Refused, "this replica coordinates no change; ask the one at which the change began");
        return "the change was abandoned; its completed steps remain";
    }

    private Task<string> TransferAsync(uint to, uint withinMs, string[] name)
    {
        Require(withinMs is > 0 and <= 600_000, 400, "the timeout must be 1 to 600000 milliseconds");

        // With neither a group nor a target, this relieves the replica and leaves the other leaders alone.
        Group[] groups = [.. Select(name).Where(it => to != 0 || name is [_] || it.Status.Leader == engine.Replica)];
        return ForEachAsync(groups, async group =>
        {
            TransferResult result = await group.TransferLeadershipAsync(
                to == 0 ? null : to, TimeSpan.FromMilliseconds(withinMs), stopping).ConfigureAwait(false);
            return (result.IsDone, $"{result}");
        });
    }

    private async Task<(bool, string)> SnapshotAsync(Group group)
    {
        SnapshotResult result = await group.SnapshotAsync(stopping).ConfigureAwait(false);
        return (result.IsTaken, result.IsTaken ? $"{result.Bytes} bytes at index {result.Index}" : $"{result.Refusal}");
    }

    private async Task<(bool, string)> RestartSignersAsync(Group group)
    {
        MembershipOutcome result = await group.RestartSignersAsync(stopping).ConfigureAwait(false);
        return (result.Outcome == Outcome.Committed, result.Outcome switch
        {
            Outcome.Committed => "the members sign checkpoints",
            Outcome.Refused => $"{result.Refusal}",
            _ => "this member has voted; run the command on every member",
        });
    }

    private async Task<string> RebuildAsync(string[] name)
    {
        Task rebuilt;
        await Rebuilding.Value.WaitAsync(waiting).ConfigureAwait(false);
        try
        {
            Group group = Select(name)[0];
            string? obstacle = await GroupRebuild.CheckAsync(engine, group, waiting).ConfigureAwait(false);
            Require(obstacle is null, Refused, obstacle!);
            ulong index = await GroupRebuild.StartAsync(engine, group).ConfigureAwait(false);
            Report($"{group.Name}: paused until a peer has sent a snapshot of index {index} or later. If none "
                + "arrives, see the leader's health");
            rebuilt = group.WaitAsync(Frontier.Applied, index, waiting);
        }
        finally
        {
            _ = Rebuilding.Value.Release();
        }

        await rebuilt.ConfigureAwait(false);
        return $"{name[0]} was rebuilt from a peer's snapshot";
    }

    /// <summary>Continues past a group that refuses, and then fails with the first refusal.</summary>
    private async Task<string> ForEachAsync(Group[] groups, Func<Group, Task<(bool, string)>> run)
    {
        ConcurrentQueue<string> refused = [];
        var options = new ParallelOptions { CancellationToken = stopping, TaskScheduler = Ambient.ParallelScheduler };
        await Parallel.ForEachAsync(groups, options, async (group, _) =>
        {
            (bool isDone, string text) = await run(group).ConfigureAwait(false);
            (isDone ? Report : (Action<string>)refused.Enqueue)($"{group.Name}: {text}");
        }).ConfigureAwait(false);
        Require(refused.IsEmpty, Refused, $"{refused.Count} of {groups.Length}: {string.Join("; ", refused.Take(20))}");
        return $"done for {groups.Length} group(s)";
    }

    private Group[] Select(string[] name)
    {
        Group[] groups = [.. engine.Groups.Where(group => name is [] || group.Name == name[0])];
        Require(groups.Length > 0, 400, "this replica has no such group; 'admin status' lists its groups");
        return groups;
    }
}
