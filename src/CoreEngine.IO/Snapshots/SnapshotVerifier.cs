using System;
using System.Globalization;
using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Snapshots;

/// <summary>The result of verifying a snapshot file. The group and index come from its name.</summary>
/// <param name="File">The parts that could be read; null if the manifest is invalid.</param>
/// <param name="Compressed">The number of compressed chunks.</param>
/// <param name="Error">The error; empty if the file is intact.</param>
internal sealed record SnapshotVerdict(
    string Name, uint Group, ulong Index, SnapshotFile? File, uint Compressed, string Error)
{
    internal bool IsIntact => Error.Length == 0;
}

/// <summary>Verifies a whole snapshot file, at opening or for inspection. Blocks.</summary>
/// <remarks>Only the configuration is decompressed, because checksums cover the stored bytes.</remarks>
internal sealed class SnapshotVerifier(BlockingIo io, AlignedSlab window)
{
    /// <summary>Holds the first page and the first chunk, or any chunk.</summary>
    internal const int WindowBytes = SnapshotFormat.FirstChunk + SnapshotFormat.SlabBytes;

    private uint _compressed;

    /// <param name="name">A name that <see cref="SnapshotFormat.TryParse"/> accepts.</param>
    /// <param name="skipsState">Stops at the state machine's section.</param>
    internal SnapshotVerdict Verify(string name, bool skipsState = false)
    {
        bool isWhole = SnapshotFormat.TryParse(name, out uint group, out ulong index);
        Model.Invariant.Holds(isWhole);
        var verdict = new SnapshotVerdict(name, group, index, null, 0, string.Empty);
        int file = io.Run(new IoOp(IoKind.Open, IoFlags.ReadOnly, 0, 0, 0, 0, name));
        if (file < 0)
        {
            return verdict with { Error = $"it cannot be opened ({Errno.Text(-file)})" };
        }

        _compressed = 0;
        verdict = VerifyFile(file, verdict, skipsState);
        _ = io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0));
        return verdict with { Compressed = _compressed };
    }

    private SnapshotVerdict VerifyFile(int file, SnapshotVerdict verdict, bool skipsState)
    {
        ReadOnlySpan<byte> head = Read(file, 0, WindowBytes);
        if (!SnapshotManifest.TryRead(head, out SnapshotManifest manifest))
        {
            return verdict with { Error = "its manifest is corrupt or of another version" };
        }

        if (manifest.Group != verdict.Group || manifest.Index != verdict.Index)
        {
            return verdict with
            {
                Error = string.Create(
                    CultureInfo.InvariantCulture,
                    $"its manifest is that of index {manifest.Index} of group {manifest.Group}"),
            };
        }

        bool isRead = TryReadConfiguration(head, manifest.ConfigurationBytes, out byte[] configuration);
        byte[] trailer = ReadTrailer(file, manifest.FileBytes, SnapshotTrailer.Read(head));
        verdict = verdict with
        {
            File = new SnapshotFile(manifest, verdict.Name) { Configuration = configuration, Trailer = trailer },
        };
        return isRead
            ? verdict with { Error = VerifyChunks(file, manifest, skipsState) }
            : verdict with { Error = "its configuration cannot be read" };
    }

    private ReadOnlySpan<byte> Read(int file, long offset, int length)
    {
        int read = io.Run(new IoOp(IoKind.Read, IoFlags.None, file, offset, window.Address, length));
        return window.GetSpan()[..int.Max(read, 0)];
    }

    /// <summary>A corrupt trailer counts as none: the snapshot is complete without it.</summary>
    private byte[] ReadTrailer(int file, long offset, SnapshotTrailer expected)
    {
        byte[] trailer = new byte[expected.Length];
        for (int done = 0; done < trailer.Length; done += window.Length)
        {
            Read(file, offset + done, int.Min(window.Length, trailer.Length - done)).CopyTo(trailer.AsSpan(done));
        }

        return Model.Crc32C.Compute(trailer) == expected.Checksum ? trailer : [];
    }

    /// <summary>Verifies each chunk and the manifest's content hash. Returns the first error, or empty.</summary>
    private string VerifyChunks(int file, in SnapshotManifest manifest, bool skipsState)
    {
        long offset = SnapshotFormat.FirstChunk;
        ReadOnlySpan<byte> bytes = default;
        ulong content = 0;
        for (uint ordinal = 0; ordinal < manifest.Chunks; ordinal++)
        {
            bool isHeld = SnapshotChunk.TryReadHeader(bytes, out SnapshotChunk chunk) && chunk.Size <= bytes.Length;
            if (!isHeld)
            {
                bytes = Read(file, offset, window.Length);
            }

            if (!SnapshotChunk.TryRead(bytes, out chunk, out _) || chunk.Ordinal != ordinal)
            {
                return string.Create(
                    CultureInfo.InvariantCulture,
                    $"chunk {ordinal} of {manifest.Chunks}, at byte {offset}, is corrupt");
            }

            if (skipsState && chunk.Section == SnapshotSection.Machine)
            {
                return string.Empty;
            }

            _compressed += chunk.Codec == SnapshotCodec.None ? 0U : 1U;
            content = chunk.ChainTo(content);
            offset += chunk.Size;
            bytes = bytes[chunk.Size..];
        }

        return content == manifest.Content && offset == manifest.FileBytes
            ? string.Empty
            : "its chunks do not match the manifest";
    }

    /// <summary>The configuration is one chunk, the first.</summary>
    private static bool TryReadConfiguration(ReadOnlySpan<byte> file, long length, out byte[] configuration)
    {
        configuration = [];
        if (length == 0)
        {
            return true;
        }

        if (file.Length <= SnapshotFormat.FirstChunk
            || !SnapshotChunk.TryRead(
                file[SnapshotFormat.FirstChunk..], out SnapshotChunk chunk, out ReadOnlySpan<byte> stored)
            || chunk.Section != SnapshotSection.Configuration
            || chunk.Raw != length)
        {
            return false;
        }

        configuration = new byte[chunk.Raw];
        return SnapshotCodecs.TryRestore(chunk.Codec, stored, configuration);
    }
}
