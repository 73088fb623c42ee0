using System;
using System.Globalization;

namespace CoreEngine.IO.Snapshots;

/// <summary>The part of a snapshot that a chunk belongs to.</summary>
internal enum SnapshotSection : byte
{
    /// <summary>The group's configuration, as its protocol core encodes it.</summary>
    Configuration = 1,

    /// <summary>Client sessions.</summary>
    Sessions = 2,

    /// <summary>The application's state machine.</summary>
    Machine = 3,

    /// <summary>The Merkle history and checkpoint signers of a group with keys.</summary>
    Checkpoints = 4,

    /// <summary>A quorum's signatures over all earlier chunks. HotStuff only.</summary>
    Certificate = 5,

    /// <summary>The release ledger of a typed group in strict mode.</summary>
    Releases = 6,
}

/// <summary>Sizes and names of snapshot files, which hold a manifest page followed by chunks.</summary>
/// <remarks>
/// A file is written under a temporary name, with the manifest last. It is then fsynced and renamed, and the directory
/// is fsynced, so a file with a final name is complete.
/// </remarks>
internal static class SnapshotFormat
{
    internal const uint Version = 1;

    /// <summary>The file offset of the first chunk.</summary>
    internal const int FirstChunk = 4096;

    /// <summary>The largest uncompressed chunk.</summary>
    internal const int ChunkBytesMax = 128 * 1024;

    /// <summary>Bytes of a slab that holds any chunk with its header.</summary>
    internal const int SlabBytes = ChunkBytesMax + 4096;

    /// <summary>The limit on the checkpoint, certificate and release sections, which are read into memory.</summary>
    internal const int SmallSectionBytesMax = 64 * 1024 * 1024;

    /// <summary>Fits the session table with the largest key capacity and all its replies.</summary>
    internal const long SessionsBytesMax = 4L * 1024 * 1024 * 1024;

    private const string Prefix = "snap-";
    private const string TemporarySuffix = ".tmp";
    private const string MarkSuffix = ".included" + TemporarySuffix;
    private const string IncomingSuffix = ".in";

    /// <summary>The name of a complete snapshot.</summary>
    internal static string NameOf(uint group, ulong index) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{group:x8}-{index:x16}");

    /// <summary>The name of a local snapshot while it is written.</summary>
    internal static string TemporaryOf(uint group) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{group:x8}{TemporarySuffix}");

    /// <summary>The name of a snapshot while it is received from another replica.</summary>
    internal static string IncomingOf(uint group) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{group:x8}{IncomingSuffix}");

    /// <summary>An empty file that a clean stop leaves if a database includes the snapshot. Any release deletes it at
    /// the next start, as it does unfinished snapshots.</summary>
    internal static string IncludedMarkOf(string name) => name + MarkSuffix;

    internal static bool IsMark(string name) => name.EndsWith(MarkSuffix, StringComparison.Ordinal);

    /// <summary>Whether a name is that of an unfinished snapshot.</summary>
    internal static bool IsUnfinished(string name) => name.StartsWith(Prefix, StringComparison.Ordinal)
        && (name.EndsWith(TemporarySuffix, StringComparison.Ordinal)
            || name.EndsWith(IncomingSuffix, StringComparison.Ordinal));

    /// <summary>Parses the name of a complete snapshot.</summary>
    internal static bool TryParse(string name, out uint group, out ulong index)
    {
        group = 0;
        index = 0;
        return name.Length == Prefix.Length + 8 + 1 + 16
            && name.StartsWith(Prefix, StringComparison.Ordinal)
            && name[Prefix.Length + 8] == '-'
            && uint.TryParse(
                name.AsSpan(Prefix.Length, 8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out group)
            && ulong.TryParse(
                name.AsSpan(Prefix.Length + 9),
                NumberStyles.AllowHexSpecifier,
                CultureInfo.InvariantCulture,
                out index);
    }
}
