using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Feed;

/// <summary>Records every command's index, timestamp and bytes, either as a state machine or from a feed.</summary>
internal sealed class Projection : IStateMachine
{
    private readonly List<(ulong Index, ulong Stamp, byte[] Command)> _seen = [];

    public bool InlineSafe { get; init; } = true;

    public ulong StateDigest => (ulong)_seen.Count;

    internal FeedPosition Position { get; private set; }

    internal int Snapshots { get; private set; }

    internal string[] Lines =>
        [.. _seen.Select(static one => $"{one.Index} {one.Stamp} {one.Command.Length} {Crc32C.Compute(one.Command)}")];

    /// <summary>Repeats a keyed proposal until it commits.</summary>
    internal static async Task<Receipt> CommitAsync(Group group, byte[] command, ulong key)
    {
        for (var watch = Stopwatch.StartNew(); ; await Ambient.Delay(10))
        {
            Receipt receipt = await group.ProposeAsync(command, new IdempotencyKey(7, key, TimeSpan.FromHours(1)));
            if (receipt.Outcome == Outcome.Committed)
            {
                return receipt;
            }

            Assert.True(watch.Elapsed < Cluster.Patience, receipt.ToString());
        }
    }

    /// <summary>What the group's own state machine has seen, as of a linearizable read.</summary>
    internal static async Task<string[]> LiveAsync(Group group)
    {
        for (var watch = Stopwatch.StartNew(); ; await Ambient.Delay(10))
        {
            QueryResult<string[]> read = await group.QueryAsync(static (Projection live, int _) => live.Lines, 0);
            if (read.Point.IsGranted)
            {
                return read.Value!;
            }

            Assert.True(watch.Elapsed < Cluster.Patience, read.Point.Refusal.ToString());
        }
    }

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        foreach (CommittedEntry entry in batch)
        {
            _seen.Add((entry.Index, entry.Stamp, entry.Command.ToArray()));
        }
    }

    public ISnapshot Capture() => new View([.. _seen]);

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        using var bytes = new MemoryStream();
        await reader.CopyToAsync(bytes, cancellationToken);
        bytes.Position = 0;
        using var fields = new BinaryReader(bytes);
        _seen.Clear();
        while (bytes.Position < bytes.Length)
        {
            _seen.Add((fields.ReadUInt64(), fields.ReadUInt64(), fields.ReadBytes(fields.ReadInt32())));
        }
    }

    /// <summary>Continues on a replica until it equals that replica's state machine.</summary>
    internal async Task<Projection> CatchUpAsync(Group group)
    {
        string[] live = await LiveAsync(group);
        using var timeout = CancelledAfter(Cluster.Patience);
        await foreach (FeedItem item in group.ReadFeedAsync(Position, follow: false, timeout.Token))
        {
            await TakeAsync(item);
        }

        Assert.Equal(live, Lines);
        return this;
    }

    internal async Task TakeAsync(FeedItem item)
    {
        Assert.True(item.Index > Position.Index, $"{item.Position} follows {Position}");
        if (item.Snapshot is { } snapshot)
        {
            await RestoreAsync(snapshot, CancellationToken.None);
            Snapshots++;
        }
        else
        {
            _seen.Add((item.Index, item.Stamp, item.Command.ToArray()));
        }

        Assert.True(FeedPosition.TryParse(item.Position.ToString(), out FeedPosition parsed));
        Position = parsed;
    }

    private sealed class View((ulong, ulong, byte[])[] seen) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
        {
            using var bytes = new MemoryStream();
            using var fields = new BinaryWriter(bytes);
            foreach ((ulong index, ulong stamp, byte[] command) in seen)
            {
                fields.Write(index);
                fields.Write(stamp);
                fields.Write(command.Length);
                fields.Write(command);
            }

            _ = await writer.WriteAsync(bytes.ToArray(), cancellationToken);
        }
    }
}
