using System;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Releases;

/// <summary>The file with what a replica has computed, which the replay of its next start must repeat: the state at the
/// last comparison, and the outcomes of the last commands.</summary>
/// <remarks>It is not synced, because an older record is as true, and a torn one fails its checksum. Thread-safe.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "the group closes it when it stops")]
internal sealed class ReplayRecord
{
    /// <summary>Index, stamp, digest, hash, format, whether the hash is conclusive, and the CRC-32C of these.</summary>
    private const int StateBytes = (4 * sizeof(ulong)) + (3 * sizeof(uint));
    private const int DoubtOffset = 48;
    private const int OutcomesOffset = 64;
    private const int Bytes = OutcomesOffset + (CommandOutcome.Window * CommandOutcome.Bytes);

    private readonly GroupContext _group;
    private readonly CommandNotes? _notes;
    private readonly (ulong Index, ulong Stamp, StateReport Report)? _state;
    private readonly Lock _lock = new();
    private FileStream? _file;
    private SafeFileHandle? _handle;
    private bool _isValid;
    private bool _isClosed;
    private bool _hasFailed;
    private ulong _differsAt;

    /// <param name="notes">Null unless the engine runs in memory.</param>
    internal ReplayRecord(GroupContext group, bool hasDirectory, CommandNotes? notes)
    {
        (_group, _notes) = (group, notes);
        Path = hasDirectory ? PathOf(group.EngineOptions, group.Id) : null;
        if ((File.Exists(Path) ? File.ReadAllBytes(Path) : notes?.Replay) is not { } bytes)
        {
            return;
        }

        Array.Resize(ref bytes, Bytes);
        _state = Parse(bytes);
        _isValid = _state is not null;
        if (_isValid)
        {
            DoubtedAt = BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(DoubtOffset));
            Outcomes = CommandOutcome.ReadAll(bytes.AsSpan(OutcomesOffset));
        }
        else
        {
            ReportUnchecked($"{Path} is corrupt, as it can be after a power loss");
        }
    }

    /// <summary>Null without a data directory.</summary>
    internal string? Path { get; }

    /// <summary>By index, modulo the window. Null if there is no record.</summary>
    internal CommandOutcome[]? Outcomes { get; }

    /// <summary>The comparison whose state is recorded; 0 if none.</summary>
    internal ulong ComparedAt => _state?.Index ?? 0;

    /// <summary>The entry at which the state became doubtful, or 0.</summary>
    internal ulong DoubtedAt { get; private set; }

    /// <summary>The comparison at which the replay gave another state, or 0.</summary>
    internal ulong DiffersAt => Volatile.Read(ref _differsAt);

    private static byte[] NoState => Encode(0, 0, new(0, 0, 0, IsConclusive: false));

    /// <summary>The group has been deleted.</summary>
    internal static void Delete(EngineOptions options, uint group)
    {
        if (File.Exists(PathOf(options, group)))
        {
            File.Delete(PathOf(options, group));
        }
    }

    /// <summary>Whether the state was recorded at this entry. The stamp rules out another entry with its index.
    /// </summary>
    internal bool Expects(ulong index, ulong stamp) => (_state?.Index, _state?.Stamp) == (index, stamp);

    /// <summary>On the worker that has hashed the state: compares it with the record, or records it.</summary>
    internal void Observe(ulong index, ulong stamp, StateReport report)
    {
        if (!Expects(index, stamp))
        {
            Write(0, Encode(index, stamp, report));
            return;
        }

        StateReport before = _state!.Value.Report;
        if (before.Digest != report.Digest
            || (before.IsConclusive && report.IsConclusive && before.DiffersFrom(report)))
        {
            Volatile.Write(ref _differsAt, index);
        }
        else if ((before.Format, before.Hash) != (report.Format, report.Hash))
        {
            ReportUnchecked(before.Format == report.Format
                ? $"its hash at index {index} differs, but the serializer may write equal states differently"
                : "this release has changed the state's members, migrations or serializer");
        }
    }

    /// <summary>Records the outcomes of a range of entries, which a ring has at the same places as the file.</summary>
    internal void Keep(ReadOnlySpan<CommandOutcome> ring, ulong first, ulong last)
    {
        int count = (int)ulong.Min(last - first + 1, (ulong)ring.Length);
        int start = (int)((last + 1 - (ulong)count) % (ulong)ring.Length);
        int head = int.Min(count, ring.Length - start);
        WriteOutcomes(start, ring.Slice(start, head));
        WriteOutcomes(0, ring[..(count - head)]);
    }

    /// <summary>Makes sure that a restart does not hide a difference.</summary>
    /// <param name="right">What the entry should have given, or the default.</param>
    internal void Doubt(ulong index, CommandOutcome right)
    {
        WriteOutcomes((int)(index % CommandOutcome.Window), right == default ? [] : [right]);
        WriteDoubt(index);
    }

    /// <summary>The state has been replaced, or was replayed without a difference.</summary>
    internal void ClearDoubt()
    {
        Volatile.Write(ref _differsAt, 0);
        if (DoubtedAt != 0)
        {
            WriteDoubt(0);
        }
    }

    internal void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            _file?.Dispose();
            _handle?.Dispose();
        }
    }

    private static string PathOf(EngineOptions options, uint group) =>
        System.IO.Path.Combine(options.Directory, $"state-{group}.hash");

    private static (ulong, ulong, StateReport)? Parse(ReadOnlySpan<byte> bytes) =>
        Crc32C.Compute(bytes[..40]) != BinaryPrimitives.ReadUInt32LittleEndian(bytes[40..])
            ? null
            : (BinaryPrimitives.ReadUInt64LittleEndian(bytes), BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]), new(
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]),
                BinaryPrimitives.ReadInt32LittleEndian(bytes[32..]),
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[24..]),
                bytes[36] != 0));

    private static byte[] Encode(ulong index, ulong stamp, StateReport report)
    {
        byte[] state = new byte[StateBytes];
        Span<byte> bytes = state;
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, index);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], stamp);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[16..], report.Digest);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[24..], report.Hash);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[32..], report.Format);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[36..], report.IsConclusive ? 1 : 0);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[40..], Crc32C.Compute(bytes[..40]));
        return state;
    }

    private void WriteOutcomes(int slot, ReadOnlySpan<CommandOutcome> outcomes) =>
        Write(OutcomesOffset + (slot * CommandOutcome.Bytes), CommandOutcome.BytesOf(outcomes));

    private void WriteDoubt(ulong index)
    {
        DoubtedAt = index;
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, index);
        Write(DoubtOffset, bytes);
    }

    private void Write(int offset, ReadOnlySpan<byte> bytes)
    {
        if (_notes is not null)
        {
            bytes.CopyTo((_notes.Replay ??= [.. NoState, .. new byte[Bytes - StateBytes]]).AsSpan(offset));
        }

        if (Path is null || bytes.IsEmpty)
        {
            return;
        }

        try
        {
            lock (_lock)
            {
                if (!_isClosed)
                {
                    RandomAccess.Write(Open(Path), bytes, offset);
                }
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (!Interlocked.Exchange(ref _hasFailed, true))
            {
                _group.Report(
                    LogEvent.ReplayUnchecked,
                    $"the next start may not notice if its replay differs, because a write failed: {error.Message}");
            }
        }
    }

    private SafeFileHandle Open(string path)
    {
        _file ??= PrivateFiles.Create(path, FileMode.OpenOrCreate);

        // Each use of the stream's property costs a system call.
        _handle ??= _file.SafeFileHandle;
        if (!_isValid)
        {
            RandomAccess.SetLength(_handle, 0);
            RandomAccess.Write(_handle, NoState, 0);
            _isValid = true;
        }

        return _handle;
    }

    private void ReportUnchecked(string reason) => _group.Report(
        LogEvent.ReplayUnchecked,
        $"the replayed state is not checked against the one before the restart, because {reason}. The next comparison "
        + "records a new hash");
}
