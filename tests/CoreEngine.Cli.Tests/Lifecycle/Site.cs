using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>The machines, disks and links of a deployment under writes, and the checks that hold after every step.
/// </summary>
internal sealed class Site : IAsyncDisposable
{
    internal const int MachinesMax = 5;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(45);

    /// <summary>An operator acts on advice only once it has stood for this long.</summary>
    private static readonly TimeSpan Hesitation = TimeSpan.FromSeconds(2);

    /// <summary>How long a change may take to reach the other replicas while all are ready.</summary>
    private static readonly TimeSpan Lag = TimeSpan.FromSeconds(2);

    /// <summary>A replica that is ready must not refuse changes for this long.</summary>
    private static readonly TimeSpan StallMax = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<int, bool> _running = new();
    private readonly ConcurrentQueue<string> _story = new();

    /// <summary>Each time that a disk entered a network partition. The partition is null while it is down.</summary>
    private readonly ConcurrentQueue<(int Id, int Disk, DateTimeOffset At, int? Partition)> _places = new();

    /// <summary>By replica, when it was last seen to be unready.</summary>
    private readonly ConcurrentDictionary<int, DateTimeOffset> _unready = new();
    private readonly DateTimeOffset _began = Ambient.UtcNow;
    private int _lastDisk = MachinesMax;

    /// <summary>When a command last succeeded. It may take longer than a check waits.</summary>
    private DateTimeOffset _doneAt;

    internal Site(IDeployment deployment)
    {
        Deployment = deployment;
        Clients = new Clients(deployment) { Stalled = CheckStallAsync };
    }

    internal IDeployment Deployment { get; }

    internal Clients Clients { get; }

    internal Links Links { get; } = new();

    /// <summary>What has gone wrong beside the operator's steps. Null unless the site is simulated.</summary>
    internal Troubles? Troubles { get; set; }

    /// <summary>The file that the cluster was last restored from.</summary>
    internal string? Backup { get; set; }

    /// <summary>The findings that lose nothing, and so do not end the run.</summary>
    internal List<string> Findings { get; } = [];

    /// <summary>Between two writes of one client. There is one for each part at each replica.</summary>
    internal TimeSpan WritePause { get; set; } = TimeSpan.FromMilliseconds(250);

    /// <summary>Replicas that start get no clients.</summary>
    internal bool IsIdle { get; set; }

    internal Func<Ending> ChooseEnding { get; set; } = static () => Ending.Kill;

    /// <summary>By replica ID, a number for the disk that is mounted.</summary>
    internal int[] Disks { get; } = [.. Enumerable.Range(0, MachinesMax + 1)];

    internal int Replicas { get; set; } = 3;

    internal Func<Machine, Machine> Configure { get; set; } = static machine => machine;

    internal int[] Running => [.. _running.Keys.Order()];

    internal int[] Wanted => [.. Enumerable.Range(1, Replicas)];

    public async ValueTask DisposeAsync()
    {
        await KillAsync(Running);
        await Deployment.DisposeAsync();
        Links.Dispose();
    }

    internal void Say(string line) => _story.Enqueue($"{(Ambient.UtcNow - _began).TotalSeconds:F1} {line}");

    internal void Require(bool holds, string? failure)
    {
        if (!holds)
        {
            Assert.Fail(FindingOf(failure!));
        }
    }

    /// <summary>A replica that refuses to start while no member answers is started again, as an orchestrator does.
    /// </summary>
    internal Task StartAsync(params int[] ids) => Task.WhenAll(ids.Select(id => UntilAsync(async () =>
        await Record.ExceptionAsync(() => StartOnceAsync(id)) is not { } error ? null
        : error is EngineOpenException && error.Message.Contains("Start the members", StringComparison.Ordinal)
            ? error.Message
        : throw error)));

    internal async Task StartOnceAsync(int id)
    {
        Say($"start {id} of {Replicas}");
        var machine = new Machine(id, Replicas, Links.AddressPattern, Links.ListenOf(id));
        await Deployment.StartAsync(Configure(machine with { HasNewDisk = Disks[id] != id }));
        _running[id] = true;
        _places.Enqueue((id, Disks[id], Ambient.UtcNow, 0));
        if (!IsIdle)
        {
            StartClients(id);
        }
    }

    internal void StartClients(int id) => Clients.Start(id, Disks[id], WritePause);

    internal Task KillAsync(params int[] ids) => Task.WhenAll(ids.Intersect(Running).Select(async id =>
    {
        Ending ending = ChooseEnding();
        Say($"{ending} {id}");
        _ = _running.TryRemove(id, out _);
        _places.Enqueue((id, Disks[id], Ambient.UtcNow, null));
        await Clients.StopAsync(id);
        await Deployment.EndAsync(id, ending);
    }));

