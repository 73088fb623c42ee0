using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>Determines a retired actor's final end from the members' reports.</summary>
/// <remarks>
/// Members may have different events at the same sequences if an older copy of the actor's directory kept writing. The
/// copy still has its operations and reapplies them under a new ID, while the original writer's were lost with its
/// directory. So the original writer's events count.
/// </remarks>
internal static class EndOfActor
{
    /// <param name="writer">The boots that the actor's replica now reports; null if it has no report.</param>
    /// <returns>The fence, final as of <paramref name="index"/>.</returns>
    internal static ControlFence Find(
        in ControlFence fence,
        IReadOnlyCollection<ControlReport> reports,
        ActorBoots? writer,
        ulong stable,
        ulong index)
    {
        ControlReport best = default;
        foreach (ControlReport report in reports)
        {
            best = IsBetter(report, best, fence, writer) ? report : best;
        }

        return At(fence, best, ulong.Max(stable, Vectors.At(best.Applied, fence.Actor)), index);
    }

    /// <summary>Makes a fence final, with the boots from one member's report.</summary>
    internal static ControlFence At(in ControlFence fence, in ControlReport report, ulong final, ulong index)
    {
        ActorBoots? boots = null;
        if (report.Boots is { } known && known.KnownFrom(fence.Actor) != 0)
        {
            boots = new ActorBoots();
            boots.Adopt(known, fence.Actor);
        }

        return fence with { Final = final, FinalIndex = index, Boots = boots };
    }

    /// <summary>
    /// Whether a report's history of the actor beats the best so far. Without a fork, the longer wins. At a fork,
    /// prefer the branch chosen before, then the one that cannot be reapplied, then the older boot.
    /// </summary>
    private static bool IsBetter(
        in ControlReport report, in ControlReport best, in ControlFence fence, ActorBoots? writer)
    {
        int actor = fence.Actor;
        ulong has = Vectors.At(report.Applied, actor);
        ulong had = Vectors.At(best.Applied, actor);
        ulong common = report.CommonWith(best, actor);
        if (common == ulong.Min(has, had))
        {
            return has > had;
        }

        (ulong, ulong BootId) here = report.Boots!.Find(actor, common + 1);
        (ulong, ulong BootId) there = best.Boots!.Find(actor, common + 1);
        ulong chosen = fence.Boots?.At(actor, common + 1) ?? 0;
        if (here.BootId == chosen || there.BootId == chosen)
        {
            return here.BootId == chosen;
        }

        ulong own = writer?.At(actor, common + 1) ?? 0;
        return here.BootId == own || there.BootId == own ? there.BootId == own : here.CompareTo(there) < 0;
    }
}
