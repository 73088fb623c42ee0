using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;

namespace CoreEngine.Cli.Show;

/// <summary>Plain text laid out for a reader: sections, paragraphs of readable width, tables.</summary>
internal sealed class Page
{
    private const int WidthMax = 96;
    private const string Indent = "  ";

    private readonly StringBuilder _text = new();

    /// <summary>The heading of the page.</summary>
    internal void Title(string name, string sentence)
    {
        _text.AppendLine(name);
        Wrap(sentence, string.Empty);
    }

    /// <summary>A section with one paragraph.</summary>
    internal void Paragraph(string head, string text)
    {
        Section(head);
        Say(text);
    }

    /// <summary>The heading of a section.</summary>
    internal void Section(string head) => _text.AppendLine().AppendLine(head);

    /// <summary>A paragraph of the section, wrapped between words.</summary>
    internal void Say(string text) => Wrap(text, Indent);

    /// <summary>One line of the section, as it is.</summary>
    internal void Line(string text) => _text.Append(Indent).AppendLine(text);

    /// <summary>Adds a blank line.</summary>
    internal void Gap() => _text.AppendLine();

    /// <summary>Adds a checker's explanation, with each operation on its own line.</summary>
    internal void Explain(string explanation)
    {
        string[] lines = explanation.Split('\n');
        Say(lines[0]);
        Array.ForEach(lines[1..], Line);
    }

    /// <summary>Adds a table. Columns whose cells all start with a digit or sign are right-aligned.</summary>
    internal void Table(string[] head, IEnumerable<object[]> rows)
    {
        string[][] cells = [.. rows.Select(static row => Array.ConvertAll(row, static cell => $"{cell}"))];
        int[] widths = [.. head.Select((_, column) => cells.Append(head).Max(row => row[column].Length))];
        bool[] isNumber = [.. head.Select((_, column) => cells.Length > 0 && cells.All(row => IsNumber(row[column])))];
        Row(head, widths, isNumber);
        Row([.. widths.Select(static width => new string('-', width))], widths, isNumber);
        Array.ForEach(cells, row => Row(row, widths, isNumber));
    }

    /// <summary>A table with a row for each item.</summary>
    internal void Table<T>(string[] head, IEnumerable<T> items, Func<T, object[]> row) =>
        Table(head, items.Select(row));

    public override string ToString() => _text.ToString();

    private static bool IsNumber(string cell) => cell is ['-' or (>= '0' and <= '9'), ..];

    private void Row(string[] cells, int[] widths, bool[] isNumber)
    {
        IEnumerable<string> padded =
            cells.Select((cell, at) => isNumber[at] ? cell.PadLeft(widths[at]) : cell.PadRight(widths[at]));
        _text.AppendLine((Indent + string.Join("  ", padded)).TrimEnd());
    }

    private void Wrap(string text, string indent)
    {
        int column = 0;
        foreach (string word in text.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            if (column > 0 && column + 1 + word.Length > WidthMax)
            {
                _text.AppendLine();
                column = 0;
            }

            _text.Append(column == 0 ? indent : " ").Append(word);
            column += word.Length + (column == 0 ? indent.Length : 1);
        }

        _text.AppendLine();
    }
}
