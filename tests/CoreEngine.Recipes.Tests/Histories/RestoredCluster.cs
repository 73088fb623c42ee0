using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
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

    private const int SegmentBytes = 1024 * 1024;

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("coreengine-histories-");
    private Peer[] _members = [];

    internal List<Replica> Running { get; } = [];

    /// <summary>Replaces the cluster with a restored one, or with an empty one if there is no backup.</summary>
    internal async Task ReplaceAsync(byte[]? backup, int size)
    {
        await StopAsync([.. Running]);
        Array.ForEach(_root.GetDirectories(), directory => directory.Delete(recursive: true));
        _members = [.. Enumerable.Repeat(0, int.MaxValue).Select(_ => FreePorts.Find(1)[0]).Distinct().Take(size)
            .Select((port, i) => new Peer((uint)i + 1, new IPEndPoint(IPAddress.Loopback, port)))];
        foreach (EngineOptions options in _members.Select(OptionsOf))
        {
            if (backup is null)
            {
                Engine.Format(options.Directory, Id, options.Replica, SegmentBytes);
                continue;
            }

            using var source = new MemoryStream(backup);
            _ = await Engine.RestoreAsync(source, options);
        }

        Running.AddRange(await Task.WhenAll(_members.Select(StartAsync)));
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
        Running.Add(await StartAsync(_members[survivor.Engine.Replica - 1]));
        foreach (Group group in GroupsOf(Running[0]))
        {
            MembershipOutcome outcome = await group.ForceRecoverAsync(acceptDataLoss: true);
            Assert.True(outcome.Outcome == Outcome.Committed, outcome.ToString());
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync([.. Running]);
        _root.Delete(recursive: true);
    }

    private static Group[] GroupsOf(Replica replica) =>
        [.. replica.Groups.Select(group => group.Group), replica.Notes.Control];

    private EngineOptions OptionsOf(Peer member) => new()
    {
        Replica = member.Replica,
        Directory = Path.Combine(_root.FullName, $"{member.Replica}"),
        Listen = member.Address,
        Peers = [.. _members.Where(other => other != member)],
        SegmentBytes = SegmentBytes,
        CloseTimeout = TimeSpan.FromMilliseconds(100),
        Log = _ => { },
    };

    private async Task<Replica> StartAsync(Peer member)
    {
        Engine engine = await Engine.OpenAsync(OptionsOf(member));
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
        await Task.WhenAll(replicas.Select(replica => replica.Engine.DisposeAsync().AsTask()));
    }
}
