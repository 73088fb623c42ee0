using System.Collections.Generic;

namespace CoreEngine.Cli.Config;

/// <summary>Collects all errors in a configuration, so that they can be fixed together.</summary>
internal sealed class Complaints(string source)
{
    /// <summary>The maximum number of errors reported.</summary>
    private const int LinesMax = 32;

    private readonly List<string> _lines = [];

    internal bool Any => _lines.Count > 0;

    /// <summary>Adds an error about a setting: what is wrong, then what to do.</summary>
    internal void Add(string setting, string complaint, int line = 0)
    {
        string text = $"{source}{(line > 0 ? $", line {line}" : "")}: {setting}: {complaint}";
        if (_lines.Count < LinesMax && !_lines.Contains(text))
        {
            _lines.Add(text);
        }
    }

    /// <summary>Adds an error when a condition does not hold.</summary>
    internal void Require(bool holds, string setting, string complaint)
    {
        if (!holds)
        {
            Add(setting, complaint);
        }
    }

    /// <exception cref="BadInputException">Lists the errors.</exception>
    internal void ThrowIfAny() => Syntax.Check(!Any, ToString());

    public override string ToString() => string.Join('\n', _lines);
}
