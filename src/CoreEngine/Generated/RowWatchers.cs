using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>Waits for a change to what one run of a live query has read.</summary>
internal sealed class RowWatch(RowReads reads, RowVersion basis)
{
    internal RowReads Reads => reads;

    /// <summary>The version of the run. Null once the watch is in the index, so that it keeps no old pages.</summary>
    internal RowVersion? Basis { get; set; } = basis;

    internal List<RangeIndex<RowWatch>.Node> Nodes { get; } = [];

    /// <summary>Its result is default, or why the replica is not known to be current.</summary>
    internal TaskCompletionSource<Refusal> Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
}

/// <summary>Ends the watches whose rows have changed. Thread-safe.</summary>
/// <remarks>One loop compares each version with the one before, and finds the watches by key. It runs only while there
/// are watches. A new watch is first checked on its own, from the version of its run.</remarks>
internal sealed class RowWatchers(Group group, RowMachine machine, AppliedSignal signal)
{
    private readonly Lock _gate = new();
    private readonly HashSet<RowWatch> _all = [];
    private readonly List<RowWatch> _added = [];

    private readonly (RangeIndex<RowWatch> Ranges, HashSet<RowWatch> Counts)[] _tables =
        [.. machine.Schema.Tables.Select(static _ => (new RangeIndex<RowWatch>(), new HashSet<RowWatch>()))];

    /// <summary>Every watch in the index holds for this version.</summary>
    private RowVersion? _current;

    /// <summary>Makes the loop look again. Null while none runs.</summary>
    private TaskCompletionSource? _wake;

    internal void Add(RowWatch watch)
    {
        lock (_gate)
        {
            _ = _all.Add(watch);
            _added.Add(watch);
            if (_wake is null)
            {
                _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);
                _ = RunAsync();
            }

            _ = _wake.TrySetResult();
        }
    }

    internal void End(RowWatch watch, Refusal refusal = default)
    {
        lock (_gate)
        {
            if (!_all.Remove(watch))
            {
                return;
            }

            watch.Nodes.ForEach(node => _tables[node.Range.Table].Ranges.Remove(node));
            watch.Reads.Counts.ForEach(table => _tables[table].Counts.Remove(watch));
            watch.Basis = null;
            watch.Ended.SetResult(refusal);
            _ = _all.Count == 0 && _wake!.TrySetResult();
        }
    }

    /// <summary>Whether the watch's run has the result that a run in this version would have.</summary>
    internal bool Holds(RowWatch watch, RowVersion version)
    {
        lock (_gate)
        {
            return _all.Contains(watch) && !watch.Reads.Differ(watch.Basis ?? _current!, version);
        }
    }

    private async Task RunAsync()
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        for (Task<Refusal>? round = null; TryBeginPass(out RowWatch[] added, out Task wake);)
        {
            // A replica that lags always has more to apply. So a quorum is asked also while entries arrive.
            round ??= QuorumWatch.ConfirmAsync(group.Runtime);
            ulong applied = group.Frontiers.Applied;
            await Ambient.Delay(await FollowAsync(added).ConfigureAwait(false)).ConfigureAwait(false);
            Task passed = signal.WhenPast(group, applied);
            _ = await Task.WhenAny(passed, round, wake).ConfigureAwait(false);
            if (round.IsCompleted)
            {
                Refusal refusal = await round.ConfigureAwait(false);
                round = null;
                EndAllIf(refusal.Code != RefusalCode.None, refusal);
            }

            // The replica no longer serves, and each query finds out why.
            EndAllIf(passed.IsCompleted && group.Frontiers.Applied <= applied);
        }
    }

    /// <param name="added">Their runs precede the version that this pass captures.</param>
    private bool TryBeginPass(out RowWatch[] added, out Task wake)
    {
        lock (_gate)
        {
            added = [.. _added];
            _added.Clear();
            (_wake, _current) = _all.Count == 0
                ? (null, null)
                : (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), _current);
            wake = _wake?.Task ?? Task.CompletedTask;
            return _wake is not null;
        }
    }

    /// <returns>The pause before the next pass. After a capture, commands copy each page that they change.</returns>
    private async Task<TimeSpan> FollowAsync(RowWatch[] added)
    {
        try
        {
            var read = await RowQueries.CaptureAsync(group, machine, Read.Local, default).ConfigureAwait(false);
            long start = MonotonicClock.Now();
            EndAllIf(!read.IsGranted);
            return !read.IsGranted || Follow(read.Value, added) ? AppliedSignal.PauseAfter(start) : TimeSpan.Zero;
        }
        catch (Exception)
        {
            // The state cannot be read, and each query gets that exception for its own caller.
            EndAllIf(true);
            return AppliedSignal.PauseAfter(MonotonicClock.Now());
        }
    }

    /// <returns>True if commands have run since the last pass.</returns>
    private bool Follow(RowVersion version, RowWatch[] added)
    {
        lock (_gate)
        {
            RowVersion former = _current ?? version;
            if (RowReads.DifferForAll(former, version))
            {
                _all.Where(static it => it.Basis is null).ToList().ForEach(it => End(it));
            }

            for (int table = 0; table < _tables.Length; table++)
            {
                RowTree rows = machine.Schema.TreeOf(version, table, out _);
                Follow(table, machine.Schema.TreeOf(former, table, out _), rows);
            }

            _current = version;
            foreach (RowWatch watch in added.Where(_all.Contains))
            {
                Index(watch, version);
            }

            return former != version;
        }
    }

    private void Follow(int table, RowTree former, RowTree latter)
    {
        (RangeIndex<RowWatch> ranges, HashSet<RowWatch> counts) = _tables[table];
        if (former.Count != latter.Count)
        {
            counts.ToList().ForEach(it => End(it));
        }

        List<RangeIndex<RowWatch>.Node> found = [];
        for (var diff = new RowDiff(former, latter); !ranges.IsEmpty && diff.MoveNext(); found.Clear())
        {
            ranges.Find(diff.Key, found);
            foreach (RangeIndex<RowWatch>.Node node in found)
            {
                if (node.Range.ReadsRows || diff.ChangesKeys)
                {
                    End(node.Owner);
                }
            }
        }
    }

    private void Index(RowWatch watch, RowVersion version)
    {
        if (watch.Reads.Differ(watch.Basis!, version))
        {
            End(watch);
            return;
        }

        watch.Basis = null;
        watch.Nodes.AddRange(watch.Reads.Ranges.Select(it => _tables[it.Table].Ranges.Add(it, watch)));
        watch.Reads.Counts.ForEach(table => _tables[table].Counts.Add(watch));
    }

    private void EndAllIf(bool isOver, Refusal refusal = default)
    {
        if (isOver)
        {
            lock (_gate)
            {
                _all.ToList().ForEach(it => End(it, refusal));
            }
        }
    }
}