    internal void SetPartition(int id, int partition)
    {
        Links.MachineOf(id).Partition = partition;
        _places.Enqueue((id, Disks[id], Ambient.UtcNow, partition));
    }

    /// <summary>The writes that a replica's backup of that time must have: the others could not have reached it.
    /// </summary>
    internal int[] OwedAt(int id, DateTimeOffset time)
    {
        int? own = _places.Last(it => it.Id == id && it.At <= time + Lag && it.Partition is not null).Partition;
        var earlier = _places.Where(it => it.At < time - Lag).ToList();
        int? ownEarlier = earlier.FindLast(it => it.Id == id).Partition;
        return Clients.AcknowledgedBefore(
            time - Lag,
            [.. _places.Where(it => it.At <= time + Lag).GroupBy(static it => it.Disk)
                .Where(it => it.Last().Partition == own && it.All(was => was.Partition == own || was.At < time - Lag))
                .Select(static it => it.Key)
                .Where(disk => !WasCutOff(disk))]);

        // A partition that ends around that time may still have been there when the backup began.
        bool WasCutOff(int disk) =>
            (earlier.FindLast(it => it.Disk == disk).Partition ?? ownEarlier) != ownEarlier && ownEarlier is not null;
    }

    /// <param name="mayLose">False if the replicas have handed everything over.</param>
    internal async Task WipeAsync(int[] ids, bool mayLose = true)
    {
        await KillAsync(ids);
        foreach (int id in ids)
        {
            Say($"wipe {id}");
            Directory.Delete(Deployment.DirectoryOf(id), recursive: true);
            if (mayLose)
            {
                Clients.LoseDisk(Disks[id]);
            }

            MountNewDisk(id);
        }
    }

    /// <summary>Starts empty replicas from <see cref="Backup"/>.</summary>
    internal async Task RestoreAsync(params int[] ids)
    {
        Func<Machine, Machine> usual = Configure;
        Configure = machine => usual(machine) with { RestoreFrom = Backup };
        await StartAsync(ids);
        Configure = usual;
    }

    internal void MountNewDisk(int id)
    {
        Disks[id] = ++_lastDisk;
        if (Ambient.IsSimulated)
        {
            Volume volume = VirtualEnvironment.Current.VolumeAt(Deployment.DirectoryOf(id));
            volume.SyncAll();
            volume.FreeBytes = null;
        }
    }

    internal async Task<bool> AdminAsync(int id, params string[] words)
    {
        Task<(bool, string)> command = Deployment.AdminAsync(id, words);
        _ = await Record.ExceptionAsync(() => command.Within(4 * Timeout));
        Require(command.IsCompleted, $"admin {string.Join(' ', words)} at {id} does not end");
        (bool isDone, string reply) = await command;
        Say($"admin {string.Join(' ', words)} at {id}: {reply}");
        _doneAt = isDone ? Ambient.UtcNow : _doneAt;
        await (isDone ? Task.CompletedTask : Troubles?.FollowAsync(reply) ?? Task.CompletedTask);
        return isDone;
    }

    /// <summary>Repeats a check until it finds nothing.</summary>
    internal async Task UntilAsync(Func<Task<string?>> find)
    {
        for (DateTimeOffset start = Ambient.UtcNow; await find() is { } left;)
        {
            TimeSpan waited = Ambient.UtcNow - start;
            Troubles?.EndLastingAfter(waited);
            bool isFresh = Ambient.UtcNow < _doneAt + Hesitation;
            Require(waited < Timeout || isFresh || Ambient.UtcNow < Troubles?.NoticedBy + Timeout, left);
            await Ambient.Delay(waited < 2 * Hesitation ? 50 : 500);
        }
    }

    internal Task UntilUnreadyAsync(int id, string pattern) => UntilAsync(async () =>
    {
        Health health = await Deployment.CheckAsync(id);
        if (!health.IsReady && Regex.IsMatch(health.Text, pattern))
        {
            return null;
        }

        await (Troubles?.FollowAsync(health.Text) ?? Task.CompletedTask);
        return $"replica {id} does not say '{pattern}': {health}";
    });

    /// <summary>Follows the remedies until the running replicas are at least in this state.</summary>
    internal async Task ReachAsync(HealthStatus wanted)
    {
        // A remedy may take a later replica away.
        foreach (int id in Running.Where(_running.ContainsKey))
        {
            (string Advice, DateTimeOffset Since) last = ("", default);
            await UntilAsync(async () =>
            {
                Health health = await Deployment.CheckAsync(id);
                if (!health.IsReady)
                {
                    _unready[id] = Ambient.UtcNow;
                }

                string advice = Regex.Match(health.Text, "run 'coreengine admin ([^']*)'").Groups[1].Value;
                if (advice != last.Advice || last.Since == default)
                {
                    last = (advice, Ambient.UtcNow);
                }
                else if (health.Status < wanted && Ambient.UtcNow > last.Since + Hesitation)
                {
                    await FollowAsync(id, health, advice);
                    last = ("", default);
                }

                return health.Status >= wanted ? null : $"replica {id} stays {health}";
            });
        }

        await BelieveReadinessAsync();
    }

