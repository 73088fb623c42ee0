using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Cli.Demo.Documents;

/// <summary>Three replicas change one document while one is partitioned, and then merge.</summary>
internal sealed class MergeRun(DemoDirectory directory, MergeScreen screen) : IDisposable
{
    internal const string Cart = "cart";
    internal const string Visits = "visits";
    internal const string Stock = "stock";

    /// <summary>Items in stock before the partition.</summary>
    internal const int Pieces = 100;

    /// <summary>Customers who want more items than a replica holds the rights for.</summary>
    internal const int TooMany = 3;

    /// <summary>Visits at all replicas together.</summary>
    internal const int AllVisits = DemoCluster.ReplicaCount * VisitsPerReplica;

    private const string Catalogue = "catalogue";
    private const int CatalogueChanges = 20;
    private const int CatalogueItems = 1000;
    private const int VisitsPerReplica = 200;
    private const int RightsOfSecond = 30;
    private const int RightsOfLast = 5;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LookEvery = TimeSpan.FromMilliseconds(50);

    /// <summary>Customers come one after the other, so that there is something to watch.</summary>
    private static readonly TimeSpan VisitEvery = TimeSpan.FromMilliseconds(10);

    private readonly MergeResults _results = new();
    private readonly List<DocumentCaller> _editors = [];
    private readonly List<DocumentCaller> _lookers = [];
    private ServerCluster? _cluster;

    private ServerCluster Cluster => _cluster!;

    /// <summary>Runs all phases.</summary>
    /// <exception cref="ClusterException">Something did not happen in time, or a reply was wrong.</exception>
    internal async Task<MergeResults> RunAsync(CancellationToken stop)
    {
        _cluster = DemoCluster.Format(directory.Path, partitioned: 1);
        await Cluster.StartAsync();
        foreach (ServerProcess replica in Cluster.Replicas)
        {
            _editors.Add(await DocumentCaller.ConnectAsync(replica, stop));
            _lookers.Add(await DocumentCaller.ConnectAsync(replica, stop));
        }

        screen.Note("three replicas run as three processes and share one document");
        await PrepareAsync(stop);
        await CutAsync(stop);
        await EditAsync(stop);
        await HealAsync(stop);
        return _results;
    }

    public void Dispose()
    {
        _editors.ForEach(static caller => caller.Dispose());
        _lookers.ForEach(static caller => caller.Dispose());
        _cluster?.Dispose();
    }

    /// <summary>Creates a sizeable initial state and gives every replica rights to part of the stock.</summary>
    private async Task PrepareAsync(CancellationToken stop)
    {
        IReadOnlyList<DocumentView> views = await WaitAsync(
            static views => views.Count == DemoCluster.ReplicaCount
                && views.All(static view => view.Actor > 0 && view.Links == DemoCluster.ReplicaCount - 1),
            "the document did not open everywhere",
            stop);
        DocumentCaller first = _editors[0];
        for (int change = 0; change < CatalogueChanges; change++)
        {
            _ = await first.NumberAsync(
            [
                "C.SADD", Catalogue,
                .. Enumerable.Range(change * CatalogueItems, CatalogueItems).Select(static number => $"item {number}"),
            ]);
        }

        _ = await first.NumberAsync("C.SADD", Cart, "bread", "milk", "tea");
        _ = await first.NumberAsync("C.FILL", Stock, $"{Pieces}");
        _ = await first.NumberAsync("C.GRANT", Stock, $"{views[1].Actor}", $"{RightsOfSecond}");
        _ = await first.NumberAsync("C.GRANT", Stock, $"{views[2].Actor}", $"{RightsOfLast}");
        views = await WaitAsync(AreEqual, "the replicas did not converge", stop);
        screen.Note(
            $"all have {views[0].Entries:N0} entries and {Pieces} pieces in stock, with rights to take "
            + $"{string.Join(", ", views.Select(static view => view.Rights))} of them");
    }

    private async Task CutAsync(CancellationToken stop)
    {
        Cluster.Partition();
        await WaitAsync(static views => views[^1].Links == 0, "the partition was not detected", stop);
        screen.Note("replica 3 is partitioned from the others in both directions");
    }

