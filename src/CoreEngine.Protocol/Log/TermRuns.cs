using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Log;

/// <summary>The term of every log index, run-length encoded with one run per term.</summary>
/// <remarks>
/// Terms never decrease along the log (Raft paper, 5.3). The base precedes the first entry: it is index 0 with term 0,
/// or the last trimmed entry. Earlier terms are unknown.
/// </remarks>
internal sealed class TermRuns
{
    private Run[] _runs = new Run[2];
    private int _count;

    /// <summary>The index just before the first one known.</summary>
    internal ulong BaseIndex { get; private set; }

    internal ulong BaseTerm { get; private set; }

    /// <summary>Last index known; the base when the log is empty.</summary>
    internal ulong LastIndex { get; private set; }

    internal ulong LastTerm => _count == 0 ? BaseTerm : _runs[_count - 1].Term;

    /// <summary>The term of an index from the base to <see cref="LastIndex"/>; 0 for index 0.</summary>
    internal ulong TermAt(ulong index)
    {
        Invariant.Holds(index <= LastIndex);
        if (index == 0)
        {
            return 0;
        }

        Invariant.Holds(index >= BaseIndex);
        return index == BaseIndex ? BaseTerm : _runs[Find(index)].Term;
    }

    /// <summary>
    /// The highest index up to <paramref name="index"/> whose term is at most <paramref name="term"/>. The search stops
    /// at the base, which is committed, and returns an index below the base unchanged. Leader and follower both use it
    /// to skip whole terms after a conflict (Raft paper, end of 5.3).
    /// </summary>
    internal ulong LastAtMost(ulong index, ulong term)
    {
        Invariant.Holds(index <= LastIndex);
        if (index <= BaseIndex)
        {
            return index;
        }

        for (int i = Find(index); i >= 0; i--)
        {
            if (_runs[i].Term <= term)
            {
                return i == _count - 1 ? index : ulong.Min(index, _runs[i + 1].First - 1);
            }
        }

        return BaseIndex;
    }

    /// <summary>Adds the next index.</summary>
    internal void Append(ulong term)
    {
        Invariant.Holds(term >= LastTerm);
        Invariant.Holds(term > 0);
        LastIndex++;
        if (_count > 0 && _runs[_count - 1].Term == term)
        {
            return;
        }

        if (_count == _runs.Length)
        {
            Array.Resize(ref _runs, _runs.Length * 2);
        }

        _runs[_count++] = new Run(LastIndex, term);
    }

    /// <summary>Adds the indexes from <paramref name="first"/> to the base. The new base's term is unknown.</summary>
    internal void Prepend(ulong first, ulong term)
    {
        Invariant.Holds(first <= BaseIndex);
        Invariant.Holds(_count == 0 || term <= _runs[0].Term);
        if (_count == 0 || _runs[0].Term != term)
        {
            _runs = [default, .. _runs];
            _count++;
        }

        _runs[0] = new Run(first, term);
        (BaseIndex, BaseTerm) = (first - 1, 0);
    }

    /// <summary>Adds indexes in the last term.</summary>
    internal void Extend(int count)
    {
        Invariant.Holds(_count > 0);
        LastIndex += (ulong)count;
    }

    /// <summary>Removes the indexes after <paramref name="index"/>.</summary>
    internal void TruncateTo(ulong index)
    {
        Invariant.Holds(index <= LastIndex);
        Invariant.Holds(index >= BaseIndex);
        while (_count > 0 && _runs[_count - 1].First > index)
        {
            _count--;
        }

        LastIndex = index;
    }

    /// <summary>Removes the indexes up to <paramref name="index"/>, which becomes the base.</summary>
    internal void TrimTo(ulong index)
    {
        BaseTerm = TermAt(index);
        BaseIndex = index;
        int gone = 0;
        while (gone < _count && (gone + 1 < _count ? _runs[gone + 1].First - 1 : LastIndex) <= index)
        {
            gone++;
        }

        _count -= gone;
        Array.Copy(_runs, gone, _runs, 0, _count);
        if (_count > 0 && _runs[0].First <= index)
        {
            _runs[0] = _runs[0] with { First = index + 1 };
        }
    }

    /// <summary>Sets the base's term, which must be unknown or equal.</summary>
    internal void SetBaseTerm(ulong term)
    {
        Invariant.Holds(BaseTerm == 0 || BaseTerm == term);
        BaseTerm = term;
    }

    /// <summary>Empties the log and sets its base.</summary>
    internal void Reset(ulong index, ulong term)
    {
        _count = 0;
        BaseIndex = index;
        BaseTerm = term;
        LastIndex = index;
    }

    private int Find(ulong index)
    {
        // Most lookups are in the last run.
        int low = 0;
        int high = _count - 1;
        if (_runs[high].First <= index)
        {
            return high;
        }

        while (low < high)
        {
            int middle = (low + high + 1) / 2;
            if (_runs[middle].First <= index)
            {
                low = middle;
            }
            else
            {
                high = middle - 1;
            }
        }

        return low;
    }

    private readonly record struct Run(ulong First, ulong Term);
}
