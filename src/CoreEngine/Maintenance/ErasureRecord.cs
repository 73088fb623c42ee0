using System.Globalization;
using System.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Maintenance;

/// <summary>The file with the index of the last erasure that a group has finished here. Without it, each start would
/// erase again.</summary>
internal static class ErasureRecord
{
    /// <returns>Zero if the file is missing or malformed.</returns>
    internal static ulong Read(EngineOptions options, uint group) =>
        Exists(options, group)
        && ulong.TryParse(File.ReadAllText(PathOf(options, group)), CultureInfo.InvariantCulture, out ulong index)
            ? index
            : 0;

    internal static void Write(EngineOptions options, uint group, ulong index)
    {
        if (options.HasDirectory)
        {
            DurableFile.Write(options.Directory, NameOf(group), index.ToString(CultureInfo.InvariantCulture));
        }
    }

    /// <summary>The group has been deleted.</summary>
    internal static void Delete(EngineOptions options, uint group)
    {
        if (Exists(options, group))
        {
            File.Delete(PathOf(options, group));
        }
    }

    private static bool Exists(EngineOptions options, uint group) =>
        options.HasDirectory && File.Exists(PathOf(options, group));

    private static string PathOf(EngineOptions options, uint group) => Path.Combine(options.Directory, NameOf(group));

    private static string NameOf(uint group) => $"erased-{group}.txt";
}
