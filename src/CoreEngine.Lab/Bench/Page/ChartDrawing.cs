using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Net;
using System.Text;

namespace CoreEngine.Cli.Bench.Page;

/// <summary>Draws one chart as SVG: axes with units, lines with their names at the ends, a tooltip per point.</summary>
internal sealed class ChartDrawing
{
    private const double Width = 920;
    private const double Height = 430;
    private const double Left = 86;
    private const double Right = 690;
    private const double Top = 26;
    private const double Bottom = 366;
    private const double LabelGap = 17;

    private readonly StringBuilder _svg = new();
    private readonly Chart _chart;
    private readonly ChartScale _x;
    private readonly ChartScale _y;

    private ChartDrawing(Chart chart)
    {
        _chart = chart;
        ChartPoint[] points = [.. chart.Series.SelectMany(static series => series.Points).Where(IsDrawable)];
        _x = ScaleOf(chart.X, points.Select(static point => point.X), Left, Right);
        _y = ScaleOf(chart.Y, points.SelectMany(Heights), Bottom, Top);
    }

    /// <returns>The SVG element.</returns>
    internal static string Draw(Chart chart) => new ChartDrawing(chart).Draw();

    private static string Number(double value) => value.ToString("0.#", CultureInfo.InvariantCulture);

    private static string Escaped(string text) => WebUtility.HtmlEncode(text);

    private static double[] Heights(ChartPoint point) => [point.Low ?? point.Y, point.High ?? point.Y];

    private static ChartScale ScaleOf(ChartAxis axis, IEnumerable<double> values, double from, double to)
    {
        double[] usable = [.. values.Where(value => !axis.IsLog || value > 0).DefaultIfEmpty(1)];
        return new ChartScale(axis, usable.Min(), usable.Max(), from, to);
    }

    private bool IsDrawable(ChartPoint point) =>
        (!_chart.X.IsLog || point.X > 0) && (!_chart.Y.IsLog || point.Y > 0);

    private string Draw()
    {
        Add($"<svg viewBox=\"0 0 {Number(Width)} {Number(Height)}\" role=\"img\" "
            + $"aria-label=\"{Escaped(_chart.Title)}\">");
        DrawAxes();
        DrawMarks();
        foreach (ChartSeries series in _chart.Series)
        {
            DrawSeries(series);
        }

        DrawNames();
        Add("</svg>");
        return _svg.ToString();
    }

    private void DrawAxes()
    {
        foreach (double tick in _y.Ticks)
        {
            string at = Number(_y.PlaceOf(tick));
            Add($"<line class=\"grid\" x1=\"{Number(Left)}\" x2=\"{Number(Right)}\" y1=\"{at}\" y2=\"{at}\"/>");
            Text(Left - 10, _y.PlaceOf(tick) + 4, "tick end", ChartScale.Text(_chart.Y.Unit, tick));
        }

        foreach (double tick in _x.Ticks)
        {
            string at = Number(_x.PlaceOf(tick));
            Add($"<line class=\"grid\" x1=\"{at}\" x2=\"{at}\" y1=\"{Number(Top)}\" y2=\"{Number(Bottom)}\"/>");
            Text(_x.PlaceOf(tick), Bottom + 20, "tick middle", ChartScale.Text(_chart.X.Unit, tick));
        }

        Add($"<line class=\"axis\" x1=\"{Number(Left)}\" x2=\"{Number(Right)}\" "
            + $"y1=\"{Number(Bottom)}\" y2=\"{Number(Bottom)}\"/>");
        Text((Left + Right) / 2, Bottom + 46, "name middle", _chart.X.Title);
        Text(8, 14, "name", _chart.Y.Title);
    }

    private void DrawMarks()
    {
        double lastEnd = double.NegativeInfinity;
        double line = Top + 14;
        foreach (ChartMark mark in _chart.Marks.OrderBy(static mark => mark.X))
        {
            double x = _x.PlaceOf(mark.X);

            // A label that would overlap the previous one moves down a line.
            line = x < lastEnd ? line + LabelGap : Top + 14;
            lastEnd = x + (mark.Text.Length * 7);
            string at = Number(x);
            Add($"<line class=\"mark\" x1=\"{at}\" x2=\"{at}\" y1=\"{Number(Top)}\" y2=\"{Number(Bottom)}\"/>");
            Text(x + 5, line, "note", mark.Text);
        }
    }

