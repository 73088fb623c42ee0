using System;
using System.Runtime.CompilerServices;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Measures the median time for this replica's recent writes to be fsynced.</summary>
/// <remarks>
/// The median ignores single outliers, such as a write queued after a busy neighbour's. One write is timed at a time,
/// from the turn that requests it to the turn that sees it complete.
/// </remarks>
internal sealed class FlushMeter
{
    /// <summary>The fewest samples that give a median.</summary>
    internal const int SamplesMin = 8;

    private const int Samples = 16;
    private const long NsPerMicro = 1000;

    private SampleRing _ring;
    private ulong _ticket;
    private long _startNs;
    private uint _medianMicros;

    /// <summary>Writes measured so far.</summary>
    internal long Count { get; private set; }

    /// <summary>The median in microseconds, 1 or more; 0 while there are too few samples.</summary>
    internal uint MedianMicros => Count < SamplesMin ? 0 : _medianMicros;

    /// <summary>The median of however few samples there are; 0 before the first.</summary>
    internal long UsualNs => _medianMicros * NsPerMicro;

    internal bool IsMeasuring => _ticket != 0;

    /// <summary>Starts timing a write, unless one is being timed.</summary>
    internal void Begin(ulong ticket, long nowNs)
    {
        if (_ticket == 0)
        {
            _ticket = ticket;
            _startNs = nowNs;
        }
    }

    /// <summary>Takes a sample if the timed write is among those completed up to this ticket.</summary>
    internal void End(ulong ticket, long nowNs)
    {
        if (_ticket == 0 || ticket < _ticket)
        {
            return;
        }

        Invariant.Holds(nowNs >= _startNs);
        _ticket = 0;
        _ring[(int)(Count % Samples)] = (uint)long.Clamp((nowNs - _startNs) / NsPerMicro, 1, uint.MaxValue);
        Count++;
        _medianMicros = Median();
    }

    private uint Median()
    {
        int count = (int)long.Min(Count, Samples);
        Span<uint> sorted = stackalloc uint[Samples];
        sorted = sorted[..count];
        _ring[..count].CopyTo(sorted);
        sorted.Sort();
        return sorted[count / 2];
    }

    [InlineArray(Samples)]
    private struct SampleRing
    {
        private uint _first;
    }
}
