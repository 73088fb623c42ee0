using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Proposals;

namespace CoreEngine.Hosting.Caching;

/// <summary>A writer's latest command, and the log time at which it was applied.</summary>
internal readonly record struct CacheWriter(ulong Id, ulong Sequence, long Time);

/// <summary>The cache's replicated state. It depends on the commands and their timestamps alone.</summary>
internal sealed class CacheMachine(bool isHybrid = false) : IStateMachine, IDeadlineMachine
{
    /// <summary>Writers and parts are kept at least this long, which is ten times the longest retry.</summary>
    private const long RetentionMs = 10 * 60 * 1000;

    /// <summary>With <see cref="ShrinkBytesMax"/>, bounds the work of one command.</summary>
    private const int ExpirationsMax = 1024;
    private const long ShrinkBytesMax = 256 * 1024;

    private Dictionary<ulong, CacheWriter> _writers = [];
    private long _now;
    private long _nextDeadline = CacheEntry.Never;
    private long _clockOffset;
    private ulong _clearedIn;

    public bool InlineSafe => true;

    public long? MemoryBytes => Table.Size;

    public ulong StateDigest => Table.Digest + (ulong)_now + (ulong)(_writers.Count + (Table.Hybrid?.Position ?? 0));

    internal CacheTable Table { get; private set; } = new(isHybrid);

    /// <summary>The earliest deadline after the last batch. Any thread.</summary>
    internal long NextDeadline => Volatile.Read(ref _nextDeadline);

    /// <summary>The last command's log time, plus the time since it was applied here. Any thread.</summary>
    internal long ExtrapolatedTime => Volatile.Read(ref _clockOffset) + Ambient.TickCount;

    /// <summary>Not replicated: the history of the last removal of all entries that was applied here. Any thread.
    /// </summary>
    internal ulong ClearedIn => Volatile.Read(ref _clearedIn);

    internal static long TimeOf(ulong stamp) => (long)(stamp >> 16);

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        long before = _now;
        foreach (CommittedEntry entry in batch)
        {
            long? clearedAt = Table.Hybrid?.ClearedAt;
            if (!TryApply(entry.Command, TimeOf(entry.Stamp)))
            {
                replies.Reply(entry, "not a cache command of version 1 or 2"u8);
            }

            if (Table.Hybrid?.ClearedAt != clearedAt)
            {
                Volatile.Write(ref _clearedIn, new LineCoordinate { LeaderEpoch = entry.Term }.History);
            }
        }

