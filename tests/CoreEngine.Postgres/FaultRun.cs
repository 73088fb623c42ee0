using System;
using System.Diagnostics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;

namespace CoreEngine.Postgres;

internal sealed record Plan(int Effects, int LeaderChanges, int DatabaseKills)
{
    internal bool IsValid =>
        LeaderChanges >= 1 && DatabaseKills >= 0 && Effects / 100 >= (long)LeaderChanges + DatabaseKills;

    internal int Rounds => LeaderChanges + DatabaseKills;

    /// <summary>The kills are spread evenly among the leader changes.</summary>
    internal bool KillsDatabase(int round) =>
        (long)round * DatabaseKills / Rounds != (long)(round - 1) * DatabaseKills / Rounds;
}

/// <summary>Each round emits its share of the effects, and injects one fault once their delivery has begun.</summary>
internal sealed class FaultRun(Plan plan, PostgresServer server, Replicas replicas)
{
    private int _target;
    private int _changes;
    private int _zombies;
    private int _zombiesRefused;
    private int _interrupted;

    private int Mark => replicas.Reports.Length;

    private Report Leader => replicas.Reports.Where(report => report.Word == "leader").MaxBy(report => report.Number)!;

    internal async Task<bool> RunAsync()
    {
        long started = Stopwatch.GetTimestamp();

        // No constraint, so a second application would show as a second row.
        _ = await server.ExecuteAsync(
            "CREATE TABLE effects (seq BIGSERIAL, id TEXT, key TEXT, number INT, fence BIGINT)");
        Console.WriteLine($"PostgreSQL {await server.ExecuteAsync("SHOW server_version")}, three replica processes");
        Array.ForEach(Replicas.All, replicas.Start);
        _ = await replicas.WaitAsync("a leader", 0, report => report.Word == "leader");
        for (int round = 1; round <= plan.Rounds; round++)
        {
            _target = (int)((long)plan.Effects * round / plan.Rounds);
            string fault = plan.KillsDatabase(round) ? await KillDatabaseAsync() : await ChangeLeaderAsync(_changes++);
            Console.WriteLine($"{Stopwatch.GetElapsedTime(started).TotalSeconds,6:F1} s  {_target,7} effects  {fault}");
        }

        Report drained = await replicas.WaitAsync("the backlog to drain", Mark, Is("drained"), ("status", 1));
        Console.WriteLine($"Drained after {Stopwatch.GetElapsedTime(started).TotalSeconds:F0} s.");
        return await VerifyAsync(sinkRestores: drained.Number);
    }

    private static Func<Report, bool> Is(string word) => report => report.Word == word;

    private static bool Check(string what, long actual, long least, long most)
    {
        bool isMet = actual >= least && actual <= most;
        Console.WriteLine($"{(isMet ? "ok  " : "FAIL")} {what}: {actual}{(isMet ? "" : $", not {least} to {most}")}");
        return isMet;
    }

    private async Task StartDeliveryAsync()
    {
        int mark = Mark;
        replicas.Send($"target {_target}", Replicas.All);
        _ = await replicas.WaitAsync("a delivery", mark, Is("Applied"));
        await Task.Delay(Random.Shared.Next(30));
    }

    private async Task<string> KillDatabaseAsync()
    {
        await StartDeliveryAsync();
        await server.KillAsync();
        await server.RestartAsync();
        return "SIGKILL of PostgreSQL";
    }

    private async Task<string> ChangeLeaderAsync(int count)
    {
        if (count % 5 == 0)
        {
            return await PauseBeforeTransactionAsync();
        }

        await StartDeliveryAsync();
        Report old = Leader;
        _interrupted += await CountAsync("SELECT count(*) FROM effects") < _target ? 1 : 0;
        switch (count % 5)
        {
            case 1 or 3:
                int mark = Mark;
                replicas.Kill(old.Replica);
                await WaitForSuccessorAsync(old);
                replicas.Start(old.Replica);
                replicas.Send($"target {_target}", old.Replica);
                _ = await replicas.WaitAsync("a restart", mark, Is("ready"));
                return $"SIGKILL of leader {old.Replica}";
            case 2:
                await replicas.SignalAsync(old.Replica, "STOP");
                await WaitForSuccessorAsync(old);
                _ = await replicas.TryWaitAsync(0, IsDeliveryAfter(old), TimeSpan.FromSeconds(3));
                await replicas.SignalAsync(old.Replica, "CONT");
                return $"SIGSTOP of leader {old.Replica} at a random point";
            default:
                await WaitForSuccessorAsync(old, ("transfer", old.Replica));
                return $"transfer from leader {old.Replica}";
        }
    }

