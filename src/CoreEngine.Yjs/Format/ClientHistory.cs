using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Yjs.Format;

/// <summary>The structs of one Yjs client, and the ranges of its clocks that anyone has deleted.</summary>
internal sealed class ClientHistory(bool keepsDeleted)
{
    // The members of each set are disjoint, and ranges that overlap compare as equal.
    private static readonly Comparer<Run> ByClock =
        Comparer<Run>.Create((a, b) => a.End <= b.Start ? -1 : b.End <= a.Start ? 1 : 0);

    // Deleted ranges that only touch are also equal, so that they are joined.
    private static readonly Comparer<(int Start, int End)> ByRange =
        Comparer<(int Start, int End)>.Create((a, b) => a.End < b.Start ? -1 : b.End < a.Start ? 1 : 0);

    private readonly SortedSet<Run> _runs = new(ByClock);

    /// <summary>The end of the last run. Most runs start here, and then need no search for overlaps.</summary>
    private int _end;

    /// <summary>The block that was searched last, and its structs. Searches go in the order of clocks.</summary>
    private (Run? Block, Run[] Runs) _recent = (null, []);

    /// <summary>Includes collected and deleted structs, and may include clocks not yet received.</summary>
    internal SortedSet<(int Start, int End)> Deleted { get; } = new(ByRange);

    /// <summary>The first clock that is missing.</summary>
    internal int Clock { get; private set; }

    /// <summary>Includes blocks.</summary>
    internal IEnumerable<Run> Runs => _runs;

    /// <summary>Searches runs that are in order.</summary>
    internal static Run? Find(Run[] runs, int clock) =>
        clock < int.MaxValue && Array.BinarySearch(runs, At(clock), ByClock) is >= 0 and int at ? runs[at] : null;

    /// <summary>Lists all runs, with new ones for the structs of each block.</summary>
    internal IEnumerable<Run> Decode() => _runs.SelectMany(static run => run.Block?.Decode(run) ?? [run]);

    internal bool IsDeleted(int start, int end) =>
        Deleted.TryGetValue((start, start), out (int Start, int End) range) && end <= range.End;

    /// <summary>Lists the parts of a range that are not deleted.</summary>
    internal IEnumerable<(int Start, int End)> Undeleted(int start, int end)
    {
        while (start < end)
        {
            (int Start, int End) next = Deleted.GetViewBetween((start + 1, start + 1), (end, end)).Min;
            next = next == default ? (end, end) : next;
            if (start < next.Start)
            {
                yield return (start, next.Start);
            }

            start = next.End;
        }
    }

    /// <summary>Returns true if part of the range was not yet deleted.</summary>
    internal bool Delete(int start, int end)
    {
        if (IsDeleted(start, end))
        {
            return false;
        }

        while (Deleted.TryGetValue((start, end), out (int Start, int End) range))
        {
            Deleted.Remove(range);
            (start, end) = (Math.Min(start, range.Start), Math.Max(end, range.End));
        }

        return Deleted.Add((start, end));
    }

    /// <summary>Returns true if the run changes the history. Makes the change only if told to apply it.</summary>
    internal bool Merge(Run run, bool apply) => run.Block is null ? MergeStruct(run, apply) : MergeBlock(run, apply);

    /// <summary>Cuts a run at the bounds of those held, and pairs each piece with the held version, if any.</summary>
    internal IEnumerable<(Run Piece, Run? Held)> Align(Run run) => run.Block is not { } block ? AlignStruct(run)
        : HasSpaceFor(run) ? [(run, null)]
        : block.Decode(run).SelectMany(AlignStruct);

    /// <summary>Lists the runs from a clock on, in order, with the content that is retained.</summary>
    internal IEnumerable<Run> From(int clock)
    {
        using SortedSet<(int Start, int End)>.Enumerator deleted = Deleted.GetEnumerator();
        (int Start, int End) range = default;

        // A view compares each run with its bounds.
        const int Last = int.MaxValue - 1;
        IEnumerable<Run> runs = clock == 0 ? _runs : _runs.GetViewBetween(At(Math.Min(clock, Last)), At(Last));
        foreach (Run run in runs.FirstOrDefault() is { Block: { } cut } first && first.Start < clock
            ? cut.Decode(first).Concat(runs.Skip(1))
            : runs)
        {
            if (run.Block is not null)
            {
                yield return WithoutDeleted(run);
                continue;
            }

            for (int start = Math.Max(clock, run.Start), end; start < run.End; start = end)
            {
                while (range.End <= start)
                {
                    range = deleted.MoveNext() ? deleted.Current : (int.MaxValue, int.MaxValue);
                }

                bool dead = range.Start <= start;
                end = Math.Min(run.End, dead ? range.End : range.Start);
                yield return Retained(run.Slice(start, end), dead);
            }
        }
    }

    private static Run At(int clock) => new(0, clock, clock + 1, Kind.Skip);

    private Run Retained(Run run, bool isDeleted) => run.WithoutContent(isDeleted && !keepsDeleted);

