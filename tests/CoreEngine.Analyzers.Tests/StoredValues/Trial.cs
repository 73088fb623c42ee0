using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Xunit;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>The ways in which a value travels. The last two stay within one release.</summary>
internal enum Route { Snapshot, Log, RollingUpgrade, CachedReply, Store, Reply, Query }

/// <summary>Sends one value along one route, in a group of its own. Replica 1 keeps the earlier release, and replica 2
/// restarts with the later one.</summary>
internal sealed class Trial(Unit before, Unit after, int sample, Route route)
{
    private static readonly IdempotencyKey Key = IdempotencyKey.Of("echo", TimeSpan.FromHours(1));

    private readonly IDriver _old = before.Driver!;
    private readonly IDriver _new = after.Driver!;

    internal Unit After => after;

    internal int Sample => sample;

    internal Route Route => route;

    /// <summary>What arrived, unless there is a refusal.</summary>
    internal object? Result { get; private set; }

    internal string? Refusal { get; private set; }

    /// <summary>The earlier release has not refused the value.</summary>
    internal bool IsSent { get; private set; }

    /// <summary>Uses real engines on virtual time.</summary>
    internal static Task RunAsync(Trial[] trials) => new VirtualEnvironment(seed: 1).RunAsync(
        async () =>
        {
            await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(replicas: 2);
            Func<Task<object?>>?[] readers = new Func<Task<object?>>[trials.Length];
            await Task.WhenAll(trials.Select((trial, at) => trial.TryAsync(async () =>
            {
                readers[at] = await trial.SendAsync(cluster, (uint)at + 1);
                trial.IsSent = true;
            })));
            _ = await cluster.RestartAsync(2);
            await Task.WhenAll(trials.Select((trial, at) =>
                trial.IsSent ? trial.TryAsync(async () => trial.Result = await readers[at]!()) : Task.CompletedTask));
        },
        TimeSpan.FromMinutes(10));

    private static async Task CatchUpAsync(Group group)
    {
        while (!(await group.ReadAsync(default)).IsGranted)
        {
            if (group.Fault is not null || group.Problems is [_, ..])
            {
                throw new InvalidOperationException(group.Fault?.Reason ?? string.Join(' ', group.Problems));
            }

            await Task.Delay(TimeSpan.FromMilliseconds(50), VirtualEnvironment.Current.Time);
        }
    }

    private static async Task SnapshotAsync(Group group)
    {
        await CatchUpAsync(group);
        if (!(await group.SnapshotAsync()).IsTaken)
        {
            throw new InvalidOperationException($"No snapshot: {string.Join(' ', group.Problems)}");
        }
    }

    private async Task TryAsync(Func<Task> step) => Refusal = (await Record.ExceptionAsync(step))?.Message;

    /// <returns>What follows the restart.</returns>
    private async Task<Func<Task<object?>>> SendAsync(InMemoryCluster cluster, uint id)
    {
        object value = _old.NewSample(sample);
        if (route == Route.Store)
        {
            byte[] bytes = _old.Write(value);
            return () => Task.FromResult(_new.Read(bytes));
        }

        (Group first, _) = await OpenAsync(1, _old, value);
        (Group second, _) = await OpenAsync(2, _old, _old.NewSample(sample));
        await CatchUpAsync(first);
        object? returned = route switch
        {
            Route.Reply or Route.CachedReply => await _old.EchoAsync(first, Key),
            Route.Query => await _old.PeekAsync(first),
            _ => null,
        };
        await (route switch
        {
            Route.Snapshot => _old.LoadAsync(first),
            Route.Log => _old.PutAsync(first, value),
            _ => Task.CompletedTask,
        });
        await (route is Route.Snapshot or Route.CachedReply ? SnapshotAsync(second) : CatchUpAsync(second));
        return route is Route.Reply or Route.Query ? () => Task.FromResult(returned) : ReceiveAsync;

        async Task<(Group, IProbe)> OpenAsync(uint replica, IDriver release, object? held)
        {
            IProbe machine = route == Route.Snapshot ? release.NewHolder() : release.NewCaller();
            machine.Held = held;
            GroupOptions options = GroupOptions.Raft() with { Group = id, QueueBytes = 1 << 17, ProposalsMax = 16 };
            return (await cluster[replica].OpenGroupAsync($"group{id}", (IStateMachine)machine, options), machine);
        }

        async Task<object?> ReceiveAsync()
        {
            (Group group, IProbe machine) = await OpenAsync(2, _new, held: null);
            await CatchUpAsync(group);
            if (route == Route.RollingUpgrade)
            {
                await CatchUpAsync(first);
                await _old.PutAsync(first, value);
                await CatchUpAsync(group);
            }

            return route == Route.Snapshot ? machine
                : route == Route.CachedReply ? await _new.EchoAsync(group, Key)
                : machine.Held;
        }
    }
}
