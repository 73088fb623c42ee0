using System;
using System.IO.Pipelines;
using CoreEngine.Feed;
using CoreEngine.Model;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>An item of a change feed: a command, or a snapshot that replaces all earlier items. Only
/// <c>Group.ReadFeedAsync</c> makes valid ones.</summary>
public readonly struct FeedItem
{
    private readonly FeedBatch? _batch;

    /// <summary>The snapshot, or the command if it was compressed; otherwise null.</summary>
    private readonly object? _content;
    private readonly int _slot;

    internal FeedItem(FeedBatch? batch, int slot, object? content) =>
        (_batch, _slot, _content) = (batch, slot, content);

    /// <summary>The command as it was proposed; empty for a snapshot. The memory is never reused.</summary>
    /// <exception cref="InvalidOperationException">The item is a snapshot, and <see cref="Snapshot"/> has not been
    /// checked.</exception>
    public ReadOnlyMemory<byte> Command => _content switch
    {
        null => _batch!.CommandAt(_slot),
        SnapshotStream { IsNoticed: false } => throw new InvalidOperationException(
            "This item is a snapshot, which stands for commands that the feed cannot deliver. Check item.Snapshot "
            + "before item.Command, and rebuild from it what you have derived."),
        _ => _content as byte[],
    };

    /// <summary>Applied, unless the feed includes rejected commands. It can then be Rejected, or Unknown if this
    /// replica has no record of the outcome.</summary>
    public CommandStatus Status => Stream is null ? _batch!.StatusAt(_slot) : CommandStatus.Applied;

    /// <summary>Null for a command. Otherwise the bytes that <see cref="ISnapshot.WriteAsync"/> wrote, which can be
    /// passed to <see cref="IStateMachine.RestoreAsync"/>. Read them before asking for the next item.</summary>
    /// <remarks>Reading throws <see cref="FeedException"/> if the rest of the snapshot cannot be delivered.</remarks>
    public PipeReader? Snapshot => Stream?.Notice();

    /// <summary>The entry's log index, or the last index that the snapshot covers.</summary>
    public ulong Index => Stream?.Manifest.Index ?? RecordHeader.IndexOf(Record);

    /// <summary>The entry's <see cref="CommittedEntry.Stamp"/>. No entry in a snapshot is later than its stamp.
    /// </summary>
    public ulong Stamp => Stream?.Manifest.Timestamp ?? EntryCodec.StampOf(Record);

    /// <summary><see cref="Stamp"/> as a time, in whole milliseconds.</summary>
    public DateTimeOffset Timestamp =>
        DateTimeOffset.FromUnixTimeMilliseconds((long)HybridClock.MillisecondsOf(Stamp));

    /// <summary>Store this with the item's effect, and pass it to <c>Group.ReadFeedAsync</c> to resume.</summary>
    public FeedPosition Position => Stream is { } stream
        ? stream.Origin.PositionOf(stream.Manifest.Term, Index, stamp: null)
        : _batch!.Origin.PositionOf(RecordHeader.TermOf(Record), Index, Stamp);

    /// <summary>The coordinate, for reads and proofs. As in the receipt of a retry, its config epoch is the current
    /// one, so compare items by <see cref="Index"/>.</summary>
    public LineCoordinate Coordinate => Stream is { } stream
        ? stream.Origin.CoordinateOf(stream.Manifest.Term, Index)
        : _batch!.Origin.CoordinateOf(RecordHeader.TermOf(Record), Index);

    private SnapshotStream? Stream => _content as SnapshotStream;

    private ReadOnlySpan<byte> Record => _batch!.RecordAt(_slot);
}
