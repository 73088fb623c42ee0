using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Histories;
using CoreEngine.IO;
using CoreEngine.Members.Standings;
using CoreEngine.Model;
using CoreEngine.Recipes;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting.Dashboard;

/// <summary>What the page polls: totals, one page of groups, and the members of the selected group. Its size does not
/// depend on the number of groups.</summary>
internal sealed record DashboardStatus(
    EngineSummary Engine, GroupPage Groups, GroupRow? Selected, MemberRow[] Members, ChartPoint[] History)
{
    private const int PageSize = 12;
    private const int CausesMax = 24;
    private const int NamesPerCauseMax = 3;
    private const int RangesPerGroupMax = 4;

    private static readonly TimeSpan ShardTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>How many groups each replica leads. Replica 0 stands for no leader.</summary>
    public LeaderRow[] Leaders { get; init; } = [];

    /// <summary>The data groups of sharded stores on this page of groups.</summary>
    public RangeRow[] Ranges { get; init; } = [];

    /// <summary>One for each group on this page of groups.</summary>
    public RecipeRow[] Recipes { get; init; } = [];

    internal static async Task WriteAsync(HttpContext context, Engine engine, ChartHistory history)
    {
        IServiceProvider services = context.RequestServices;
        ReplicaHealth health = await engine.Findings.RecentAsync().ConfigureAwait(false);
        DashboardStatus status = await ReadAsync(engine, health, services, context.Request.Query, history.Points)
            .ConfigureAwait(false);
        ShardedStore[] stores = services.GetService<EngineService>()?.Stores ?? [];
        using var timeout = new CancellationTokenSource(ShardTimeout, Ambient.Time);
        RecipeRow[] recipes = await Task.WhenAll(
            status.Groups.Rows.Select(row => RecipeRow.ReadAsync(row.Group, services, timeout.Token)))
            .ConfigureAwait(false);
        status = status with
        {
            Engine = status.Engine with { Problems = Summarize(health) },
            Ranges = [.. RangesOf(stores, status.Groups)],
            Recipes = recipes,
        };
        await context.Response.WriteAsJsonAsync(status, DashboardJson.Default.DashboardStatus).ConfigureAwait(false);
    }

    internal static async Task<DashboardStatus> ReadAsync(
        Engine engine, ReplicaHealth health, IServiceProvider services, IQueryCollection query, ChartPoint[] history,
        int pageSize = PageSize)
    {
        GroupRow[] all =
        [
            .. engine.Host.Shards.ToArray().SelectMany(static shard => shard.ObservedGroups)
                .Where(static runtime => runtime.Fault is not { IsOrderly: true })
                .Select(runtime => new GroupRow(new Group(runtime), services))
                .OrderBy(static row => row.Health).ThenBy(static row => row.Name, StringComparer.OrdinalIgnoreCase),
        ];
        Standing standing = engine.Host.Standing.Current;
        var summary = new EngineSummary(
            engine.Replica,
            engine.Cluster.ToString(),
            engine.Fault?.Reason,
            all.Length,
            all.Count(static row => row.Role == "Leader"),
            all.Count(static row => row.Health == GroupHealth.Degraded),
            all.Count(static row => row.Health == GroupHealth.Stalled),
            all.Count(static row => row.Health == GroupHealth.Stopped),
            engine.Host.ClusterName,
            engine.FaultTolerance,
            engine.DiskLatency?.TotalMilliseconds,
            [.. engine.Peers.Select(static it => new PeerRow(
                it.Replica, it.IsReachable, it.Since, it.RoundTrip?.TotalMilliseconds, it.DeliveryRate,
                it.ReceiveRate, it.Zone))],
            engine.Host.Options.Zone,
            health.Zones.Summary,
            standing.Name,
            standing.Reason,
            health.IsReady,
            health.Causes);
        GroupPage page = PageOf(all, $"{query["filter"]}", int.TryParse(query["page"], out int at) ? at : 0, pageSize);
        GroupRow? selected = uint.TryParse(query["group"], out uint id) ? Array.Find(all, row => row.Id == id) : null;
        selected ??= page.Rows.FirstOrDefault();
        MemberRow[] members = selected is { IsDocument: false }
            ? await MembersAsync(selected.Group).ConfigureAwait(false)
            : [];
        return new DashboardStatus(summary, page, selected, members, history)
        {
            Leaders = [.. all.Where(static row => !row.IsDocument).CountBy(static row => row.Leader)
                .OrderBy(static it => it.Key).Select(static it => new LeaderRow(it.Key, it.Value))],
        };
    }

    /// <summary>Gives a cause that several groups share only once, and limits the number of causes.</summary>
    private static string[] Summarize(ReplicaHealth health)
    {
        string[] causes =
        [
            .. health.Findings.Where(static it => it.Cause is not null).DistinctBy(static it => it.Cause).GroupBy(
                static it => (IsOwn: it.History is null, Text: it.Cause![(it.History?.Length ?? 0)..]),
                static it => it.History,
                static (cause, names) => NamesOf([.. names]) + cause.Text),
        ];
        return causes.Length <= CausesMax ? causes
            : [.. causes[..CausesMax], $"{causes.Length - CausesMax} more, which 'admin status' lists"];

        static string NamesOf(string?[] names) => names.Length <= NamesPerCauseMax ? string.Join(", ", names)
            : $"{names.Length} groups ({string.Join(", ", names[..NamesPerCauseMax])}, …)";
    }

    private static GroupPage PageOf(GroupRow[] all, string filter, int page, int size)
    {
        GroupRow[] matches = Array.FindAll(all, row => row.Name.Contains(filter, StringComparison.OrdinalIgnoreCase));
        page = int.Clamp(page, 0, (matches.Length - 1) / size);
        return new GroupPage(page, page * size, matches.Length, [.. matches.Skip(page * size).Take(size)]);
    }

    private static IEnumerable<RangeRow> RangesOf(ShardedStore[] stores, GroupPage page) =>
        from store in stores
        from it in store.GetLocalRanges()
            .OrderBy(static it => it.Ranges is [var first, ..] ? first.Start : default)
        where page.Rows.Any(row => row.Id == it.Group)
        let text = string.Join(", ", it.Ranges.Take(RangesPerGroupMax))
            + (it.Ranges.Count > RangesPerGroupMax ? ", …" : "")
        select new RangeRow(
            store.Name, it.Group, text, it.Bytes, it.Keys, it.Reads, it.Writes, it.Conflicts, it.LockWaits);

    private static async Task<MemberRow[]> MembersAsync(Group group)
    {
        using var timeout = new CancellationTokenSource(ShardTimeout, Ambient.Time);
        IReadOnlyList<PeerStatus> peers;
        try
        {
            peers = await group.GetPeersAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The page must work while the shard is blocked. It shows the connections as unknown.
            peers = [];
        }

        return
        [
            .. from member in @group.Members.Members
               let peer = peers.FirstOrDefault(peer => peer.Replica == member.Replica)
               let address = member.EndPoint ?? @group.Runtime.Context.Shard.AddressOf(member.Replica)
               select new MemberRow(member.Replica, member.Kind, Format(address), peer),
        ];
    }

    private static string? Format(EndPoint? address) =>
        address is DnsEndPoint name ? $"{name.Host}:{name.Port}" : address?.ToString();
}

internal sealed record EngineSummary(
    uint Replica, string Cluster, string? Fault, int Groups, int Leading, int Degraded, int Stalled, int Stopped,
    string? ClusterName, int? FaultTolerance, double? DiskLatencyMs, PeerRow[] Peers, string? Zone, string? ZoneLoss,
    string Standing, string? StandingReason, bool Ready, string[] Problems);

internal sealed record PeerRow(
    uint Replica, bool IsReachable, DateTimeOffset Since, double? RoundTripMs, long? DeliveryRate, long? ReceiveRate,
    string? Zone);

internal sealed record LeaderRow(uint Replica, int Groups);

internal sealed record GroupPage(int Page, int Skipped, int Matches, GroupRow[] Rows);

internal sealed record RangeRow(
    string Store, uint Group, string Range, long Bytes, long Keys, long Reads, long Writes, long Conflicts,
    long LockWaits);

internal sealed record MemberRow(uint Replica, MemberKind Kind, string? Address, PeerStatus? Peer);

[JsonSourceGenerationOptions(JsonSerializerDefaults.Web, UseStringEnumConverter = true)]
[JsonSerializable(typeof(DashboardStatus))]
internal sealed partial class DashboardJson : JsonSerializerContext;
