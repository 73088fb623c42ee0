using System.Linq;
using CoreEngine.Lifecycle;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Changes;

/// <summary>A committed configuration that lists a newcomer. If a later one does not, another change has retired it.
/// </summary>
/// <remarks>A coordinator that was down or cut off has missed that change, and so may the newcomer.</remarks>
internal sealed record NewcomerEntry(uint Group, ulong Epoch, ulong Incarnation)
{
    /// <summary>Records the newcomers that have joined a group. Returns whether the plan changed.</summary>
    internal static bool Record(IEngineHost host, ChangePlan plan)
    {
        bool hasChanged = false;
        for (int i = 0; i < plan.Add.Length; i++)
        {
            Newcomer newcomer = plan.Add[i];
            if (newcomer.Entry is null && Find(host, plan, newcomer) is { } entry)
            {
                plan.Add[i] = newcomer with { Entry = entry };
                hasChanged = true;
            }
        }

        return hasChanged;
    }

    internal static bool IsRetiredFrom(Group group, Newcomer newcomer)
    {
        if (newcomer.Entry is not { } entry || entry.Group != group.Number)
        {
            return false;
        }

        // A forced recovery drops members without retiring them.
        Configuration now = group.Runtime.Configuration;
        return now.Epoch > entry.Epoch && now.ForcedEpoch <= entry.Epoch && now.Find(newcomer.Replica) is null;
    }

    private static NewcomerEntry? Find(IEngineHost host, ChangePlan plan, Newcomer newcomer) =>
        (from it in GroupSteps.GroupsOf(host)
         let now = it.Runtime.Configuration
         where plan.Groups.Contains(it.Number) && it.Frontiers.Committed >= now.Epoch
         where now.Lists(newcomer.Replica, newcomer.Incarnation)
         select new NewcomerEntry(it.Number, now.Epoch, newcomer.Incarnation)).FirstOrDefault();
}
