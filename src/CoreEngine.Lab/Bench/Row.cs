using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Cli.Bench;

/// <summary>The repetitions of a row, and their medians.</summary>
internal sealed class Row(RowKey key)
{
    private readonly List<Measurement> _repetitions = [];

    internal RowKey Key { get; } = key;

    internal IReadOnlyList<Measurement> Repetitions => _repetitions;

    internal double Rate => Median(static m => m.Rate);

    internal double P50Us => Median(static m => m.P50Us);

    internal double P99Us => Median(static m => m.P99Us);

    internal double BytesPerOp => Median(static m => m.BytesPerOp);

    internal double FollowerBytesPerOp => Median(static m => m.FollowerBytesPerOp);

    internal double CpuUsPerOp => Median(static m => m.CpuUsPerOp);

    internal double WritesPerSecond => Median(static m => m.WritesPerSecond);

    internal int Collections => _repetitions.Sum(static m => m.Collections);

    internal string Durability => _repetitions[0].Durability;

    internal (double Min, double Max) RateRange =>
        (_repetitions.Min(static m => m.Rate), _repetitions.Max(static m => m.Rate));

    internal (double Min, double Max) P50Range =>
        (_repetitions.Min(static m => m.P50Us), _repetitions.Max(static m => m.P50Us));

    /// <summary>The row's caveats; empty if there are none.</summary>
    internal string Remarks
    {
        get
        {
            var remarks = new List<string>();
            AddCount(remarks, _repetitions.Sum(static m => m.Refused), "refused");
            AddCount(remarks, _repetitions.Sum(static m => m.Unknown), "unknown");
            Measurement[] contradicting = [.. _repetitions.Where(static m => m.ContradictsItself)];
            if (contradicting.Length > 0)
            {
                string seen = string.Join(", ", contradicting.Select(static m => $"{m.ConcurrencySeen:0.0}"));
                remarks.Add($"LITTLE: in flight by rate and latency {seen}");
            }

            remarks.AddRange(_repetitions.Select(static m => m.Remark).Where(static r => r.Length > 0).Distinct());
            if (_repetitions.MaxBy(static m => m.Machine.StoppedShare)!.Circumstances is { Length: > 0 } host)
            {
                remarks.Add(host);
            }

            remarks.AddRange(
                _repetitions.Where(static m => m.Violation is not null).Select(static m => $"BROKEN: {m.Violation}"));
            return string.Join("; ", remarks);
        }
    }

    internal bool IsBroken => _repetitions.Exists(static m => m.Violation is not null);

    internal void Add(Measurement repetition) => _repetitions.Add(repetition);

    private static void AddCount(List<string> remarks, long count, string word)
    {
        if (count > 0)
        {
            remarks.Add($"{count:N0} {word}");
        }
    }

    private double Median(Func<Measurement, double> figure) => new Series(_repetitions.Select(figure)).Median;
}

/// <summary>Collects measurements into rows, and reports each one as progress.</summary>
internal sealed class RowSet(Action<string>? progress = null)
{
    private readonly List<Row> _rows = [];

    /// <summary>In the order of their first measurement.</summary>
    internal IReadOnlyList<Row> All => _rows;

    internal bool IsBroken => _rows.Exists(static row => row.IsBroken);

    /// <param name="measurement">One repetition; it is also the result.</param>
    /// <param name="key">Its row, if that differs from its own key.</param>
    internal Measurement Add(Measurement measurement, RowKey? key = null)
    {
        key ??= measurement.Key;
        if (_rows.Find(known => known.Key == key) is not { } row)
        {
            _rows.Add(row = new Row(key.Value));
        }

        row.Add(measurement);
        progress?.Invoke($"  {Report.Line(measurement)}");
        return measurement;
    }
}
