using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// A set of dots: a version vector plus runs beyond it (Almeida, Shoker, Baquero: compressed causal context).
/// </summary>
/// <remarks>The representation is canonical: equal sets have equal fields. Not thread-safe.</remarks>
internal sealed class CausalContext
{
    /// <summary>Runs of dots that the vector does not cover: ascending, none touching the next or the vector.</summary>
    private readonly List<(ulong First, ulong Last)> _runs = [];

    internal CausalContext()
    {
    }

    internal CausalContext(VersionVector vector) => Vector.CopyFrom(vector);

    /// <summary>The gapless prefix of each actor.</summary>
    internal VersionVector Vector { get; } = new();

    internal IReadOnlyList<(ulong First, ulong Last)> Runs => _runs;

    internal bool HasGaps => _runs.Count > 0;

    internal ReadOnlySpan<(ulong First, ulong Last)> RunsOf(int actor)
    {
        ulong first = (ulong)actor << Dot.SequenceBits;
        int begin = RunAtOrBefore(first) + 1;
        return CollectionsMarshal.AsSpan(_runs)[begin..(RunAtOrBefore(first | Dot.SequenceMax) + 1)];
    }

    internal bool Covers(ulong dot)
    {
        if (Vector.Covers(dot))
        {
            return true;
        }

        int at = RunAtOrBefore(dot);
        return at >= 0 && dot <= _runs[at].Last;
    }

    internal void Add(ulong dot) => Add(dot, dot);

    /// <summary>Adds an inclusive range of one actor's dots.</summary>
    internal void Add(ulong first, ulong last)
    {
        Invariant.Holds(first <= last);
        Invariant.Holds(first >> Dot.SequenceBits == last >> Dot.SequenceBits);
        int at = RunAtOrBefore(first);
        at = at >= 0 && _runs[at].Last + 1 >= first ? at : at + 1;
        int end = at;
        while (end < _runs.Count && _runs[end].First <= last + 1)
        {
            first = ulong.Min(first, _runs[end].First);
            last = ulong.Max(last, _runs[end].Last);
            end++;
        }

        _runs.RemoveRange(at, end - at);
        _runs.Insert(at, (first, last));
        Absorb(at);
    }

    /// <summary>Adds all dots of another context.</summary>
    internal void Join(CausalContext other)
    {
        Vector.Join(other.Vector);
        (ulong First, ulong Last)[] ours = [.. _runs];
        _runs.Clear();
        int next = 0;
        foreach ((ulong first, ulong last) in ours)
        {
            while (next < other._runs.Count && other._runs[next].First < first)
            {
                Append(other._runs[next++]);
            }

            Append((first, last));
        }

        while (next < other._runs.Count)
        {
            Append(other._runs[next++]);
        }

        int kept = 0;
        for (int i = 0; i < _runs.Count; i++)
        {
            if (!TryAbsorb(_runs[i].First, _runs[i].Last))
            {
                _runs[kept++] = _runs[i];
            }
        }

        _runs.RemoveRange(kept, _runs.Count - kept);
    }

    internal bool IsEqualTo(CausalContext other)
    {
        if (_runs.Count != other._runs.Count || !Vector.Equals(other.Vector))
        {
            return false;
        }

        for (int i = 0; i < _runs.Count; i++)
        {
            if (_runs[i] != other._runs[i])
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Appends a run that begins no earlier than the last one, merging the two if they touch.</summary>
    private void Append((ulong First, ulong Last) run)
    {
        if (_runs.Count > 0 && run.First <= _runs[^1].Last + 1)
        {
            _runs[^1] = (_runs[^1].First, ulong.Max(run.Last, _runs[^1].Last));
        }
        else
        {
            _runs.Add(run);
        }
    }

    private void Absorb(int at)
    {
        if (TryAbsorb(_runs[at].First, _runs[at].Last))
        {
            _runs.RemoveAt(at);
        }
    }

    /// <summary>Merges a run into the vector if no gap separates them.</summary>
    private bool TryAbsorb(ulong first, ulong last)
    {
        int actor = (int)(first >> Dot.SequenceBits);
        ulong known = Vector[actor];
        if ((first & Dot.SequenceMax) > known + 1)
        {
            return false;
        }

        Vector[actor] = ulong.Max(known, last & Dot.SequenceMax);
        return true;
    }

    private int RunAtOrBefore(ulong dot)
    {
        int low = 0;
        int high = _runs.Count;
        while (low < high)
        {
            int middle = (low + high) / 2;
            if (_runs[middle].First <= dot)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low - 1;
    }
}
