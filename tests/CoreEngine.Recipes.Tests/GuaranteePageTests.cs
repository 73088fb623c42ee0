// Goal: every label in the tables of docs/guarantees.md is the one that its call really returns.
// Method: real engines in memory, on virtual time. A row without a call here fails the test.
using System;
using System.Collections.Generic;
using System.IO;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;

namespace CoreEngine.Recipes.Tests;

public sealed partial class GuaranteePageTests
{
    private static readonly TimeSpan Age = TimeSpan.FromSeconds(5);
    private static readonly string Page = File.ReadAllText(Path.Combine(SourceTree.Root, "docs/guarantees.md"));

    /// <summary>Each has the start of its row.</summary>
    private readonly List<(string Row, Guarantee Label)> _results = [];

    [SimulatedFact]
    public async Task Groups()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        GroupOptions leased = GroupOptions.Raft() with { Lease = new() { Duration = TimeSpan.FromSeconds(1) } };
        IReadOnlyDictionary<uint, Group> all = await cluster.OpenGroupAsync("a", static () => new Stored(), leased);
        IGroup<Stored> stored = all[await all[1].WaitForLeaderAsync()].As<Stored>();
        IGroup<Replayed> replayed = (await cluster.OpenGroupAsync(
            "b", static () => new Replayed(), GroupOptions.Raft() with { Group = 2 }))[1].As<Replayed>();
        var key = IdempotencyKey.Of("key", Age);

        Receipt first = (await stored.RaiseAsync(key)).Receipt;
        Add("A command of a replicated class", first.Guarantee);
        Add("A command of a deterministic", (await replayed.RaiseAsync()).Receipt.Guarantee);
        Add("A retry", (await stored.RaiseAsync(key)).Receipt.Guarantee);
        foreach ((string row, Read level) in new[]
        {
            ("`Linearizable`", Read.Linearizable), ("`Lease`", Read.Lease), ("`AtLeast", Read.AtLeast(first.Token)),
            ("`Stale(age)`", Read.Stale(Age)), ("`StaleEntries", Read.StaleEntries(3)), ("`Local`", Read.Local),
        })
        {
            Add(row, (await stored.CountAsync(level)).Point.Guarantee);
        }

