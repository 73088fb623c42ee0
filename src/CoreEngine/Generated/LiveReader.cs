using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Generated;

/// <summary>The result of one run of a live query, which its readers share.</summary>
/// <param name="print">Equal for equal results, and never empty.</param>
internal abstract class LiveResult(byte[] print)
{
    internal byte[] Print { get; set; } = print;

    /// <summary>How long to leave to others after the run. It may have scanned the whole state.</summary>
    internal TimeSpan Pause { get; set; }
}

/// <summary>What one read of a live query gave: a result, a refusal in its point, or the query's exception.</summary>
/// <param name="StartNs">When the read began. Null if a quorum has already been missing for too long.</param>
internal sealed record LiveRead(ReadResult Point, long? StartNs, LiveResult? Result = null, Exception? Error = null)
{
    internal static readonly LiveRead Stopped = new(ReadResult.Refused(new(RefusalCode.Closing)), null);
}

/// <summary>One live query. Its results never go back, and the first is linearizable. One wait at a time.</summary>
internal sealed class LiveReader : IValueTaskSource<LiveRead>, IDisposable
{
    private readonly LiveCall _call;
    private readonly Action _leave;
    private readonly CancellationTokenRegistration _stop;
    private ManualResetValueTaskSourceCore<LiveRead> _core;

    internal LiveReader(LiveCall call, Action leave, CancellationToken stop)
    {
        (_call, _leave) = (call, leave);
        _stop = stop.UnsafeRegister(static reader => ((LiveReader)reader!)._call.Stop((LiveReader)reader), this);
    }

    /// <summary>The print of the result that it does not wait for. This and the next three belong to the call's lock.
    /// </summary>
    internal byte[] Unless { get; set; } = [];

    /// <summary>The list of the call in which it waits, if any, and its position there.</summary>
    internal (List<LiveReader>? List, int Position) Place { get; set; }

    /// <summary>A linearizable read has been granted since it joined.</summary>
    internal bool HasBegun { get; set; }

    internal bool IsStopped { get; set; }

    /// <summary>Resumes readers on the thread pool. One that blocks holds up no other.</summary>
    internal static void Resume(List<LiveReader> readers, LiveRead read)
    {
        if (readers.Count > 0)
        {
            PoolWorkers.Current.Run(new Resumption(readers, read));
        }
    }

    /// <summary>Waits for a result with another print, or for a refusal. It throws what the query throws.</summary>
    /// <returns><see cref="LiveRead.Stopped"/> once the reader's token is cancelled.</returns>
    internal ValueTask<LiveRead> NextAsync(byte[] unless)
    {
        _core.Reset();
        var next = new ValueTask<LiveRead>(this, _core.Version);
        return _call.TryAdd(this, unless) ? next : new(LiveRead.Stopped);
    }

    public void Dispose()
    {
        _ = _stop.Unregister();
        _leave();
    }

    public LiveRead GetResult(short token) => _core.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);

    /// <remarks>A work item for each reader would cost more than the reader. So a worker takes them in turn, but first
    /// queues another worker, which takes over if one blocks.</remarks>
    private sealed class Resumption(List<LiveReader> readers, LiveRead read) : IThreadPoolWorkItem
    {
        private int _taken;

        public void Execute()
        {
            if (Volatile.Read(ref _taken) + 1 < readers.Count)
            {
                PoolWorkers.Current.Run(this);
            }

            while (Interlocked.Increment(ref _taken) - 1 is var at && at < readers.Count)
            {
                if (read.Error is null)
                {
                    readers[at]._core.SetResult(read);
                }
                else
                {
                    readers[at]._core.SetException(read.Error);
                }
            }
        }
    }
}
