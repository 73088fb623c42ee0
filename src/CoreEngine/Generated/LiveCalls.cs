using System;
using System.Collections.Generic;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>The live queries of a transactional class. Equal calls share their reads and runs. Thread-safe.</summary>
internal sealed class LiveCalls
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(object Method, string Arguments, Type Result), object> _calls = [];
    private readonly IGroup<IStateMachine> _group;
    private readonly RowWatchers _watchers;

    private LiveCalls(Group group, RowMachine machine, AppliedSignal signal) =>
        (_group, _watchers) = (group.As<IStateMachine>(), new(group, machine, signal));

    /// <returns>Null unless the group runs a transactional class.</returns>
    internal static LiveCalls? Of(Group group) =>
        group.Runtime.Sessions.Rows is RowMachine machine && ReplicatedModel.Of(group) is { } model
            ? LazyInitializer.EnsureInitialized(ref model.Live, () => new(group, machine, model.Applied))
            : null;

    /// <param name="query">The first reader's is used for all, and they all get the same object as its result.</param>
    internal Reader<T> Join<T>(object method, ReadOnlySpan<byte> arguments, Func<IStateMachine, T> query)
    {
        var key = (method, Encoding.Latin1.GetString(arguments), typeof(T));
        lock (_gate)
        {
            var call = (Call<T>)(_calls.GetValueOrDefault(key) ?? (_calls[key] = new Call<T>(this, key, query)));
            call.Readers++;
            return new(call);
        }
    }

    /// <param name="Pause">How long to leave to others after it. It may have scanned the whole state.</param>
    internal sealed record Run<T>(T Value, RowWatch Watch, long EndNs, TimeSpan Pause)
    {
        /// <summary>Ends with the watch, but not before the pause. Readers share it, and so one timer.</summary>
        internal Task<Refusal> Due => field ??= WaitAsync();

        private async Task<Refusal> WaitAsync()
        {
            Refusal refusal = await Watch.Ended.Task.ConfigureAwait(false);
            if (Pause - AppliedSignal.Since(EndNs) is { Ticks: > 0 } left)
            {
                await Ambient.Delay(left).ConfigureAwait(false);
            }

            return refusal;
        }
    }

    /// <summary>One live query. Its results never go back, and the first is linearizable. One call at a time.</summary>
    internal sealed class Reader<T>(Call<T> call) : IDisposable
    {
        /// <summary>How many reads had begun when it asked. Any later one is an answer.</summary>
        private long _asked = call.Begun;
        private Run<T>? _last;

        /// <summary>The first change is not delayed. A client pauses before its call.</summary>
        private bool _hasWaited;

        /// <summary>Between the last result and the next run.</summary>
        internal TimeSpan Pause => _last!.Pause;

        public void Dispose() => call.Leave();

        internal async ValueTask<QueryResult<T>> ReadAsync(CancellationToken token)
        {
            token.ThrowIfCancellationRequested();
            var read = await call.ReadAsync(_asked, isFirst: _last is null).WaitAsync(token).ConfigureAwait(false);

            // All readers of a call resume on one thread, which none of them may hold.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            (_asked, _last) = (call.Begun, read.IsGranted ? read.Value : _last);
            return new(read.Point, read.IsGranted ? read.Value.Value : default);
        }

        /// <summary>Waits until the last result may have changed.</summary>
        /// <returns>Default, or why the replica is not known to be current.</returns>
        internal async Task<Refusal> WaitAsync(CancellationToken token)
        {
            (_asked, Task<Refusal> ended) = (call.Begun, _last!.Watch.Ended.Task);

            // An outage from before this wait may be over, and the next read finds that out.
            bool wasOver = ended.IsCompleted;
            Refusal refusal = await (_hasWaited ? _last.Due : ended).WaitAsync(token).ConfigureAwait(false);
            _hasWaited = true;
            return wasOver ? default : refusal;
        }
    }

    /// <summary>One method with one set of arguments. Its reads follow each other, and at most one waits.</summary>
    internal sealed class Call<T>(LiveCalls owner, (object, string, Type) key, Func<IStateMachine, T> query)
    {
        private readonly LiveLevel _levels = new();
        private SessionToken _seen;
        private Run<T>? _run;
        private long _begun;
        private (Task<QueryResult<Run<T>>>? Read, bool IsLinearizable) _latest, _next;

        internal int Readers { get; set; }

        internal long Begun => Interlocked.Read(ref _begun);

        internal Task<QueryResult<Run<T>>> ReadAsync(long asked, bool isFirst)
        {
            lock (owner._gate)
            {
                if (_begun > asked && (_latest.IsLinearizable || !isFirst))
                {
                    return _latest.Read!;
                }

                _next.IsLinearizable |= isFirst;
                return _next.Read ??= ReadAfterAsync(_latest.Read ?? Task.CompletedTask);
            }
        }

        internal void Leave()
        {
            lock (owner._gate)
            {
                if (--Readers == 0 && owner._calls.Remove(key) && _run is not null)
                {
                    owner._watchers.End(_run.Watch);
                }
            }
        }

        private async Task<QueryResult<Run<T>>> ReadAfterAsync(Task former)
        {
            await former.ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.SuppressThrowing);
            Read level;
            lock (owner._gate)
            {
                level = _levels.After(_next.IsLinearizable ? default : _seen);
                (_latest, _next) = ((_next.Read, level.Level == ReadLevel.Linearizable), default);
                _ = Interlocked.Increment(ref _begun);
            }

            QueryResult<Run<T>> read = await owner._group.QueryAsync(Evaluate, level).ConfigureAwait(false);

            // After a refusal, only a quorum can say that the replica is current.
            _seen = read.IsGranted ? read.Point.Token : default;
            return read;
        }

        private Run<T> Evaluate(IStateMachine instance)
        {
            RowTransaction transaction = RowTransaction.Current!;
            if (_run is { } last && owner._watchers.Holds(last.Watch, transaction.Rows))
            {
                return last;
            }

            (long start, RowReads reads) = (MonotonicClock.Now(), transaction.Reads = new(transaction.Schema));
            T value = query(instance);
            reads.Complete();
            Run<T> run =
                new(value, new(reads, transaction.Rows), MonotonicClock.Now(), AppliedSignal.PauseAfter(start));
            lock (owner._gate)
            {
                if (Readers > 0)
                {
                    owner._watchers.Add(run.Watch);
                }

                if (_run is not null)
                {
                    owner._watchers.End(_run.Watch);
                }

                return _run = run;
            }
        }
    }
}