        await Ambient.Delay(30_000);
        Add("`AsOf", (await stored.CountAsync(Read.AsOf((await stored.CountAsync()).Point.Index))).Point.Guarantee);
        Compare("Groups");
    }

    [SimulatedFact]
    public async Task Documents()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        Document document = await cluster[1].Documents.OpenAsync("a");
        DocumentRegister name = document.Register("name");
        DocumentChange change = new DocumentChange().Set(name, "ann");
        TextEditor editor = (await document.Text("text").OpenAsync()).Value!;
        editor.Text.Insert(0, "text");
        var local = new LocalDocument("a");
        _ = local.Commit(new DocumentChange().Set(local.Register("other"), "bob")).EnsureSuccess();

        DocumentReceipt write = await name.SetAsync("ann");
        Add("An object's write", write.Guarantee);
        Add("An object's write", (await document.CommitAsync(change)).Guarantee);
        Add("An object's write", (await editor.FlushAsync()).Guarantee);
        Add("`CommitInOrderAsync`", (await document.CommitInOrderAsync(change)).Guarantee);
        Add("`ImportAsync`", (await document.ImportAsync(local.ExportPending())).Guarantee);
        Add("A read |", (await name.ReadAsync()).Guarantee);
        Add("A read with `AtLeast", (await name.ReadAsync(DocumentRead.AtLeast(write.Token))).Guarantee);
        Add("A read with `Quorum", (await name.ReadAsync(DocumentRead.Quorum(2))).Guarantee);
        Add("`ExportAsync`", (await document.ExportAsync(local.Version())).Guarantee);
        Add("`Documents.DeleteAsync`", (await cluster[1].Documents.DeleteAsync("a")).Guarantee);
        Compare("Documents");
    }

    [SimulatedFact]
    public async Task Stores()
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(3, new());
        ShardedStore store = cluster[1];
        var context = new ConsistencyContext(cluster.Engines[1].Cluster);
        TransactionResult put = store.Observe(context, await store.PutAsync("a", "1"u8));

        Add("`PutAsync`", put.Guarantee);
        Add("`PutAsync`", (await store.DeleteAsync("b")).Guarantee);
        Add("A transaction that writes", await RunAsync(store, writes: true));
        Add("The same with `Snapshot`", await RunAsync(store, writes: true, new() { Isolation = Isolation.Snapshot }));
        Add("A transaction that only reads", await RunAsync(store, writes: false));
        Add("`ResolveAsync`", (await store.ResolveAsync(put.Id)).Guarantee);
        foreach ((string row, Read level) in new[]
        {
            ("`Linearizable`", Read.Linearizable), ("`Linearizable`", Read.Lease),
            ("`Linearizable`", Read.StaleEntries(3)), ("`Stale", Read.Stale(Age)), ("`Local`", Read.Local),
        })
        {
            Add($"`GetAsync` with {row}", (await store.GetAsync("a", level)).Point.Guarantee);
        }

        Add("`GetAsync` with a `ConsistencyContext`", (await store.GetAsync("a", context)).Point.Guarantee);
        await using StoreSnapshot snapshot = await store.PinSnapshotAsync(Age);
        Add("A [snapshot]", snapshot.Guarantee);
        Compare("Sharded stores");
    }

    [SimulatedFact]
    public async Task Stores_with_external_consistency()
    {
        ShardedStoreOptions options = new() { ExternalConsistency = true, MaxClockError = Age / 1000 };
        await using StoreCluster cluster = await StoreCluster.StartAsync(3, options);
        Guarantee commit = await RunAsync(cluster[1], writes: true);
        await using StoreSnapshot snapshot = await cluster[1].PinSnapshotAsync(Age);

        Assert.Contains($"have the label `{Print(commit)}`", Page, StringComparison.Ordinal);
        Assert.Equal(Print(commit), Print(snapshot.Guarantee));
    }

    private static async Task<Guarantee> RunAsync(ShardedStore store, bool writes, TransactionOptions? options = null)
    {
        Transaction transaction = store.BeginTransaction(options);
        _ = await transaction.GetAsync("a");
        if (writes)
        {
            transaction.Put("a", "2"u8);
        }

        return (await transaction.CommitAsync()).Guarantee;
    }

    /// <summary>The first four components, with letters for their bounds.</summary>
    private static string Print(Guarantee label) => Bound().Replace(
        string.Join(", ", $"{label}".TrimStart('⟨').Split(", ")[..4]), static it => it.Value[0] == 'K' ? "K=n" : "δ=t");

    [GeneratedRegex("[Kδ]=[^,)]+")]
    private static partial Regex Bound();

    [GeneratedRegex(@"^\| (.*)\| `((?:Object|Range|Transaction|Global), [^`]+)`[^|]*\|$", RegexOptions.Multiline)]
    private static partial Regex LabelledRow();

    private void Add(string row, Guarantee label) => _results.Add((row, label));

    private void Compare(string heading)
    {
        IList<Match> rows = LabelledRow().Matches(Page.Split($"\n## {heading}\n")[1].Split("\n## ")[0]);
        Assert.All(rows, row => Assert.Contains(_results, result => Names(row, result.Row)));
        Assert.All(_results, result => Assert.Equal(
            Assert.Single(rows, row => Names(row, result.Row)).Groups[2].Value, Print(result.Label)));

        static bool Names(Match row, string start) => row.Groups[1].Value.StartsWith(start, StringComparison.Ordinal);
    }

    [Replicated]
    internal sealed partial class Stored
    {
        private int _count;

        [Command]
        public int Raise() => ++_count;

        [Query]
        public int Count() => _count;
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Replayed
    {
        private int _count;

        [Command]
        public int Raise() => ++_count;
    }
}
