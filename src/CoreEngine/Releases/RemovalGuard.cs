using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Releases;

/// <summary>Refuses a change of a typed group's members that would leave only voters that cannot apply its log.
/// </summary>
/// <remarks>Any thread. A paused replica still replicates and votes, so the protocols' own checks pass.</remarks>
internal sealed class RemovalGuard(GroupContext group, GroupReleases? releases)
{
    private readonly uint[] _voters =
        [.. group.Configuration.Members.ToArray().Where(static it => it.MayLead).Select(static it => it.Replica)];

    internal Task<MembershipOutcome> RunAsync(
        MembershipChange change, Func<Task<MembershipOutcome>> start, CancellationToken token)
    {
        IEnumerable<uint> kept = _voters.Except(change.Remove).Except(change.Set.Select(static it => it.Replica))
            .Concat(change.Set.Where(static it => it.Kind == MemberKind.Voter).Select(static it => it.Replica));
        return change.Leave || change.AllowLagging ? start() : RunAsync([.. kept], start, token);
    }

    /// <param name="kept">The voters with a state after the change.</param>
    internal Task<MembershipOutcome> RunAsync(uint[] kept, Func<Task<MembershipOutcome>> start, CancellationToken token)
    {
        uint[] leaving = [.. _voters.Except(kept)];
        return leaving is [] || releases is null || (releases.IsServing && kept.Contains(group.Shard.Replica))
            || group.Shard.FindLastServing is not { } find
            ? start()
            : StartUnlessAsync(find(group.Id, leaving, kept, token), start);
    }

    private static async Task<MembershipOutcome> StartUnlessAsync(Task<uint> found, Func<Task<MembershipOutcome>> start)
    {
        uint last = await found.ConfigureAwait(false);
        return last == 0
            ? await start().ConfigureAwait(false)
            : new(Outcome.Refused, 0, new Refusal(RefusalCode.LastServingMember, last));
    }
}