    /// <summary>All end Healthy, take writes, have every acknowledged one, and run one job between them.</summary>
    internal async Task AuditAsync()
    {
        // The replica that is not ready has the remedy for what degrades the others.
        await ReachAsync(HealthStatus.Degraded);
        await ReachAsync(HealthStatus.Healthy);
        await (IsIdle ? CheckFirstWritesAsync(Running[0]) : Task.CompletedTask);
        await Task.WhenAll(Running.SelectMany(_ => Clients.Kinds, WriteAsync));
        await AuditWritesAsync();
        if (Deployment is HostedDeployment hosts && hosts.Parts.HasFlag(Parts.Farm))
        {
            await UntilAsync(() => FarmPart.FindSilenceAsync(Running.Select(id => hosts.Hosts[id])));
        }

        int jobs = Deployment.Parts.HasFlag(Parts.Job) ? 1 : 0;
        await UntilAsync(() => Task.FromResult(Deployment.RunningJobs == jobs ? null : "the job does not run once"));
    }

    internal async Task AuditWritesAsync()
    {
        int[] numbers = Clients.Acknowledged;
        await Task.WhenAll(Running.Select(id => UntilAsync(() => Clients.FindLackAsync(id, numbers))));
        Clients.MarkReplicated(numbers);
    }

    internal Task WriteAsync(int id, Parts part) => UntilAsync(async () =>
        await Clients.TryWriteAsync(id, Disks[id], part) ? null : $"replica {id} takes no write to {part}");

    private string FindingOf(string text)
    {
        IEnumerable<string> groups = (Deployment as HostedDeployment)?.DescribeGroups() ?? [];
        return string.Join('\n', [text, .. groups, .. _story, .. Deployment.Log.TakeLast(200)]);
    }

    /// <summary>Ready is permission to destroy the next replica, so no single disk excuses a loss any longer. Real
    /// time cannot bound the lag.</summary>
    private async Task BelieveReadinessAsync()
    {
        if (Ambient.IsSimulated && Running.Length > 1 && Running.SequenceEqual(Wanted)
            && await Task.WhenAll(Running.Select(Deployment.CheckAsync)) is var all && all.All(static it => it.IsReady))
        {
            // A replica that is cut off must stay ready, like a last survivor. Only its own warning excuses its disk.
            int[] disks = [.. Running.Where((_, i) => !WarnsOfIsolation(all[i])).Select(id => Disks[id])];
            Clients.MarkReplicated(Clients.AcknowledgedBefore(Ambient.UtcNow - Lag, disks));
        }
    }

    private bool WarnsOfIsolation(Health health) => Regex.IsMatch(health.Text, "no other replica has confirmed")
        && Regex.Count(health.Text, @"replica \d is unreachable since") == Running.Length - 1;

    /// <summary>A load balancer may send the first calls to one replica.</summary>
    private async Task CheckFirstWritesAsync(int id)
    {
        foreach (Parts part in Clients.Kinds)
        {
            DateTimeOffset start = Ambient.UtcNow;
            while (!await Clients.TryWriteAsync(id, Disks[id], part))
            {
                if (Ambient.UtcNow - start >= StallMax)
                {
                    Findings.Add(FindingOf($"all replicas are Healthy, but replica {id} takes no write to {part}"));
                    break;
                }

                await Ambient.Delay(WritePause);
            }
        }
    }

    private async Task CheckStallAsync(int id, TimeSpan stall)
    {
        if (Troubles is null || Troubles.IsFull(id) || !(await Deployment.CheckAsync(id)).IsReady)
        {
            _unready[id] = Ambient.UtcNow;
        }
        else if (stall >= StallMax && Ambient.UtcNow - _unready.GetValueOrDefault(id) >= StallMax + Lag)
        {
            Findings.Add(FindingOf($"replica {id} is ready, but takes no change for {stall.TotalSeconds:F0} s"));
            _unready[id] = Ambient.UtcNow;
        }
    }

    /// <param name="command">The administrative command that the text advises, or an empty string.</param>
    private async Task FollowAsync(int adviser, Health health, string command)
    {
        Say($"replica {adviser} is {health}");
        await (Troubles?.FollowAsync(health.Text) ?? Task.CompletedTask);
        if (command is "")
        {
            return;
        }

        string[] words = command.Replace("--", "", StringComparison.Ordinal).Split(' ');
        if (words is [.., var named, "ADDRESS"])
        {
            words[^1] = $"{Links.AddressOf(int.Parse(named, null))}";
        }

        foreach (int at in Running.Where(id => !words.Contains($"{id}")))
        {
            if (await AdminAsync(at, words))
            {
                return;
            }
        }
    }
}
