using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Backup;

/// <summary>Writes documents into a backup, followed by a control group that matches them exactly.</summary>
/// <remarks>The real control group can know of events that this replica lacks, and a restored cluster would wait for
/// them forever. In the generated one, every actor is retired at its last event in the backup.</remarks>
internal sealed class DocumentBackup(BackupWriter writer)
{
    private readonly List<ControlDocument> _captured = [];
    private int _actors;
    private ulong _controlContract;

    /// <summary>Waits until the document has every ordered change that was committed before the call, and every other
    /// change that a reachable peer had.</summary>
    /// <param name="holders">The peers that have just opened it for this, and so must answer.</param>
    internal static async ValueTask CatchUpAsync(DocumentReplication document, uint[] holders, CancellationToken stop)
    {
        QueryResult<ulong> last = await ControlGroup.LastOrderAsync(new Group(document.Control), document.Id, stop)
            .ConfigureAwait(false);
        EngineBackup.ThrowIfRefused(document.Log, last.Point.Refusal);
        DocumentToken token = document.TokenOf(last.Value == 0 ? default : new Dot(0, last.Value));
        EngineBackup.ThrowIfRefused(
            document.Log, await document.ReachAsync(DocumentRead.AtLeast(token), stop).ConfigureAwait(false));

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        Ambient.CancelAfter(timeout, document.Loop.Shard.Options.ProposalTimeout);
        Copies? copies = await document.Copies.CompareAsync(HasAll, timeout.Token).ConfigureAwait(false);
        stop.ThrowIfCancellationRequested();

        // A stopped document is refused or saved when it is captured. A silent peer must not prevent every backup.
        if (document.Log.Fault is null && (copies is null || copies.Ahead.Any() || SilentOf(copies) is not null))
        {
            string lack = copies is null ? "is too busy to compare it with its peers"
                : SilentOf(copies) is { } silent ? $"has no answer from replica {silent.Replica}, which stores it"
                : $"lacks changes that replica {copies.Ahead.First().Replica} has";
            throw new BackupException(
                $"Cannot back up {document.Identity}: this replica {lack}. See its health and try again, back up "
                + "another replica, or allow a stale backup.")
            {
                Refusal = new Refusal(RefusalCode.Behind),
            };
        }

        // Every member stores the named documents.
        bool HasAll(Copies seen) => seen.IsComplete && !seen.Ahead.Any() && SilentOf(seen) is null
            && !(document.Machine.Directory is not null && seen.Peers.Any(static it => it.IsExpected));

        PeerCopy? SilentOf(Copies seen) =>
            Array.Find(seen.Peers, it => !it.HasAnswered && holders.Contains(it.Replica));
    }

    internal async Task AddAsync(DocumentReplication document)
    {
        // Not cancellable, because a captured view must be disposed.
        (ItemHeader item, ISnapshot view) = await EngineBackup
            .OnShardAsync((run, lost) => document.Post(run, lost, refuse: null), () => Capture(document))
            .ConfigureAwait(false);
        EngineOptions options = document.Log.EngineOptions;
        var hold = new ViewHold(
            () => document.Machine.NeedsViewsClosed, options.Memory is null ? options.Directory : null);
        await writer.AddAsync(item, view, hold).ConfigureAwait(false);
        _controlContract = document.Control.Contract.Fingerprint();
    }

    /// <summary>Writes the last documents, and the control group.</summary>
    internal async Task EndAsync(List<DocumentReplication> documents)
    {
        if (documents.Count + _captured.Count == 0)
        {
            return;
        }

        foreach (DocumentReplication document in documents)
        {
            await AddAsync(document).ConfigureAwait(false);
        }

        var control = ControlState.Restored(_actors, _captured);
        var bytes = new ByteBuffer();
        control.Write(bytes);
        await writer.AddItemAsync(new ItemHeader(ItemKind.Raft, ControlGroup.Id, 0, ControlGroup.Name, _controlContract)
        {
            Index = control.Index,
            Digest = control.Digest,
        }).ConfigureAwait(false);
        using var state = new MemoryStream(bytes.Written.ToArray());
        await writer.AddStateAsync(state).ConfigureAwait(false);
    }

    private (ItemHeader Item, ISnapshot View) Capture(DocumentReplication document)
    {
        DocumentState state = document.Machine.State;

        // A copy that is still being downloaded or reapplied lacks acknowledged changes.
        bool isComplete = state.Actor != 0 && state.ToReapply.Count == 0;
        RefusalCode code = document.Log.Fault is not null && !document.IsReadOnly ? RefusalCode.GroupFaulted
            : isComplete ? RefusalCode.None
            : RefusalCode.NoActorNumber;
        EngineBackup.ThrowIfRefused(document.Log, new Refusal(code));
        if (document.Machine.Directory is { Packing.HasRuns: true } && writer.Version < BackupFormat.PackedVersion)
        {
            throw new BackupException("The documents entered a new feature level during the backup. Try again.");
        }

        ulong[] vector = state.Vector.Sequences.TrimEnd(0UL).ToArray();
        int assigned = ((ControlMachine)document.Control.Machine).State.Actors.Count;
        _actors = int.Max(_actors, int.Max(assigned, vector.Length - 1));
        _captured.Add(ControlDocument.Restored(document.Id, document.Name, vector));
        ulong contract = document.Log.Contract.Fingerprint();
        int shard = document.Log.Options.Shard ?? 0;
        var item = new ItemHeader(ItemKind.Document, document.Id, shard, document.Name, contract)
        {
            Digest = document.Machine.StateDigest,
        };
        return (item, document.Machine.CaptureShared());
    }
}
