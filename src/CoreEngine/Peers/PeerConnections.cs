using System.Collections.Generic;
using System.Linq;
using System.Net;
using CoreEngine.Context;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Peers;

/// <summary>
/// Decides which peers the transport connects to: the members of the shard's groups, and the configured peers while a
/// group does not know its members.
/// </summary>
/// <remarks>
/// A replica is dropped once no group keeps a configuration that contains it, so its removal is committed everywhere.
/// An existing connection stays up, so that the replica can learn of its removal. The lower ID dials. If it does not,
/// because it is out of date or believes the other to be removed, the higher ID dials after a while. Shard's thread
/// only.
/// </remarks>
internal sealed class PeerConnections(ShardContext shard, PeerIncarnations peers, IPeerObserver observer)
{
    private readonly HashSet<uint> _wanted = [.. shard.Options.Peers.Select(static peer => peer.Replica)];
    private readonly HashSet<uint> _missing = [];
    private readonly List<uint> _leaving = [];
    private long _nextCallNs;
    private Configuration? _inherited;
    private ConfigurationMember[] _roster = [];

    /// <summary>A replica of a layout may return empty at any time, with settings that name no peer to dial.</summary>
    private bool _keepsConfigured = shard.Options.Layout is not null;

    /// <summary>From now on, all configured peers stay connected, even those that are in none of the shard's groups.
    /// </summary>
    internal void KeepConfigured()
    {
        _keepsConfigured = true;
        foreach (Peer peer in shard.Options.Peers)
        {
            if (_wanted.Add(peer.Replica))
            {
                observer.PeerAdded(peer.Replica);
                shard.Transport.SetPeer(peer.Replica, peer.EndPoint);
            }
        }
    }

    /// <summary>The shard also serves the members of a group that runs in another shard.</summary>
    internal void Inherit(Configuration configuration)
    {
        if (_inherited is null or { Epoch: 0 } && configuration.Epoch != 0)
        {
            Opened(configuration);
        }
        else if (_inherited is not null && _inherited != configuration)
        {
            Changed(_inherited, configuration);
        }

        _inherited = configuration;
    }

    /// <summary>Connects to the members of a newly opened group.</summary>
    internal void Opened(Configuration configuration)
    {
        foreach (ConfigurationMember member in configuration.Members)
        {
            // A configured address wins, because the peer may have moved since its address was stored.
            Reach(member, shard.AddressOf(member.Replica) ?? AddressIn(member));
        }

        foreach (Peer peer in shard.Options.Peers)
        {
            Leave(configuration, peer.Replica);
        }
    }

    /// <summary>Follows a group's membership change.</summary>
    internal void Changed(Configuration before, Configuration configuration)
    {
        foreach (ConfigurationMember member in configuration.Members)
        {
            if (before.Find(member.Replica)?.Address != member.Address)
            {
                // A stored IP address must not replace a configured name, which stays valid when the peer moves.
                (EndPoint? stored, EndPoint? configured) = (AddressIn(member), shard.AddressOf(member.Replica));
                Reach(member, stored is IPEndPoint && configured is DnsEndPoint ? configured : stored ?? configured);
            }
        }

        foreach (ConfigurationMember member in before.Members)
        {
            Leave(configuration, member.Replica);
        }
    }

    /// <summary>Dials a replica that is about to become a member, until <see cref="LinkEnded"/>.</summary>
    internal void Invite(ConfigurationMember member)
    {
        if (!_wanted.Contains(member.Replica) && !peers.IsLinked(member.Replica))
        {
            Reach(member, AddressIn(member));
        }
    }

    /// <summary>Dials a replica that no group names, until <see cref="LinkEnded"/>.</summary>
    internal void Invite(Peer peer) => Reach(new ConfigurationMember { Replica = peer.Replica }, peer.EndPoint);

    /// <summary>Schedules a disconnected replica to be dropped, unless a group still needs it.</summary>
    internal void LinkEnded(uint replica) => Leave(Configuration.None, replica);

