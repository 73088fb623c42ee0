using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Simulation.Engines;
using CoreEngine.Simulation.Hosting;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Simulation;

/// <summary>The three hosts of one seed of a <see cref="HostSimulation"/>.</summary>
/// <remarks>A simulation runs one piece of code at a time, so a test needs no locks. Use this object only within the
/// test that received it.</remarks>
public sealed class SimulatedHosts
{
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan FaultsDefault = TimeSpan.FromSeconds(30);

    private readonly VirtualEnvironment _environment;
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("coreengine-simulation-");
    private readonly SimulatedHost[] _hosts;
    private readonly List<string> _story = [];

    internal SimulatedHosts(VirtualEnvironment environment, Action<IHostApplicationBuilder> configure)
    {
        _environment = environment;
        Random = new Random(environment.Random.Next());
        _hosts =
        [
            .. Enumerable.Range(1, SimulatedHost.Replicas)
                .Select(id => new SimulatedHost(environment, configure, _root.FullName, id)),
        ];
    }

    /// <summary>The services of the hosts that are running, in the order of their replica IDs. A restart replaces a
    /// host's services.</summary>
    public IReadOnlyList<IServiceProvider> Running =>
        [.. _hosts.Select(static host => host.Services).OfType<IServiceProvider>()];

    /// <summary>The virtual clock, which the hosts also have as their <see cref="TimeProvider"/> service.</summary>
    public TimeProvider Time => _environment.Time;

    /// <summary>Follows from the seed. A test that takes its randomness from elsewhere does not replay.</summary>
    public Random Random { get; }

    internal long Operations { get; private set; }

    internal long Acknowledged { get; private set; }

    internal long Faults { get; private set; }

    /// <summary>The faults so far, one to a line.</summary>
    internal string Story => string.Join('\n', _story);

    /// <summary>Calls a client repeatedly on every running host, while hosts are stopped, killed, cut off, lose their
    /// power or get a new disk. Returns when the faults have ended and all three hosts are Healthy.</summary>
    /// <param name="client">Makes one call with a host's services, and returns whether it was acknowledged. Its token
    /// is cancelled when that host ends. An exception fails the seed, unless the host has ended.</param>
    /// <param name="duration">For how much virtual time faults begin. The default is 30 seconds.</param>
    /// <exception cref="ArgumentOutOfRangeException">The duration is negative.</exception>
    /// <exception cref="TimeoutException">A host is not Healthy two minutes after a fault has ended.</exception>
    public async Task RunWithFaultsAsync(
        Func<IServiceProvider, CancellationToken, Task<bool>> client, TimeSpan? duration = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentOutOfRangeException.ThrowIfLessThan(duration ?? FaultsDefault, TimeSpan.Zero, nameof(duration));
        using var over = new CancellationTokenSource();
        Task[] clients = Array.ConvertAll(_hosts, host => CallRepeatedlyAsync(host, client, over.Token));
        try
        {
            DateTimeOffset end = Time.GetUtcNow() + (duration ?? FaultsDefault);
            while (Time.GetUtcNow() < end && !clients.Any(static it => it.IsCompleted))
            {
                await PauseAsync(2000).ConfigureAwait(false);
                await InjectFaultAsync().ConfigureAwait(false);
            }

            await UntilHealthyAsync().ConfigureAwait(false);
        }
        finally
        {
            await over.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(clients).ConfigureAwait(false);
        }
    }

    internal async Task RunAsync(Func<SimulatedHosts, Task> test)
    {
        try
        {
            await StartAsync(_hosts).ConfigureAwait(false);
            await UntilHealthyAsync().ConfigureAwait(false);

            // The context notices a task that ends on a real thread.
            await test(this).ConfigureAwait(true);
        }
        finally
        {
            await EndAsync(_hosts, HostEnd.Kill).ConfigureAwait(false);
        }
    }

    internal void DeleteFiles() => _root.Delete(recursive: true);

    /// <summary>Each start blocks, as it does in a process of its own.</summary>
    private static Task StartAsync(SimulatedHost[] hosts) =>
        Task.WhenAll(hosts.Select(static host => Task.Run(host.StartAsync)));

