using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>One live method with one set of arguments. A loop reads it whenever a waiting reader may lack the latest
/// result, so nothing queues up. Thread-safe.</summary>
internal sealed class LiveCall
{
    private readonly Lock _gate = new();
    private readonly Group _group;
    private readonly AppliedSignal _signal;
    private readonly RowWatchers? _watchers;
    private readonly Func<IStateMachine, LiveResult> _query;

    /// <summary>The readers that need a linearizable read which has not begun yet, and those for which it has.
    /// </summary>
    private List<LiveReader> _joining = [], _joined = [];

    /// <summary>The other readers. Unless one lags, they all have the print of <see cref="_run"/>.</summary>
    private readonly List<LiveReader> _waiting = [];
    private bool _hasLaggard;
    private volatile bool _isOver;

    /// <summary>Makes the loop look again.</summary>
    private TaskCompletionSource _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Null at first, and after a refusal. Only the loop sets this and the following fields.</summary>
    private Run? _run;
    private SessionToken _seen;

    /// <summary>Until then a read needs no quorum. A replica that lags always has more to apply, so its readers would
    /// never wait for the <see cref="QuorumWatch"/>. Monotonic nanoseconds.</summary>
    private long _trustedUntilNs;

    /// <summary>The end of the last run's pause. Monotonic nanoseconds.</summary>
    private long _pausedUntilNs;

    private LiveCall(Group group, AppliedSignal signal, RowWatchers? watchers, Func<IStateMachine, LiveResult> query) =>
        (_group, _signal, _watchers, _query) = (group, signal, watchers, query);

    private bool IsWanted => _waiting.Count > 0 && (_hasLaggard || _run?.Ended.IsCompleted != false);

    /// <param name="watchers">Null unless the class is transactional.</param>
    internal static LiveCall Start(
        Group group, AppliedSignal signal, RowWatchers? watchers, Func<IStateMachine, LiveResult> query)
    {
        var call = new LiveCall(group, signal, watchers, query);

        // The runs are shared, so they must not see the culture, the request or the logging scope of one reader.
        ThreadPool.UnsafeQueueUserWorkItem(static it => _ = it.ServeAsync(), call, preferLocal: Ambient.IsSimulated);
        return call;
    }

    /// <returns>False if the reader has been stopped.</returns>
    internal bool TryAdd(LiveReader reader, byte[] unless)
    {
        lock (_gate)
        {
            if (reader.IsStopped)
            {
                return false;
            }

            bool wasWanted = IsWanted;
            reader.Unless = unless;
            Place(reader, reader.HasBegun ? _waiting : _joining);
            _hasLaggard |= reader.HasBegun && unless != _run?.Result.Print;
            _ = (!reader.HasBegun || (IsWanted && !wasWanted)) && _wake.TrySetResult();
            return true;
        }
    }

    internal void Stop(LiveReader reader)
    {
        lock (_gate)
        {
            reader.IsStopped = true;
            if (reader.Place is not ({ } list, int position))
            {
                return;
            }

            (list[position] = list[^1]).Place = (list, position);
            list.RemoveAt(list.Count - 1);
            reader.Place = default;
        }

        LiveReader.Resume([reader], LiveRead.Stopped);
    }

    /// <summary>The last reader has left.</summary>
    internal void End()
    {
        lock (_gate)
        {
            _isOver = true;
            _ = _wake.TrySetResult();
        }
    }

    private static void Place(LiveReader reader, List<LiveReader> list)
    {
        reader.Place = (list, list.Count);
        list.Add(reader);
    }

    /// <summary>Most readers have the former run's print, which an equal result would share.</summary>
    private static bool AreEqual(byte[] print, byte[] known, Run? former) =>
        known == print || (known != former?.Result.Print && print.SequenceEqual(known));

    private async Task ServeAsync()
    {
        while (!_isOver)
        {
            // If the group has stopped, the next read says how to end.
            if (_run?.Ended is { IsCompletedSuccessfully: true } ended && await ended.ConfigureAwait(false) is
                { Code: not (RefusalCode.None or RefusalCode.Closing or RefusalCode.GroupFaulted) } outage)
            {
                Deliver(new(ReadResult.Refused(outage), StartNs: null), null);
            }

            await (TryBegin(out Task wait) is { } level ? ReadAsync(level) : wait).ConfigureAwait(false);
        }

        _run?.End(_watchers);
    }

