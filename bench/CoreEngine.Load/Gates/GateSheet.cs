using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load.Gates;

/// <summary>What stands in one place of the table: a figure on one ring.</summary>
internal sealed class GateCell(GateFigure figure, DiskRing ring)
{
    private readonly List<double> _samples = [];
    private readonly List<string> _remarks = [];

    internal GateFigure Figure { get; } = figure;

    internal DiskRing Ring { get; } = ring;

    internal IReadOnlyList<double> Samples => _samples;

    /// <summary>What a reader must know before he believes it.</summary>
    internal IReadOnlyList<string> Remarks => _remarks;

    /// <summary>A promise was not kept while it was measured: the number means nothing.</summary>
    internal bool IsBroken { get; private set; }

    internal double Median => new Series(_samples).Median;

    /// <summary>False where the figure means nothing on this ring.</summary>
    internal bool IsAsked => !Figure.IsRingOnly || Ring != DiskRing.Portable;

    /// <summary>stretch, gate, MISSED, BROKEN, reported (it has no gate) or not measured.</summary>
    internal string Verdict
    {
        get
        {
            if (IsBroken)
            {
                return "BROKEN";
            }

            if (_samples.Count == 0)
            {
                return IsAsked ? "not measured" : "-";
            }

            if (Figure.GateOf(Ring) is not { } gate)
            {
                return "reported";
            }

            bool stretched = Figure.StretchOf(Ring) is { } stretch && Figure.Reaches(Median, stretch);
            return stretched ? "stretch" : Figure.Reaches(Median, gate) ? "gate" : "MISSED";
        }
    }

    /// <summary>The sample of the current repetition; null if it has none.</summary>
    internal double? Latest { get; set; }

    internal void Add(double sample)
    {
        _samples.Add(sample);
        Latest = sample;
    }

    internal void Note(string remark)
    {
        if (!_remarks.Contains(remark))
        {
            _remarks.Add(remark);
        }
    }

    internal void Break(string violation)
    {
        IsBroken = true;
        Note($"BROKEN: {violation}");
    }
}

/// <summary>All samples of a run.</summary>
internal sealed class GateSheet
{
    private readonly Dictionary<(GateFigure Figure, DiskRing Ring), GateCell> _cells = [];

    /// <summary>Lines that stand below the table, once each.</summary>
    internal List<string> Notes { get; } = [];

    internal bool IsBroken => _cells.Values.Any(static cell => cell.IsBroken);

    internal bool HasMissed => _cells.Values.Any(static cell => cell.Verdict == "MISSED");

    internal bool IsWhole => _cells.Values.All(static cell => cell.Samples.Count > 0 || !cell.IsAsked);

    internal GateCell Cell(GateFigure figure, DiskRing ring)
    {
        if (!_cells.TryGetValue((figure, ring), out GateCell? cell))
        {
            cell = new GateCell(figure, ring);
            _cells.Add((figure, ring), cell);
        }

        return cell;
    }

    /// <summary>A sample of a row, and whatever makes the row doubtful.</summary>
    internal GateCell Add(GateFigure figure, DiskRing ring, double value, params ReadOnlySpan<Measurement> rows)
    {
        GateCell cell = Cell(figure, ring);
        cell.Add(value);
        foreach (Measurement row in rows)
        {
            if (row.Violation is { } violation)
            {
                cell.Break(violation);
            }

            if (row.ContradictsItself)
            {
                cell.Note($"LITTLE: {row.Key} has {row.ConcurrencySeen:N1} in flight by rate and latency");
            }

            if (row.Circumstances.Length > 0)
            {
                cell.Note($"{row.Key}: {row.Circumstances}");
            }

            long wrong = row.Refused + row.Unknown;
            if (wrong > 0)
            {
                cell.Note($"{row.Key}: {row.Refused} refused, {row.Unknown} unknown");
            }
        }

        return cell;
    }

    /// <summary>Ends a ring's repetition: adds each quotient whose two figures were measured in it.</summary>
    internal void EndRepetition(DiskRing ring)
    {
        foreach (GateFigure figure in GateFigures.All)
        {
            if (figure.Quotient is var (numerator, denominator)
                && Cell(numerator, ring).Latest / Cell(denominator, ring).Latest is { } ratio)
            {
                Cell(figure, ring).Add(ratio);
            }
        }

        foreach (GateCell cell in _cells.Values)
        {
            cell.Latest = null;
        }
    }

    /// <summary>Figures that were to be measured and could not.</summary>
    internal void Fail(DiskRing ring, string reason, params ReadOnlySpan<GateFigure> figures)
    {
        foreach (GateFigure figure in figures)
        {
            Cell(figure, ring).Note($"failed: {reason}");
        }
    }
}
