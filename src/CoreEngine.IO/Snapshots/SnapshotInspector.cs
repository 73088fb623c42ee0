using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Numerics;
using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Snapshots;

/// <summary>Verifies every snapshot in a directory for an operator. Read-only; needs no lock.</summary>
internal static class SnapshotInspector
{
    /// <summary><exception cref="IOException">The directory is missing.</exception></summary>
    /// <exception cref="IOException">The directory is missing.</exception>
    internal static IReadOnlyList<SnapshotVerdict> Verify(string directory)
    {
        using IIoRing ring = Ambient.OpenRing(directory, isReadOnly: true);
        return Verify(ring);
    }

    internal static IReadOnlyList<SnapshotVerdict> Verify(IIoRing ring)
    {
        using var window = new AlignedSlab(SnapshotVerifier.WindowBytes);
        var verifier = new SnapshotVerifier(new BlockingIo(ring), window);
        var verdicts = new List<SnapshotVerdict>();
        foreach (string name in ring.ListFiles())
        {
            if (SnapshotFormat.TryParse(name, out _, out _))
            {
                verdicts.Add(verifier.Verify(name));
            }
        }

        return verdicts;
    }

    /// <summary>Describes a snapshot and any corruption in one line.</summary>
    internal static string Describe(SnapshotVerdict verdict)
    {
        string state = verdict.IsIntact ? "intact" : $"CORRUPT: {verdict.Error}; {Remedy(verdict)}";
        if (verdict.File is not { } file)
        {
            return $"{verdict.Name}: {state}";
        }

        SnapshotManifest manifest = file.Manifest;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{verdict.Name}: group {manifest.Group} index {manifest.Index} term {manifest.Term}, configuration "
            + $"{manifest.Commit.ConfigEpoch}, {manifest.FileBytes} bytes for {manifest.RawBytes}, {manifest.Chunks} "
            + $"chunks, {verdict.Compressed} by LZ4: {state}");
    }

    /// <summary>The commit certificate shows whether other replicas held the entries and can send a snapshot.</summary>
    private static string Remedy(SnapshotVerdict verdict)
    {
        int voters = verdict.File is { } file ? BitOperations.PopCount(file.Manifest.Commit.Voters) : 0;
        return voters switch
        {
            0 => "repairable from peers if the group has any: the replica downloads a new snapshot when it starts",
            1 => "not repairable from peers: no other replica was needed to commit it; restore it from a copy",
            _ => "repairable from peers: the replica downloads a new snapshot when it starts",
        };
    }
}
