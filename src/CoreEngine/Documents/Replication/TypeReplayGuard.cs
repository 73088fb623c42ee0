using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;

namespace CoreEngine.Documents;

/// <summary>Detects a custom type that throws during log replay for an operation that originally succeeded.</summary>
/// <remarks>
/// An exception counts as a refusal, so replay would silently drop an acknowledged change. The guard logs the ranges
/// in which no type threw and fails the replay if it disagrees. A writer logs its own entry's range before it
/// acknowledges the change. Shard thread only.
/// </remarks>
internal sealed class TypeReplayGuard
{
    internal const int RecordBytes = 1 + (2 * sizeof(ulong));

    /// <summary>The minimum time between records, so that they do not double the number of disk writes.</summary>
    private const long PeriodNs = 100_000_000;

    private readonly List<(ulong Index, Exception Error)> _replayFailures = [];
    private (long Calls, long Failures) _counted;
    private ulong _first;
    private ulong _last;
    private long _nextNs;

    /// <summary>When the next record is due. Monotonic nanoseconds.</summary>
    internal long DeadlineNs => _first == 0 ? long.MaxValue : _nextNs;

    /// <summary>A type has thrown during replay, and a later record may still contradict that.</summary>
    internal bool HasUnverifiedFailures => _replayFailures.Count > 0;

    /// <summary>Any thread: writes the record that no type threw in a range of the log.</summary>
    internal static Span<byte> Write(Span<byte> record, ulong first, ulong last)
    {
        record[0] = (byte)DocumentCommand.TypesSucceeded;
        BinaryPrimitives.WriteUInt64LittleEndian(record[1..], first);
        BinaryPrimitives.WriteUInt64LittleEndian(record[(1 + sizeof(ulong))..], last);
        return record;
    }

    /// <summary>Call after each applied entry.</summary>
    /// <returns>Whether a custom type ran, and whether one threw.</returns>
    internal (bool Ran, bool Threw) Observe(ObjectTypes types, ulong index, bool isReplay)
    {
        (bool ran, bool threw) = (types.Calls != _counted.Calls, types.Failures != _counted.Failures);
        if (threw)
        {
            // The snapshot that follows an exception covers the unrecorded range.
            _first = 0;
            if (isReplay)
            {
                _replayFailures.Add((index, types.Thrown!));
            }
        }
        else if (ran && !isReplay)
        {
            (_first, _last) = (_first == 0 ? index : _first, index);
        }

        _counted = (types.Calls, types.Failures);
        return (ran, threw);
    }

    /// <summary>Logs the pending range if it is due or the engine is closing.</summary>
    internal void Record(DocumentReplication document)
    {
        if (_first == 0 || (document.Loop.Shard.Now < _nextNs && !document.Log.IsClosing))
        {
            return;
        }

        _first = document.TryPropose(Write(stackalloc byte[RecordBytes], _first, _last)) ? 0 : _first;
        _nextNs = document.Loop.Shard.Now + PeriodNs;
    }

    /// <summary>Throws if a type has thrown within the range of a logged record.</summary>
    internal void Verify(ReadOnlySpan<byte> record)
    {
        ulong first = BinaryPrimitives.ReadUInt64LittleEndian(record[1..]);
        ulong last = BinaryPrimitives.ReadUInt64LittleEndian(record[(1 + sizeof(ulong))..]);
        foreach ((ulong index, Exception error) in _replayFailures)
        {
            if (index >= first && index <= last)
            {
                throw new InvalidOperationException(
                    $"A custom object type threw {error.GetType().Name} while replaying log entry {index}, which "
                    + "originally succeeded. Nothing is lost: fix the type and restart the engine.",
                    error);
            }
        }
    }
}
