using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;

namespace CoreEngine.Cli.Bench.Page;

/// <summary>Writes a self-contained page without network access or scripts. It follows the system's light or dark
/// theme.</summary>
internal static class PageWriter
{
    internal static void Write(string path, PageModel page) => File.WriteAllText(path, Html(page));

    internal static string Html(PageModel page) =>
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
        + "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
        + $"<title>{Escaped(page.Title)}</title>\n"
        + $"<style>\n{PageStyle.Css}</style>\n</head>\n<body>\n<main>\n"
        + $"<h1>{Escaped(page.Title)}</h1>\n"
        + $"<p class=\"head\">{Escaped(page.Lead)}</p>\n"
        + Each(page.Warnings, static warning => $"<p class=\"warning\">{Escaped(warning)}</p>\n")
        + $"<dl>\n{Each(page.Facts, Html)}</dl>\n"
        + Each(page.Charts, Html)
        + Each(page.Tables, Html)
        + "</main>\n</body>\n</html>\n";

    private static string Html((string Name, string Value) fact) =>
        $"<dt>{Escaped(fact.Name)}</dt><dd>{Escaped(fact.Value)}</dd>\n";

    private static string Html(Chart chart) =>
        $"<section>\n<h2>{Escaped(chart.Title)}</h2>\n<p>{Escaped(chart.Text)}</p>\n"
        + $"<figure>\n{ChartDrawing.Draw(chart)}</figure>\n</section>\n";

    private static string Html(PageTable table) =>
        $"<section>\n<h2>{Escaped(table.Title)}</h2>\n<div class=\"scroll\"><table>\n"
        + $"<thead><tr>{Cells("th", table.Columns)}</tr></thead>\n<tbody>\n"
        + Each(table.Rows, static row => $"<tr>{Cells("td", row)}</tr>\n")
        + "</tbody>\n</table></div>\n</section>\n";

    private static string Cells(string tag, IEnumerable<string> cells) =>
        Each(cells, cell => $"<{tag}>{Escaped(cell)}</{tag}>");

    private static string Each<T>(IEnumerable<T> items, Func<T, string> html) => string.Concat(items.Select(html));

    private static string Escaped(string text) => WebUtility.HtmlEncode(text);
}