    /// <returns>The level of the read that begins now, or null to wait.</returns>
    private Read? TryBegin(out Task wait)
    {
        wait = Task.CompletedTask;
        lock (_gate)
        {
            // In this order, a run that ends meanwhile is noticed by one of the two.
            Task? change = _run?.Ended is { IsCompleted: false } ended ? ended : null;
            (bool isWanted, long now) = (IsWanted, MonotonicClock.Now());
            if (_joining.Count == 0 && (!isWanted || now < _pausedUntilNs))
            {
                _ = _wake.TrySetResult();
                _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);
                change = isWanted ? Ambient.Delay((int)((_pausedUntilNs - now - 1) / 1_000_000) + 1) : change;
                wait = _isOver ? wait : change is null ? _wake.Task : Task.WhenAny(_wake.Task, change);
                return null;
            }

            (_joined, _joining) = (_joining, _joined);
            if (_joined.Count == 0 && _run is not null && now < _trustedUntilNs)
            {
                return Read.AtLeast(_seen);
            }

            _trustedUntilNs = now + QuorumWatch.PauseNs;
            return Read.Linearizable;
        }
    }

    private async Task ReadAsync(Read level)
    {
        (long start, ulong applied) = (MonotonicClock.Now(), _group.Frontiers.Applied);
        try
        {
            QueryResult<Run> read = await _group.As<IStateMachine>().QueryAsync(Evaluate, level).ConfigureAwait(false);
            Run? run = read.IsGranted ? read.Value : null;
            if (run is not null && run != _run)
            {
                Follow(run, applied);
            }

            _seen = run is null ? default : read.Point.Token;
            Deliver(new(read.Point, start, run?.Result), run);
        }
        catch (Exception error)
        {
            // The application's query may throw anything, and each reader gets that.
            Deliver(new(default, start, Error: error), null);
        }
    }

    private Run Evaluate(IStateMachine instance)
    {
        RowTransaction? transaction = _watchers is null ? null : RowTransaction.Current;
        if (transaction is not null && _run is { } last && _watchers!.Holds(last.Watch!, transaction.Rows))
        {
            return last;
        }

        long start = MonotonicClock.Now();
        RowReads? reads = transaction?.Reads = new(transaction.Schema);
        LiveResult result = _query(instance);
        reads?.Complete();
        result.Pause = AppliedSignal.PauseAfter(start);
        return new(result, reads is null ? null : new(reads, transaction!.Rows));
    }

    /// <param name="applied">The run has seen at least this entry.</param>
    private void Follow(Run run, ulong applied)
    {
        if (_run?.Result.Print is { } print && print.SequenceEqual(run.Result.Print))
        {
            run.Result.Print = print;
        }

        // The first change is not delayed. A client pauses before its call.
        _pausedUntilNs = _run is null ? 0 : MonotonicClock.Now() + (long)run.Result.Pause.TotalNanoseconds;
        _watchers?.Add(run.Watch!);
        run.Ended = run.Watch?.Ended.Task ?? _signal.WaitWhileCurrentAsync(_group, applied, run.Replaced.Token);
    }

    /// <summary>Resumes the readers that lack the read's result, or all if it has none.</summary>
    private void Deliver(LiveRead read, Run? run)
    {
        (List<LiveReader> resumed, Run? former) = ([], _run);
        lock (_gate)
        {
            byte[]? print = run?.Result.Print;
            bool allHaveIt = print is not null && print == former?.Result.Print && !_hasLaggard;
            LiveReader[] readers = allHaveIt ? [.. _joined] : [.. _waiting, .. _joined];
            _waiting.RemoveRange(0, allHaveIt ? 0 : _waiting.Count);
            _joined.Clear();
            (_run, _hasLaggard) = (run, false);
            foreach (LiveReader reader in readers)
            {
                (reader.Place, reader.HasBegun) = (default, reader.HasBegun || run is not null);
                if (print is not null && AreEqual(print, reader.Unless, former))
                {
                    reader.Unless = print;
                    Place(reader, _waiting);
                }
                else
                {
                    resumed.Add(reader);
                }
            }
        }

        (former == run ? null : former)?.End(_watchers);
        LiveReader.Resume(resumed, read);
    }

    /// <param name="watch">Null unless the class is transactional. Then any entry may change the result.</param>
    private sealed class Run(LiveResult result, RowWatch? watch)
    {
        internal LiveResult Result => result;

        internal RowWatch? Watch => watch;

        internal CancellationTokenSource Replaced => field ??= new();

        /// <summary>The result may have changed. It gives default, or why the replica is not known to be current.
        /// </summary>
        internal Task<Refusal> Ended { get; set; } = null!;

        internal void End(RowWatchers? watchers)
        {
            watchers?.End(watch!);
            (watchers is null ? Replaced : null)?.Cancel();
        }
    }
}
