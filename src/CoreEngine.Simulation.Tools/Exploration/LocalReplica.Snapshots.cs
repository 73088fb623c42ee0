using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol;

namespace CoreEngine.Simulation.Exploration;

/// <summary>Handles snapshots in the engine's order: the file becomes durable, the state machine is restored while
/// nothing is applied, and the log is updated last.</summary>
internal sealed partial class LocalReplica
{
    /// <summary>The snapshot being restored, or null. Nothing is applied meanwhile.</summary>
    internal SnapshotImage? Restoring { get; private set; }

    /// <summary>Makes a durable snapshot of the applied state and trims the log that it covers.</summary>
    private void TakeSnapshot()
    {
        ulong index = Core.Frontiers.Applied;
        bool mayTake = Restoring is null
            && index > (Disk.Snapshot?.Index ?? 0)
            && index <= Core.Frontiers.Durable
            && Core.CommitProof.Index >= index;
        if (!mayTake || !Core.TryConfigurationAt(index, out ReadOnlyMemory<byte> section))
        {
            return;
        }

        LogItem[] items = LocalEncoding.Memory(this)[..(int)index];
        var proof = new TrimCertificate(index, index, Core.Log.TermAt(index), 0, Core.SlowestNeed(), Core.CommitProof);
        Disk.Publish(new SnapshotImage(proof with { Needed = 0 }, items, section.ToArray()));
        Core.Trim(proof, _outputs);
        Drain();
    }

    /// <summary>A leader sends its newest snapshot to a member that needs trimmed entries.</summary>
    private void SendSnapshot(uint replica)
    {
        int place = Core.IndexOf(replica);
        if (place < 0 || ((Core.SnapshotPeers >> place) & 1) == 0 || Disk.Snapshot is not { } image)
        {
            return;
        }

        Post(State.HeaderTo(MessageType.InstallSnapshot, replica), image.ToBody());
    }

    /// <summary>Handles a received, durable snapshot. It must be restored unless the log already has its
    /// entries.</summary>
    private void TakeIn(SnapshotImage image, Outputs outputs)
    {
        if (Restoring is not null || image.Index <= Core.Frontiers.Applied)
        {
            return;
        }

        if (image.Index > (Disk.Snapshot?.Index ?? 0))
        {
            Disk.Publish(image);
        }

        if (!Core.TryFastForward(image.Certificate, outputs))
        {
            Restoring = image;
        }
    }

    /// <summary>Completes a restore. The log continues after the snapshot.</summary>
    private void EndRestoring() => Turn(_now + 1, (core, outputs) =>
    {
        SnapshotImage image = Restoring!;
        Restoring = null;
        ulong before = core.Frontiers.Committed;
        bool isSound = core.Install(image.Certificate, image.Section, outputs);
        Invariant.Holds(isSound);
        if (core.Frontiers.Committed > before)
        {
            Proof = core.CommitProof;
        }
    });
}