    /// <summary>Periodically drops removed replicas and dials missing ones.</summary>
    internal void Turn()
    {
        FollowRoster();
        for (int i = _leaving.Count - 1; i >= 0; i--)
        {
            uint replica = _leaving[i];
            bool isNamed = IsNamed(replica, out bool isMember);
            if (isMember || !isNamed)
            {
                _leaving.RemoveAt(i);
            }

            if (!isNamed)
            {
                _ = _wanted.Remove(replica);
                _ = _missing.Remove(replica);
                shard.Transport.ForgetPeer(replica);
                observer.PeerRemoved(replica);
            }
        }

        if (shard.Now >= _nextCallNs)
        {
            _nextCallNs = shard.Now + (shard.LeaderlessTimeoutNs / 2);
            Call();
        }
    }

    /// <summary>Every shard reaches all members of the cluster, also those that were added after it started.</summary>
    private void FollowRoster()
    {
        if (shard.Roster is not { Rows: var rows } roster || rows == _roster)
        {
            return;
        }

        foreach (ConfigurationMember member in rows.Except(_roster))
        {
            Reach(member, roster.Configured.Contains(member.Replica) ? null : roster.AddressOf(member.Replica));
        }

        foreach (ConfigurationMember member in _roster.Except(rows))
        {
            Leave(Configuration.None, member.Replica);
        }

        _roster = rows;
    }

    private void Call()
    {
        foreach (uint replica in _wanted)
        {
            bool isMissing = !peers.IsLinked(replica);
            if (isMissing && !_missing.Add(replica))
            {
                shard.Transport.DialPeer(replica);
            }
            else if (!isMissing)
            {
                _ = _missing.Remove(replica);
            }
        }
    }

    private void Reach(ConfigurationMember member, EndPoint? address)
    {
        if (member.Replica == shard.Replica)
        {
            return;
        }

        observer.PeerAdded(member.Replica);
        if (address is not null)
        {
            _ = _wanted.Add(member.Replica);
            shard.Transport.SetPeer(member.Replica, address);
        }
    }

    /// <summary>A group stores no addresses until its first change, and a lowered Replicas omits the founders that
    /// leave. Without the layout's address, two of those could not meet to retire each other.</summary>
    private EndPoint? AddressIn(ConfigurationMember member) => MemberAddress.Parse(member.Address)
        ?? (shard.Options.Layout is { } layout && layout.HasAddress(member.Replica)
            ? layout.PeerOf(member.Replica).EndPoint
            : null);

    private void Leave(Configuration configuration, uint replica)
    {
        if (replica != shard.Replica && configuration.Find(replica) is null && !_leaving.Contains(replica))
        {
            _leaving.Add(replica);
        }
    }

    /// <summary>Whether some group has the replica in a configuration, or may yet learn that it is a member.</summary>
    /// <param name="isMember">It is a current member, so it is not being removed.</param>
    private bool IsNamed(uint replica, out bool isMember)
    {
        isMember = _inherited?.Find(replica) is not null || (_keepsConfigured && shard.AddressOf(replica) is not null);
        isMember |= shard.Roster?.Contains(replica) == true;
        bool isNamed = isMember || shard.Groups.Count == 0
            || (_inherited is { Epoch: 0 } && shard.AddressOf(replica) is not null);
        foreach (GroupContext group in shard.Groups)
        {
            ConfigurationLog known = group.Suffix.Configurations;
            isMember |= known.Latest.Find(replica) is not null;

            // A HotStuff replica that lags or joins may have to catch up from members that it does not know yet.
            bool mayLackMembers = known.Latest.Epoch == 0 || group.Options.Protocol.HasKeyedMembers;
            isNamed |= mayLackMembers && shard.AddressOf(replica) is not null;
            foreach (Configuration configuration in known.All)
            {
                isNamed |= configuration.Find(replica) is not null;
            }
        }

        return isNamed;
    }
}