    private static Task EndAsync(SimulatedHost[] hosts, HostEnd end) =>
        Task.WhenAll(hosts.Select(host => host.EndAsync(end)));

    private async Task CallRepeatedlyAsync(
        SimulatedHost host, Func<IServiceProvider, CancellationToken, Task<bool>> client, CancellationToken over)
    {
        while (!over.IsCancellationRequested)
        {
            if (host.Services is { } services)
            {
                await CallAsync(host, services, client).ConfigureAwait(false);
            }

            await PauseAsync(100).ConfigureAwait(false);
        }
    }

    private async Task CallAsync(
        SimulatedHost host, IServiceProvider services, Func<IServiceProvider, CancellationToken, Task<bool>> client)
    {
        using var ended = new CancellationTokenSource();
        host.Ending += ended.Cancel;
        try
        {
            Operations++;
            bool isAcknowledged = await client(services, ended.Token).ConfigureAwait(true);
            Acknowledged += isAcknowledged ? 1 : 0;
        }
        catch (Exception) when (host.Services != services)
        {
            // A real client would have ended with its process.
        }
        finally
        {
            host.Ending -= ended.Cancel;
        }
    }

    private Task InjectFaultAsync()
    {
        SimulatedHost[] order = [.. _hosts.OrderBy(_ => _environment.Random.Next())];
        SimulatedHost[] some = order[..(_environment.Random.Next(3) == 0 ? _environment.Random.Next(2, 4) : 1)];
        return _environment.Random.Next(6) switch
        {
            0 => RestartAsync(some, HostEnd.Stop, "stop"),
            1 => RestartAsync(some, HostEnd.Kill, "kill"),
            2 => RestartAsync(some, HostEnd.PowerCut, "cut the power of"),
            3 => DisturbAsync(order[0], "cut off", static (host, isOn) => host.Network.Partition = isOn ? 1 : 0),
            4 => DisturbAsync(order[0], "stall the disk of", static (host, isOn) => host.Disk.IsStalled = isOn),
            _ => ReplaceDiskAsync(order[0]),
        };
    }

    private async Task RestartAsync(SimulatedHost[] hosts, HostEnd end, string verb)
    {
        Record(verb, hosts);
        await EndAsync(hosts, end).ConfigureAwait(false);
        await PauseAsync(3000).ConfigureAwait(false);
        await StartAsync(hosts).ConfigureAwait(false);
    }

    private async Task DisturbAsync(SimulatedHost host, string verb, Action<SimulatedHost, bool> set)
    {
        Record(verb, host);
        set(host, true);
        await PauseAsync(5000).ConfigureAwait(false);
        set(host, false);
    }

    /// <summary>An orchestrator waits for all replicas before it destroys one.</summary>
    private async Task ReplaceDiskAsync(SimulatedHost host)
    {
        await UntilHealthyAsync().ConfigureAwait(false);
        Record("replace the disk of", host);
        await host.EndAsync(HostEnd.Stop).ConfigureAwait(false);
        host.ReplaceDisk();
        await StartAsync([host]).ConfigureAwait(false);
    }

    private async Task UntilHealthyAsync()
    {
        DateTimeOffset deadline = Time.GetUtcNow() + ReadyTimeout;
        foreach (SimulatedHost host in _hosts)
        {
            while (await host.FindProblemAsync().ConfigureAwait(false) is { } problem)
            {
                await (Time.GetUtcNow() < deadline ? Ambient.Delay(100) : throw new TimeoutException(
                    $"Two minutes after the last fault, {problem}")).ConfigureAwait(false);
            }
        }
    }

    private Task PauseAsync(int millisecondsMax) => Ambient.Delay(_environment.Random.Next(1, millisecondsMax));

    private void Record(string verb, params SimulatedHost[] hosts)
    {
        Faults++;
        string ids = string.Join(", ", hosts.Select(static host => host.Id));
        _story.Add(string.Create(
            CultureInfo.InvariantCulture, $"{_environment.Elapsed.TotalSeconds:F3} s: {verb} replica {ids}"));
    }
}