    private void DrawSeries(ChartSeries series)
    {
        ChartPoint[] points = [.. series.Points.Where(IsDrawable)];
        if (points.Length == 0)
        {
            return;
        }

        string dashes = series.IsDashed ? " dashed" : "";
        Add($"<path class=\"line c{series.Color}{dashes}\" d=\"{PathOf(points)}\"/>");
        if (_chart.IsStepped)
        {
            return;
        }

        foreach (ChartPoint point in points)
        {
            DrawPoint(series, point);
        }
    }

    private void DrawPoint(ChartSeries series, ChartPoint point)
    {
        string x = Number(_x.PlaceOf(point.X));
        string y = Number(_y.PlaceOf(point.Y));
        if (point.Low is { } low && point.High is { } high)
        {
            Add($"<line class=\"range c{series.Color}\" x1=\"{x}\" x2=\"{x}\" "
                + $"y1=\"{Number(_y.PlaceOf(low))}\" y2=\"{Number(_y.PlaceOf(high))}\"/>");
        }

        string kind = point.Doubt.Length > 0 ? "hollow" : "point";
        string range = point.Low is { } least && point.High is { } most
            ? $" (from {ChartScale.Text(_chart.Y.Unit, least)} to {ChartScale.Text(_chart.Y.Unit, most)})"
            : "";
        string doubt = point.Doubt.Length > 0 ? $"; {point.Doubt}" : "";
        string words = $"{series.Name}: {ChartScale.Text(_chart.Y.Unit, point.Y)}{range} at "
            + $"{ChartScale.Text(_chart.X.Unit, point.X)}{doubt}";
        Add($"<g class=\"{kind} c{series.Color}\"><circle cx=\"{x}\" cy=\"{y}\" r=\"3.6\"/>"
            + $"<circle class=\"hit\" cx=\"{x}\" cy=\"{y}\" r=\"11\"/><title>{Escaped(words)}</title></g>");
    }

    private string PathOf(ChartPoint[] points)
    {
        var path = new StringBuilder();
        for (int i = 0; i < points.Length; i++)
        {
            string x = Number(_x.PlaceOf(points[i].X));
            string y = Number(_y.PlaceOf(points[i].Y));
            path.Append(i == 0 ? $"M{x} {y}" : _chart.IsStepped ? $"H{x}V{y}" : $"L{x} {y}");
        }

        return path.ToString();
    }

    /// <summary>The names at the lines' ends, moved apart where they would cover each other.</summary>
    private void DrawNames()
    {
        (ChartSeries Series, double Y)[] ends = [.. _chart.Series
            .Where(series => series.Points.Any(IsDrawable))
            .Select(series => (series, _y.PlaceOf(series.Points.Last(IsDrawable).Y)))
            .OrderBy(static end => end.Item2)];
        var places = new double[ends.Length];
        double last = Top - LabelGap;
        for (int i = 0; i < ends.Length; i++)
        {
            places[i] = double.Max(ends[i].Y, last + LabelGap);
            last = places[i];
        }

        double over = double.Max(0, last - Bottom);
        for (int i = 0; i < ends.Length; i++)
        {
            (ChartSeries series, double y) = ends[i];
            double at = places[i] - over;
            double endX = _x.PlaceOf(series.Points.Last(IsDrawable).X);
            Add($"<path class=\"lead\" d=\"M{Number(endX + 6)} {Number(y)}L{Number(Right + 14)} {Number(at)}\"/>");
            string dashes = series.IsDashed ? " dashed" : "";
            Add($"<line class=\"line c{series.Color}{dashes}\" x1=\"{Number(Right + 16)}\" x2=\"{Number(Right + 38)}\" "
                + $"y1=\"{Number(at)}\" y2=\"{Number(at)}\"/>");
            Text(Right + 44, at + 4, "label", series.Name);
        }
    }

    private void Text(double x, double y, string kind, string text) =>
        Add($"<text class=\"{kind}\" x=\"{Number(x)}\" y=\"{Number(y)}\">{Escaped(text)}</text>");

    private void Add(string line) => _svg.Append(line).Append('\n');
}
