using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Simulation;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>Runs a fixed workload on a fresh cluster and alters the frames that its replicas receive.</summary>
/// <remarks>An input is a list of <see cref="FrameEdit"/>. Raft trusts its peers, so a false frame may lose data or
/// stop a group with a diagnosis. It must not make the engine throw or spin.</remarks>
internal sealed class PeerTarget(FuzzCluster cluster, FrameEdit[] edits)
{
    /// <summary>The number of frames of each type in an unaltered run.</summary>
    private static readonly Lazy<int[]> Baseline = new(static () => Run(Array.Empty<FrameEdit>())._sent);

    private readonly int[] _sent = new int[256];
    private bool _hasAltered;

    internal static Target Target { get; } = new(
        "peers",
        static input => Run(FrameEdit.Parse(input, Baseline.Value))._hasAltered,
        FrameEdit.Seeds(Enum.GetValues<MessageType>().Where(static type => type < MessageType.HotStuffProposal)))
    {
        IsStateful = true,
        InputBytesMax = 12 * FrameEdit.Bytes,
    };

    /// <summary>The message types that the workload sends.</summary>
    internal static IEnumerable<string> SentTypeNames =>
        FrameEdit.SentTypes(Baseline.Value).Select(static type => type.ToString());

    private static PeerTarget Run(FrameEdit[] edits)
    {
        using var cluster = new FuzzCluster(hasLayout: true);
        var run = new PeerTarget(cluster, edits);
        cluster.World.Network.Filter = run.Alter;
        run.RunWorkload();
        return run;
    }

    /// <summary>The journal throws on a command that is too short, as an application may.</summary>
    private static bool IsDiagnosed(EngineFault fault) => fault.Cause is null or InvalidDataException
        || fault.Cause.StackTrace?.Contains(nameof(JournalMachine), StringComparison.Ordinal) == true;

    private FrameFate Alter(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        FrameHeader altered = header;
        byte[]? bytes = FrameEdit.ApplyAll(edits, _sent[header.Type]++, ref altered, body, out bool keeps);
        if (bytes is not null && cluster.World[header.To].IsRunning)
        {
            _hasAltered = true;
            cluster.World.Network.Inject(altered, bytes);
        }

        return keeps ? FrameFate.Pass : FrameFate.Drop;
    }

    private void RunWorkload()
    {
        _ = cluster.RunUntil(() => cluster.IsReady, timeoutMs: 1500);
        SimulatedReplica leader = cluster.World.Leader ?? cluster.Replicas[0];
        SimulatedReplica follower = cluster.Replicas[leader.Id % 3];
        SimulatedReplica lagging = cluster.Replicas[follower.Id % 3];
        Wait(Task.CompletedTask);
        lagging.Kill();
        RunClients(follower);

        // Its task completes on the thread pool, so waiting for it would make the run unrepeatable.
        _ = leader.Group.SnapshotAsync().AsTask();
        cluster.RunFor(60);
        lagging.Start();
        _ = cluster.RunUntil(() => lagging.Group.Frontiers.Applied >= leader.Group.Frontiers.Applied);
        Task transfer = follower.TransferAsync(follower.Id, 1000 * FuzzCluster.Millisecond);
        Wait(lagging.Group.ProposeAsync(new byte[8]).AsTask());
        Wait(transfer);
        Wait(leader.ChangeAsync(new MembershipChange { Remove = [lagging.Id] }));
        cluster.RunFor(300);
        Wait(leader.Group.ProposeAsync(new byte[8]).AsTask());
    }

    private void RunClients(SimulatedReplica replica)
    {
        Group group = replica.Group;
        byte[] command = new byte[16];
        Wait(group.ProposeAsync(command, Durability.Memory).AsTask());
        Wait(group.ProposeAsync(command, new IdempotencyKey(1, 2, TimeSpan.FromMinutes(1))).AsTask());
        Task<Session> opening = group.OpenSessionAsync(new SessionOptions { KeepAlive = false }).AsTask();
        Wait(opening);
        if (opening.IsCompletedSuccessfully)
        {
            Wait(opening.Result.ProposeAsync(command).AsTask());
        }

        Wait(group.ReadAsync(Read.Linearizable).AsTask());
        if (replica.Document!.Document is { } document)
        {
            DocumentChange change = new DocumentChange().Add(document.Counter("c"), 1).Add(document.Set("s"), "e");
            Wait(document.CommitAsync(change, copies: 1).AsTask());
        }
    }

    private void Wait(Task call)
    {
        if (cluster.RunUntil(() => call.IsCompleted))
        {
            call.GetAwaiter().GetResult();
        }

        if (cluster.Faults.FirstOrDefault(static fault => !IsDiagnosed(fault)) is { } fault)
        {
            throw new InvariantException(fault.Reason, fault.Cause!);
        }
    }
}
