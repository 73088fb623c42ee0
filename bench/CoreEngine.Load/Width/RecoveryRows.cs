using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Recipes;

namespace CoreEngine.Load.Width;

/// <summary>Backups, restores and restarts of each kind of state, against a JSON file of the same rows.</summary>
/// <remarks>The operation is one row. A restore or restart ends when a read sees the last row.</remarks>
internal static class RecoveryRows
{
    private const string Name = "state";

    private static readonly (string Kind, Open Open)[] Kinds =
    [
        ("tables", OpenTablesAsync), ("sqlite", OpenSqlAsync), ("store", OpenStoreAsync),
        ("document", OpenDocumentAsync),
    ];

    private static readonly (string Verb, Func<State, Side[]> Sides)[] Verbs =
    [
        ("backup", static state => [Stage.Work(Side.Ours, state.Rows, state.BackUpAsync), state.JsonWrite]),
        ("restore", static state => [new(Side.Ours, state.RestoreAsync), state.JsonRead]),
        ("restart", static state => [new(Side.Ours, state.RestartAsync), state.JsonRead]),
    ];

    private delegate Task<Opened> Open(Engine engine, EngineOptions options);

    internal static IEnumerable<WidthRow> All =>
        from kind in Kinds
        from rows in (int[])[100_000, 1_000_000]
        from verb in Verbs
        let input = $"{kind.Kind}-{WidthRow.Short(rows)}"
        select new WidthRow(
            $"{verb.Verb}/embedded/{input}",
            Figure.Time,
            async stage => verb.Sides(
                await stage.OnceAsync(Name, () => stage.Own(new State(stage, kind.Open, rows)).FillAsync())))
        {
            Stage = input,
        };

    private static async Task<Opened> OpenTablesAsync(Engine engine, EngineOptions options)
    {
        IGroup<Notes> notes = (await engine.OpenGroupAsync(Name, new Notes(), GroupOptions.Raft())).As<Notes>();
        return new(
            rows => Note.FillAsync(rows, (first, count) => notes.FillAsync(first, count)),
            async rows => (await notes.CountAsync()).Value == rows);
    }

    private static async Task<Opened> OpenSqlAsync(Engine engine, EngineOptions options)
    {
        IGroup<SqlNotes> notes =
            (await engine.OpenGroupAsync(Name, new SqlNotes(options), GroupOptions.Raft())).As<SqlNotes>();
        return new(
            rows => Note.FillAsync(rows, (first, count) => notes.FillAsync(first, count)),
            async rows => (await notes.CountAsync()).Value == rows);
    }

    private static async Task<Opened> OpenStoreAsync(Engine engine, EngineOptions options)
    {
        ShardedStore store = await ShardedStore.OpenAsync(engine, Name);
        return new(rows => StoreRows.FillAsync(store, rows), HasAsync, store);

        // Another replica could answer the read.
        async Task<bool> HasAsync(int rows)
        {
            while (store.GetLocalRanges().Sum(static range => range.Keys) < rows)
            {
                await Task.Delay(5);
            }

            return await store.GetAsync(StoreRows.KeyOf(rows - 1)) is not null;
        }
    }

    private static async Task<Opened> OpenDocumentAsync(Engine engine, EngineOptions options)
    {
        Document document = await engine.OpenDocumentAsync(Name, new() { Number = 7 });
        DocumentFields fields = document.Fields("notes");
        return new(FillAsync, async rows => (await fields.CountAsync()).Value == rows);

        async Task FillAsync(int rows)
        {
            foreach (Note[] chunk in Enumerable.Range(0, rows).Select(Note.Of).Chunk(200))
            {
                DocumentChange change =
                    chunk.Aggregate(new DocumentChange(), (all, it) => all.Set(fields, $"{it.Id}", it.Text));
                _ = (await document.CommitAsync(change, copies: 3)).EnsureSuccess();
            }
        }
    }

    /// <summary>A state at one replica.</summary>
    /// <param name="Has">Whether a read finds so many rows.</param>
    private sealed record Opened(Func<int, Task> Fill, Func<int, Task<bool>> Has, IAsyncDisposable? Owner = null)
        : IAsyncDisposable
    {
        public ValueTask DisposeAsync() => Owner?.DisposeAsync() ?? default;
    }

    private sealed class State(Stage stage, Open open, int rows) : IAsyncDisposable
    {
        private readonly string _path = stage.NewPath();
        private readonly EngineTrio _trio = new(stage.NewPath(), stage.Stop);
        private Opened[] _replicas = [];

        internal int Rows => rows;

        internal Side JsonWrite => Stage.Work("JSON file", rows, WriteJsonAsync);

        internal Side JsonRead => Stage.Work("JSON file", rows, async () =>
        {
            await using FileStream file = File.OpenRead($"{_path}.json");
            Stage.Require((await JsonSerializer.DeserializeAsync<Note[]>(file))!.Length == rows, "too few rows");
        });

        private Note[] Notes { get; } = Note.Many(rows);

        public async ValueTask DisposeAsync()
        {
            await Task.WhenAll(_replicas.Select(static replica => replica.DisposeAsync().AsTask()));
            await _trio.DisposeAsync();
        }

        internal async Task<State> FillAsync()
        {
            _replicas = await Task.WhenAll(
                (await _trio.OpenAsync()).Engines.Select((it, at) => open(it, _trio.Options[at])));
            await _replicas[0].Fill(rows);
            await BackUpAsync();
            await WriteJsonAsync();
            return this;
        }

        internal async Task BackUpAsync()
        {
            await using FileStream file = File.Create($"{_path}.backup");
            _ = await _trio.Engines[0].BackupAsync(file, cancellationToken: stage.Stop);
        }

        /// <summary>Restores a cluster of one replica.</summary>
        internal async Task<Throughput> RestoreAsync()
        {
            string home = stage.NewPath();
            EngineOptions options = LocalCluster.Format(home, replicas: 1)[0];
            Directory.Delete(options.Directory, recursive: true);
            (Engine? engine, Opened? state) = (null, null);
            Throughput round = await Stage.Work("", rows, async () =>
            {
                await using FileStream file = File.OpenRead($"{_path}.backup");
                _ = await Engine.RestoreAsync(file, options, cancellationToken: stage.Stop);
                engine = await Engine.OpenAsync(options, stage.Stop);
                state = await OpenAndReadAsync(engine, options);
            }).Measure();
            await state!.DisposeAsync();
            await engine!.DisposeAsync();
            Directory.Delete(home, recursive: true);
            return round;
        }

        /// <summary>Starts one of the three replicas after an orderly stop, which is not timed.</summary>
        internal async Task<Throughput> RestartAsync()
        {
            const int Last = 2;

            // Peers back off from a replica whose connections last under a second, as in a crash loop.
            await Task.Delay(TimeSpan.FromSeconds(1.1), stage.Stop);
            await _replicas[Last].DisposeAsync();
            await _trio.Engines[Last].DisposeAsync();
            return await Stage.Work("", rows, async () => _replicas[Last] =
                await OpenAndReadAsync(await _trio.ReopenAsync(Last), _trio.Options[Last])).Measure();
        }

        private async Task<Opened> OpenAndReadAsync(Engine engine, EngineOptions options)
        {
            Opened state = await open(engine, options);
            Stage.Require(await state.Has(rows), "too few rows");
            return state;
        }

        private async Task WriteJsonAsync()
        {
            await using FileStream file = File.Create($"{_path}.json");
            await JsonSerializer.SerializeAsync(file, Notes);
        }
    }
}
