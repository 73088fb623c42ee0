using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Net.Http.Json;
using System.Text;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Tests;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Storage;
using CoreEngine.Yjs;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Web applications in this process, which take commands through their admin endpoint.</summary>
internal sealed class HostedDeployment : IDeployment
{
    private const string Token = "0123456789abcdef";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private int _jobs;

    internal HostedDeployment(Parts parts, bool isHotStuff = false)
    {
        Parts = parts;
        Hosts = new HostCluster(4, Add)
        {
            Peers = isHotStuff ? null : [],
            NamesReplicas = true,
            Map = app =>
            {
                app.MapCoreEngineAdmin();
                if (parts.HasFlag(Parts.Rooms))
                {
                    app.MapYjs("/yjs/{room}");
                }
            },
        };
        Hosts.Settings["FormatIfEmpty"] = Hosts.Settings["ProposalTimeout"] = null;
        File.WriteAllText(Hosts.Settings["AdminTokenFile"] = Path.Combine(Hosts.Root, "token"), Token);
        _http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
    }

    public Parts Parts { get; }

    public int RunningJobs => Volatile.Read(ref _jobs);

    public IEnumerable<string> Log => Hosts.Log;

    internal HostCluster Hosts { get; }

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        return Hosts.DisposeAsync();
    }

    public string DirectoryOf(int id) => Hosts.DirectoryOf(id);

    public Task StartAsync(Machine machine) => Task.Run(() => Hosts.Peers is null
        ? Hosts.StartAsync(machine.Id)
        : Hosts.StartWithAsync(machine.Id, new()
        {
            ["Replicas"] = $"{machine.Replicas}",
            ["Address"] = machine.Address,
            ["Listen"] = $"{machine.Listen}",
            ["Zone"] = machine.Zone,
            ["GridFailures"] = machine.GridFailures is { } failures ? $"{failures}" : null,
            ["RestoreFrom"] = machine.RestoreFrom,
        }));

    public Task KillAsync(int id) => Hosts.StopAsync(id);

    public async Task<Health> CheckAsync(int id)
    {
        HealthReportEntry entry = await Hosts.CheckAsync(id, "ready");
        return new(entry.Status, entry.Description ?? "");
    }

    public Task<bool> CoordinatesAsync(int id) => Task.FromResult(Get<Engine>(id).PendingReplicaChange is not null);

    public async Task<(bool IsDone, string Reply)> AdminAsync(int id, params string[] words)
    {
        using HttpResponseMessage response =
            await _http.PostAsJsonAsync(new Uri(Hosts.UrlOf(id), $"/coreengine/admin/{words[0]}"), words[1..]);
        string last = (await response.Content.ReadAsStringAsync()).TrimEnd().Split('\n')[^1];
        return (last.StartsWith("{\"result\"", StringComparison.Ordinal), last);
    }

    public async Task BackUpAsync(int id, string file)
    {
        await using FileStream stream = File.Create(file);
        _ = await Get<Engine>(id).BackupAsync(stream);
    }

    public async Task<bool> WriteAsync(int id, Parts part, int number, CancellationToken token)
    {
        switch (part)
        {
            case Parts.Group:
                return (await Hosts.Group<Numbers>(id).ProposeAsync(number, token)).Status == CommandStatus.Applied;
            case Parts.Sqlite:
                return (await Hosts.Group<Rows>(id).ProposeAsync(number, token)).Status == CommandStatus.Applied;
            case Parts.Store:
                return (await Get<ShardedStore>(id).PutAsync(KeyOf(number), new byte[100], token)).IsCommitted;
            case Parts.Cache:
                await Get<IDistributedCache>(id).SetAsync($"{number}", [1], token);
                return true;
            case Parts.Farm:
                return await FarmPart.WriteAsync(Hosts[id], number, token);
            case Parts.Rooms:
                await Get<Engine>(id).ApplyYjsUpdateAsync(RoomOf(number), InsertionOf(number), null, token);
                return true;
            default:
                DocumentSet set = await SetOfAsync(id, part, token);
                int copies = part == Parts.Document ? int.Min(2, Get<Engine>(id).Members.Count) : 1;
                return (await set.AddAsync($"{number}", copies, token)).Outcome == Outcome.Acknowledged;
        }
    }

    public async Task<IEnumerable<int>> ReadAsync(int id, Parts part, int[] numbers, CancellationToken token)
    {
        switch (part)
        {
            case Parts.Group:
                return Granted(await Hosts.Group<Numbers>(id).QueryAsync(it => it.State.ToArray(), default, token));
            case Parts.Sqlite:
                return Granted(await Hosts.Group<Rows>(id).QueryAsync(it => it.ReadAll(), default, token));
            case Parts.Store:
                return await FindAsync(numbers, it => Get<ShardedStore>(id).GetAsync(KeyOf(it), token).AsTask());
            case Parts.Cache:
                return await FindAsync(numbers, it => Get<IDistributedCache>(id).GetAsync($"{it}", token));
            case Parts.Farm:
                return await FindAsync(numbers, async it => await FarmPart.HasAsync(Hosts[id], it, token) ? [] : null);
            case Parts.Rooms:
                byte[]?[] rooms = await Task.WhenAll(
                    numbers.Select(RoomOf).Distinct().Select(room => Get<Engine>(id).ReadYjsRoomAsync(room, token)));
                string text = string.Concat(rooms.Select(static it => Encoding.ASCII.GetString(it ?? [])));
                return numbers.Where(it => text.Contains($"<{it}>", StringComparison.Ordinal));
            default:
                var read = await (await SetOfAsync(id, part, token)).ReadAsync(default, token);
                return read.IsGranted ? read.Value!.Select(int.Parse) : throw new IOException($"{read.Refusal}");
        }
    }

    internal T Get<T>(int id)
        where T : notnull => Hosts[id].GetRequiredService<T>();

    private static int[] Granted(QueryResult<int[]> result) =>
        result.Point.IsGranted ? result.Value! : throw new IOException($"{result.Point.Refusal}");

    private static async Task<IEnumerable<int>> FindAsync(int[] numbers, Func<int, Task<byte[]?>> get)
    {
        List<byte[]?> values = [];
        foreach (int[] chunk in numbers.Chunk(64))
        {
            values.AddRange(await Task.WhenAll(chunk.Select(get)));
        }

        return numbers.Where((_, index) => values[index] is not null);
    }

    private static string KeyOf(int number) => $"{number % 10}/{number}";

    private static string RoomOf(int number) => $"room-{number / 200}";

    /// <summary>A Yjs update with one item of a new client, in the root type "t", and no deletions.</summary>
    private static byte[] InsertionOf(int client)
    {
        using var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        Array.ForEach([1, 1, client, 0, 4, 1], writer.Write7BitEncodedInt);
        writer.Write("t");
        writer.Write($"<{client}>");
        return [.. stream.ToArray(), 0];
    }

    private async Task<DocumentSet> SetOfAsync(int id, Parts part, CancellationToken token) => part == Parts.Document
        ? (await Get<HostedDocument>(id).GetAsync(token)).Set("numbers")
        : (await Get<Engine>(id).Documents.OpenAsync("named", token)).Set("numbers");

    private void Add(CoreEngineBuilder engine)
    {
        engine.Services.AddSingleton(new JobCount(change => Interlocked.Add(ref _jobs, change)));
        foreach (Parts part in Enum.GetValues<Parts>().Where(it => Parts.HasFlag(it)))
        {
            _ = part switch
            {
                Parts.Group => engine.AddGroup<Numbers>("numbers"),
                Parts.Sqlite => engine.AddGroup<Rows>("rows"),
                Parts.Store => engine.AddShardedStore(
                    options: new() { InitialRanges = [new(new("", "5")), new(new KeyRange("5", null))] }),
                Parts.Cache => engine.AddDistributedCache(),
                Parts.Document => engine.AddDocument("document"),
                Parts.Farm => FarmPart.Add(engine),
                Parts.Job => engine.AddLeaderService<Job>(),
                _ => engine,
            };
        }
    }

    private sealed record JobCount(Action<int> Add);

    private sealed class Job(JobCount count) : ILeaderService
    {
        public async Task RunAsync(Leadership leadership, CancellationToken cancellationToken)
        {
            count.Add(1);
            await Task.Delay(-1, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            count.Add(-1);
        }
    }

    private sealed class Numbers() : StateMachine<List<int>, int, int>([], NumbersJson.Default)
    {
        protected override int Apply(int command, CommandContext context)
        {
            State.Add(command);
            return State.Count;
        }
    }

    private sealed class Rows(EngineOptions options) : SqliteStateMachine<int, int>(
        () => new SqliteConnection($"Data Source={options.Directory}/rows.db;Pooling=False"), NumbersJson.Default)
    {
        protected override string Schema => "CREATE TABLE numbers (number INTEGER)";

        internal int[] ReadAll() => [.. Query("SELECT number FROM numbers", static row => row.GetInt32(0))];

        protected override int Apply(int command, CommandContext context) =>
            Execute("INSERT INTO numbers VALUES ($1)", command);
    }
}

[JsonSerializable(typeof(List<int>))]
internal sealed partial class NumbersJson : JsonSerializerContext;
