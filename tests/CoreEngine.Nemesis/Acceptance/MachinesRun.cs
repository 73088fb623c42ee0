using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>Grows, repairs, shrinks and restores a hosted service under load, with the manual's commands.</summary>
/// <remarks>An instance is one history of the cluster, with its own clients.</remarks>
internal sealed class MachinesRun : IAsyncDisposable
{
    internal const uint Founder = 1;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly ShopCluster _cluster;
    private readonly InvoiceSink _sink;
    private readonly Action<string> _say;
    private readonly OrdersLoad _orders;
    private readonly ShopLoad _load;
    private readonly AcceptanceRun _waits;
    private readonly ShopChecks _checks;
    private readonly List<string> _rows = [];

    private MachinesRun(ShopCluster cluster, InvoiceSink sink, Action<string> say, Writes kept)
    {
        (_cluster, _sink, _say) = (cluster, sink, say);
        _orders = new(cluster, kept.Orders) { Pause = TimeSpan.FromMilliseconds(100) };
        _load = new(cluster, _orders, kept.Others);
        _waits = new(cluster, _orders, static _ => { }) { Patience = Patience };
        _checks = new(cluster, _waits, _load, sink);
    }

    public ValueTask DisposeAsync() => _orders.DisposeAsync();

    [SuppressMessage("Reliability", "CA2000", Justification = "the analyzer misses the using declarations")]
    internal static async Task<string> RunAsync(string service, string tool, Action<string> say)
    {
        using var scratch = new Scratch();
        await using var sink = new InvoiceSink();
        using var cluster = new ShopCluster(scratch, service, tool, sink.Url) { InService = [Founder] };
        string backup = scratch.Sub("shop.backup");
        await using var first = new MachinesRun(cluster, sink, say, new([], []));
        await first.StartAsync();
        await first.GrowAsync("three machines", [2, 3]);
        await first.GrowAsync("five machines", [4, 5]);
        await first.LoseDiskAsync(3);
        await first.RetireAsync([1, 2]);
        Writes kept = await first.BackUpAndFailAsync(backup);
        await using var second = new MachinesRun(cluster, sink, say, kept);
        string effects = await second.RestoreAsync(backup);
        string header = Row("checked after", "orders", "sales", "transfers", "visits", "locks", "replicas of ranges");
        first._rows.Concat(second._rows).Prepend(header).ToList().ForEach(say);
        return $"totals were conserved, no acknowledged write was lost, and fencing tokens rose; {effects}";
    }

    private static string Row(params object[] cells) =>
        $"{cells[0],-20}{string.Concat(cells[1..^1].Select(static cell => $"{cell,10}"))}  {cells[^1]}";

    private async Task StartAsync()
    {
        StartFounder();
        _ = await _waits.GetAsync(Founder, "/health/ready");
        using var patience = new CancellationTokenSource(Patience);
        await _load.OpenAccountsAsync(patience.Token);
        _load.Start();
        await CheckAsync("one machine");
    }

    private async Task GrowAsync(string step, uint[] added)
    {
        await Task.WhenAll(added.Select(JoinAsync));
        await RunAsync(Founder, ["admin", "add", .. added.SelectMany(id => new[] { $"{id}", _cluster.Address(id) })]);
        _cluster.InService = [.. _cluster.InService, .. added];
        await CheckAsync(step);
    }

    private async Task LoseDiskAsync(uint replica)
    {
        _cluster.Kill(replica);
        _cluster.Wipe(replica);
        await _checks.AwaitProgressAsync(Operation.Sale, Operation.Transfer);
        await JoinAsync(replica);
        await RunAsync(2, ["admin", "replace", $"{replica}", $"{replica}", _cluster.Address(replica)]);
        await CheckAsync($"the lost disk of {replica}");
    }

    /// <summary>Kills the coordinator while ranges move. It restarts with its first settings, which name no other
    /// machine, and must finish the change without another command.</summary>
    private async Task RetireAsync(uint[] retired)
    {
        _cluster.InService = [.. _cluster.InService.Except(retired)];
        TaskCompletionSource begun = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<(int Code, string Output)> tool = _cluster.RunToolAsync(
            Founder,
            ["admin", "remove", .. retired.Select(static id => $"{id}")],
            line => _ = line.Contains("moving", StringComparison.Ordinal) && begun.TrySetResult());
        _ = await Task.WhenAny(begun.Task, tool);
        _cluster.Kill(Founder);
        (int code, string output) = await tool;
        _say($"SIGKILL of {Founder} during: coreengine admin remove {string.Join(' ', retired)}");
        _checks.Require(begun.Task.IsCompleted && code != 0, $"the change was not interrupted:\n{output}");
        StartFounder();
        await _waits.UntilAsync("the change to resume and finish", async () =>
            await _cluster.RunToolAsync(Founder, ["admin", "members", "--json"]) is (0, var json)
            && JsonNode.Parse(json)!["change"] is null);
        _cluster.Kill(retired);
        await CheckAsync("three machines again");
    }

