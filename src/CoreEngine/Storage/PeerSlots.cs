using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Storage;

/// <summary>Gives each replica an index into per-peer arrays that is stable across membership changes.</summary>
internal sealed class PeerSlots
{
    private const int PlacesMax = 4 * Limits.ReplicasMax;

    private uint[] _peers = [];

    /// <summary>Returns the replica's slot, and assigns one if needed.</summary>
    /// <param name="current">The members, whose slots are never reassigned.</param>
    /// <param name="isReused">The slot belonged to a former member, whose data must be cleared.</param>
    internal int PlaceOf(uint replica, Configuration current, out bool isReused)
    {
        int place = Array.IndexOf(_peers, replica);
        isReused = place < 0 && _peers.Length == PlacesMax;
        if (place >= 0)
        {
            return place;
        }

        if (!isReused)
        {
            _peers = [.. _peers, replica];
            return _peers.Length - 1;
        }

        place = FindRemoved(current);
        Invariant.Holds(place >= 0);
        _peers[place] = replica;
        return place;
    }

    /// <summary>A separate method, because a closure is allocated on entry to the method that contains it.</summary>
    private int FindRemoved(Configuration current) => Array.FindIndex(_peers, peer => current.PlaceOf(peer) < 0);
}