    /// <summary>Edits during the partition. Only ordered writes are refused on the minority side.</summary>
    private async Task EditAsync(CancellationToken stop)
    {
        using DocumentCaller buyer = await DocumentCaller.ConnectAsync(Cluster.Replicas[^1], stop);
        Task<string?> ordered = buyer.TryAsync("SET", "order", "1");
        Task<int>[] sales = [.. _editors.Select(editor => SellAsync(editor, stop))];
        Task all = Task.WhenAll([.. sales, ordered]);
        await ShowUntilAsync(all, stop);
        await all;
        _results.OrderedWrite = await ordered;
        _results.Sold = [.. sales.Select(static sale => sale.Result)];
        _results.Apart = await LookAsync();
        screen.Note(
            $"sold {string.Join(" + ", _results.Sold)} pieces, and refused {TooMany} more at every replica: no rights");
        _results.LocalOnly = _editors[^1].LocalOnly;
        screen.Note($"replica 3 alone: {_results.LocalOnly} changes are stored, and answered LOCALONLY");
        screen.Note($"replica 3 alone: SET through the log is answered \"{Short(_results.OrderedWrite)}\"");
        screen.Note(MergeScreen.Summary(_results.Apart));
    }

    /// <summary>Simulates one replica's customers. Each counts a visit and adds to the cart, and the replica sells all
    /// the items that it has rights to.</summary>
    /// <returns>The number of items sold.</returns>
    private static async Task<int> SellAsync(DocumentCaller at, CancellationToken stop)
    {
        // Bread is taken out on both sides; milk is taken out on one while it is put in again on the other.
        await at.StoreAsync("C.SREM", Cart, "bread");
        await (at.Replica == DemoCluster.ReplicaCount
            ? at.StoreAsync("C.SREM", Cart, "milk")
            : at.StoreAsync("C.SADD", Cart, "milk"));
        int sold = 0;
        int refused = 0;
        using var pace = new PeriodicTimer(VisitEvery);
        for (int visit = 0; visit < VisitsPerReplica; visit++)
        {
            await at.StoreAsync("C.INCR", Visits);
            if (visit % 20 == 0)
            {
                await at.StoreAsync("C.SADD", Cart, $"gift {visit / 20} of replica {at.Replica}");
            }

            if (refused < TooMany)
            {
                string? error = await at.TryAsync("C.TAKE", Stock, "1");
                sold += error is null ? 1 : 0;
                refused += error is null ? 0 : 1;
            }

            _ = await pace.WaitForNextTickAsync(stop);
        }

        return refused == TooMany
            ? sold
            : throw new ClusterException(
                $"replica {at.Replica} sold {sold} pieces and refused only {refused} customers");
    }

    private async Task HealAsync(CancellationToken stop)
    {
        string token = await _editors[^1].TextAsync("C.TOKEN");
        long start = Stopwatch.GetTimestamp();
        Cluster.Heal();
        screen.Note("the partition has healed");
        _results.Merged = await WaitAsync(AreEqual, "the replicas did not converge again", stop);
        _results.MergeTime = Stopwatch.GetElapsedTime(start);
        _results.MergeBytes =
            _results.Merged.Sum(static view => view.BytesSent) - _results.Apart.Sum(static view => view.BytesSent);

        // A client of the partitioned replica moves to another one and reads its own writes.
        _results.TokenReply = await _editors[0].TextAsync("C.WAIT", token);
        screen.Note($"all converged {_results.MergeTime.TotalMilliseconds:0} ms later");
        screen.Note(MergeScreen.Summary(_results.Merged));
    }

    private static bool AreEqual(IReadOnlyList<DocumentView> views) => views.Count == DemoCluster.ReplicaCount
        && views.All(view => view.Digest == views[0].Digest && view.Reflects == views[0].Reflects);

    /// <summary>Polls and displays all replicas until a condition holds.</summary>
    private async Task<IReadOnlyList<DocumentView>> WaitAsync(
        Predicate<IReadOnlyList<DocumentView>> wanted, string otherwise, CancellationToken stop)
    {
        IReadOnlyList<DocumentView> views = [];
        long deadline = Environment.TickCount64 + (long)Patience.TotalMilliseconds;
        await screen.ShowAsync(async () =>
        {
            views = await LookAsync();
            if (wanted(views))
            {
                return (views, true);
            }

            return Environment.TickCount64 < deadline
                ? (views, false)
                : throw new ClusterException(
                    $"{otherwise} within {Patience.TotalSeconds:0} s: {MergeScreen.Summary(views)}");
        }, LookEvery, stop);
        return views;
    }

    private Task ShowUntilAsync(Task done, CancellationToken stop) =>
        screen.ShowAsync(async () => (await LookAsync(), done.IsCompleted), 4 * LookEvery, stop);

    /// <summary>Replicas whose document is open.</summary>
    private async Task<IReadOnlyList<DocumentView>> LookAsync()
    {
        DocumentView?[] views = await Task.WhenAll(_lookers.Select(static looker => looker.LookAsync()));
        return [.. views.OfType<DocumentView>()];
    }

    private static string Short(string? error) =>
        error is null ? "OK" : error.Length <= 60 ? error : error[..60] + "...";
}
