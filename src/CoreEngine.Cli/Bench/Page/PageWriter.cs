using System.IO;
using System.Net;
using System.Text;

namespace CoreEngine.Cli.Bench.Page;

/// <summary>Writes a page that stands by itself: no network, no scripts, light and dark as the reader's system
/// says.</summary>
internal static class PageWriter
{
    internal static void Write(string path, PageModel page) => File.WriteAllText(path, Html(page));

    internal static string Html(PageModel page)
    {
        var html = new StringBuilder();
        html.Append("<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n")
            .Append("<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n")
            .Append($"<title>{Escaped(page.Title)}</title>\n")
            .Append($"<style>\n{PageStyle.Css}</style>\n</head>\n<body>\n<main>\n")
            .Append($"<h1>{Escaped(page.Title)}</h1>\n")
            .Append($"<p class=\"head\">{Escaped(page.Lead)}</p>\n");
        foreach (string warning in page.Warnings)
        {
            html.Append($"<p class=\"warning\">{Escaped(warning)}</p>\n");
        }

        html.Append("<dl>\n");
        foreach ((string name, string value) in page.Facts)
        {
            html.Append($"<dt>{Escaped(name)}</dt><dd>{Escaped(value)}</dd>\n");
        }

        html.Append("</dl>\n");
        foreach (Chart chart in page.Charts)
        {
            html.Append($"<section>\n<h2>{Escaped(chart.Title)}</h2>\n")
                .Append($"<p>{Escaped(chart.Text)}</p>\n")
                .Append($"<figure>\n{ChartDrawing.Draw(chart)}</figure>\n</section>\n");
        }

        foreach (PageTable table in page.Tables)
        {
            WriteTable(html, table);
        }

        return html.Append("</main>\n</body>\n</html>\n").ToString();
    }

    private static void WriteTable(StringBuilder html, PageTable table)
    {
        html.Append($"<section>\n<h2>{Escaped(table.Title)}</h2>\n<div class=\"scroll\">")
            .Append("<table>\n<thead><tr>");
        foreach (string column in table.Columns)
        {
            html.Append($"<th>{Escaped(column)}</th>");
        }

        html.Append("</tr></thead>\n<tbody>\n");
        foreach (var row in table.Rows)
        {
            html.Append("<tr>");
            foreach (string cell in row)
            {
                html.Append($"<td>{Escaped(cell)}</td>");
            }

            html.Append("</tr>\n");
        }

        html.Append("</tbody>\n</table></div>\n</section>\n");
    }

    private static string Escaped(string text) => WebUtility.HtmlEncode(text);
}
