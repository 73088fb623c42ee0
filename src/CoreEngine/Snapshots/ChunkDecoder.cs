using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Threading.Tasks;
using CoreEngine.IO.Snapshots;

namespace CoreEngine.Snapshots;

/// <summary>Decodes chunks in order: the engine's sections into memory, the state machine's into a pipe.</summary>
/// <remarks>One thread at a time. Data that contradicts the manifest fails the decoding.</remarks>
internal sealed class ChunkDecoder(SnapshotManifest manifest, PipeWriter machine)
{
    /// <summary>Too small for the large object heap, so that the table can reuse the memory.</summary>
    private const int PieceBytes = 32 * 1024;

    private readonly byte[] _raw = new byte[SnapshotFormat.ChunkBytesMax];
    private readonly ArrayBufferWriter<byte> _configuration = new();
    private readonly ArrayBufferWriter<byte> _checkpoints = new();
    private readonly ArrayBufferWriter<byte> _certificate = new();
    private readonly ArrayBufferWriter<byte> _releases = new();
    private uint _ordinal;
    private ulong _content;
    private long _machineBytes;
    private long _sessionsBytes;

    /// <summary>Receives the sessions section, which may be larger than an array. Null discards it.</summary>
    internal Queue<byte[]>? Sessions { get; init; }

    /// <summary>The configuration section, valid once all chunks are decoded.</summary>
    internal ReadOnlyMemory<byte> Configuration => _configuration.WrittenMemory;

    internal ReadOnlyMemory<byte> Checkpoints => _checkpoints.WrittenMemory;

    internal ReadOnlyMemory<byte> Certificate => _certificate.WrittenMemory;

    internal ReadOnlyMemory<byte> Releases => _releases.WrittenMemory;

    /// <summary>Whether as many chunks were decoded as the manifest lists.</summary>
    internal bool IsAtEnd => _ordinal == manifest.Chunks;

    /// <summary>Decodes one chunk, and completes when the pipe can take more.</summary>
    /// <exception cref="InvalidDataException">The chunk is corrupt or out of order.</exception>
    internal async Task DecodeAsync(ReadOnlyMemory<byte> source)
    {
        if (Decode(source.Span) == SnapshotSection.Machine)
        {
            _ = await machine.FlushAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Accounts for a chunk of the state machine by its header. It must not be the last.</summary>
    internal void Skip(in SnapshotChunk chunk)
    {
        _ordinal++;
        _content = chunk.ChainTo(_content);
        _machineBytes += chunk.Raw;
    }

    /// <summary>The next chunk belongs to the state machine, and so does the one after it.</summary>
    internal bool IsInsideState =>
        _machineBytes > 0 && _machineBytes + SnapshotFormat.ChunkBytesMax < manifest.MachineBytes;

    /// <summary>Whether the checksum and the section sizes match the manifest.</summary>
    internal bool IsWhole => IsAtEnd
        && _content == manifest.Content
        && _configuration.WrittenCount == manifest.ConfigurationBytes
        && _sessionsBytes == manifest.SessionsBytes
        && _machineBytes == manifest.MachineBytes;

    private SnapshotSection Decode(ReadOnlySpan<byte> source)
    {
        if (!SnapshotChunk.TryRead(source, out SnapshotChunk chunk, out ReadOnlySpan<byte> stored))
        {
            throw new InvalidDataException($"chunk {_ordinal} is corrupt");
        }

        Span<byte> raw = _raw.AsSpan(0, chunk.Raw);
        if (chunk.Ordinal != _ordinal || !SnapshotCodecs.TryRestore(chunk.Codec, stored, raw))
        {
            throw new InvalidDataException($"chunk {_ordinal} is not what its header says");
        }

        _ordinal++;
        _content = chunk.ChainTo(_content);
        bool fits = Take(chunk.Section, raw);
        if (!fits || (IsAtEnd && !IsWhole))
        {
            throw new InvalidDataException($"chunk {chunk.Ordinal} contradicts the manifest");
        }

        return chunk.Section;
    }

    private bool Take(SnapshotSection section, ReadOnlySpan<byte> raw)
    {
        switch (section)
        {
            case SnapshotSection.Configuration:
                _configuration.Write(raw);
                return _configuration.WrittenCount <= manifest.ConfigurationBytes;
            case SnapshotSection.Sessions:
                for (int at = 0; at < raw.Length; at += PieceBytes)
                {
                    Sessions?.Enqueue(raw[at..int.Min(at + PieceBytes, raw.Length)].ToArray());
                }

                _sessionsBytes += raw.Length;
                return _sessionsBytes <= manifest.SessionsBytes;
            case SnapshotSection.Checkpoints:
                _checkpoints.Write(raw);
                return _checkpoints.WrittenCount <= SnapshotFormat.SmallSectionBytesMax;
            case SnapshotSection.Certificate:
                _certificate.Write(raw);
                return _certificate.WrittenCount <= SnapshotFormat.SmallSectionBytesMax;
            case SnapshotSection.Releases:
                _releases.Write(raw);
                return _releases.WrittenCount <= SnapshotFormat.SmallSectionBytesMax;
            default:
                machine.Write(raw);
                _machineBytes += raw.Length;
                return _machineBytes <= manifest.MachineBytes;
        }
    }
}
