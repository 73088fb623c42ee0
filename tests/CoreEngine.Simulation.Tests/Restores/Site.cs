using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Engines;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>The result of one seed. <paramref name="Failure"/> is null if no check failed.</summary>
internal sealed record SiteResult(string? Failure, ulong Hash, IReadOnlySet<string> Reached);

/// <summary>The servers, their network and their faults. It outlives every history. Times are virtual milliseconds.
/// </summary>
internal sealed class Site
{
    internal const long Second = 1000;
    internal const int ServersMax = 5;

    /// <summary>Shorter than the pause between two passes of a change of replicas.</summary>
    private const int WatchPeriod = 10;

    /// <summary>A thread that never sleeps takes about 100,000 steps.</summary>
    private const int EventsPerSecondMax = 50_000;

    private const int ReportedLines = 100;

    private readonly string _root;
    private readonly List<string> _log = [];
    private int _directories;
    private Exception? _failure;

    private Site(ulong seed, string root)
    {
        _root = root;
        Random = new Prng(seed);
        Environment = new VirtualEnvironment(Random.Next());
        Cluster = new ClusterId(Random.Next(), Random.Next());
    }

    /// <summary>Raised often, also while the scenario waits for something else.</summary>
    internal event Action? Watching;

    internal Prng Random { get; }

    internal VirtualEnvironment Environment { get; }

    internal ClusterId Cluster { get; }

    /// <summary>All that have a disk, whether or not they are members.</summary>
    internal List<EngineServer> Servers { get; } = [];

    /// <summary>The notable events that the run has reached.</summary>
    internal HashSet<string> Reached { get; } = [];

    /// <summary>Whether the servers that start from now on open their document.</summary>
    internal bool HasDocument { get; set; } = true;

    internal long Now => (long)Environment.Elapsed.TotalMilliseconds;

    internal static async Task<SiteResult> RunAsync(ulong seed, Func<Site, Task> scenario)
    {
        using var root = new ScratchDirectory();
        var site = new Site(seed, root.Path);
        string? failure = null;
        await site.Environment.RunAsync(async () => failure = await site.PlayAsync(scenario), TimeSpan.FromHours(1));
        return new(failure, site.Environment.Trace.Hash, site.Reached);
    }

    internal static void Require(bool holds, string violation)
    {
        if (!holds)
        {
            throw new ScenarioException(violation);
        }
    }

    internal static IPEndPoint AddressOf(uint replica) => new(IPAddress.Loopback, 7100 + (int)replica);

    internal VirtualNetwork.Machine MachineOf(uint replica) => Environment.Network.MachineAt(AddressOf(replica));

    internal string NextDirectory() => Path.Combine(_root, $"{++_directories}");

    internal void Say(uint replica, string text) => _log.Add($"{Now,7} ms, replica {replica}: {text}");

    internal void Reach(string what)
    {
        _ = Reached.Add(what);
        Say(0, what);
    }

    /// <summary>Runs work beside the scenario. Its failure fails the run.</summary>
    internal void Spawn(Func<Task> work) => _ = GuardAsync(work);

    internal async Task RunForAsync(long duration)
    {
        await Ambient.Delay((int)duration);
        Require(_failure is null, "a check beside the scenario has failed");
    }

    /// <summary>Some ticks end while the writes of their calls are in flight.</summary>
    internal Task TickAsync() => RunForAsync(Random.Between(1, Random.Chance(1, 4) ? 3 : 66));

    internal Task UnplugAsync(EngineServer server)
    {
        _ = Servers.Remove(server);
        return server.KillAsync();
    }

    internal void Isolate(uint replica) => MachineOf(replica).Partition = (int)replica;

    internal void Heal()
    {
        for (uint id = 1; id <= ServersMax; id++)
        {
            VirtualNetwork.Machine machine = MachineOf(id);
            machine.Partition = 0;
            machine.Delay = TimeSpan.Zero;
            machine.Cuts.Clear();
            machine.Unblock();
        }

        Servers.ForEach(static server => server.Heal());
    }

    /// <summary>Injects a fault or ends all faults, each about once in <paramref name="ticks"/> calls.</summary>
    internal void DrawFault(int ticks)
    {
        if (Random.Chance(1, ticks))
        {
            InjectFault(Random.Pick(Servers));
        }
        else if (Random.Chance(1, 25))
        {
            Heal();
        }
        else if (Random.Chance(1, 20) && Servers.Find(static it => it.Disk.IsStalled) is { } stalled)
        {
            // Other disks are so fast that a power cut seldom meets a write.
            Spawn(() => stalled.KillAsync(cutsPower: true));
        }
    }

    private void InjectFault(EngineServer server)
    {
        VirtualNetwork.Machine machine = MachineOf(server.Id);
        int kind = Random.Below(server.IsRunning ? 8 : 4);
        Say(server.Id, $"gets fault {kind}");
        switch (kind)
        {
            case 0:
                Reach("partition");
                Isolate(server.Id);
                break;
            case 1:
                _ = machine.Cuts.Add(MachineOf(Random.Pick(Servers).Id));
                break;
            case 2:
                machine.Delay = TimeSpan.FromMilliseconds(Random.Between(1, Second / 10));
                break;
            case 3:
                machine.Reset();
                break;
            case 4 or 5:
                Spawn(() => server.KillAsync(cutsPower: kind == 5));
                break;
            case 6:
                server.Disk.WritesUntilFailure = Random.Below(8);
                break;
            default:
                server.Disk.IsStalled = true;
                break;
        }
    }

    /// <returns>The first failure, or null.</returns>
    private async Task<string?> PlayAsync(Func<Site, Task> scenario)
    {
        Spawn(WatchAsync);
        await GuardAsync(() => scenario(this));
        string state = $"{string.Join('\n', Servers)}\n{string.Join('\n', _log.TakeLast(ReportedLines))}";
        await Task.WhenAll(Servers.Select(static server => server.KillAsync()));
        return _failure is null ? null : $"{(_failure is ScenarioException ? _failure.Message : _failure)}\n{state}";
    }

    private async Task GuardAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (Exception error)
        {
            // The run's result reports it, with the state of the servers.
            _failure ??= error;
        }
    }

    private async Task WatchAsync()
    {
        while (_failure is null)
        {
            long events = Environment.Trace.Events;
            for (long end = Now + Second; Now < end; await Ambient.Delay(WatchPeriod))
            {
                Servers.ForEach(static server => server.EndIfStopped());
                Watching?.Invoke();
            }

            Require(Environment.Trace.Events - events < EventsPerSecondMax, "busy loop: a replica never sleeps");
        }
    }
}
