using System;
using System.Linq;
using System.Threading;

namespace CoreEngine.Fuzz;

/// <summary>An input that makes a target fail.</summary>
internal sealed record Finding(string Failure, byte[] Input)
{
    private const int SignatureLength = 80;

    /// <summary>Identifies a bug by the start of its message without numbers, and its innermost stack frame.</summary>
    internal static string SignatureOf(string failure)
    {
        string[] lines = failure.Split('\n');
        string? frame = lines.FirstOrDefault(static line =>
            line.Contains(" at CoreEngine.", StringComparison.Ordinal)
            && !line.Contains(".Invariant.", StringComparison.Ordinal));
        return string.Concat(lines[0].Where(char.IsAsciiLetter).Take(SignatureLength)) + frame;
    }

    /// <summary>Removes parts of the input as long as it fails in the same way.</summary>
    /// <param name="stop">Ends the search with the shortest input so far.</param>
    internal Finding Minimize(Target target, CancellationToken stop)
    {
        Finding best = this;
        for (int length = 1 << int.Log2(Input.Length); length > 0; length /= 2)
        {
            for (int at = 0; at + length <= best.Input.Length && !stop.IsCancellationRequested;)
            {
                byte[] shorter = [.. best.Input.AsSpan(0, at), .. best.Input.AsSpan(at + length)];
                target.Reset?.Invoke();
                if (Trial.Run(target, shorter, out _) is { } failure && SignatureOf(failure) == SignatureOf(Failure))
                {
                    best = new Finding(failure, shorter);
                }
                else
                {
                    at += length;
                }
            }
        }

        return best;
    }
}