    private IEnumerable<(Run Piece, Run? Held)> AlignStruct(Run run)
    {
        for (int start = run.Start, end; start < run.End; start = end)
        {
            Run? held = FirstIn(start, run.End);
            bool overlaps = held?.Start <= start;
            end = overlaps ? Math.Min(held!.End, run.End) : held?.Start ?? run.End;
            yield return (run.Slice(start, end), overlaps ? held!.Slice(start, end) : null);
        }
    }

    /// <summary>The clock after a block must be free too, because another version of it may continue the block.
    /// </summary>
    private bool HasSpaceFor(Run block) => FirstHeldIn(block.Start, block.End + 1) is null;

    private bool MergeStruct(Run run, bool apply)
    {
        bool changed = run.Kind <= Kind.Deleted
            && (apply ? Delete(run.Start, run.End) : !IsDeleted(run.Start, run.End));
        for (int start = run.Start, end; start < run.End; start = end)
        {
            Run? held = FirstIn(start, run.End);
            bool overlaps = held?.Start <= start;

            // A clock with an origin of its own is compared alone; one choice then holds for the other clocks.
            if (!overlaps)
            {
                end = held?.Start ?? run.End;
            }
            else
            {
                bool branches = run.BranchesAt(start) || held!.BranchesAt(start);
                end = branches ? start + 1 : Math.Min(held!.End, run.End);
            }

            Run? before = overlaps ? Retained(held!.Slice(start, end), IsDeleted(start, end)) : null;
            Run after = before?.Resolve(run.Slice(start, end), keepsDeleted) ?? run.Slice(start, end);
            changed |= !ReferenceEquals(before, after);
            if (apply && !ReferenceEquals(before, after))
            {
                Put(after);
            }
        }

        return changed;
    }

    private bool MergeBlock(Run block, bool apply)
    {
        if (!HasSpaceFor(block))
        {
            return block.Block!.Decode(block).Aggregate(false, (changed, run) => Merge(run, apply) | changed);
        }

        if (apply)
        {
            Array.ForEach(block.Block!.Deleted, range => Delete(range.Start, range.End));
            Put(block);
        }

        return true;
    }

    /// <summary>Rewrites a block if it still has the content of a deleted clock.</summary>
    private Run WithoutDeleted(Run run)
    {
        if (keepsDeleted || Deleted.Count == 0)
        {
            return run;
        }

        (int, int)[] deleted = [.. Deleted.GetViewBetween((run.Start + 1, run.Start + 1), (run.End - 1, run.End - 1))
            .Select(range => (Math.Max(range.Start, run.Start), Math.Min(range.End, run.End)))];
        if (!deleted.AsSpan().SequenceEqual(run.Block!.Deleted))
        {
            var alone = new ClientHistory(keepsDeleted: false);
            Array.ForEach(run.Block.Decode(run), alone.Put);
            alone.Deleted.UnionWith(deleted);
            run.Block.Replace([.. alone.From(0)], deleted);
            _recent = (null, []);
        }

        return run;
    }

    /// <summary>The first run or block that overlaps a range.</summary>
    private Run? FirstHeldIn(int start, int end) =>
        start < _end ? _runs.GetViewBetween(At(start), At(end - 1)).Min : null;

    /// <summary>The first run that overlaps a range. It may be a struct of a block.</summary>
    private Run? FirstIn(int start, int end)
    {
        Run? held = _recent.Block is { } recent && recent.Start <= start && start < recent.End
            ? recent
            : FirstHeldIn(start, end);
        if (held?.Block is not { } block)
        {
            return held;
        }

        _recent = ReferenceEquals(held, _recent.Block) ? _recent : (held, block.Decode(held));
        return Find(_recent.Runs, Math.Max(start, held.Start));
    }

    /// <summary>Replaces the block that has a clock, if any, with its structs.</summary>
    private void Unpack(int clock)
    {
        if (_runs.TryGetValue(At(clock), out Run? held) && held.Block is { } block)
        {
            _runs.Remove(held);
            Array.ForEach(block.Decode(held), run => _runs.Add(run));
            _recent = (null, []);
        }
    }

    /// <summary>Adds a run that fills a gap, or lies within one other run or one struct of a block.</summary>
    private void Put(Run run)
    {
        if (run.Start < _end && _runs.Contains(run))
        {
            // The new version may continue the struct before it.
            Unpack(run.Start - 1);
            Unpack(run.Start);
            _runs.TryGetValue(run, out Run? replaced);
            _runs.Remove(replaced!);
            if (replaced!.Start < run.Start)
            {
                _runs.Add(replaced.Slice(replaced.Start, run.Start));
            }

            if (run.End < replaced.End)
            {
                _runs.Add(replaced.Slice(run.End, replaced.End));
            }
        }

        _runs.Add(run);
        _end = Math.Max(_end, run.End);
        for (Run? next = run; next?.Start <= Clock && Clock < next.End; next = FirstHeldIn(Clock, int.MaxValue))
        {
            Clock = next.End;
        }
    }
}
