using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Numerics;

namespace CoreEngine.Load;

/// <summary>Builds command-line options, and holds those that several commands share.</summary>
internal static class Options
{
    internal static readonly Option<DirectoryInfo> Home =
        Of<DirectoryInfo>("--directory", "directory for temporary data (default: ./artifacts/load-<process>)");

    internal static readonly Option<bool> AllowMemory =
        Of<bool>("--allow-memory", "accept a directory in memory (tmpfs): writes are then not durable");

    internal static readonly Option<FileInfo> Json = Of<FileInfo>("--json", "also write the rows to this file");

    internal static readonly Option<FileInfo> Resp =
        Of<FileInfo>("--resp", "the command-line tool that serves RESP (default: out/coreengine, or the build's own)");

    internal static Option<T> Of<T>(string name, string description) => new(name) { Description = description };

    internal static Option<T> Of<T>(string name, string description, T byDefault) =>
        new(name) { Description = description, DefaultValueFactory = _ => byDefault };

    internal static Option<T[]> List<T>(string name, string description, T[] byDefault) => new(name)
    {
        Description = description,
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = _ => byDefault,
    };

    internal static Option<T> Within<T>(this Option<T> option, T min, T max)
        where T : struct, INumber<T> => Require(option, min, max, static value => [value]);

    internal static Option<T?> Within<T>(this Option<T?> option, T min, T max)
        where T : struct, INumber<T> => Require(option, min, max, static value => value is { } given ? [given] : []);

    internal static Option<int[]> Within(this Option<int[]> option, int min, int max) =>
        Require(option, min, max, static values => values);

    /// <summary>The named tool, else the one that the build left.</summary>
    internal static string? RespTool(FileInfo? named)
    {
        string root = Path.GetFullPath(Path.Combine(AppContext.BaseDirectory, "..", "..", "..", "..", ".."));
        string[] built =
        [
            Path.Combine(root, "out", "coreengine"),
            Path.Combine(root, "src", "CoreEngine.Cli", "bin", "Release", "net11.0", "CoreEngine.Cli"),
        ];
        return named?.FullName ?? built.FirstOrDefault(File.Exists);
    }

    private static Option<TValue> Require<TValue, T>(Option<TValue> option, T min, T max, Func<TValue, T[]> numbers)
        where T : INumber<T>
    {
        option.Validators.Add(result =>
        {
            if (!numbers(result.GetValueOrDefault<TValue>()).All(value => value >= min && value <= max))
            {
                result.AddError($"{option.Name} must be from {min} to {max}");
            }
        });
        return option;
    }
}
