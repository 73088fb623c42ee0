using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Storage;

/// <summary>Gives each replica an index into per-peer arrays that is stable across membership changes.</summary>
internal sealed class PeerSlots
{
    private const int SlotsMax = 4 * Limits.ReplicasMax;

    private uint[] _peers = [];

    /// <summary>Returns the replica's slot, and assigns one if needed.</summary>
    /// <param name="current">The members, whose slots are never reassigned.</param>
    /// <param name="isReused">The slot belonged to a former member, whose data must be cleared.</param>
    internal int SlotOf(uint replica, Configuration current, out bool isReused)
    {
        int slot = Array.IndexOf(_peers, replica);
        isReused = slot < 0 && _peers.Length == SlotsMax;
        if (slot >= 0)
        {
            return slot;
        }

        if (!isReused)
        {
            _peers = [.. _peers, replica];
            return _peers.Length - 1;
        }

        slot = FindRemoved(current);
        Invariant.Holds(slot >= 0);
        _peers[slot] = replica;
        return slot;
    }

    /// <summary>A separate method, because a closure is allocated on entry to the method that contains it.</summary>
    private int FindRemoved(Configuration current) => Array.FindIndex(_peers, peer => current.IndexOf(peer) < 0);
}
