using System;
using CoreEngine.Context;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Snapshots;

namespace CoreEngine.Checkpoints;

/// <summary>Writes a peer's snapshot to a temporary file, and publishes it only if it matches its certificate.
/// </summary>
/// <remarks>Chunks are encoded again and the manifest is built here, so nothing unsigned reaches the file.</remarks>
internal sealed class SnapshotDownload(GroupContext group, CheckpointCertificate certificate)
{
    private readonly SnapshotSink _sink = new(group.Shard.Snapshots, SnapshotFormat.IncomingOf(group.Id));
    private readonly ChunkEncoder _encoder = ChunkEncoder.For(group.Options.Snapshots, null, isHashed: true);
    private readonly SnapshotSummary _expected = certificate.Checkpoint.Snapshot;
    private ulong _bytes;
    private uint _chunks;
    private bool _isVerified;

    internal ChunkAddress Next { get; private set; } = new(certificate.Checkpoint.Index, SnapshotFormat.FirstChunk);

    /// <summary>Why the download failed.</summary>
    internal string? Error { get; private set; }

    internal SnapshotFile? File => _sink.File;

    /// <summary>Everything received has been handed to the disk, and more is needed.</summary>
    internal bool IsWaitingForSource => _chunks < _expected.Chunks && IsDrained;

    /// <summary>The chunks that the source may still send.</summary>
    internal int Requested { get; private set; }

    private bool IsDrained => _encoder.IsAtEnd && _encoder.Chunk.IsEmpty;

    internal void Request(int window) =>
        Requested = (int)uint.Min((uint)int.Max(window, Requested), _expected.Chunks - _chunks);

    /// <summary>Returns false if the chunk is not the next one requested.</summary>
    internal bool Receive(ReadOnlySpan<byte> body)
    {
        if (ChunkAddress.Read(body) != Next || Requested == 0 || Error is not null)
        {
            return false;
        }

        bool isValid = SnapshotChunk.TryRead(body[ChunkAddress.Bytes..], out SnapshotChunk chunk, out var stored)
            && _bytes + (ulong)chunk.Raw <= _expected.Bytes;
        byte[] raw = isValid ? new byte[chunk.Raw] : [];
        if (!isValid || !SnapshotCodecs.TryRestore(chunk.Codec, stored, raw))
        {
            Reject("a chunk is corrupt or exceeds the certified size");
            return true;
        }

        _encoder.Add(chunk.Section, raw);
        _bytes += (ulong)raw.Length;
        _chunks++;
        Requested--;
        Next = Next with { Offset = Next.Offset + chunk.Size };
        return true;
    }

    /// <returns>True if any work was done.</returns>
    internal bool Step()
    {
        _sink.File?.Certificate = certificate.ToBytes();
        if (_sink.Errno != 0)
        {
            Error = $"it could not be written ({Errno.Text(_sink.Errno)})";
        }

        if (Error is not null || _sink.TryTake(out int slot) is not { } slab || IsWaitingForSource)
        {
            return false;
        }

        if (!IsDrained)
        {
            _encoder.Encode();
            _encoder.Chunk.CopyTo(slab.GetSpan());
            _sink.Write(slot, _encoder.Chunk.Length);
            _encoder.Taken();
        }
        else if (_isVerified)
        {
            Publish();
        }
        else if (_encoder.Summary == _expected)
        {
            _isVerified = true;
            _encoder.Add(SnapshotSection.Certificate, certificate.ToBytes());
        }
        else
        {
            Reject("its content does not match the certificate");
        }

        return true;
    }

    internal void Abort() => _sink.Abort();

    private void Publish()
    {
        (_, ulong index, ulong term, ulong stamp, _, _) = certificate.Checkpoint;
        ulong epoch = group.Configuration.Epoch;
        var commit = new CommitCertificate(
            group.Contract.Fingerprint(), group.Id, epoch, term, index, certificate.Votes.Signers, stamp);
        _sink.Finish(_encoder.Manifest(index, term, stamp, commit, digest: 0, _sink.Offset));
    }

    private void Reject(string error)
    {
        Error = error;
        group.Shard.Counters.SnapshotChunksCorrupt++;
    }
}
