using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Lifecycle;

internal static class Steps
{
    internal static Task<T> Soon<T>(this Task<T> task) => task.Within(Cluster.Patience);

    internal static Task Soon(this Task task) => task.Within(Cluster.Patience);

    internal static Task<IReadOnlyDictionary<uint, Group>> OpenAsync(InMemoryCluster cluster) =>
        cluster.OpenGroupAsync("test", static () => new RecordingMachine()).Soon();

    internal static Task<Group> OpenAsync(Engine engine, uint id = 1, IStateMachine? machine = null) =>
        engine.OpenGroupAsync(id == 1 ? "test" : $"test{id}", machine ?? new RecordingMachine(), new() { Group = id })
            .AsTask().Soon();

    internal static async Task<(uint Replica, Leadership Term)> LeaderAsync(
        IEnumerable<KeyValuePair<uint, Group>> groups) =>
        await await Task.WhenAny(groups.Select(async pair => (pair.Key, await pair.Value.WaitForLeadershipAsync())))
            .Soon();

    /// <summary>Commits a command exactly once, with the retry policy that the manual recommends.</summary>
    internal static async Task CommitAsync(Group group, ulong head, int length = 8)
    {
        using var timeout = CancelledAfter(Cluster.Patience);
        var key = new IdempotencyKey(1, head, TimeSpan.FromHours(1));
        byte[] command = RecordingMachine.Command(head, length);
        while (await group.ProposeAsync(command, key, default, timeout.Token) is { Outcome: not Outcome.Committed } no)
        {
            Assert.True(no.Outcome == Outcome.Unknown || no.Refusal.IsTransient, $"{no} {group.Fault}");
            await Ambient.Delay(10, timeout.Token);
        }
    }

    /// <summary>Expects a linearizable read to show exactly the commands 1 to <paramref name="last"/>.</summary>
    internal static async Task AssertAppliedAsync(Group group, ulong last)
    {
        using var timeout = CancelledAfter(Cluster.Patience);
        QueryResult<ulong[]> read;
        while (!(read = await group.QueryAsync(
            static (RecordingMachine m, int _) => m.Heads.Values.ToArray(), 0, default, timeout.Token)).Point.IsGranted)
        {
            Assert.True(read.Point.Refusal.IsTransient, $"{read.Point.Refusal} {group.Fault}");
            await Ambient.Delay(10, timeout.Token);
        }

        Assert.Equal(Enumerable.Range(1, (int)last).Select(static head => (ulong)head), read.Value);
    }
}
