using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Net.Http.Json;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Tests;
using CoreEngine.Members.Changes;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Storage;
using CoreEngine.Simulation.Engines;
using CoreEngine.Yjs;
using Microsoft.AspNetCore.Builder;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Web applications in this process, which take commands through their admin endpoint.</summary>
internal sealed partial class HostedDeployment : IDeployment
{
    private const string Token = "0123456789abcdef";
    private const uint TenantId = 77;

    private readonly ConcurrentDictionary<int, Machine> _running = new();
    private readonly ConcurrentDictionary<int, IGroup<Numbers>> _tenants = new();
    private readonly OutsideParts _outside = new();
    private readonly TablesPart _tables = new();
    private readonly RemotePart? _remote;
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
                    app.MapYjs("/yjs/{room}").AllowAnonymous();
                }
            },
        };
        Hosts.Settings["FormatIfEmpty"] = Hosts.Settings["ProposalTimeout"] = null;
        File.WriteAllText(Hosts.Settings["AdminTokenFile"] = Path.Combine(Hosts.Root, "token"), Token);
        if (Ambient.IsSimulated)
        {
            // No load makes a simulation late, so it can have the defaults.
            Hosts.Settings["CloseTimeout"] = Hosts.Settings["DiskStall"] = null;
        }

        _remote = parts.HasFlag(Parts.Remote) ? new(Hosts) : null;
    }

    public Parts Parts { get; }

    public Parts Closed { get; private set; }

    public int RunningJobs => Volatile.Read(ref _jobs);

    public IEnumerable<string> Log => Hosts.Log;

    internal HostCluster Hosts { get; }

    /// <summary>When the first replica began to close the tenant.</summary>
    internal DateTimeOffset ClosedAt { get; private set; }

    /// <summary>The last write before a restore or a forced recovery, which empty the hybrid cache.</summary>
    internal int LastUncached { get; set; }

    /// <summary>The tenant is the only group, and has not formed on any running replica.</summary>
    internal bool IsUnformed =>
        Parts == Parts.Tenant && !_running.Keys.Any(id => Get<Engine>(id).Host.Roster.HasGroups);

    /// <summary>Adds registrations to the hosts that start from now on.</summary>
    internal Action<CoreEngineBuilder>? Extend { get; set; }

    public async ValueTask DisposeAsync()
    {
        await (_remote?.DisposeAsync() ?? default);
        await Hosts.DisposeAsync();
    }

    public string DirectoryOf(int id) => Hosts.DirectoryOf(id);

    public async Task StartAsync(Machine machine)
    {
        _ = Ambient.IsSimulated ? VirtualEnvironment.Current.VolumeAt(DirectoryOf(machine.Id)) : null;
        try
        {
            await Task.Run(() => Hosts.StartWithAsync(machine.Id, Hosts.Peers is null ? [] : SettingsOf(machine)));
        }
        catch (EngineOpenException)
        {
            await Hosts.DiscardAsync(machine.Id);
            throw;
        }

        _running[machine.Id] = machine;
        await UpdateTenantAsync(machine.Id);
    }

    public Task EndAsync(int id, Ending ending)
    {
        _ = _running.TryRemove(id, out Machine? machine);
        _ = _tenants.TryRemove(id, out _);
        IPEndPoint address = Hosts.Peers is null ? (IPEndPoint)Hosts.PeerOf(id).EndPoint : machine!.Listen;
        return !Ambient.IsSimulated || ending == Ending.Stop
            ? Hosts.StopAsync(id)
            : VirtualEnvironment.Current.CrashAsync(
                DirectoryOf(id), address, ending == Ending.PowerCut, () => Hosts.StopAsync(id));
    }

    public async Task<Health> CheckAsync(int id)
    {
        HealthReport report = await Get<HealthCheckService>(id).CheckHealthAsync(it => it.Tags.Contains("ready"));
        return new(report.Status, string.Join("; ", report.Entries.Values.Select(static it => it.Description)));
    }

    public Task<bool> CoordinatesAsync(int id) => Task.FromResult(Get<Engine>(id).PendingReplicaChange is not null);

    public async Task<(bool IsDone, string Reply)> AdminAsync(int id, params string[] words)
    {
        using HttpClient http = Hosts.CreateClient(id);
        http.DefaultRequestHeaders.Authorization = new("Bearer", Token);
        using HttpResponseMessage response = await http.PostAsJsonAsync($"/coreengine/admin/{words[0]}", words[1..]);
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
                return (await Hosts.Group<Numbers>(id).AddAsync(number, token)).Status == CommandStatus.Applied;
            case Parts.Tenant:
                return (await _tenants[id].AddAsync(number, token)).Status == CommandStatus.Applied;
            case Parts.Locks:
                return await _outside.LockAsync(Get<LockProvider>(id), token);
            case Parts.Outbox:
                var emitted = await Hosts.Group<OutsideParts.Emitter>(id).AddAsync(number, token);
                return emitted.Status == CommandStatus.Applied;
            case Parts.Sqlite:
                return (await Hosts.Group<Rows>(id).AddAsync(number, token)).Status == CommandStatus.Applied;
            case Parts.Store:
                return (await Get<ShardedStore>(id).PutAsync(KeyOf(number), new byte[100], token)).IsCommitted;
            case Parts.Cache:
                await Get<IDistributedCache>(id).SetAsync($"{number}", [1], token);
                return true;
            case Parts.Farm:
                return await FarmPart.WriteAsync(Hosts[id], number, token);
            case Parts.Tables:
                return await _tables.WriteAsync(Hosts.Group<Vouchers>(id), number, token);
            case Parts.Remote:
                return await _remote!.WriteAsync(number, token);
            case Parts.Rooms:
                await Get<Engine>(id).ApplyYjsUpdateAsync(RoomOf(number), InsertionOf(number), null, token);
                return true;
            case Parts.Catalog:
                return await CatalogPart.WriteAsync(Get<Engine>(id).Documents, number, token);
            default:
                DocumentSet set = await SetOfAsync(id, part, token);
                int? copies = part == Parts.Document ? null : 1;
                return (await set.AddAsync($"{number}", copies, token)).Outcome == Outcome.Acknowledged;
        }
    }

    public async Task<IEnumerable<int>> ReadAsync(int id, Parts part, int[] numbers, CancellationToken token)
    {
        switch (part)
        {
            case Parts.Group:
                return Granted(await Hosts.Group<Numbers>(id).QueryAsync(it => it.State.ToArray(), default, token));
            case Parts.Tenant:
                return Granted(await _tenants[id].QueryAsync(it => it.State.ToArray(), default, token));
            case Parts.Locks or Parts.Outbox:
                return _outside.Read(part, numbers);
            case Parts.Sqlite:
                return Granted(await Hosts.Group<Rows>(id).QueryAsync(it => it.ReadAll(), default, token));
            case Parts.Store:
                return await FindAsync(numbers, it => Get<ShardedStore>(id).GetAsync(KeyOf(it), token).AsTask());
            case Parts.Cache:
                return await FindAsync(numbers, it => Get<IDistributedCache>(id).GetAsync($"{it}", token));
            case Parts.Farm:
                return await FindAsync(
                    numbers, async it => await FarmPart.HasAsync(Hosts[id], it, it > LastUncached, token) ? [] : null);
            case Parts.Tables:
                return await _tables.ReadAsync(Hosts.Group<Vouchers>(id), token);
            case Parts.Remote:
                return await _remote!.ReadAsync(Hosts.Group<Marks>(id), token);
            case Parts.Rooms:
                return await ReadRoomsAsync(id, numbers, token);
            case Parts.Catalog:
                return await CatalogPart.ReadAsync(Get<Engine>(id).Documents, numbers, token);
            default:
                var read = await (await SetOfAsync(id, part, token)).ReadAsync(default, token);
                return read.IsGranted ? read.Value!.Select(int.Parse) : throw new IOException($"{read.Refusal}");
        }
    }

    private async Task<IEnumerable<int>> ReadRoomsAsync(int id, int[] numbers, CancellationToken token)
    {
        byte[]?[] rooms = await Task.WhenAll(
            numbers.Select(RoomOf).Distinct().Select(room => Get<Engine>(id).ReadYjsRoomAsync(room, token)));
        string text = string.Concat(rooms.Select(static it => Encoding.ASCII.GetString(it ?? [])));
        return numbers.Where(it => text.Contains($"<{it}>", StringComparison.Ordinal));
    }

    internal T Get<T>(int id)
        where T : notnull => Hosts[id].GetRequiredService<T>();

    internal IEnumerable<string> DescribeGroups() =>
        from id in _running.Keys.Order()
        from it in GroupSteps.GroupsOf(Get<Engine>(id).Host)
        let members = it.Runtime.Configuration.Members.ToArray()
            .Select(static row => $"{row.Replica} {row.Kind} {row.Incarnation & 0xffff:x4}")
        select $"replica {id}, '{it.Name}': leader {it.Status.Leader}, committed {it.Frontiers.Committed}, "
            + $"members of {it.Members.Epoch}: {string.Join(", ", members)}";

    /// <summary>The setting with which a running replica was started.</summary>
    internal int ReplicasOf(int id) => _running[id].Replicas;

    /// <summary>Opens or closes the tenant on every replica, also on those that start later.</summary>
    internal async Task SetTenantAsync(bool isOpen)
    {
        Closed = isOpen ? 0 : Parts.Tenant;
        ClosedAt = isOpen ? ClosedAt : Ambient.UtcNow;
        foreach (int id in _running.Keys.Order())
        {
            await UpdateTenantAsync(id);
        }
    }

    private static Dictionary<string, string?> SettingsOf(Machine machine)
    {
        Dictionary<string, string?> settings = new()
        {
            ["Listen"] = $"{machine.Listen}",
            ["Zone"] = machine.Zone,
            ["GridFailures"] = machine.GridFailures is { } failures ? $"{failures}" : null,
            ["RestoreFrom"] = machine.RestoreFrom,
        };
        if (!machine.IsListed)
        {
            (settings["Replicas"], settings["Address"]) = ($"{machine.Replicas}", machine.Address);
            return settings;
        }

        (settings["FormatIfEmpty"], settings["Join"]) = ("true", $"{machine.HasNewDisk}");
        for (int id = 1; id <= machine.Replicas; id++)
        {
            settings[$"Peers:{id}"] = machine.Address.Replace("{id}", $"{id}", StringComparison.Ordinal);
        }

        return settings;
    }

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

    private async Task UpdateTenantAsync(int id)
    {
        if (Closed == Parts.Tenant && _tenants.TryRemove(id, out _))
        {
            await Get<Engine>(id).CloseGroupAsync(TenantId);
        }
        else if (Closed == 0 && Parts.HasFlag(Parts.Tenant) && _tenants.TryAdd(id, null!))
        {
            GroupOptions options = GroupOptions.Raft() with { Group = TenantId };
            _tenants[id] = (await Get<Engine>(id).OpenGroupAsync("tenant", new Numbers(), options)).As<Numbers>();
        }
    }

    private async Task<DocumentSet> SetOfAsync(int id, Parts part, CancellationToken token) => part == Parts.Document
        ? (await Get<HostedDocument>(id).GetAsync(token)).Set("numbers")
        : (await Get<Engine>(id).Documents.OpenAsync("named", token)).Set("numbers");

    private void Add(CoreEngineBuilder engine)
    {
        Extend?.Invoke(engine);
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
                Parts.Locks => engine.AddLocks(),
                Parts.Outbox => engine.AddOutbox<OutsideParts.Emitter>("outbox", _ => _outside),
                Parts.Job => engine.AddLeaderService<Job>(),
                Parts.Tables => engine.AddGroup<Vouchers>("vouchers"),
                Parts.Remote => _remote!.Add(engine),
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

    [Replicated(Deterministic = true)]
    internal sealed partial class Numbers
    {
        public List<int> State { get; } = [];

        [Command]
        public int Add(int number)
        {
            State.Add(number);
            return State.Count;
        }
    }

    [Replicated]
    internal sealed partial class Rows(EngineOptions options)
        : ReplicatedDatabase(() => new SqliteConnection($"Data Source={options.Directory}/rows.db;Pooling=False"))
    {
        /// <summary>Makes every command fail as on a full volume.</summary>
        internal bool IsFull { get; set; }

        protected override string Schema => "CREATE TABLE numbers (number INTEGER)";

        internal int[] ReadAll() => [.. Query("SELECT number FROM numbers", static row => row.GetInt32(0))];

        [Command]
        public int Add(int number) => IsFull
            ? throw new SqliteException("SQLite Error 13: 'database or disk is full'.", 13)
            : Execute("INSERT INTO numbers VALUES ($1)", number);
    }
}