    /// <summary>The leader is stopped after it has certified a batch, and submits it when a successor has delivered.
    /// </summary>
    private async Task<string> PauseBeforeTransactionAsync()
    {
        int mark = Mark;
        replicas.Send("hold", Replicas.All);
        replicas.Send($"target {_target}", Replicas.All);
        Report held = await replicas.WaitAsync("a held batch", mark, Is("held"));
        await replicas.SignalAsync(held.Replica, "STOP");
        replicas.Send("release", Replicas.All.Except([held.Replica]));
        await WaitForSuccessorAsync(held);
        _ = await replicas.WaitAsync("the successor's delivery", 0, IsDeliveryAfter(held));
        await replicas.SignalAsync(held.Replica, "CONT");
        replicas.Send("release", held.Replica);
        Report verdict = await replicas.WaitAsync(
            "the former leader's result", mark, report => report.Word == "released" && report.Replica == held.Replica);
        _interrupted++;
        _zombies++;
        _zombiesRefused += verdict.Number == (int)DeliveryStatus.Fenced ? 1 : 0;
        return $"SIGSTOP of leader {held.Replica} in term {held.Number}: {(DeliveryStatus)verdict.Number} on resuming";
    }

    private static Func<Report, bool> IsDeliveryAfter(Report old) =>
        report => report.Word == "Applied" && report.Number > old.Number;

    private async Task WaitForSuccessorAsync(Report old, (string, int)? repeat = null) => await replicas.WaitAsync(
        "another leader",
        0,
        report => report.Word == "leader" && report.Number > old.Number && report.Replica != old.Replica,
        repeat);

    private async Task<long> CountAsync(string sql) => (long)(await server.ExecuteAsync(sql))!;

    private async Task<bool> VerifyAsync(long sinkRestores)
    {
        int[] leaders = [.. replicas.Reports.Where(Is("leader")).OrderBy(item => item.Number).Select(r => r.Replica)];
        int changes = leaders.Zip(leaders.Skip(1)).Count(pair => pair.First != pair.Second);
        int count = plan.Effects;
        long numbers = await CountAsync($"SELECT count(DISTINCT number) FROM effects WHERE number < {count}");
        long reordered = await CountAsync(
            "SELECT count(*) FROM (SELECT number, lag(number) OVER (PARTITION BY key ORDER BY seq) AS previous "
            + "FROM effects) AS pairs WHERE previous >= number");
        long stale = await CountAsync(
            "SELECT count(*) FROM (SELECT fence, lag(fence) OVER (ORDER BY seq) AS previous FROM effects) AS pairs "
            + "WHERE previous > fence");
        long keys = await CountAsync("SELECT count(DISTINCT key) FROM effects");
        long rows = await CountAsync("SELECT count(*) FROM coreengine_outbox_keys");
        Console.WriteLine($"{_interrupted} of {plan.LeaderChanges} forced leader changes began with effects pending.");
        bool[] checks =
        [
            Check("rows", await CountAsync("SELECT count(*) FROM effects"), count, count),
            Check("distinct effects", numbers, count, count),
            Check("distinct IDs", await CountAsync("SELECT count(DISTINCT id) FROM effects"), count, count),
            Check("out of order within a key", reordered, 0, 0),
            Check("applied under a stale fencing token", stale, 0, 0),
            Check("leader changes", changes, plan.LeaderChanges, int.MaxValue),
            Check($"of {_zombies} paused former leaders, refused", _zombiesRefused, _zombies, _zombies),
            Check($"rollbacks of acknowledged effects in {plan.DatabaseKills} kills", sinkRestores, 0, 0),
            Check($"deduplication rows for {keys} keys", rows, 0, 1024),
        ];
        return !checks.Contains(false);
    }
}
