using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>The text of a violation, made only when there is one: checks run at every step.</summary>
/// <remarks>One word in size, with formatting out of line, to keep a passing check cheap.</remarks>
[InterpolatedStringHandler]
internal readonly ref struct ViolationText
{
    private readonly StringBuilder? _text;

    public ViolationText(int literalLength, int formattedCount, bool holds, out bool isWanted)
    {
        isWanted = !holds;
        _text = holds ? null : new StringBuilder(literalLength + formattedCount);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    public void AppendLiteral(string value) => _text!.Append(value);

    [MethodImpl(MethodImplOptions.NoInlining)]
    public void AppendFormatted<T>(T value) => _text!.Append(CultureInfo.InvariantCulture, $"{value}");

    public override string ToString() => _text!.ToString();
}
