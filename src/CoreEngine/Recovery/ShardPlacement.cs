using System.Collections.Generic;
using System.Threading;

namespace CoreEngine.Recovery;

/// <summary>
/// Assigns each group a shard: the one whose log holds it, else the one that the application requests, else one derived
/// from the group ID. Thread-safe.
/// </summary>
/// <remarks>
/// Only a restore changes the shard count or an assignment. They must be equal on all replicas, because a shard
/// connects only to the same shard of its peers.
/// </remarks>
internal sealed class ShardPlacement(int shards)
{
    internal const int ShardsMax = 64;

    private const int Moving = -1;

    private readonly Lock _gate = new();
    private readonly Dictionary<uint, int> _assigned = [];

    /// <summary>The names of the restored groups that nothing has opened or removed yet.</summary>
    private readonly Dictionary<uint, string> _restored = [];
    private int _moves;

    /// <summary>
    /// The default shard, by Fibonacci hashing (Knuth, The Art of Computer Programming 3, 6.4), which spreads
    /// consecutive IDs evenly.
    /// </summary>
    internal static int Of(uint group, int shards) =>
        (int)(((ulong)unchecked(group * 0x9E3779B1u) * (ulong)shards) >> 32);

    /// <summary>Records that a shard's log holds a group.</summary>
    /// <exception cref="EngineOpenException">Another shard's log holds it too.</exception>
    internal void Record(uint group, int shard, string? restoredName)
    {
        lock (_gate)
        {
            if (restoredName is not null)
            {
                _restored[group] = restoredName;
            }

            if (!_assigned.TryAdd(group, shard))
            {
                throw new EngineOpenException(
                    $"group {group} is in the logs of shards {_assigned[group]} and {shard}: one of the shards' "
                    + "directories was copied from elsewhere; restore the right one, or replace this replica");
            }
        }
    }

    /// <summary>Whether a group is stored in this directory or has been opened.</summary>
    internal bool Contains(uint group)
    {
        lock (_gate)
        {
            return _assigned.ContainsKey(group);
        }
    }

    /// <summary>Reserves a restored group whose first opening requests another shard.</summary>
    /// <returns>The shard to move it from; null if it stays.</returns>
    internal int? BeginMove(uint group, string name, int target)
    {
        lock (_gate)
        {
            if (_restored.GetValueOrDefault(group) != name || _assigned[group] == target
                || target < 0 || target >= shards)
            {
                return null;
            }

            _ = _restored.Remove(group);
            (int source, _assigned[group]) = (_assigned[group], Moving);
            return source;
        }
    }

    internal void EndMove(uint group, int target)
    {
        lock (_gate)
        {
            _assigned[group] = target;
            _moves++;
        }
    }

    /// <inheritdoc cref="Lifecycle.IEngineHost.CountMoves"/>
    internal int? CountMoves()
    {
        lock (_gate)
        {
            return _assigned.ContainsValue(Moving) ? null : _moves;
        }
    }

    /// <summary>Returns a group's shard, and assigns one on first use.</summary>
    /// <param name="wanted">The shard that the application requests, or null.</param>
    /// <exception cref="EngineOpenException">That shard does not exist or is not the group's.</exception>
    internal int Assign(uint group, int? wanted)
    {
        if (wanted is < 0 || wanted >= shards)
        {
            throw new EngineOpenException(
                $"group {group} requests shard {wanted}, but this engine has {shards} (counted from 0); "
                + "correct GroupOptions.Shard or omit it");
        }

        lock (_gate)
        {
            if (!_assigned.TryGetValue(group, out int assigned))
            {
                assigned = wanted ?? Of(group, shards);
                _assigned.Add(group, assigned);
            }

            _ = _restored.Remove(group);
            if (assigned == Moving)
            {
                throw new EngineOpenException($"group {group} is being moved to its shard; await its first opening");
            }

            return wanted is null || wanted == assigned
                ? assigned
                : throw new EngineOpenException(
                    $"group {group} is in shard {assigned}, but {wanted} was requested: a group cannot change "
                    + "shards; correct GroupOptions.Shard or omit it");
        }
    }
}
