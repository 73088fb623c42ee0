using System.Collections.Generic;
using System.Linq;
using CoreEngine.Loop;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>Keeps a replica that is being retired from taking the only copy of a change with it.</summary>
/// <remarks>Behind the <see cref="Lifecycle.RetirementFence"/>, what a shard's documents hold is all that they owe.
/// </remarks>
internal sealed class DocumentHandover(EngineLoop loop)
{
    private volatile Attempt? _attempt;

    /// <summary>Any thread: begins or continues the handover, and returns the documents that have finished.</summary>
    /// <param name="fence">The result of <see cref="Lifecycle.RetirementFence.Raise"/>.</param>
    /// <param name="heirs">The running replicas that stay. A majority of them must have what a document owes.</param>
    internal uint[] Poll(int fence, uint[] heirs)
    {
        Attempt? last = _attempt;
        Progress progress = last?.Fence == fence && last.Heirs.SequenceEqual(heirs) ? last.Progress : new();
        _attempt = new(fence, heirs, progress);
        loop.Post(() => Check(progress, heirs), static () => { });
        return progress.Finished;
    }

    private void Check(Progress progress, uint[] heirs)
    {
        HashSet<uint> finished = [.. progress.Finished];
        IReadOnlyList<DocumentReplication> documents = loop.Service<DocumentTurns>().All;
        foreach (DocumentReplication document in documents.Where(it => !it.IsBusy && !finished.Contains(it.Id)))
        {
            DocumentState state = document.Machine.State;
            _ = progress.Owed.TryAdd(document.Id, new(state.Vector));
            VersionVector owed = progress.Owed[document.Id];

            // Peers reject a retired actor's last events, which this replica then reapplies under its new actor.
            owed[state.Actor] = state.Actor == 0 ? owed[0] : state.Vector[state.Actor];
            foreach (int actor in state.Ends.Keys)
            {
                owed[actor] = ulong.Min(owed[actor], state.CountedOf(actor));
            }

            int holders = document.Peers.Count(peer => heirs.Contains(peer.Id) && peer.Known.Includes(owed));
            if (2 * holders > heirs.Length || document.Control.Context.HasLeft)
            {
                _ = finished.Add(document.Id);
            }
        }

        progress.Finished = [.. finished];
    }

    private sealed record Attempt(int Fence, uint[] Heirs, Progress Progress);

    private sealed class Progress
    {
        internal volatile uint[] Finished = [];

        /// <summary>By document. Shard's thread only.</summary>
        internal Dictionary<uint, VersionVector> Owed { get; } = [];
    }
}
