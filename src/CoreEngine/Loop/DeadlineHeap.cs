using System;
using CoreEngine.Model;

namespace CoreEngine.Loop;

/// <summary>A binary min-heap of the groups' deadlines.</summary>
/// <remarks>Shard's thread only. A busy group postpones its deadline in every turn. In a large heap that leaves the key
/// as it is, and the key is corrected when it expires.</remarks>
internal sealed class DeadlineHeap
{
    private const int ExactMax = 32;

    private (long Key, GroupRuntime Group)[] _heap = new (long, GroupRuntime)[4];
    private int _count;

    /// <summary>No deadline is earlier; <see cref="long.MaxValue"/> if there is none. Monotonic nanoseconds.</summary>
    internal long Earliest => _count == 0 ? long.MaxValue : _heap[0].Key;

    /// <summary>Removes and returns a group whose deadline has passed; null if there is none.</summary>
    internal GroupRuntime? TakeDue(long nowNs)
    {
        while (Earliest <= nowNs)
        {
            GroupRuntime group = _heap[0].Group;
            if (group.Schedule.Deadline <= nowNs)
            {
                Remove(group, 0);
                return group;
            }

            Sift(group, 0);
        }

        return null;
    }

    /// <summary>Moves a group's deadline; <see cref="long.MaxValue"/> takes it out.</summary>
    internal void Set(GroupRuntime group, long deadline)
    {
        int position = group.Schedule.HeapPosition - 1;
        group.Schedule.Deadline = deadline;
        if (deadline == long.MaxValue)
        {
            if (position >= 0)
            {
                Remove(group, position);
            }
        }
        else if (position < 0)
        {
            if (_count == _heap.Length)
            {
                Array.Resize(ref _heap, 2 * _count);
            }

            Sift(group, _count++);
        }
        else if (deadline < group.Schedule.HeapKey || (deadline > group.Schedule.HeapKey && _count <= ExactMax))
        {
            Sift(group, position);
        }
    }

    private void Remove(GroupRuntime group, int position)
    {
        Invariant.Holds(_heap[position].Group == group);
        group.Schedule.HeapPosition = 0;
        GroupRuntime last = _heap[--_count].Group;
        _heap[_count] = default;
        if (last != group)
        {
            Sift(last, position);
        }
    }

    /// <summary>Puts a group where its deadline belongs, starting from a free position.</summary>
    private void Sift(GroupRuntime group, int position)
    {
        long key = group.Schedule.HeapKey = group.Schedule.Deadline;
        while (position > 0 && _heap[(position - 1) / 2].Key > key)
        {
            Put(_heap[(position - 1) / 2], position);
            position = (position - 1) / 2;
        }

        while (true)
        {
            int child = (2 * position) + 1;
            if (child + 1 < _count && _heap[child + 1].Key < _heap[child].Key)
            {
                child++;
            }

            if (child >= _count || _heap[child].Key >= key)
            {
                break;
            }

            Put(_heap[child], position);
            position = child;
        }

        Put((key, group), position);
    }

    private void Put((long Key, GroupRuntime Group) entry, int position)
    {
        _heap[position] = entry;
        entry.Group.Schedule.HeapPosition = position + 1;
    }
}
