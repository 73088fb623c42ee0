using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Recovery;

namespace CoreEngine.Backup;

/// <summary>Decodes and validates a backup, one frame at a time.</summary>
/// <param name="target">Receives the contents; null only validates them.</param>
internal sealed class BackupReader(Stream source, RestoredSnapshots? target, CancellationToken cancellationToken)
{
    private const int HeadBytes = BackupFormat.FrameHeadBytes;

    private readonly byte[] _frame = new byte[HeadBytes + BackupFormat.PayloadBytesMax + sizeof(uint)];
    private readonly byte[] _raw = new byte[SnapshotFormat.ChunkBytesMax];
    private readonly HashSet<uint> _ids = [];
    private LoggedEntries? _entries;
    private long _position;
    private long _sessionBytes;
    private int _length;
    private byte _version;

    /// <summary>The items read so far, including the control group.</summary>
    internal List<ItemHeader> Items { get; } = [];

    /// <summary>Receives the entries of the logged items.</summary>
    internal Action<ItemHeader, ReadOnlySpan<byte>>? OnEntry { get; init; }

    /// <summary>Receives the decompressed chunks of the snapshots.</summary>
    internal Action<ItemHeader, SnapshotSection, ReadOnlySpan<byte>>? OnChunk { get; init; }

    private ReadOnlySpan<byte> Payload => _frame.AsSpan(HeadBytes, _length);

    /// <exception cref="BackupException">The stream is not exactly one intact backup.</exception>
    internal async ValueTask<BackupSummary> ReadAsync()
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        int read = await FillAsync(0, BackupFormat.Magic.Length + 1).ConfigureAwait(false);
        VerifyStart(_frame.AsSpan(0, read));
        hash.AppendData(_frame, 0, read);
        BackupSummary? info = null;
        while (await ReadFrameAsync().ConfigureAwait(false) is var kind and not BackupFrame.End)
        {
            hash.AppendData(_frame, 0, HeadBytes + _length + sizeof(uint));
            bool isValid = (kind, info) switch
            {
                (BackupFrame.Header, null) => (info = ReadHeader()) is not null,
                (BackupFrame.Item, { } header) => TryReadItem(header.Shards),
                (BackupFrame.Chunk, _) => Items.Count > 0 && TryReadChunk(),
                _ => false,
            };
            Require(isValid, "a frame is malformed");
        }

        byte[] checksum = hash.GetCurrentHash();
        Require(_entries is not { IsComplete: false }, "a group's log ends early");
        Require(info is not null && Payload.SequenceEqual(checksum), "its SHA-256 checksum does not match");
        Require(await FillAsync(0, 1).ConfigureAwait(false) == 0, "other data follows its end");
        info!.Bytes = _position;
        BackupFormat.Complete(info, checksum, Items);
        return info;
    }

    private void VerifyStart(ReadOnlySpan<byte> start)
    {
        if (BackupFormat.Magic.StartsWith(start))
        {
            throw Truncated();
        }

        if (!start.StartsWith(BackupFormat.Magic))
        {
            throw new BackupException(
                "This is not a CoreEngine backup. If it is encrypted, compressed or archived, decrypt or unpack it.");
        }

        _version = start[^1];
        if (_version is < BackupFormat.Version or > BackupFormat.LoggedVersion)
        {
            throw new BackupException(
                $"The backup has format version {_version}, but this build reads up to {BackupFormat.LoggedVersion}. "
                + "Use the build that wrote it.");
        }
    }

    private async ValueTask<BackupFrame> ReadFrameAsync()
    {
        if (await FillAsync(0, HeadBytes).ConfigureAwait(false) < HeadBytes)
        {
            throw Truncated();
        }

        _length = BinaryPrimitives.ReadInt32LittleEndian(_frame.AsSpan(1));
        Require(_length is >= 0 and <= BackupFormat.PayloadBytesMax, "a frame is too long");
        if (await FillAsync(HeadBytes, _length + sizeof(uint)).ConfigureAwait(false) < _length + sizeof(uint))
        {
            throw Truncated();
        }

        uint checksum = BinaryPrimitives.ReadUInt32LittleEndian(_frame.AsSpan(HeadBytes + _length));
        Require(Crc32C.Compute(_frame.AsSpan(0, HeadBytes + _length)) == checksum, "a frame fails its checksum");
        return (BackupFrame)_frame[0];
    }

    private async ValueTask<int> FillAsync(int offset, int length)
    {
        int read = await source.ReadAtLeastAsync(
            _frame.AsMemory(offset, length), length, throwOnEndOfStream: false, cancellationToken)
            .ConfigureAwait(false);
        _position += read;
        return read;
    }

    private BackupSummary? ReadHeader()
    {
        var reader = new FieldReader(Payload);
        ulong latest = (ulong)DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();
        var info = new BackupSummary
        {
            Cluster = ClusterId.Read(reader.Fixed(ClusterId.Bytes)),
            Replica = (uint)reader.Number(uint.MaxValue),
            CreatedAt = DateTimeOffset.FromUnixTimeMilliseconds((long)reader.Number(latest)),
            Shards = (int)reader.Number(ShardPlacement.ShardsMax),
        };
        return reader.IsComplete && info.Shards > 0 ? info : null;
    }

    private bool TryReadItem(int shards)
    {
        if (Items.Count == BackupFormat.ItemsMax || ItemHeader.Read(Payload, shards, _version) is not { } item
            || !_ids.Add(item.Id) || _entries is { IsComplete: false })
        {
            return false;
        }

        Items.Add(item);
        _sessionBytes = 0;
        _entries = item.Kind == ItemKind.Logged ? new(item, OnEntry) : null;
        target?.Begin(item);
        return true;
    }

    private bool TryReadChunk()
    {
        var reader = new FieldReader(Payload);
        var section = (SnapshotSection)reader.Number(byte.MaxValue);
        var codec = (SnapshotCodec)reader.Number((ulong)SnapshotCodec.Lz4);
        int raw = (int)reader.Number(SnapshotFormat.ChunkBytesMax);
        ReadOnlySpan<byte> stored = reader.Bytes(raw);
        _sessionBytes += section == SnapshotSection.Sessions ? raw : 0;
        bool isLog = section == BackupFormat.LogSection;
        bool isExpected = isLog ? _entries is not null : BackupFormat.Includes(section) && Items[^1].Index > 0;
        if (!reader.IsComplete || !isExpected || stored.IsEmpty
            || (codec == SnapshotCodec.None) != (stored.Length == raw)
            || _sessionBytes > SnapshotFormat.SessionsBytesMax
            || !SnapshotCodecs.TryRestore(codec, stored, _raw.AsSpan(0, raw)))
        {
            return false;
        }

        if (isLog)
        {
            return _entries!.TryAdd(_raw.AsSpan(0, raw));
        }

        target?.Add(section, codec, raw, stored);
        OnChunk?.Invoke(Items[^1], section, _raw.AsSpan(0, raw));
        return true;
    }

    private BackupException Truncated() => new(
        $"The backup is truncated after {_position} bytes. Copy it again, or use another backup.");

    private void Require(bool holds, string problem)
    {
        if (!holds)
        {
            throw new BackupException(
                $"The backup is corrupt before byte {_position}: {problem}. Copy it again, or use another backup.");
        }
    }
}
