using System;
using System.Diagnostics.Metrics;
using System.Threading;
using CoreEngine.Loop;

namespace CoreEngine.Diagnostics;

/// <summary>Records a histogram's samples on a worker, because recording runs the application's listeners. Samples are
/// dropped while a listener is too slow.</summary>
/// <remarks>A ring with one producer, the shard, and one consumer at a time. Allocates nothing.</remarks>
internal sealed class LatencyRecorder(EngineLoop loop, Histogram<double> histogram) : IThreadPoolWorkItem
{
    private const int SamplesMax = 256;
    private const double Second = 1_000_000_000;

    private readonly long[] _samples = new long[SamplesMax];
    private int _head;
    private int _tail;
    private int _count;
    private bool _hasThrown;

    /// <summary>The shard's thread.</summary>
    internal void Add(long nanoseconds)
    {
        if (!histogram.Enabled || Volatile.Read(ref _count) == SamplesMax)
        {
            return;
        }

        _samples[_tail] = nanoseconds;
        _tail = (_tail + 1) % SamplesMax;
        if (Interlocked.Increment(ref _count) == 1)
        {
            loop.Workers.Run(this);
        }
    }

    public void Execute()
    {
        do
        {
            try
            {
                histogram.Record(_samples[_head] / Second);
            }
            catch (Exception error)
            {
                if (!_hasThrown)
                {
                    _hasThrown = true;
                    loop.Options.Log?.Invoke($"a listener of {histogram.Name} threw (logged once): {error.Message}");
                }
            }

            _head = (_head + 1) % SamplesMax;
        }
        while (Interlocked.Decrement(ref _count) > 0);
    }
}
