using System;
using System.Collections.Generic;
using System.Net;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Loop;

/// <summary>What the loop adds to the configurations of its groups: lives that it has met, and ways to the
/// members.</summary>
internal sealed partial class EngineLoop
{
    /// <summary>Whom the transport is to reach.</summary>
    internal Reaching Reaching => field ??= new Reaching(this);

    /// <summary>Fills in what the asker may leave out: the life of a new member that we have met, and the addresses of
    /// members that only the hosts' options name.</summary>
    internal MemberChange Complete(GroupRuntime group, MemberChange change)
    {
        if (change.IsLeave)
        {
            return change;
        }

        Configuration current = group.Suffix.Configurations.Latest;
        List<ConfigurationMember> rows = [.. NameLives(group, change).Set];
        foreach (ConfigurationMember member in current.Members)
        {
            bool isTouched = Array.IndexOf(change.Remove, member.Replica) >= 0
                || rows.Exists(row => row.Replica == member.Replica);
            if (!isTouched && MemberAddress.Parse(member.Address) is null
                && AddressOf(member.Replica) is { } address && !MemberAddress.IsWildcard(address))
            {
                rows.Add(member with { Address = address.ToString() });
            }
        }

        return change with { Set = [.. rows] };
    }

    /// <summary>Fills in the lives of new members that this replica has met: the leader may not have.</summary>
    internal MemberChange NameLives(GroupRuntime group, MemberChange change)
    {
        Configuration current = group.Suffix.Configurations.Latest;
        List<ConfigurationMember> rows = [];
        foreach (ConfigurationMember wanted in change.Set)
        {
            bool isNew = current.Find(wanted.Replica) is null;
            ulong life = wanted.Incarnation != 0 || !isNew ? wanted.Incarnation : Peers.LastSeen(wanted.Replica);
            rows.Add(wanted with { Incarnation = life });
        }

        return change with { Set = [.. rows] };
    }

    /// <summary>When a link came up or went down last, or the shard began. Monotonic nanoseconds.</summary>
    internal long LinksChangedNs { get; private set; }

    /// <summary>A link came up or went down.</summary>
    internal void LinkChanged(in LinkEvent change)
    {
        LinksChangedNs = Now;
        if (!Peers.Meet(change))
        {
            Options.Log?.Invoke(
                $"ignoring replica {change.Peer}: it is known under another incarnation. If its data directory "
                + "was reformatted, remove it from each group and add it again. If no group was ever bootstrapped, "
                + "reformat all data directories");
            return;
        }

        if (change.Connected)
        {
            Liveness.Meet(change.Peer);
        }
        else
        {
            Reaching.LinkEnded(change.Peer);
        }

        Documents.LinkChanged(change);
        foreach (GroupRuntime group in Groups)
        {
            // A group at rest has nothing under way that could be lost.
            if (group.Fault is null && !group.Core.IsQuiescent)
            {
                Activate(group);
                group.Core.LinkChanged(change.Peer, change.Connected, group.Outputs);
            }
        }
    }

    /// <summary>A group counts by other members: their lives are the ones to hear, and they must be reached.</summary>
    /// <param name="group">The group.</param>
    /// <param name="before">The members until now.</param>
    /// <param name="configuration">The members from now on.</param>
    /// <param name="leader">Who leads; 0 when nobody is known to.</param>
    internal void MembersChanged(
        GroupRuntime group, Configuration before, Configuration configuration, uint leader)
    {
        // One that catches up takes in what was long ago: the lives of then are not the ones to hear now.
        bool isPast = configuration.Epoch < group.AgreedEpoch;
        foreach (ConfigurationMember member in before.Members)
        {
            if (configuration.Find(member.Replica) is null)
            {
                Peers.Forget(member.Replica, member.Incarnation);
            }
        }

        foreach (ConfigurationMember member in configuration.Members)
        {
            if (member.Replica == Replica)
            {
                continue;
            }

            bool mayChange = (!isPast && member.Replica != leader) || !Peers.IsLinked(member.Replica);
            if (member.Incarnation != 0 && mayChange && !IsSurvivor(configuration, member)
                && !IsNamedElsewhere(group, member))
            {
                Readmit(member.Replica, member.Incarnation);
            }
        }

        Reaching.Changed(before, configuration);
    }

    /// <summary>The replica is here in another life, by which another group counts: this one goes by members of long
    /// ago, and may not silence it for all. A replica that has just come back has not heard how much of its log is
    /// committed, so the members that its log ends with speak as well.</summary>
    private bool IsNamedElsewhere(GroupRuntime group, ConfigurationMember member)
    {
        ulong linked = Peers.LinkedLife(member.Replica);
        bool isNamed = false;
        foreach (GroupRuntime other in linked == 0 || linked == member.Incarnation ? default : Groups)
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
        bool wasSilenced = Peers.IsSilenced(replica);
        Peers.Readmit(replica, incarnation);
        if (wasSilenced && !Peers.IsSilenced(replica) && Peers.IsLinked(replica))
        {
            Documents.LinkChanged(new LinkEvent(replica, true, incarnation));
            TurnAgain = true;
        }
    }

    /// <summary>After a forced recovery its survivor takes part under a life that is not its directory's, by which
    /// links know it; whom nobody has met yet may be the one.</summary>
    private bool IsSurvivor(Configuration configuration, ConfigurationMember member)
    {
        ulong life = Peers.LinkedLife(member.Replica);
        life = life != 0 ? life : Peers.MetLife(member.Replica);
        return configuration.ForcedEpoch != 0
            && (life == 0 || ForcedRecovery.IncarnationAfter(life, configuration.ForcedEpoch) == member.Incarnation);
    }

    /// <summary>Where a replica listens by the host's options; null when they do not name it.</summary>
    internal IPEndPoint? AddressOf(uint replica)
    {
        if (replica == Replica)
        {
            return Options.Listen;
        }

        foreach (Peer peer in Options.Peers)
        {
            if (peer.Replica == replica)
            {
                return peer.Address;
            }
        }

        return null;
    }
}
