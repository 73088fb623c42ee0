using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;

namespace CoreEngine.Members.Changes;

/// <summary>The documents' part of a change: a replica is retired only after others have what it acknowledged.
/// </summary>
internal static class DocumentSteps
{
    internal static uint[] Survey(IEngineHost host, DocumentOpenings openings) =>
        [.. LogsOf(host).Select(static log => log.Id).Union(openings.Claimed)];

    /// <summary>What the coordinator must request before it removes anyone; null if nothing.</summary>
    internal static HandoverRequest? RequestOf(IEngineHost host, ChangePlan plan, uint[] documents)
    {
        uint[] from =
        [
            .. GroupSteps.GroupsOf(host).Where(static it => it.Number == ControlGroup.Id)
                .SelectMany(static it => it.Members.Members).Select(static it => it.Replica).Where(plan.Retires),
        ];
        return from is [] ? null : new(from, documents);
    }

    /// <summary>Shard's thread: a replica that is only slow, or that asked to leave, must not pass for lost.</summary>
    internal static bool IsAwaited(IEngineHost host, ChangePlan plan, uint replica) =>
        (plan.IsAutomatic || host.Loop.Peers.IsLinked(replica)) && !host.Loop.Peers.IsSilenced(replica);

    /// <returns>What is left to do on this replica, or null.</returns>
    internal static async Task<string?> HandOverAsync(
        IEngineHost host, DocumentOpenings openings, ChangeRequest request, CancellationToken timeout)
    {
        uint self = host.Options.Replica;
        if (!request.Handover!.From.Contains(self))
        {
            return null;
        }

        int fence = host.Standing.Fence.Raise(host.Loop.Shard.FreshNow());
        uint[] heirs = [.. request.Running.Intersect(request.Members).Where(id => !request.Plan.Retires(id)).Order()];
        DocumentReplication[] open =
            [.. openings.All.Select(static it => it.Replication).OfType<DocumentReplication>()];
        Copies?[] copies =
            await Task.WhenAll(open.Select(it => it.Copies.ContinueAsync(fence, timeout))).ConfigureAwait(false);

        // Behind the fence, what a document holds is all that it owes. A majority of the heirs must have that.
        IEnumerable<uint> finished = open.Where((it, i) => it.Control.Context.HasLeft
                || 2 * copies[i]?.Peers.Count(peer => heirs.Contains(peer.Replica) && peer.Owed == 0) > heirs.Length)
            .Select(static it => it.Id);

        // A document that has stopped can send nothing. A spare copy has acknowledged nothing, and its holder makes
        // another.
        DocumentMarkers spares = host.Loop.Service<DocumentTurns>().Spares;
        uint[] left =
        [
            .. request.Handover.Documents.Where(id => openings.IsStored(id))
                .Union(LogsOf(host).Select(static log => log.Id)).Except(finished).Where(id => !spares.Contains(id))
                .Except(LogsOf(host).Where(static log => log.Fault is not null).Select(static log => log.Id)),
        ];
        openings.Spares?.HandOver(heirs, left);
        return left is [] ? null
            : $"replica {self} is handing document {left[0]} over to [{string.Join(", ", heirs)}]. It must be open on "
                + $"these replicas. To give up the changes that only replica {self} has, stop it";
    }

    private static IEnumerable<GroupRuntime> LogsOf(IEngineHost host) => host.Shards.ToArray()
        .SelectMany(static shard => shard.ObservedGroups).Where(static it => it.Machine is DocumentMachine);
}
