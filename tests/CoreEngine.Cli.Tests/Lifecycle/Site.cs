using System;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>The machines, disks and links of a deployment under writes, and the checks that hold after every step.
/// </summary>
internal sealed class Site : IAsyncDisposable
{
    internal const int MachinesMax = 5;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(45);
    private static readonly TimeSpan WritePause = TimeSpan.FromMilliseconds(250);

    /// <summary>An operator acts on advice only once it has stood for this long.</summary>
    private static readonly TimeSpan Hesitation = TimeSpan.FromSeconds(2);

    private readonly int _port = FreePorts.Find(1)[0];
    private readonly IPEndPoint[] _listens = FreePorts.Addresses(MachinesMax);
    private readonly ConcurrentDictionary<int, bool> _running = new();
    private readonly ConcurrentQueue<string> _story = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private int _lastDisk = MachinesMax;

    internal Site(IDeployment deployment)
    {
        Deployment = deployment;
        Clients = new Clients(deployment);
        Proxies = [.. _listens.Select((target, index) => new TcpProxy(target, IPEndPoint.Parse(AddressOf(index + 1))))];
    }

    internal IDeployment Deployment { get; }

    internal Clients Clients { get; }

    /// <summary>Each carries the connections to one machine.</summary>
    internal TcpProxy[] Proxies { get; }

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
        Array.ForEach(Proxies, static proxy => proxy.Dispose());
    }

    internal void Say(string line) => _story.Enqueue($"{_clock.Elapsed.TotalSeconds:F1} {line}");

    internal void Require(bool holds, string? failure)
    {
        if (!holds)
        {
            Assert.Fail(string.Join('\n', [failure, .. _story, .. Deployment.Log.TakeLast(200)]));
        }
    }

    internal Task StartAsync(params int[] ids) => Task.WhenAll(ids.Select(async id =>
    {
        Say($"start {id} of {Replicas}");
        await Deployment.StartAsync(Configure(new(id, Replicas, $"127.0.0.{{id}}:{_port}", _listens[id - 1])));
        _running[id] = true;
        Clients.Start(id, Disks[id], WritePause);
    }));

    internal Task KillAsync(params int[] ids) => Task.WhenAll(ids.Intersect(Running).Select(async id =>
    {
        Say($"kill {id}");
        _ = _running.TryRemove(id, out _);
        await Clients.StopAsync(id);
        await Deployment.KillAsync(id);
    }));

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

    internal void MountNewDisk(int id) => Disks[id] = ++_lastDisk;

    internal async Task<bool> AdminAsync(int id, params string[] words)
    {
        (bool isDone, string reply) = await Deployment.AdminAsync(id, words);
        Say($"admin {string.Join(' ', words)} at {id}: {reply}");
        return isDone;
    }

    /// <summary>Repeats a check until it finds nothing.</summary>
    internal async Task UntilAsync(Func<Task<string?>> find)
    {
        for (var watch = Stopwatch.StartNew(); await find() is { } left; await Task.Delay(50))
        {
            Require(watch.Elapsed < Timeout, left);
        }
    }

    internal Task UntilUnreadyAsync(int id, string pattern) => UntilAsync(async () =>
        await Deployment.CheckAsync(id) is var health && !health.IsReady && Regex.IsMatch(health.Text, pattern)
            ? null
            : $"replica {id} does not say '{pattern}': {health}");

    /// <summary>Follows the remedies until the running replicas are at least in this state.</summary>
    internal async Task ReachAsync(HealthStatus wanted)
    {
        foreach (int id in Running)
        {
            (string Command, TimeSpan Since) advice = ("", default);
            await UntilAsync(async () =>
            {
                Health health = await Deployment.CheckAsync(id);
                string command = Regex.Match(health.Text, "run 'coreengine admin ([^']*)'").Groups[1].Value;
                if (command != advice.Command)
                {
                    advice = (command, _clock.Elapsed);
                }
                else if (command is not "" && health.Status < wanted && _clock.Elapsed > advice.Since + Hesitation)
                {
                    Say($"replica {id} is {health}");
                    await FollowAsync(command.Replace("--", "", StringComparison.Ordinal).Split(' '));
                    advice = ("", default);
                }

                return health.Status >= wanted ? null : $"replica {id} stays {health}";
            });
        }
    }

    /// <summary>All end Healthy, take writes, have every acknowledged one, and run one job between them.</summary>
    internal async Task AuditAsync()
    {
        // The replica that is not ready has the remedy for what degrades the others.
        await ReachAsync(HealthStatus.Degraded);
        await ReachAsync(HealthStatus.Healthy);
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

    private string AddressOf(int id) => $"127.0.0.{id}:{_port}";

    private async Task FollowAsync(string[] words)
    {
        if (words is [.., var named, "ADDRESS"])
        {
            words[^1] = AddressOf(int.Parse(named, null));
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
