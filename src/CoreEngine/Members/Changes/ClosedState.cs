using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Documents;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Records;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Changes;

/// <summary>A member's groups and documents that are closed while a replica is added.</summary>
/// <remarks>Each may have the only copy of an acknowledged write, and gains no member until it is open.</remarks>
internal static class ClosedState
{
    /// <summary>Lists them, and opens the next document. A group needs the application's state machine.</summary>
    internal static GroupJoin[] FindUnhealed(
        IEngineHost host, DocumentOpenings documents, ChangeRequest request, UnopenedGroup[] closed)
    {
        (ChangePlan plan, uint self) = (request.Plan, host.Options.Replica);
        if (plan.Add is [] || plan.Adds(self) || plan.Retires(self))
        {
            return [];
        }

        DocumentOpening[] started =
            [.. documents.All.Except(documents.Catalog.Partitions).Where(static it => it.Started is not null)];
        UnopenedGroup[] closedDocuments = Array.FindAll(closed, it => documents.NameOf(it.Id) is not null);

        // One at a time, in the same order everywhere: the application may have closed them to save memory.
        uint next = closedDocuments.Select(static it => it.Id)
            .Concat(from it in started where it.IsBorrowed select it.Identity.Id)
            .Except(request.Healed ?? []).DefaultIfEmpty().Min();
        if (host.Options.Budget?.Problem is null)
        {
            _ = documents.TryBorrow(next);
        }

        return
        [
            .. closed.Where(NeedsNewcomer).Union(closedDocuments).Select(it => new GroupJoin(self, it.Id, it.Label)),

            // The coordinator drops those that its survey, on which the newcomer relies, has found open.
            .. started.Select(it => new GroupJoin(self, it.Identity.Id, it.Identity.Name)),
        ];

        // A group on a subset needs no newcomer, unless it loses a copy.
        bool NeedsNewcomer(UnopenedGroup group)
        {
            uint[] listed = [.. group.Members.Members.ToArray().Select(static row => row.Replica)];
            uint[] missing = [.. plan.Add.Where(it => !HasVoter(group, it)).Select(static it => it.Replica)];
            bool spans = !request.Members.Except(listed).Except(missing.Except(plan.Remove)).Any();
            bool isAffected = spans || listed.Intersect(missing).Any()
                || group.FindLostCopies(self, request.Members, IncarnationOf) is not [];
            return group.Members.Epoch == 0 || listed.Any(plan.Retires) || (missing is not [] && isAffected);
        }

        ulong IncarnationOf(uint replica) => request.Incarnations?.GetValueOrDefault(replica) ?? 0;
    }

    /// <summary>A restored group forms among the restored replicas first, and only then takes a newcomer.</summary>
    /// <param name="others">The open groups that did not list this replica a moment ago.</param>
    internal static IEnumerable<string> FindUnformed(IEnumerable<Group> others) =>
        from it in others
        where Roster.Spans(it.Runtime.Options) && it.Members.Epoch <= Configuration.FirstEpoch
            && it.Frontiers.Committed > 0
        select $"'{it.Name}' was restored, and has yet to form. Start every replica and open it there, or delete it";

    /// <summary>Names a closed group that a forced recovery has left without a quorum, or returns null.</summary>
    internal static string? FindUnrecovered(ChangeReply[] replies, IEnumerable<ChangeReply> surveys) => replies
        .SelectMany(static it => it.Closed ?? []).ExceptBy(surveys.SelectMany(static it => it.Groups), it => it.Group)
        .Select(static it => $"group '{it.Name}' has no quorum, and is not open on replica {it.Replica}. Keep that "
            + "replica's disk, and open the group there, or delete it")
        .FirstOrDefault();

    /// <summary>Only groups record a removal, so with all of them closed it would change nothing.</summary>
    internal static string? FindUnrecorded(ChangePlan plan, Group[] open, UnopenedGroup[] closed) =>
        (from stored in open is [] ? closed : []
         from replica in plan.Remove
         where plan.Retires(replica) && stored.Members.Find(replica) is not null
         select $"replica {replica} cannot be removed while no group is open. Open '{stored.Label}' on every replica")
        .FirstOrDefault();

    private static bool HasVoter(UnopenedGroup group, Newcomer newcomer) =>
        group.Members.Find(newcomer.Replica) is { IsVoter: true }
        && group.Members.Lists(newcomer.Replica, newcomer.Incarnation);
}
