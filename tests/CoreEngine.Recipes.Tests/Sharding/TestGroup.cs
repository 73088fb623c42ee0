using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>A test's view of a group's replicas, and the faults of the calls to it.</summary>
internal sealed class TestGroup(TestCluster cluster, Placement placement, Func<IStoreMachine> create)
{
    private static readonly TimeSpan TransferTimeout = TimeSpan.FromMilliseconds(300);

    /// <summary>Newest first. Stopped copies stay, because a restarted one is behind until it has replayed its log.
    /// </summary>
    private readonly List<(TestProcess Host, HostedGroup Copy)> _copies = [];

    internal Placement Placement => placement;

    /// <summary>Stands for the group as long as no engine has opened it.</summary>
    internal UnreplicatedGroup Unreplicated { get; } = new(placement.Group, create);

    /// <summary>The state machine that has applied the most.</summary>
    internal IStoreMachine Machine => Foremost?.Machine ?? Unreplicated.Machine;

    internal DataMachine Data => (DataMachine)Machine;

    /// <summary>The state machines on all running replicas.</summary>
    internal List<DataMachine> Copies =>
        Foremost is null ? [Data] : [.. Running.Select(static copy => (DataMachine)copy.Machine)];

    /// <summary>The last entry that any replica has applied.</summary>
    internal ulong Index => Foremost?.Group.Frontiers.Applied ?? Unreplicated.Index;

    /// <summary>The running replica that leads, or 0.</summary>
    internal uint Leader =>
        Running.FirstOrDefault(static copy => copy.Group.Status.Leader == copy.Group.Replica)?.Group.Replica ?? 0;

    /// <summary>A running replica has opened it and does not serve calls yet.</summary>
    internal bool IsStarting => Running.Any(static copy => !copy.HasCaughtUp);

    /// <summary>The replicas that have opened it, including those that have deleted it since.</summary>
    internal HashSet<uint> Opened { get; } = [];

    internal HashSet<uint> Deleted { get; } = [];

    /// <summary>Calls are refused as if it had no quorum.</summary>
    internal bool IsDown { get; set; }

    /// <summary>Commands are refused with this code. Queries are still served.</summary>
    internal RefusalCode Refuses { get; set; }

    /// <summary>The error of the wall clock on the engine that leads, which its other groups share.</summary>
    /// <remarks>An engine ignores a clock that is seconds ahead of its peers'. An unreplicated group does not.
    /// </remarks>
    internal TimeSpan ClockOffset { get; set; }

    /// <summary>Replaces the term in replies, which tells clients the group's history.</summary>
    internal ulong? Term { get; set; }

    private IEnumerable<HostedGroup> Running =>
        _copies.Where(it => it.Host.IsAlive && !Deleted.Contains(it.Host.Replica)).Select(static it => it.Copy);

    private HostedGroup? Foremost =>
        _copies.Count == 0 ? null : _copies.MaxBy(static it => it.Copy.Group.Frontiers.Applied).Copy;

    internal static byte[] Save(IStateMachine machine)
    {
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        Finish(machine.Capture()!.WriteAsync(pipe.Writer, CancellationToken.None));
        pipe.Writer.Complete();
        Assert.True(pipe.Reader.TryRead(out System.IO.Pipelines.ReadResult read));
        return read.Buffer.ToArray();
    }

    internal static void Load(IStateMachine machine, byte[] snapshot) =>
        Finish(machine.RestoreAsync(PipeReader.Create(new ReadOnlySequence<byte>(snapshot)), CancellationToken.None));

    internal bool IsOn(uint replica) => Opened.Contains(replica) && !Deleted.Contains(replica);

    /// <param name="isNew">The replica had not stored the group, so it starts from the cluster's backup.</param>
    internal void Add(TestProcess host, bool isNew)
    {
        HostedGroup? copy = (host.Port as EngineReplica)?.Groups[placement.Group];
        bool isEmpty = copy is null ? Opened.Count == 0 : isNew;
        if (isEmpty && cluster.Backup.TryGetValue(placement.Group, out byte[]? snapshot))
        {
            Load(copy?.Machine ?? Machine, snapshot);
        }

        _copies.InsertRange(0, copy is null ? [] : [(host, copy)]);
        _ = Opened.Add(host.Replica);

        // A replica that was killed while it deleted the group still has it.
        _ = Deleted.Remove(host.Replica);
    }

    /// <summary>Waits until every running replica serves calls and has applied as much as the others.</summary>
    internal Task CatchUpAsync() => cluster.UntilAsync(() =>
        Running.All(copy => copy.HasCaughtUp && copy.Group.Frontiers.Applied == Index));

    /// <summary>Replaces the state on every replica and its disk with a snapshot, which may be an old one.</summary>
    internal async Task RestoreAsync(byte[] snapshot)
    {
        await CatchUpAsync();
        Running.ToList().ForEach(copy => Load(copy.Machine, snapshot));
        SnapshotResult[] saved = await Task.WhenAll(Running.Select(static copy => copy.Group.SnapshotAsync().AsTask()));
        Assert.All(saved, static result => Assert.Equal(RefusalCode.None, result.Refusal.Code));
    }

    internal async Task ElectAsync(uint replica)
    {
        while (Leader != replica)
        {
            await cluster.UntilAsync(() => Leader != 0);
            _ = await Running.First().Group.TransferLeadershipAsync(replica, TransferTimeout);
            await cluster.DelayAsync(1);
        }
    }

    /// <summary>Starts a transfer to another replica, whose state machine is first restored from its own snapshot.
    /// </summary>
    internal void ChangeLeader()
    {
        if (Foremost is null)
        {
            Unreplicated.ChangeLeader();
            return;
        }

        uint leader = Leader;
        HostedGroup[] others = [.. Running.Where(copy => copy.Group.Replica != leader)];
        if (others.Length == 0)
        {
            return;
        }

        HostedGroup next = others[cluster.Random.Next(others.Length)];
        ulong digest = next.Machine.StateDigest;
        Load(next.Machine, Save(next.Machine));
        Assert.Equal(digest, next.Machine.StateDigest);
        cluster.Watch(next.Group.TransferLeadershipAsync(next.Group.Replica, TransferTimeout).AsTask());
    }

    private static void Finish(ValueTask task)
    {
        Assert.True(task.IsCompleted);
        task.GetAwaiter().GetResult();
    }
}
