using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Membership;

/// <summary>Validates a configuration when a group opens and at every change.</summary>
internal static class ConfigurationCheck
{
    /// <summary>Keeps sums of weights from overflowing.</summary>
    internal const uint WeightMax = 1_000_000;

    internal const int ZoneLengthMax = 64;
    internal const int GridFailuresMax = (Limits.ReplicasMax - 1) / 2;

    /// <summary>Checks that a grid survives what it declares, and then the quorums of any configuration.</summary>
    /// <remarks>A replacement can leave a grid short of zones. Later changes may not make that worse.</remarks>
    internal static Refusal ValidateChange(Configuration before, Configuration after, bool isReplacement = false)
    {
        if (after.GridFailures is not { } failures)
        {
            return Validate(after);
        }

        if ((after.ElectionSize | after.CommitSize) != 0)
        {
            return new Refusal(RefusalCode.GridWithQuorumSizes, after.ElectionSize, after.CommitSize);
        }

        if (Array.Find(after.Members.ToArray(), static row => row is { IsVoter: true, Zone: null }) is { } voter)
        {
            return new Refusal(RefusalCode.ZoneMissing, voter.Replica);
        }

        ulong zones = QuorumSystem.IncomingOf(after).Total;
        bool mayBeShort = before.GridFailures == failures
            && (isReplacement || zones >= QuorumSystem.IncomingOf(before).Total);
        return zones > 2 * (ulong)failures || mayBeShort
            ? Validate(after)
            : new Refusal(RefusalCode.TooFewZones, zones, (ulong)failures);
    }

    /// <summary>
    /// Checks that quorums are reachable and intersect, that voters with data can elect a leader by themselves, and
    /// that no quorum lies within one failure domain.
    /// </summary>
    /// <returns>A refusal with a counterexample, in which members are bit masks; default if valid.</returns>
    internal static Refusal Validate(Configuration configuration)
    {
        VoterSet voters = QuorumSystem.IncomingOf(configuration);
        if (voters.ElectionSize > voters.Total || voters.CommitSize > voters.Total)
        {
            return new Refusal(
                RefusalCode.QuorumTooLarge, ulong.Max(voters.ElectionSize, voters.CommitSize), voters.Total);
        }

        if (!QuorumCheck.Intersect(voters, out DisjointQuorums witness))
        {
            return new Refusal(RefusalCode.QuorumsDisjoint, witness.First, witness.Second);
        }

        Refusal refusal = ValidateWitnesses(configuration, voters);
        return refusal.Code == RefusalCode.None ? ValidateDomains(configuration, voters) : refusal;
    }

    /// <summary>
    /// The leader sends entries before its own fsync, so witnesses may have an entry that no data voter kept. If an
    /// election needed a witness, nobody could then win, even with all members healthy.
    /// </summary>
    private static Refusal ValidateWitnesses(Configuration configuration, VoterSet voters)
    {
        ulong data = 0;
        for (int i = 0; i < configuration.Members.Length; i++)
        {
            data |= configuration.Members[i].Kind == MemberKind.Voter ? 1UL << i : 0;
        }

        ulong weight = voters.WeightOf(data);
        return weight >= voters.ElectionSize
            ? default
            : new Refusal(RefusalCode.WitnessesNeeded, weight, voters.ElectionSize);
    }

    internal static bool IsValid(ConfigurationMember member) =>
        member.Replica != 0
        && member.Kind is MemberKind.Voter or MemberKind.Learner or MemberKind.Witness
        && member.IsVoter == (member.Weight > 0)
        && member.Weight <= WeightMax;

    /// <summary>Also true for no zone.</summary>
    internal static bool IsValidZone(ReadOnlySpan<char> zone) =>
        zone.Length <= ZoneLengthMax && !zone.ContainsAnyExceptInRange('!', '~');

    private static Refusal ValidateDomains(Configuration configuration, VoterSet voters)
    {
        foreach (ConfigurationMember member in configuration.Members)
        {
            ulong inside = 0;
            for (int i = 0; i < configuration.Members.Length && member.Domain != 0; i++)
            {
                ConfigurationMember other = configuration.Members[i];
                inside |= other.IsVoter && other.Domain == member.Domain ? 1UL << i : 0;
            }

            ulong weight = voters.WeightOf(inside);
            if (weight >= voters.ElectionSize || weight >= voters.CommitSize)
            {
                return new Refusal(RefusalCode.QuorumInOneDomain, member.Domain, inside);
            }
        }

        return default;
    }
}
