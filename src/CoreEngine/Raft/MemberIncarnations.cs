using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Accepts the incarnations that a group's configurations name.</summary>
internal sealed class MemberIncarnations(EngineLoop loop, GroupRuntime group)
{
    /// <summary>The newest configuration of which another member has told that it is committed.</summary>
    internal ulong ToldEpoch { get; set; }

    /// <summary>Behind a forced recovery the entries are counted anew: those who were given up tell of another
    /// history.</summary>
    internal bool IsForced => group.Suffix.Configurations.Latest.ForcedEpoch != 0;

    /// <summary>The newest configuration that is known to be committed, here or elsewhere.</summary>
    internal ulong AgreedEpoch =>
        IsForced ? group.CommitProof.ConfigEpoch : ulong.Max(group.CommitProof.ConfigEpoch, ToldEpoch);

    /// <summary>Whether a replica is a member with the data directory of this incarnation.</summary>
    internal static bool Names(Configuration members, uint replica, ulong incarnation) =>
        members.Find(replica) is { Incarnation: var life } && (life == incarnation
            || (members.ForcedEpoch != 0 && life == ForcedRecovery.IncarnationAfter(incarnation, members.ForcedEpoch)));

    /// <summary>A group counts by other members: their lives are the ones to hear.</summary>
    /// <param name="before">The members until now.</param>
    /// <param name="configuration">The members from now on.</param>
    /// <param name="leader">Who leads; 0 when nobody is known to.</param>
    internal void MembersChanged(Configuration before, Configuration configuration, uint leader)
    {
        // One that catches up takes in what was long ago: the lives of then are not the ones to hear now.
        bool isPast = configuration.Epoch < AgreedEpoch;
        foreach (ConfigurationMember member in before.Members)
        {
            if (configuration.Find(member.Replica) is null)
            {
                loop.Peers.Forget(member.Replica, member.Incarnation);
            }
        }

        foreach (ConfigurationMember member in configuration.Members)
        {
            if (member.Replica == loop.Replica)
            {
                continue;
            }

            bool mayChange = (!isPast && member.Replica != leader) || !loop.Peers.IsLinked(member.Replica);
            if (member.Incarnation != 0 && mayChange && !IsSurvivor(configuration, member)
                && !IsNamedElsewhere(member))
            {
                Readmit(member.Replica, member.Incarnation);
            }
        }
    }

    /// <summary>The replica is here in another life, by which another group counts: this one goes by members of long
    /// ago, and may not silence it for all. A replica that has just come back has not heard how much of its log is
    /// committed, so the members that its log ends with speak as well.</summary>
    private bool IsNamedElsewhere(ConfigurationMember member)
    {
        ulong linked = loop.Peers.LinkedLife(member.Replica);
        bool isNamed = false;
        foreach (GroupRuntime other in linked == 0 || linked == member.Incarnation ? default : loop.Groups)
        {
            ConfigurationLog known = other.Suffix.Configurations;
            isNamed |= other != group
                && (known.At(other.Frontiers.Committed).Find(member.Replica)?.Incarnation == linked
                    || known.Latest.Find(member.Replica)?.Incarnation == linked);
        }

        return isNamed;
    }

    /// <summary>A life that was linked and not heard is heard from now on: for documents its link comes up.</summary>
    private void Readmit(uint replica, ulong incarnation)
    {
        bool wasSilenced = loop.Peers.IsSilenced(replica);
        loop.Peers.Readmit(replica, incarnation);
        if (wasSilenced && !loop.Peers.IsSilenced(replica) && loop.Peers.IsLinked(replica))
        {
            loop.Services.LinkChanged(new LinkEvent(replica, true, incarnation));
            loop.TurnAgain = true;
        }
    }

    /// <summary>After a forced recovery its survivor takes part under a life that is not its directory's, by which
    /// links know it; whom nobody has met yet may be the one.</summary>
    private bool IsSurvivor(Configuration configuration, ConfigurationMember member)
    {
        ulong life = loop.Peers.LinkedLife(member.Replica);
        life = life != 0 ? life : loop.Peers.MetLife(member.Replica);
        return configuration.ForcedEpoch != 0
            && (life == 0 || ForcedRecovery.IncarnationAfter(life, configuration.ForcedEpoch) == member.Incarnation);
    }
}
