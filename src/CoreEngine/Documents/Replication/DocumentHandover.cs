using System.Collections.Generic;
using System.Linq;
using CoreEngine.Loop;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>Keeps a replica that is being retired from taking the only copy of a change with it.</summary>
/// <remarks>The shard's documents stop acknowledging changes, so what they hold after that is all that they owe.
/// </remarks>
internal sealed class DocumentHandover(EngineLoop loop)
{
    /// <summary>Changes are accepted again this long after the last poll, since a retirement can be abandoned.
    /// </summary>
    private const long LeaseNs = 30_000_000_000;

    private volatile Attempt? _attempt;

    /// <summary>Any thread: no change may be acknowledged.</summary>
    internal bool IsActive => _attempt is { } attempt && loop.Shard.FreshNow() < attempt.UntilNs;

    /// <summary>Any thread: begins or prolongs the handover, and returns the documents that have finished it.</summary>
    /// <param name="heirs">The running replicas that stay. A majority of them must have what a document owes.</param>
    internal uint[] Poll(uint[] heirs)
    {
        Progress progress = IsActive && _attempt!.Heirs.SequenceEqual(heirs) ? _attempt.Progress : new();
        _attempt = new(loop.Shard.FreshNow() + LeaseNs, heirs, progress);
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

    private sealed record Attempt(long UntilNs, uint[] Heirs, Progress Progress);

    private sealed class Progress
    {
        internal volatile uint[] Finished = [];

        /// <summary>By document. Shard's thread only.</summary>
        internal Dictionary<uint, VersionVector> Owed { get; } = [];
    }
}
