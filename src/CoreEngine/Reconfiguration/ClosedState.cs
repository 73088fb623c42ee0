using System;
using System.Linq;
using CoreEngine.Documents;
using CoreEngine.Lifecycle;

namespace CoreEngine.Reconfiguration;

/// <summary>A member's groups and documents that are closed while a lost replica is replaced.</summary>
/// <remarks>Each may now have the only copy of an acknowledged write, and cannot pass it on until it is open.</remarks>
internal static class ClosedState
{
    /// <summary>Lists them. In an automatic change it also opens the next document; a group needs the application's
    /// state machine.</summary>
    internal static GroupJoin[] FindUnhealed(
        IEngineHost host, DocumentOpenings documents, ChangeRequest request, UnopenedGroup[] closed)
    {
        (ChangePlan plan, uint self) = (request.Plan, host.Options.Replica);
        if (plan.Add is [] || plan.Remove is [] || plan.Adds(self) || plan.Retires(self))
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
        if (plan.IsAutomatic && host.Options.Budget?.Problem is null)
        {
            _ = documents.TryBorrow(next);
        }

        return
        [
            .. closed.Where(it => it.Members.Epoch == 0 || plan.Remove.Any(id => HasLostMember(it, id)))
                .Union(closedDocuments).Select(it => new GroupJoin(self, it.Id, it.Label)),

            // The coordinator drops those that its survey, on which the newcomer relies, has found open.
            .. started.Select(it => new GroupJoin(self, it.Identity.Id, it.Identity.Name)),
        ];

        bool HasLostMember(UnopenedGroup group, uint id) => group.Members.Find(id) is { } row
            && !(row.IsVoter && plan.Add.Any(it => it.Replica == id && group.Members.Lists(id, it.Incarnation)));
    }
}
