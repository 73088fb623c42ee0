// Goal: charts stand within their frame whatever the values, doubtful points look doubtful, and no text can break out
// of the page.
// Method: models made by hand, drawn, read as XML.
using System;
using System.Globalization;
using System.Linq;
using System.Xml.Linq;
using CoreEngine.Cli.Bench.Page;
using Xunit;

namespace CoreEngine.Cli.Tests.Bench;

public sealed class PageTests
{
    private static readonly ChartAxis Outstanding = new("under way", AxisUnit.Count, IsLog: true);
    private static readonly ChartAxis Rate = new("per second", AxisUnit.Rate, IsLog: true);

    [Theory]
    [InlineData(1, 1)]
    [InlineData(1e-3, 1e9)]
    [InlineData(100, 0)]
    public void Every_point_stands_within_the_frame(double first, double second)
    {
        XElement svg = Draw(new ChartPoint(1, first), new ChartPoint(16_384, second));

        string[] box = svg.Attribute("viewBox")!.Value.Split(' ');
        foreach (XElement circle in svg.Descendants("circle"))
        {
            Assert.InRange(Value(circle, "cx"), 0, double.Parse(box[2], CultureInfo.InvariantCulture));
            Assert.InRange(Value(circle, "cy"), 0, double.Parse(box[3], CultureInfo.InvariantCulture));
        }
    }

    [Fact]
    public void A_doubtful_point_is_hollow_and_says_why()
    {
        XElement svg = Draw(new ChartPoint(1, 1000), new ChartPoint(64, 9000, Doubt: "saturated"));

        XElement hollow = Assert.Single(svg.Elements("g"), IsHollow);
        Assert.Contains("saturated", hollow.Element("title")!.Value, StringComparison.Ordinal);
    }

    [Fact]
    public void Higher_values_stand_higher_and_names_do_not_cover_each_other()
    {
        ChartSeries[] series = [.. Enumerable.Range(0, 6).Select(i =>
            new ChartSeries($"line {i}", i, false, [new ChartPoint(1, 100 + i), new ChartPoint(64, 1000 + i)]))];
        var svg = XElement.Parse(ChartDrawing.Draw(new Chart("t", "x", Outstanding, Rate, series)));

        double[] names = [.. svg.Elements("text")
            .Where(static text => text.Attribute("class")!.Value == "label")
            .Select(static text => Value(text, "y"))];
        Assert.Equal(6, names.Length);
        Assert.All(names.Zip(names.Skip(1)), static pair => Assert.True(pair.Second - pair.First >= 15));
        double[] heights = [.. svg.Descendants("circle")
            .Where(static circle => circle.Attribute("class") is null)
            .Take(2)
            .Select(static circle => Value(circle, "cy"))];
        Assert.True(heights[1] < heights[0]);
    }

    [Fact]
    public void Text_cannot_break_out_of_the_page()
    {
        const string Evil = "</style><script>alert(1)</script>";
        var series = new ChartSeries(Evil, 0, true, [new ChartPoint(1, 1)]);
        string page = PageWriter.Html(new PageModel
        {
            Title = Evil,
            Lead = Evil,
            Facts = [(Evil, Evil)],
            Warnings = [Evil],
            Charts = [new Chart(Evil, Evil, Outstanding, Rate, [series])],
            Tables = [new PageTable(Evil, [Evil], [[Evil]])],
        });

        Assert.DoesNotContain("<script", page, StringComparison.Ordinal);
    }

    [Fact]
    public void Numbers_carry_their_units()
    {
        Assert.Equal("1.5 M", ChartScale.Text(AxisUnit.Rate, 1_500_000));
        Assert.Equal("250 µs", ChartScale.Text(AxisUnit.Microseconds, 250));
        Assert.Equal("2 ms", ChartScale.Text(AxisUnit.Microseconds, 2000));
        Assert.Equal("16,384", ChartScale.Text(AxisUnit.Count, 16_384));
    }

    private static bool IsHollow(XElement group) =>
        group.Attribute("class")!.Value.StartsWith("hollow", StringComparison.Ordinal);

    private static double Value(XElement element, string name) =>
        double.Parse(element.Attribute(name)!.Value, CultureInfo.InvariantCulture);

    private static XElement Draw(params ChartPoint[] points) => XElement.Parse(ChartDrawing.Draw(
        new Chart("title", "text", Outstanding, Rate, [new ChartSeries("line", 0, IsDashed: false, points)])));
}
