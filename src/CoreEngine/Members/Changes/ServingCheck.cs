using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Members.Changes;

/// <summary>Decides from the surveys whether a change would leave a typed group with voters that cannot apply its log.
/// </summary>
internal sealed class ServingCheck(ChangePlan plan, Dictionary<uint, ChangeReply> surveys)
{
    private readonly ILookup<uint, TypedGroup> _groups =
        surveys.Values.SelectMany(static it => it.Typed ?? []).ToLookup(static it => it.Group);

    internal string? Obstacle =>
        _groups.Select(it => FindOutdated(it) ?? FindUnserved(it)).FirstOrDefault(static it => it is not null);

    /// <summary>The voters whose state a newcomer to the group may be sent; none if it has no newcomer.</summary>
    internal uint[] SourcesOf(uint group) => _groups[group].Any(Joins)
        ? [.. _groups[group].Where(it => it.IsServing && !Joins(it)).Select(static it => it.Replica)]
        : [];

    /// <inheritdoc cref="ChangeRun.FindLastServingAsync"/>
    internal uint FindLastServing(uint group)
    {
        // A voter that is only catching up will serve.
        TypedGroup[] kept = [.. _groups[group].Where(it => !plan.Retires(it.Replica))];
        return surveys.Keys.All(plan.Retires) || kept.Any(static it => it.IsServing)
            ? 0
            : _groups[group].FirstOrDefault(last => last.IsServing
                && kept.All(it => it.IsPaused || it.DeclaredVersion < last.ActiveVersion))?.Replica ?? 0;
    }

    private string? FindOutdated(IGrouping<uint, TypedGroup> copies)
    {
        int active = copies.Max(static it => it.ActiveVersion);
        return copies.FirstOrDefault(it => Joins(it) && it.DeclaredVersion < active) is { } old
            ? $"replica {old.Replica} declares application version {old.DeclaredVersion}, and group '{old.Name}' has "
                + $"entered {active}. Start it with the members' release"
            : null;
    }

    private string? FindUnserved(IGrouping<uint, TypedGroup> copies)
    {
        bool mayBeServed = copies.Any(it => Joins(it) || (it.IsServing && !plan.Retires(it.Replica)));
        return !mayBeServed && copies.FirstOrDefault(static it => it.IsServing) is { } last
            ? $"no voter that stays serves group '{last.Name}'. See their status, and deploy the release of replica "
                + $"{last.Replica} there or rebuild them first"
            : null;
    }

    private bool Joins(TypedGroup copy) => plan.Add.Any(
        it => it.Replica == copy.Replica && (plan.Groups.Contains(copy.Group) || it.Groups.Contains(copy.Group)));
}
