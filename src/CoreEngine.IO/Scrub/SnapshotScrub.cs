using System;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;

namespace CoreEngine.IO.Scrub;

/// <summary>The result of scrubbing a snapshot.</summary>
internal enum SnapshotFinding : byte
{
    /// <summary>Not finished yet.</summary>
    None,

    /// <summary>Intact.</summary>
    Intact,

    /// <summary>Corrupt or unreadable.</summary>
    Corrupt,
}

/// <summary>Verifies a snapshot file's manifest, chunks and content hash without blocking.</summary>
/// <remarks>Shard's thread only. Nothing is decompressed, because checksums cover the stored bytes.</remarks>
internal sealed class SnapshotScrub(ScrubReader reader, SnapshotFile file)
{
    /// <summary>Fits any chunk that starts in the window's first page.</summary>
    internal const int WindowBytes = SnapshotFormat.SlabBytes + LogFormat.PageBytes;

    private long _next;
    private uint _ordinal;
    private ulong _content;
    private bool _isReading;
    private bool _hasFailed;

    internal SnapshotFile File => file;

    /// <summary>Checks the buffered bytes and starts at most one read.</summary>
    internal SnapshotFinding Step()
    {
        if (reader.IsBusy)
        {
            return SnapshotFinding.None;
        }

        SnapshotFinding finding = _isReading ? Verify() : SnapshotFinding.None;
        if (finding == SnapshotFinding.None)
        {
            StartRead();
        }
        else
        {
            reader.Release();
        }

        return finding;
    }

    private void StartRead()
    {
        long from = _next / LogFormat.PageBytes * LogFormat.PageBytes;
        long pages = (file.Manifest.FileBytes - from + LogFormat.PageBytes - 1) / LogFormat.PageBytes;
        _isReading = true;
        reader.Read(file.Name, from, (int)long.Min(WindowBytes, pages * LogFormat.PageBytes));
    }

    private SnapshotFinding Verify()
    {
        ReadOnlySpan<byte> bytes = reader.Bytes;
        long end = long.Min(reader.Offset + WindowBytes, file.Manifest.FileBytes);
        if (reader.Offset + bytes.Length < end)
        {
            // The error may be transient, so read once more.
            bool isSecond = _hasFailed;
            _hasFailed = true;
            return isSecond ? SnapshotFinding.Corrupt : SnapshotFinding.None;
        }

        _hasFailed = false;
        if (_next == 0)
        {
            if (!SnapshotManifest.TryRead(bytes, out SnapshotManifest manifest) || manifest != file.Manifest)
            {
                return SnapshotFinding.Corrupt;
            }

            _next = SnapshotFormat.FirstChunk;
        }

        return VerifyChunks(bytes[..(int)(end - reader.Offset)]);
    }

    private SnapshotFinding VerifyChunks(ReadOnlySpan<byte> bytes)
    {
        while (_ordinal < file.Manifest.Chunks)
        {
            int start = (int)(_next - reader.Offset);
            ReadOnlySpan<byte> rest = start < bytes.Length ? bytes[start..] : default;
            bool isWhole = SnapshotChunk.TryReadHeader(rest, out SnapshotChunk chunk) && chunk.Size <= rest.Length;
            bool mayFollow = reader.Offset + bytes.Length < file.Manifest.FileBytes && start > LogFormat.PageBytes;
            if (!isWhole && mayFollow)
            {
                // The chunk ends outside the window. It must fit once the window starts at its page.
                return SnapshotFinding.None;
            }

            if (!isWhole || !SnapshotChunk.TryRead(rest, out chunk, out _) || chunk.Ordinal != _ordinal)
            {
                return SnapshotFinding.Corrupt;
            }

            _ordinal++;
            _next += chunk.Size;
            _content = chunk.ChainTo(_content);
        }

        bool isAll = _content == file.Manifest.Content && _next == file.Manifest.FileBytes;
        return isAll ? SnapshotFinding.Intact : SnapshotFinding.Corrupt;
    }
}