        Publish(hasAdvanced: _now != before);
    }

    public bool IsOverdue(ReadOnlySpan<byte> command) => CacheCommand.DeadlineOf(command) <= ExtrapolatedTime;

    public ISnapshot Capture() =>
        new CacheSnapshot(_now, [.. _writers.Values], Table.Capture(), Table.Hybrid?.CaptureChanges());

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        // Readers of a hybrid cache must not see a table that is half restored.
        Table = new CacheTable(isHybrid);
        var restored = new CacheTable(isHybrid);
        _writers = [];
        _now = await CacheSnapshot.ReadAsync(reader, _writers, restored, cancellationToken).ConfigureAwait(false);
        Table = restored;
        Publish(hasAdvanced: true);
    }

    /// <summary>A low estimate of log time, which may stall while it is ahead of the wall clock. Any thread.</summary>
    internal long EarliestTime(long wallTime) =>
        long.Max(Volatile.Read(ref _now), long.Min(wallTime, ExtrapolatedTime));

    internal CacheEntry? Find(CacheKey key) => Table.Find(key) is { } entry && entry.Deadline > _now ? entry : null;

    internal bool TryApply(ReadOnlySpan<byte> bytes, long time)
    {
        if (!CacheCommand.TryRead(bytes, out CacheCommand command)
            || (command.Operation == CacheOperation.RemoveTag && !isHybrid))
        {
            return false;
        }

        Advance(time);
        if (_writers.TryGetValue(command.Writer, out CacheWriter writer) && command.Sequence <= writer.Sequence)
        {
            // A repeat, or a command that its writer gave up on. It must not overwrite a later write.
            return true;
        }

        _writers[command.Writer] = new CacheWriter(command.Writer, command.Sequence, _now);
        long sizeLimit = long.Max(command.SizeLimit, Table.Size - ShrinkBytesMax);
        Execute(command, bytes[command.ValueOffset..]);
        while (command.Operation is CacheOperation.Set or CacheOperation.Part && Table.Size > sizeLimit)
        {
            Table.Remove((command.SparesSessions ? Table.VictimAbove(sizeLimit) : Table.Oldest!).Key);
        }

        return true;
    }

    private static CacheKey PartKey(ulong writer, int part) =>
        new(writer.ToString("x16", CultureInfo.InvariantCulture), (byte)part);

    private void Publish(bool hasAdvanced)
    {
        Volatile.Write(ref _nextDeadline, Table.NextToExpire?.Deadline ?? CacheEntry.Never);
        if (hasAdvanced)
        {
            Volatile.Write(ref _clockOffset, _now - Ambient.TickCount);
        }
    }

    private void Advance(long time)
    {
        if (time / RetentionMs > _now / RetentionMs)
        {
            _writers = _writers.Values.Where(writer => time - writer.Time < RetentionMs).ToDictionary(static w => w.Id);
        }

        _now = long.Max(_now, time);
        for (int i = 0; i < ExpirationsMax && Table.NextToExpire is { } entry && entry.Deadline <= _now; i++)
        {
            Table.Remove(entry.Key);
        }
    }

    private void Execute(in CacheCommand command, ReadOnlySpan<byte> bytes)
    {
        var key = new CacheKey(command.Key);
        switch (command.Operation)
        {
            case CacheOperation.Set when Assemble(command, bytes) is { } value:
                Set(command, key, value);
                break;
            case CacheOperation.Set or CacheOperation.Remove:
                // A value that lost a part counts as evicted. The value that it replaces must not stay.
                Table.Hybrid?.RecordChange(key.Text);
                Table.Remove(key);
                break;
            case CacheOperation.RemoveTag:
                Table.Hybrid!.RemoveTag(key.Text);
                break;
            case CacheOperation.Renew when Find(key) is { Sliding: > 0 } entry:
                Put(key, entry.Value, entry.Absolute, entry.Sliding);
                break;
            case CacheOperation.Part when command.Part > 0 || !isHybrid:
                Put(PartKey(command.Writer, command.Part), bytes.ToArray(), _now + RetentionMs, sliding: 0);
                break;
        }
    }

    private void Set(in CacheCommand command, CacheKey key, byte[] value)
    {
        if (Table.Hybrid?.Admit(key.Text, value) == false)
        {
            return;
        }

        long absolute = long.Min(
            command.Absolute == 0 ? CacheEntry.Never : command.Absolute,
            command.Relative == 0 ? CacheEntry.Never : _now + command.Relative);
        Put(key, value, absolute, command.Sliding);
    }

    private void Put(CacheKey key, byte[] value, long absolute, long sliding) =>
        Table.Put(key, value, absolute, sliding, CacheEntry.DeadlineAt(_now, absolute, sliding));

    /// <summary>Takes the value's parts out of the table. Returns null if one was evicted.</summary>
    private byte[]? Assemble(in CacheCommand command, ReadOnlySpan<byte> tail)
    {
        byte[] value = new byte[(command.Part * CacheCommand.PartBytes) + tail.Length];
        bool isWhole = true;
        for (int i = 0; i < command.Part; i++)
        {
            CacheKey key = PartKey(command.Writer, i + 1);
            byte[]? part = Find(key) is { Value.Length: CacheCommand.PartBytes } entry ? entry.Value : null;
            part?.CopyTo(value, i * CacheCommand.PartBytes);
            isWhole &= part is not null;
            Table.Remove(key);
        }

        tail.CopyTo(value.AsSpan(value.Length - tail.Length));
        return isWhole ? value : null;
    }
}