    /// <summary>Leaves effects of both customers pending in the backup. Those of the first are delivered, with later
    /// ones, before all disks are lost.</summary>
    /// <returns>What the restore must keep.</returns>
    private async Task<Writes> BackUpAndFailAsync(string backup)
    {
        uint source = _cluster.InService[0];
        _sink.Unavailable = ShopLoad.Customers;
        await _checks.AwaitProgressAsync(Operation.Sale);

        // A backup has an unordered change of a document only if that has reached its replica.
        HashSet<string> reached = await _checks.ReadVisitsAsync(source);
        Writes kept = new(
            _orders.Acknowledged.ToArray(),
            [.. _load.Acknowledged.Where(it => it.Kind != Operation.Visit || reached.Contains(it.Id))]);
        await RunAsync(source, ["backup", backup]);
        _sink.Unavailable = ShopLoad.Customers[1..];
        await _checks.AwaitProgressAsync(Enum.GetValues<Operation>());
        await _checks.AwaitInvoicesAsync(
            [.. _load.Ids(Operation.Sale).Where(id => id.StartsWith(ShopLoad.Customers[0], StringComparison.Ordinal))]);
        _cluster.Kill(_cluster.InService);
        await _orders.StopAsync();
        Array.ForEach(_cluster.InService, _cluster.Wipe);
        return kept with { Others = [.. kept.Others.Union(_load.Acknowledged.Where(it => it.Kind == Operation.Lock))] };
    }

    private async Task<string> RestoreAsync(string backup)
    {
        string[] sales = _load.Ids(Operation.Sale);
        int undelivered = sales.Count(sale => !_sink.Applied.ContainsKey(sale));
        _sink.Repeated.Clear();
        _sink.Unavailable = [];
        string[] settings = [.. _cluster.Peers(_cluster.InService), $"RestoreFrom={backup}"];
        Array.ForEach(_cluster.InService, replica => _cluster.Start(replica, settings));
        _load.Start();
        await CheckAsync("the restore");
        await _orders.StopAsync();
        await _checks.AwaitInvoicesAsync(_load.Ids(Operation.Sale));
        int repeated = sales.Count(_sink.Repeated.ContainsKey);
        _checks.Require(undelivered > 0 && repeated > 0, "the backup lacked delivered or undelivered pending effects");
        return $"{_sink.Applied.Count} effects were applied once each; of those pending in the backup, {undelivered} "
            + $"were first delivered after the restore and {repeated} were recognized as repeats";
    }

    private void StartFounder() => _cluster.Start(Founder, [.. _cluster.Peers(Founder), "FormatIfEmpty=true"]);

    private async Task JoinAsync(uint replica)
    {
        string[] peers = _cluster.Peers([.. _cluster.InService.Union([replica])]);
        _cluster.Start(replica, [.. peers, "FormatIfEmpty=true", "Join=true"]);
        _ = await _waits.GetAsync(replica, "/health/live");
    }

    private async Task RunAsync(uint at, string[] words)
    {
        _say($"coreengine {string.Join(' ', words)}");
        (int code, string output) = await _cluster.RunToolAsync(at, words);
        _checks.Require(code == 0, $"the tool exited with code {code}:\n{output}");
    }

    private async Task CheckAsync(string step)
    {
        string ranges = await _checks.CheckAsync(step);
        int Count(params Operation[] kinds) => kinds.Sum(kind => _load.Ids(kind).Length);
        _rows.Add(Row(
            step, _orders.Acknowledged.Count, Count(Operation.Sale), Count(Operation.Transfer),
            Count(Operation.Visit, Operation.OrderedVisit), Count(Operation.Lock), ranges));
        _say($"{step}: passed");
    }

    private sealed record Writes(KeyValuePair<string, long>[] Orders, (Operation Kind, string Id)[] Others);
}
