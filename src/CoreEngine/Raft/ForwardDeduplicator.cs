using System;

namespace CoreEngine.Raft;

/// <summary>The last Forward frame that a replica has taken of each other one, in each of its last lives: no network
/// can make a proposal take effect twice, and a late frame of a life that is over does not end the one after
/// it.</summary>
/// <remarks>Lives are random: which one is the newer cannot be told. Shard's thread only.</remarks>
internal sealed class ForwardDeduplicator
{
    /// <summary>Lives of one replica that are remembered.</summary>
    internal const int Lives = 4;

    private (ulong Life, ulong Sequence)[] _seen = [];

    /// <summary>Notes a frame.</summary>
    /// <param name="place">The sender's, from 0.</param>
    /// <returns>False for one seen before, or overtaken.</returns>
    internal bool IsNew(int place, ulong life, ulong sequence)
    {
        if ((place + 1) * Lives > _seen.Length)
        {
            Array.Resize(ref _seen, (place + 1) * Lives);
        }

        Span<(ulong Life, ulong Sequence)> seen = _seen.AsSpan(place * Lives, Lives);
        int known = 0;
        while (known < Lives - 1 && seen[known].Life != life)
        {
            known++;
        }

        if (seen[known].Life == life && sequence <= seen[known].Sequence)
        {
            return false;
        }

        // The one heard last in front: what is forgotten is what was silent for longest.
        seen[..known].CopyTo(seen[1..]);
        seen[0] = (life, sequence);
        return true;
    }

    /// <summary>Another replica has the place.</summary>
    internal void Forget(int place)
    {
        if (place * Lives < _seen.Length)
        {
            _seen.AsSpan(place * Lives, Lives).Clear();
        }
    }
}
