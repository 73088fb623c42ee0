using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.HotStuff;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>The members that apply only to HotStuff groups.</summary>
public sealed partial class Group
{
    /// <summary>The epoch, voting state and drop counters of a HotStuff group. Null for a Raft group.</summary>
    public HotStuffStatus? HotStuffStatus => (_runtime.Driver as HotStuffDriver)?.Status;

    /// <summary>The latest 256 proofs of misbehavior that this replica has seen. They survive restarts.</summary>
    public IReadOnlyList<Evidence> Evidence => (_runtime.Driver as HotStuffDriver)?.Evidence.All ?? [];

    /// <summary>Approves new members, keys or addresses for a HotStuff group. The change takes effect once more members
    /// than <see cref="HotStuffStatus.ToleratedFaults"/> have approved the same list.</summary>
    /// <param name="members">The complete new membership, each with its <see cref="Member.Key"/>.</param>
    /// <param name="cancellationToken">Stops the wait, not the approval.</param>
    /// <returns>Committed once the list is in effect. After Unknown the approval may stand until the epoch ends;
    /// approve the current <see cref="Members"/> to withdraw it.</returns>
    /// <exception cref="ArgumentException">The list is empty, or a member is invalid or listed twice.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task<MembershipOutcome> ReconfigureAsync(
        IReadOnlyList<Member> members, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(members);
        if (_runtime.Driver is not HotStuffDriver driver)
        {
            return Task.FromResult(new MembershipOutcome(Outcome.Refused, 0, new(RefusalCode.NotSupportedByProtocol)));
        }

        var roster = Roster.Of(_runtime.Options.Keys!.Trusted.Scheme, members);
        return RequestAsync(done => driver.Reconfigurations.Start(roster, done), cancellationToken);
    }
}
