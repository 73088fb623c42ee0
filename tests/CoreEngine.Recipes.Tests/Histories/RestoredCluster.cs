using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Recipes.Tests.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Histories;

/// <summary>A running engine with a group and a dispatcher for each sink, and a document.</summary>
internal sealed record Replica(Engine Engine, IGroup<Mailer>[] Groups, OutboxDispatcher[] Outboxes, Document Notes);

/// <summary>Real engines on loopback and real disks, which keep one cluster ID through all their histories.</summary>
internal sealed class RestoredCluster(IEffectSink[] sinks) : IAsyncDisposable
{
    internal static readonly ClusterId Id = new(0xC0DE, 36);

    private DiskCluster _cluster = new(0);

    internal List<Replica> Running { get; } = [];

    /// <summary>Replaces the cluster with a restored one, or with an empty one if there is no backup.</summary>
    internal async Task ReplaceAsync(byte[]? backup, int size)
    {
        await DisposeAsync();
        _cluster = new DiskCluster(size)
        {
            ClusterId = Id,
            Options = options => options with { CloseTimeout = TimeSpan.FromMilliseconds(100), Log = _ => { } },
        };
        if (backup is not null)
        {
            _ = await _cluster.RestoreAsync(backup);
        }

        Running.AddRange(await Task.WhenAll(_cluster.Replicas.Select(StartAsync)));
    }

    /// <summary>Stops one of three replicas, lets the others go on, and then recovers from the stopped one.</summary>
    internal async Task LoseMajorityAsync(Replica survivor, Func<Task> lostWork)
    {
        // A replica that has not yet heard of the bootstrap is no member, and cannot be recovered.
        foreach (Group group in GroupsOf(survivor))
        {
            await UntilAsync(async () => (await group.ReadAsync(Read.Linearizable)).IsGranted);
        }

        await StopAsync([survivor]);
        await lostWork();
        await StopAsync([.. Running]);
        Running.Add(await StartAsync(survivor.Engine.Replica));
        foreach (Group group in GroupsOf(Running[0]))
        {
            MembershipOutcome outcome = await group.ForceRecoverAsync(acceptDataLoss: true);
            Assert.True(outcome.Outcome == Outcome.Committed, outcome.ToString());
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync([.. Running]);
        await _cluster.DisposeAsync();
    }

    private static Group[] GroupsOf(Replica replica) =>
        [.. replica.Groups.Select(group => group.Group), replica.Notes.Control];

    private async Task<Replica> StartAsync(uint replica)
    {
        Engine engine = await _cluster.StartEngineAsync(replica);
        var groups = new IGroup<Mailer>[sinks.Length];
        for (uint i = 0; i < groups.Length; i++)
        {
            GroupOptions options = GroupOptions.Raft() with { Group = i + 1, Snapshots = new() { KeptLogBytes = 0 } };
            groups[i] = (await engine.OpenGroupAsync($"mail {i}", new Mailer(), options)).As<Mailer>();
        }

        Document notes = await engine.Documents.OpenAsync("notes");
        IEnumerable<OutboxDispatcher> outboxes =
            groups.Zip(sinks, (group, sink) => new OutboxDispatcher(engine, group.Group, sink, OutboxCluster.Fast));
        return new(engine, groups, [.. outboxes], notes);
    }

    private async Task StopAsync(Replica[] replicas)
    {
        _ = Running.RemoveAll(replicas.Contains);
        await Task.WhenAll(replicas.SelectMany(replica => replica.Outboxes).Select(one => one.DisposeAsync().AsTask()));
        await _cluster.StopAsync([.. replicas.Select(replica => replica.Engine.Replica)]);
    }
}
