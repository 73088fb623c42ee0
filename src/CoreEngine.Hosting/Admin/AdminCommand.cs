using System;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Channels;
using System.Threading.Tasks;
using CoreEngine.Administration;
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

/// <summary>Carries one of the <see cref="AdminCommands"/>, or of the host's own, over HTTP. The reply is a backup,
/// problem details, or JSON lines: progress, then the result or an error.</summary>
/// <param name="waiting">Ends when the client has gone. It may stop a wait or a backup, but never a change.</param>
/// <param name="stopping">Ends when the host stops.</param>
internal sealed class AdminCommand(
    Engine engine, HttpResponse response, CancellationToken waiting, CancellationToken stopping) : IProgress<string>
{
    internal const string Lines = "application/x-ndjson";

    private const int Refused = StatusCodes.Status409Conflict;
    private const int Unknown = StatusCodes.Status504GatewayTimeout;

    private static readonly PerProcess<SemaphoreSlim> Rebuilding = new(static () => new(1));
    private static readonly Lock Reloading = new();

    /// <summary>The engine must never wait for a slow client.</summary>
    private readonly Channel<string> _progress =
        Channel.CreateBounded<string>(new BoundedChannelOptions(1024) { FullMode = BoundedChannelFullMode.DropOldest });

    private AdminCommands Commands => new(engine, this, waiting, stopping);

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
        if (Commands.IsHotStuff)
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

        if (name == "ROWS")
        {
            await RowDownload.SendAsync(engine, words, response, waiting).ConfigureAwait(false);
            return;
        }

        Task<AdminResult> running = StartAsync(name, words);
        _ = running.ContinueWith(_ => _progress.Writer.TryComplete(), TaskScheduler.Default);
        while (await Ambient.Adopt(_progress.Reader.WaitToReadAsync(CancellationToken.None)).ConfigureAwait(false))
        {
            if (_progress.Reader.TryRead(out string? line))
            {
                await WriteAsync(new() { ["progress"] = line }).ConfigureAwait(false);
            }
        }

        (Outcome outcome, string message, _) = await running.ConfigureAwait(false);
        Require(outcome == Outcome.Committed, outcome == Outcome.Refused ? Refused : Unknown, message);
        await WriteAsync(new() { ["result"] = message }).ConfigureAwait(false);
    }

    internal Task FailAsync(Exception error, ILogger logger)
    {
        int status = (error as BadHttpRequestException)?.StatusCode
            ?? (error is BackupException ? Refused : error is ArgumentException or FormatException ? 400 : Unknown);
        string message = error is OperationCanceledException ? "the host is stopping; see its status" : error.Message;
        if (!response.HasStarted)
        {
            return new ProblemResult(status, message).ExecuteAsync(response.HttpContext);
        }

        if (response.ContentType != Lines)
        {
            logger.BackupFailed(LogLevel.Warning, HostLog.Escape(error.Message));
            response.HttpContext.Abort();
            return Task.CompletedTask;
        }

        string kind = status is Refused ? "refused" : status is Unknown ? "unknown" : "error";
        return WriteAsync(new() { ["error"] = kind, ["message"] = message });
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

    private static AdminResult ReloadKeys(HostSettings settings, GroupKeys keys)
    {
        if (!settings.KeyDirectories.TryGetValue(keys, out string? directory))
        {
            return new(
                Outcome.Refused, "its keys were given in code; call KeyFiles.Reload or GroupKeys.AddSigner there");
        }

        try
        {
            lock (Reloading)
            {
                KeyFiles.Reload(directory, keys);
                return new(Outcome.Committed, $"the newest key is {keys.Member.Key}");
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return new(Outcome.Refused, error.Message);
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

    private Task<AdminResult> StartAsync(string name, string[] words) => (name, words) switch
    {
        ("RELOAD-KEYS", []) => ReloadKeysAsync(),
        ("REBUILD", [_]) => RebuildAsync(words),
        _ => Commands.TryStart(name, words) ?? throw new FormatException(
            "a hosted service has only: status, members, add ID ADDRESS..., remove ID..., replace OLD NEW ADDRESS, "
            + "abandon, transfer ID MS [GROUP], snapshot [GROUP], erase-history GROUP, rebuild GROUP, "
            + "rows, backup [stale], force-recover "
            + "accept-data-loss, reload-keys, and with HotStuff a KEY after add or replace, rotate-key KEY, withdraw "
            + "and restart-signers. Its code exports proofs and evidence, with Group.GetProofAsync and Group.Evidence"),
    };

    private Task<AdminResult> ReloadKeysAsync()
    {
        HostSettings settings = response.HttpContext.RequestServices.GetRequiredService<HostSettings>();
        Group[] signed = [.. engine.Groups.Where(static group => group.Runtime.Options.Keys is not null)];
        Require(signed.Length > 0, Refused, $"no group has keys; set {settings.Path}:Groups:NAME:Keys");
        return Commands.ForEachAsync(signed, it => Task.FromResult(ReloadKeys(settings, it.Runtime.Options.Keys!)));
    }

    private async Task<AdminResult> RebuildAsync(string[] name)
    {
        Task rebuilt;
        await Rebuilding.Value.WaitAsync(waiting).ConfigureAwait(false);
        try
        {
            Group group = Commands.Select(name)[0];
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
        return new(Outcome.Committed, $"{name[0]} was rebuilt from a peer's snapshot");
    }
}
