using System;
using System.Diagnostics;

namespace CoreEngine.Cli.Bench;

/// <summary>When proposals shall begin: independent arrivals (a Poisson process), drawn from a seed.</summary>
internal sealed class OpenSchedule
{
    private readonly Random _chance;
    private readonly double _meanTicks;
    private double _next;

    /// <param name="rate">Arrivals per second.</param>
    /// <param name="seed">The same seed gives the same schedule.</param>
    /// <param name="start">Timestamp of <see cref="Stopwatch"/> from which it counts.</param>
    internal OpenSchedule(double rate, uint seed, long start)
    {
        _chance = new Random(unchecked((int)seed));
        _meanTicks = Stopwatch.Frequency / rate;
        _next = start;
        Advance();
    }

    /// <summary>When the next one begins, a timestamp of <see cref="Stopwatch"/>.</summary>
    internal long Next => (long)_next;

    internal void Advance() => _next -= Math.Log(1 - _chance.NextDouble()) * _meanTicks;
}
