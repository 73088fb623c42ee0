using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;

namespace CoreEngine.Fuzz;

/// <summary>Saved inputs, one per line in Base64. Lines that start with <c>#</c> are comments.</summary>
/// <param name="folder">Holds <c>TARGET.txt</c> for coverage and <c>TARGET.regressions.txt</c> for failures.</param>
internal sealed class Corpus(string folder)
{
    /// <summary>Longer inputs add little coverage to the seeds.</summary>
    private const int KeptBytesMax = 2048;

    /// <summary>Bounds the time that the tests spend on replaying a stateful target.</summary>
    private const int StatefulInputsMax = 32;

    /// <summary>The target's seeds and saved inputs.</summary>
    /// <exception cref="InvalidDataException">A line is not Base64.</exception>
    internal List<byte[]> Read(Target target) =>
        [.. target.Seeds, .. Read(CoveragePath(target)), .. Read(RegressionsPath(target))];

    /// <summary>Replaces the inputs that are kept for coverage.</summary>
    internal void Write(Target target, IEnumerable<byte[]> inputs)
    {
        _ = Directory.CreateDirectory(folder);
        File.WriteAllLines(
            CoveragePath(target),
            inputs.Where(static input => input.Length <= KeptBytesMax)
                .Select(Convert.ToBase64String)
                .OrderBy(static line => line.Length)
                .ThenBy(static line => line, StringComparer.Ordinal)
                .TakeLast(target.IsStateful ? StatefulInputsMax : int.MaxValue));
    }

    /// <summary>Saves a failing input permanently.</summary>
    internal void AddRegression(Target target, byte[] input)
    {
        _ = Directory.CreateDirectory(folder);
        if (!Read(RegressionsPath(target)).Any(known => known.SequenceEqual(input)))
        {
            File.AppendAllLines(RegressionsPath(target), [Convert.ToBase64String(input)]);
        }
    }

    private static byte[][] Read(string path)
    {
        try
        {
            return File.Exists(path)
                ? [.. File.ReadLines(path).Where(static line => !line.StartsWith('#')).Select(Convert.FromBase64String)]
                : [];
        }
        catch (FormatException error)
        {
            throw new InvalidDataException($"{path} has a line that is not Base64; correct or remove it", error);
        }
    }

    private string CoveragePath(Target target) => Path.Combine(folder, $"{target.Name}.txt");

    private string RegressionsPath(Target target) => Path.Combine(folder, $"{target.Name}.regressions.txt");
}
