using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Accepts the incarnations that a group's configurations name.</summary>
internal sealed class MemberIncarnations(EngineLoop loop, GroupRuntime group)
{
    /// <summary>The newest configuration that a peer has reported as committed.</summary>
    internal (ulong Epoch, ulong ForcedEpoch) Reported { get; set; }

    /// <summary>After a forced recovery, epochs reported by the dropped members belong to another history.</summary>
    internal ulong ForcedEpoch => group.Suffix.Configurations.Latest.ForcedEpoch;

    /// <summary>The epoch of the newest configuration known to be committed, here or on a peer.</summary>
    internal ulong AgreedEpoch =>
        ulong.Max(group.CommitProof.ConfigEpoch, Reported.ForcedEpoch >= ForcedEpoch ? Reported.Epoch : 0);

    /// <summary>Accepts the incarnations of a group's new configuration.</summary>
    /// <param name="leader">The current leader; 0 if none is known.</param>
    internal void MembersChanged(Configuration before, Configuration configuration, uint leader)
    {
        // A replica that is catching up passes through old configurations, whose incarnations may be obsolete.
        bool isPast = configuration.Epoch < AgreedEpoch;
        foreach (ConfigurationMember member in before.Members)
        {
            if (configuration.Find(member.Replica) is null)
            {
                ulong known = loop.Peers.AcceptedIncarnation(member.Replica);
                loop.Peers.Forget(member.Replica, before.Lists(member.Replica, known) ? known : member.Incarnation);
            }
        }

        foreach (ConfigurationMember member in configuration.Members)
        {
            if (member.Replica == loop.Shard.Replica)
            {
                continue;
            }

            loop.Peers.HasFormed = true;
            bool mayChange = (!isPast && member.Replica != leader) || !loop.Peers.IsLinked(member.Replica);
            if (member.Incarnation != 0 && mayChange && !IsSurvivor(configuration, member)
                && !IsNamedElsewhere(member))
            {
                Readmit(member.Replica, member.Incarnation);
            }
        }
    }

    /// <summary>
    /// Whether another group relies on the connected incarnation, which an outdated group must then not silence. Latest
    /// configurations count too, because a restarted replica does not know its commit index.
    /// </summary>
    private bool IsNamedElsewhere(ConfigurationMember member)
    {
        ulong linked = loop.Peers.LinkedIncarnation(member.Replica);
        bool isNamed = false;
        foreach (GroupRuntime other in linked == 0 || linked == member.Incarnation ? default : loop.Groups)
        {
            ConfigurationLog known = other.Suffix.Configurations;
            isNamed |= other != group
                && (known.At(other.Frontiers.Committed).Lists(member.Replica, linked)
                    || known.Latest.Lists(member.Replica, linked));
        }

        return isNamed;
    }

    /// <summary>Accepts an incarnation. If it was connected but silenced, services see its link come up.</summary>
    private void Readmit(uint replica, ulong incarnation)
    {
        bool wasSilenced = loop.Peers.IsSilenced(replica);
        loop.Peers.Readmit(replica, incarnation);
        if (wasSilenced && !loop.Peers.IsSilenced(replica) && loop.Peers.IsLinked(replica))
        {
            loop.Services.LinkChanged(new LinkEvent(replica, true, incarnation));
            loop.Shard.TurnAgain = true;
        }
    }

    /// <summary>
    /// The survivor of a forced recovery is listed under an incarnation derived from its directory's, while connections
    /// use the original. A replica that has never connected may be that survivor.
    /// </summary>
    private bool IsSurvivor(Configuration configuration, ConfigurationMember member)
    {
        ulong known = loop.Peers.LinkedIncarnation(member.Replica);
        known = known != 0 ? known : loop.Peers.AcceptedIncarnation(member.Replica);
        return configuration.ForcedEpoch != 0
            && (known == 0 || ForcedRecovery.IncarnationAfter(known, configuration.ForcedEpoch) == member.Incarnation);
    }
}
