using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Idempotency;

/// <summary>Reports a problem while the table of idempotency keys is nearly full.</summary>
internal sealed class KeyTableWatch(ShardContext shard, GroupContext group, Applier applier) : IGroupStage
{
    private const long PeriodNs = 1_000_000_000;
    private const double Filling = 0.9;
    private const double Relieved = 0.8;

    private long _nextNs;
    private ulong _checkedIndex;
    private bool _isFilling;

    /// <summary>Monotonic nanoseconds. Keys expire in an idle group too, so a problem is checked until it ends.
    /// </summary>
    public long Deadline => !applier.IsRunning && (_isFilling || MayBeFilling) ? _nextNs : long.MaxValue;

    /// <summary>A signer's quota can run out when half of the table is free.</summary>
    private bool MayBeFilling =>
        applier.Sessions.Keys is { } keys && 2 * keys.Count > keys.Free && _checkedIndex != group.Frontiers.Applied;

    public void BeforeApply()
    {
        if (shard.Now < Deadline)
        {
            return;
        }

        (_nextNs, _checkedIndex) = (shard.Now + PeriodNs, group.Frontiers.Applied);
        IdempotencyKeys? keys = applier.Sessions.Keys;
        double use = keys?.EstimateUse(_checkedIndex, (ulong)(shard.ConfirmedClock.NowNs / 1_000_000)) ?? 0;
        _isFilling = use >= (_isFilling ? Relieved : Filling);
        if (!_isFilling)
        {
            group.ClearProblem(LogEvent.KeyTableFilling);
            return;
        }

        string remedy = applier.Sessions.HasSignedEntries
            ? "propose through more replicas, since each may fill only its share, or move to a new group with a larger "
                + "GroupOptions.MaxIdempotencyKeys"
            : keys!.Scale >= KeyCapacity.ScaleMax ? "spread the commands over several groups"
            : group.Options.KeyScale is null
            ? "let it grow, for which every member must be online and have space in its memory budget, or "
                + "set GroupOptions.MaxIdempotencyKeys"
            : "raise GroupOptions.MaxIdempotencyKeys on every replica, which takes effect once all members are online "
                + "and support the feature level for it";
        group.SetProblem(
            LogEvent.KeyTableFilling,
            $"the table of {KeyCapacity.Of(keys!.Scale)} idempotency keys is nearly full, and new keys are refused "
            + $"when it is full; use a shorter retention, or {remedy}");
    }
}
