using System.Collections.Generic;
using System.Linq;
using System.Net;
using CoreEngine.Context;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Peers;

/// <summary>Whom the transport is to reach: the members of the shard's groups, and those that the host has named where
/// a group does not know its members yet.</summary>
/// <remarks>
/// A replica is given up when no group remembers a configuration with it: the one that left it out is committed then,
/// in every group. A link that stands goes on until it ends, that the one who left may hear of it. Of two that are to
/// be linked the lower one dials; where it does not, for it was away and does not know how things stand, or holds the
/// other one for gone, the higher one calls after a while. Shard's thread only; looks rarely.
/// </remarks>
internal sealed class PeerConnections(ShardContext shard, PeerIncarnations peers, IPeerObserver observer)
{
    private readonly HashSet<uint> _wanted = [.. shard.Options.Peers.Select(static peer => peer.Replica)];
    private readonly HashSet<uint> _missing = [];
    private readonly List<uint> _leaving = [];
    private long _nextCallNs;
    private Configuration? _inherited;
    private ConfigurationMember[] _roster = [];
    private bool _keepsConfigured;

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

    /// <summary>A group takes part from now on.</summary>
    internal void Opened(Configuration configuration)
    {
        foreach (ConfigurationMember member in configuration.Members)
        {
            // A host that was told of a move since the members agreed on an address knows better.
            Reach(member, shard.AddressOf(member.Replica) ?? AddressIn(member));
        }

        foreach (Peer peer in shard.Options.Peers)
        {
            Leave(configuration, peer.Replica);
        }
    }

    /// <summary>A group counts by other members.</summary>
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

    /// <summary>A link has ended: if nobody counts on the other side, it is forgotten.</summary>
    internal void LinkEnded(uint replica) => Leave(Configuration.None, replica);

    /// <summary>From time to time: gives up who has left, and calls who is missing.</summary>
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
            _nextCallNs = shard.Now + (2 * shard.LeaderlessPatienceNs);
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
                shard.Transport.CallPeer(replica);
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

    private static EndPoint? AddressIn(ConfigurationMember member) => MemberAddress.Parse(member.Address);

    private void Leave(Configuration configuration, uint replica)
    {
        if (replica != shard.Replica && configuration.Find(replica) is null && !_leaving.Contains(replica))
        {
            _leaving.Add(replica);
        }
    }

    /// <summary>Some group remembers the replica in a configuration, or may yet hear that it is a member.</summary>
    /// <param name="replica">Its number.</param>
    /// <param name="isMember">The newest configuration of a group names it: it stays.</param>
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
            bool mayLackMembers = known.Latest.Epoch == 0 || group.Options.Byzantine is not null;
            isNamed |= mayLackMembers && shard.AddressOf(replica) is not null;
            foreach (Configuration configuration in known.All)
            {
                isNamed |= configuration.Find(replica) is not null;
            }
        }

        return isNamed;
    }
}
