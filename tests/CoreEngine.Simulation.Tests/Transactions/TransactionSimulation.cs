using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Tests.Restores;
using CoreEngine.Typed.Rows;
using static CoreEngine.Simulation.Tests.Restores.Site;

namespace CoreEngine.Simulation.Tests.Transactions;

/// <summary>Takes a transactional class through faults, transfers and releases, on real engines.</summary>
internal sealed partial class TransactionSimulation(Site site)
{
    private const long PhaseLength = 10 * Second;
    private const int Attempts = 6;

    private static readonly SessionOptions Sessions = new() { KeepAlive = false, Timeout = TimeSpan.FromSeconds(2) };

    private readonly Prng _random = site.Random;
    private readonly BooksMonitor _monitor = new();
    private readonly HashSet<Group> _followed = [];
    private int _oldestRelease;
    private int _running;
    private long _lastId;

    internal static Task<SiteResult> RunAsync(ulong seed) =>
        Site.RunAsync(seed, static site => new TransactionSimulation(site).PlayAsync());

    [GeneratedRegex(@"""Id"":(\d+)", RegexOptions.IgnoreCase)]
    private static partial Regex IdOfOrder();

    /// <summary>No client gets the reply of a process that has been killed.</summary>
    private static async Task<T?> ReplyAsync<T>(EngineServer server, Func<IGroup<Books>, ValueTask<T>> call)
        where T : struct
    {
        if (server.Journal is not { } group)
        {
            return null;
        }

        Task<T> reply = call(group.As<Books>()).AsTask();
        _ = await Task.WhenAny(reply);
        return server.Journal == group ? await reply : null;
    }

    private async Task PlayAsync()
    {
        uint[] ids = _random.Pick<uint[]>([[1], [1, 2, 3], [1, 2, 3], [1, 2, 3], [1, 2, 3], [1, 2, 3, 4, 5]]);
        site.HasDocument = false;
        site.Environment.Network.BytesPerSecond = 25_000_000;
        site.Servers.AddRange(ids.Select(id => new EngineServer(site, id)
        {
            Configured = ids,
            CreateMachine = () => new Books(_oldestRelease + _random.Below(Books.RaisingRelease)),
        }));
        site.Servers.ForEach(static server => server.Format());
        site.Heal();
        await RunPhaseAsync();
        _oldestRelease = Books.RaisingRelease;
        site.Spawn(RollOutAsync);
        await RunPhaseAsync();
        await SettleAsync();
    }

    private async Task RunPhaseAsync()
    {
        for (long end = site.Now + PhaseLength; site.Now < end; await site.TickAsync())
        {
            site.DrawFault(ticks: 25);
            site.Servers.FindAll(static it => it.Journal is not null).ForEach(DrawWork);
        }
    }

    private async Task RollOutAsync()
    {
        foreach (EngineServer server in site.Servers)
        {
            await server.KillAsync();
            server.Heal();
            await Ambient.Delay(500);
        }
    }

    private void DrawWork(EngineServer server)
    {
        Group group = server.Journal!;
        if (_followed.Add(group))
        {
            site.Spawn(() => FollowAsync(server, group));
        }

        // A burst shares a job, and some of it runs ahead of the commit.
        for (int left = _random.Chance(1, 8) ? 6 : _random.Below(2); left > 0; left--)
        {
            Start(_random.Below(100) switch
            {
                < 35 => () => CallAsync(server, static (books, order) => books.RunAsync(order)),
                < 60 => () => CallWithKeyAsync(server),
                < 70 => () => CallAsync(server, CallWithUsedKeyAsync),
                < 75 => () => CallInSessionAsync(server, group),
                < 97 => () => ReadAsync(server),
                < 98 => () => AuditAsync(server, Read.Local),
                _ => () => TransferAsync(server),
            });
        }
    }

    private void Start(Func<Task> work) => site.Spawn(async () =>
    {
        _running++;
        await work();
        _running--;
    });

    private BooksMonitor.Call DrawCall()
    {
        Act act = _random.Below(100) switch
        {
            < 75 => Act.Write,
            < 85 => Act.Delete,
            < 95 => Act.Scan,
            < 98 => Act.Exhaust,
            _ => _random.Pick([Act.Import, Act.Replace]),
        };
        int rows = act is Act.Import or Act.Replace ? (int)_random.Between(20, 45) : 0;
        if (rows > 0 && _random.Chance(1, 2))
        {
            Start(InterruptPartsAsync);
        }

        return _monitor.Begin(new(++_lastId, act, DrawKey(), rows, Fails: _random.Chance(1, 5)));
    }

    private string DrawKey() => $"cell {_random.Below(4)}";

    private async Task CallAsync(EngineServer server, Func<IGroup<Books>, Order, ValueTask<CommandResult<Line>>> send)
    {
        BooksMonitor.Call call = DrawCall();
        End(call, await ReplyAsync(server, books => send(books, call.Order)));
    }

    /// <summary>The leader cannot foresee whether the key has expired when the entry applies.</summary>
    private ValueTask<CommandResult<Line>> CallWithUsedKeyAsync(IGroup<Books> books, Order order) =>
        books.RunAsync(order, new IdempotencyKey(2, (ulong)_random.Below(8), TimeSpan.FromSeconds(1)));

    private Task CallWithKeyAsync(EngineServer first)
    {
        BooksMonitor.Call call = DrawCall();
        var key = new IdempotencyKey(1, (ulong)call.Order.Id, TimeSpan.FromMinutes(10));
        return Task.WhenAll(RetryAsync(first), _random.Chance(1, 3) ? RetryAsync(first) : Task.CompletedTask);

        async Task RetryAsync(EngineServer server)
        {
            for (int attempt = 0; attempt < Attempts && (call.Result is null || _random.Chance(1, 4)); attempt++)
            {
                CommandResult<Line>? result = await ReplyAsync(server, books => books.RunAsync(call.Order, key));
                Require(result?.Receipt.Refusal.Code != RefusalCode.RepeatDiffers, $"retry: {result}");
                _ = call.MayApply && result?.Status == CommandStatus.Applied && site.Reached.Add("retry");
                End(call, result);
                await Ambient.Delay(_random.Below(200));
                server = _random.Pick(site.Servers);
            }
        }
    }

    /// <summary>The session is left to expire, and some of its calls come about then.</summary>
    private async Task CallInSessionAsync(EngineServer server, Group group)
    {
        Task<Session> opening = group.OpenSessionAsync(Sessions).AsTask();
        _ = await Task.WhenAny(opening);
        for (int round = 0; round < 2 && server.Journal == group && await opening is { IsOpen: true } session; round++)
        {
            _ = site.Reached.Add("session");
            await Task.WhenAll(Enumerable.Range(0, 3).Select(
                _ => CallAsync(server, (books, order) => books.RunAsync(order, session))));
            await Ambient.Delay(_random.Pick([0, (int)_random.Between(1900, 2200)]));
        }
    }

    private void End(BooksMonitor.Call call, CommandResult<Line>? result)
    {
        _monitor.End(call, result);
        _ = site.Reached.Add($"{result?.Status ?? CommandStatus.Unknown} {call.Order.Act}");
    }

    private async Task ReadAsync(EngineServer server)
    {
        (string key, long began) = (DrawKey(), _monitor.Tick());
        if (await ReplyAsync(server, books => books.WriterOfAsync(key)) is { IsGranted: true } read)
        {
            _monitor.Read(key, read.Value, began);
        }
    }

    private async Task<bool> AuditAsync(EngineServer server, Read level)
    {
        if (await ReplyAsync(server, books => books.ExportAsync(level)) is not { IsGranted: true } read)
        {
            return false;
        }

        _monitor.Audit(server.Id, read.Value!);
        return true;
    }

    private async Task TransferAsync(EngineServer server)
    {
        (uint target, uint leader) = (_random.Pick(site.Servers).Id, server.Journal!.Status.Leader);
        _ = await ReplyAsync(server, _ => server.Journal.TransferLeadershipAsync(target, TimeSpan.FromSeconds(1)));
        _ = leader != target && server.Journal?.Status.Leader == target && site.Reached.Add("transfer");
    }

    /// <summary>Cuts off a replica that has applied only some parts of a transaction, and restarts it from a snapshot
    /// of that state.</summary>
    private async Task InterruptPartsAsync()
    {
        for (int waited = 0; waited < 100; waited++)
        {
            await Ambient.Delay(1);
            if (site.Servers.FindAll(HasParts) is [_, ..] servers && _random.Pick(servers) is var server)
            {
                site.Isolate(server.Id);
                SnapshotResult? snapshot = await ReplyAsync(server, _ => server.Journal!.SnapshotAsync());
                _ = snapshot is { IsTaken: true } && HasParts(server) && site.Reached.Add("snapshot between parts");
                await server.KillAsync();
                site.Heal();
                return;
            }
        }

        static bool HasParts(EngineServer it) => it.Journal?.Runtime.Sessions.Rows is RowMachine { HasParts: true };
    }

    private async Task FollowAsync(EngineServer server, Group group)
    {
        List<long> shown = _monitor.BeginFeed();
        try
        {
            await foreach (FeedItem item in group.ReadFeedAsync())
            {
                if (item.Snapshot is not null)
                {
                    shown = _monitor.BeginFeed();
                    continue;
                }

                string command = Encoding.UTF8.GetString(item.Command.Span);
                shown.Add(long.Parse(IdOfOrder().Match(command).Groups[1].Value, null));
                _ = site.Reached.Add("feed");
            }
        }
        catch (Exception error) when (error is FeedException or ObjectDisposedException)
        {
            site.Say(server.Id, $"its feed has ended: {error.Message}");
        }
    }

    private async Task SettleAsync()
    {
        await UntilAsync("a call does not end", () => Task.FromResult(_running == 0));
        foreach (EngineServer server in site.Servers)
        {
            await UntilAsync($"replica {server.Id} takes no command", async () =>
            {
                BooksMonitor.Call call = _monitor.Begin(new(++_lastId, Act.Write, DrawKey(), 0, Fails: false));
                End(call, await ReplyAsync(server, books => books.RunAsync(call.Order)));
                return call.Result is not null;
            });
        }

        await UntilAsync("the version does not rise", async () =>
            await AuditAsync(site.Servers[0], default) && _monitor.Journal.Any(static it => it.Order.Id < 0));
        foreach (EngineServer server in site.Servers)
        {
            await UntilAsync($"replica {server.Id} does not serve", () => AuditAsync(server, default));
            await UntilAsync($"replica {server.Id} is unwell", () => Task.FromResult(server.Journal?.Problems is []));
        }

        _monitor.Conclude();
    }

    private async Task UntilAsync(string violation, Func<Task<bool>> isDone)
    {
        for (long end = site.Now + (60 * Second); !await isDone(); await site.RunForAsync(Second / 10))
        {
            Require(site.Now < end, $"progress: {violation}");
            site.Heal();
        }
    }
}
