using System;
using System.Buffers.Binary;
using System.IO;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Releases;

/// <summary>Records this replica's state at each comparison, and checks that the next start replays to it.</summary>
/// <remarks>The record is not synced, because an older one is as true, and a torn one fails its checksum.</remarks>
internal sealed class ReplayCheck
{
    /// <summary>Index, stamp, digest, hash, format, whether the hash is conclusive, and the CRC-32C of these.</summary>
    private const int Bytes = (4 * sizeof(ulong)) + (3 * sizeof(uint));

    private readonly GroupContext _group;
    private readonly string? _path;
    private readonly (ulong Index, ulong Stamp, StateReport Report)? _recorded;
    private volatile string? _difference;

    /// <param name="isEnabled">There is a data directory, from which every start rebuilds the state.</param>
    internal ReplayCheck(GroupContext group, bool isEnabled)
    {
        _group = group;
        _path = isEnabled ? PathOf(group.EngineOptions, group.Id) : null;
        _recorded = File.Exists(_path) ? Parse(File.ReadAllBytes(_path)) : null;
        if (_recorded is null && File.Exists(_path))
        {
            ReportUnchecked($"{_path} is corrupt, as it can be after a power loss");
        }
    }

    /// <summary>Any thread: how the replay differed, with the remedies, or null.</summary>
    internal string? Difference => _difference;

    internal bool IsEnabled => _path is not null;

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
    internal bool Expects(ulong index, ulong stamp) => (_recorded?.Index, _recorded?.Stamp) == (index, stamp);

    /// <summary>A peer's snapshot has replaced the state.</summary>
    internal void Forget() => _difference = null;

    /// <summary>On the worker that has hashed the state: compares it with the record, or records it.</summary>
    /// <exception cref="IOException">The record cannot be written.</exception>
    internal void Observe(ulong index, ulong stamp, StateReport report)
    {
        if (Expects(index, stamp))
        {
            StateReport before = _recorded!.Value.Report;
            bool differs = before.Digest != report.Digest
                || (before.IsConclusive && report.IsConclusive && before.DiffersFrom(report));
            _difference = differs ? Describe(index) : null;
            if (!differs && (before.Format, before.Hash) != (report.Format, report.Hash))
            {
                ReportUnchecked(before.Format == report.Format
                    ? $"its hash at index {index} differs, but the serializer may write equal states differently"
                    : "this release has changed the state's initial values, migrations or serializer");
            }
        }
        else if (_path is not null && _difference is null)
        {
            // After a difference the record stays, so that a restart does not hide it.
            Write(_path, index, stamp, report);
        }
    }

    private void ReportUnchecked(string reason) => _group.Report(
        LogEvent.ReplayUnchecked,
        $"the replayed state is not checked against the one before the restart, because {reason}. The next comparison "
        + "records a new hash");

    private static string PathOf(EngineOptions options, uint group) =>
        Path.Combine(options.Directory, $"state-{group}.hash");

    private static string Describe(ulong index) =>
        $"replaying the log gave another state at index {index} than this replica had before its restart, so "
        + "acknowledged results may have changed. Apply may read the clock, random values, the culture or a setting "
        + "that has changed, or a release has changed what a command does. Restart with the earlier release and "
        + "settings before the next snapshot. To accept this state instead, take a snapshot and restart";

    private static (ulong, ulong, StateReport)? Parse(ReadOnlySpan<byte> bytes) =>
        bytes.Length != Bytes || Crc32C.Compute(bytes[..40]) != BinaryPrimitives.ReadUInt32LittleEndian(bytes[40..])
            ? null
            : (BinaryPrimitives.ReadUInt64LittleEndian(bytes), BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]), new(
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]),
                BinaryPrimitives.ReadInt32LittleEndian(bytes[32..]),
                BinaryPrimitives.ReadUInt64LittleEndian(bytes[24..]),
                bytes[36] != 0));

    private static void Write(string path, ulong index, ulong stamp, StateReport report)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, index);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], stamp);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[16..], report.Digest);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[24..], report.Hash);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[32..], report.Format);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[36..], report.IsConclusive ? 1 : 0);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[40..], Crc32C.Compute(bytes[..40]));
        using FileStream file = PrivateFiles.Create(path, FileMode.OpenOrCreate);
        file.Write(bytes);
        file.SetLength(Bytes);
    }
}
