using System;

namespace CoreEngine.Raft;

/// <summary>Remembers each sender's last Forward frame, so that no proposal is applied twice.</summary>
/// <remarks>
/// Boot IDs are random and cannot be ordered, so several are kept per sender: a late frame from an earlier boot must
/// not erase the current boot's sequence. Shard's thread only.
/// </remarks>
internal sealed class ForwardDeduplicator
{
    /// <summary>Boot IDs remembered per sender.</summary>
    internal const int BootsKept = 4;

    private (ulong BootId, ulong Sequence)[] _seen = [];

    /// <summary>Records a frame. Returns false if it is a duplicate or was overtaken.</summary>
    /// <param name="slot">The sender's slot, from 0.</param>
    internal bool IsNew(int slot, ulong bootId, ulong sequence)
    {
        if ((slot + 1) * BootsKept > _seen.Length)
        {
            Array.Resize(ref _seen, (slot + 1) * BootsKept);
        }

        Span<(ulong BootId, ulong Sequence)> seen = _seen.AsSpan(slot * BootsKept, BootsKept);
        int known = 0;
        while (known < BootsKept - 1 && seen[known].BootId != bootId)
        {
            known++;
        }

        if (seen[known].BootId == bootId && sequence <= seen[known].Sequence)
        {
            return false;
        }

        // Most recent first, so that the least recently used boot ID is evicted.
        seen[..known].CopyTo(seen[1..]);
        seen[0] = (bootId, sequence);
        return true;
    }

    /// <summary>The sequence of the last frame that was recorded for a boot ID; 0 if there is none.</summary>
    internal ulong LastOf(int slot, ulong bootId)
    {
        for (int i = slot * BootsKept; i < int.Min((slot + 1) * BootsKept, _seen.Length); i++)
        {
            if (_seen[i].BootId == bootId)
            {
                return _seen[i].Sequence;
            }
        }

        return 0;
    }

    /// <summary>Clears a slot that now belongs to another replica.</summary>
    internal void Forget(int slot)
    {
        if (slot * BootsKept < _seen.Length)
        {
            _seen.AsSpan(slot * BootsKept, BootsKept).Clear();
        }
    }
}
