namespace CoreEngine.Peers;

/// <summary>Follows the set of replicas that a shard communicates with.</summary>
internal interface IPeerObserver
{
    /// <summary>A replica has connected or has become a member. May be repeated.</summary>
    void PeerAdded(uint replica);

    /// <summary>No group is shared with the replica any more.</summary>
    void PeerRemoved(uint replica);
}
