using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO.Pipelines;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Snapshots;

/// <summary>Splits the sections of a snapshot into checksummed chunks, one at a time.</summary>
/// <remarks>One thread at a time: a worker fills <see cref="Chunk"/>, then the shard consumes it.</remarks>
internal sealed class ChunkEncoder(
    PipeReader? machine, SnapshotCodec wanted = SnapshotCodec.None, bool isHashed = false)
{
    private readonly byte[] _raw = new byte[SnapshotFormat.ChunkBytesMax];
    private readonly byte[] _chunk = new byte[SnapshotFormat.SlabBytes];
    private readonly List<(SnapshotSection Section, ReadOnlyMemory<byte> Bytes)> _small = [];
    private SessionSection? _sessions;
    private int _filled;
    private int _length;
    private uint _ordinal;
    private bool _isMachineAtEnd = machine is null;

    /// <summary>The encoded chunk with header and padding; empty if there is none.</summary>
    internal ReadOnlySpan<byte> Chunk => _chunk.AsSpan(0, _length);

    /// <summary>Whether the state machine has finished writing and all input is encoded.</summary>
    internal bool IsAtEnd => _isMachineAtEnd && _small.Count == 0;

    /// <summary>Covers the chunks encoded so far. Default unless they are hashed.</summary>
    internal SnapshotSummary Summary { get; private set; }

    internal ulong Content { get; private set; }

    internal uint Chunks => _ordinal;

    internal long ConfigurationBytes { get; private set; }

    internal long SessionsBytes { get; private set; }

    internal long MachineBytes { get; private set; }

    internal static ChunkEncoder For(SnapshotOptions options, PipeReader? machine, bool isHashed) => new(
        machine, options.Compression == SnapshotCompression.None ? SnapshotCodec.None : SnapshotCodec.Lz4, isHashed);

    internal SnapshotManifest Manifest(
        ulong index, ulong term, ulong timestamp, in CommitCertificate commit, ulong digest, long fileBytes) => new(
        index, term, timestamp, commit, digest, Content, fileBytes,
        ConfigurationBytes, SessionsBytes, MachineBytes, Chunks);

    /// <summary>Queues bytes from memory. They are encoded before any more of the state machine's stream.</summary>
    internal void Add(SnapshotSection section, ReadOnlyMemory<byte> bytes)
    {
        Invariant.Holds(bytes.Length <= (section == SnapshotSection.Sessions
            ? SnapshotFormat.SessionsBytesMax
            : SnapshotFormat.SmallSectionBytesMax));
        ConfigurationBytes += section == SnapshotSection.Configuration ? bytes.Length : 0;
        SessionsBytes += section == SnapshotSection.Sessions ? bytes.Length : 0;
        MachineBytes += section == SnapshotSection.Machine ? bytes.Length : 0;
        if (!bytes.IsEmpty)
        {
            _small.Add((section, bytes));
        }
    }

    /// <summary>Queues the session table, which is encoded one chunk at a time.</summary>
    internal void Add(SessionSection? sessions)
    {
        if ((_sessions = sessions) is not null)
        {
            _small.Add((SnapshotSection.Sessions, default));
        }
    }

    /// <summary>Called once the shard has copied the chunk.</summary>
    internal void Taken() => _length = 0;

    /// <summary>Encodes the next chunk if there are enough bytes, or no more will come.</summary>
    internal void Encode()
    {
        Invariant.Holds(_length == 0);
        if (_sessions is not null && _small[0].Section == SnapshotSection.Sessions)
        {
            EncodeSessions(_sessions);
            return;
        }

        if (_small is [var small, ..])
        {
            EncodeSmall(small.Section, small.Bytes);
            return;
        }

        bool isOver = false;
        while (_filled < _raw.Length && !isOver && machine!.TryRead(out System.IO.Pipelines.ReadResult read))
        {
            ReadOnlySequence<byte> bytes = read.Buffer;
            ReadOnlySequence<byte> part = bytes.Slice(0, long.Min(bytes.Length, _raw.Length - _filled));
            part.CopyTo(_raw.AsSpan(_filled));
            _filled += (int)part.Length;
            isOver = read.IsCompleted && part.Length == bytes.Length;
            machine.AdvanceTo(part.End);
        }

        if (_filled == _raw.Length || (isOver && _filled > 0))
        {
            MachineBytes += _filled;
            Seal(SnapshotSection.Machine, _raw.AsSpan(0, _filled));
            _filled = 0;
        }

        _isMachineAtEnd = isOver;
    }

    private void EncodeSessions(SessionSection sessions)
    {
        Invariant.Holds(_filled == 0);
        int length = sessions.Read(_raw);
        SessionsBytes += length;
        Seal(SnapshotSection.Sessions, _raw.AsSpan(0, length));
        if (sessions.IsAtEnd)
        {
            _sessions = null;
            _small.RemoveAt(0);
        }
    }

    private void EncodeSmall(SnapshotSection section, ReadOnlyMemory<byte> bytes)
    {
        int part = int.Min(bytes.Length, _raw.Length);
        Seal(section, bytes.Span[..part]);

        // The remainder stays at the front, so that the sections stay in order.
        _small[0] = (section, bytes[part..]);
        if (part == bytes.Length)
        {
            _small.RemoveAt(0);
        }
    }

    private void Seal(SnapshotSection section, ReadOnlySpan<byte> raw)
    {
        Span<byte> target = _chunk.AsSpan(SnapshotChunk.HeaderBytes);
        SnapshotCodec codec = SnapshotCodecs.Compress(wanted, raw, target, out int stored);
        SnapshotChunk chunk = SnapshotChunk.Seal(_chunk, section, codec, _ordinal, stored, raw.Length);
        _ordinal++;
        Summary = isHashed ? Summary.Add((byte)section, raw) : default;
        Content = chunk.ChainTo(Content);
        _length = chunk.Size;
    }
}
