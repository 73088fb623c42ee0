using System;
using CoreEngine.Apply;
using CoreEngine.IO.Snapshots;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Snapshots;

/// <summary>The snapshot trailer of a typed group without <see cref="LogRetention"/>.</summary>
/// <remarks>Such a group also keeps entries from before its snapshot, for members that lag. A restart does not replay
/// them, so the change feed could not tell which took effect.</remarks>
internal static class OutcomeTrailer
{
    private const byte Version = 2;

    internal static bool Matches(ReadOnlyMemory<byte> trailer) => trailer.Span is [Version, ..];

    /// <returns>Empty unless the state machine is typed.</returns>
    internal static ReadOnlyMemory<byte> Capture(Applier applier, ulong trimmed)
    {
        if (applier.Rejected is not { } rejected)
        {
            return default;
        }

        var trailer = new ByteBuffer();
        trailer.Varint(Version);
        applier.Sessions.Suppressed.Write(trailer, trimmed);
        rejected.Write(trailer, trimmed);
        return trailer.Memory;
    }

    /// <summary>Does nothing for a snapshot with another trailer, or none.</summary>
    internal static void Restore(Applier applier, SnapshotFile file)
    {
        if (applier.Rejected is not { } rejected || !Matches(file.Trailer))
        {
            return;
        }

        var reader = new FieldReader(file.Trailer.Span[1..]);
        applier.Sessions.Suppressed.Read(ref reader, file.Manifest.Index);
        rejected.Read(ref reader, file.Manifest.Index);
        if (!reader.IsComplete)
        {
            applier.Sessions.Suppressed.Reset(file.Manifest.Index);
            rejected.Reset(file.Manifest.Index);
        }
    }
}
