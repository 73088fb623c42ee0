using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Features;
using CoreEngine.Model;

namespace CoreEngine.Load.Width;

/// <summary>What live consumers of a change feed cost writers, and how fast a consumer reads old commands.</summary>
internal static class FeedRows
{
    private const int Callers = 1024;

    internal static IEnumerable<WidthRow> All =>
    [
        new("feed/embedded/10-consumers", Figure.Rate, stage => FollowAsync(stage, 10), 0.85),
        new("feed/embedded/100-consumers", Figure.Rate, stage => FollowAsync(stage, 100)),
        new("feed/embedded/20k-old-commands", Figure.Cpu, stage => CatchUpAsync(stage, 20_000)),
        new("feed/embedded/200k-old-commands", Figure.Cpu, stage => CatchUpAsync(stage, 200_000)),
    ];

    private static async Task<Side[]> CatchUpAsync(Stage stage, int count)
    {
        // A snapshot would trim the commands.
        GroupOptions options = GroupOptions.Raft();
        options = options with { Snapshots = options.Snapshots with { LogBytes = 0, Age = default } };
        Group leader = await stage.LeaderAsync(static _ => new Notes(), _ => options);
        Note[] notes = Note.Many(count);
        foreach (Note[] chunk in notes.Chunk(Callers))
        {
            await Task.WhenAll(
                chunk.Select(async it => (await leader.As<Notes>().PutAsync(it.Id, it.Text)).EnsureSuccess()));
        }

        string file = stage.NewPath();
        await File.WriteAllLinesAsync(file, notes.Select(static note => JsonSerializer.Serialize(note)), stage.Stop);
        return [Stage.Work(Side.Ours, count, ReadFeedAsync), Stage.Work("JSON lines", count, ReadLinesAsync)];

        async Task ReadFeedAsync()
        {
            int read = await leader.ReadFeedAsync(default, follow: false, stage.Stop)
                .CountAsync(static item => Notes.Methods.Put.TryRead(item.Command.Span, out _));
            Stage.Require(read == count, read);
        }

        async Task ReadLinesAsync()
        {
            await using FileStream lines = File.OpenRead(file);
            int read = await JsonSerializer.DeserializeAsyncEnumerable<Note>(lines, topLevelValues: true).CountAsync();
            Stage.Require(read == count, read);
        }
    }

    /// <summary>A round lasts until every consumer has added up every command and reached the state machine's sum, so
    /// that none can save time by falling behind.</summary>
    private static async Task<Side[]> FollowAsync(Stage stage, int consumers)
    {
        Group group = await stage.LeaderAsync(static _ => new OverheadRows.SpanSum());
        return [new(Side.Ours, () => MeasureAsync(consumers)), new("no consumer", () => MeasureAsync(0))];

        async Task<Throughput> MeasureAsync(int count)
        {
            (LineCoordinate first, long before) = await MarkAsync(group, stage.Stop);
            return await Throughput.OfAsync(async () =>
            {
                Task<long>[] sums = [.. Enumerable.Range(0, count).Select(_ => ConsumeAsync(group, first, stage.Stop))];
                long writes =
                    await OverheadRows.RoundAsync(Callers, stage.Seconds, end => OverheadRows.CallAsync(group, end));
                (_, long after) = await MarkAsync(group, stage.Stop);
                Stage.Require(Array.TrueForAll(await Task.WhenAll(sums), sum => sum == after - before), "a wrong sum");
                return writes;
            });
        }
    }

    /// <summary>Commits a zero, which ends the consumers, and returns its coordinate and the sum there.</summary>
    private static async Task<(LineCoordinate At, long Sum)> MarkAsync(Group group, CancellationToken cancel)
    {
        byte[] reply = new byte[8];
        Receipt receipt = await group.ProposeAsync(new byte[16], reply, cancel);
        return receipt.Outcome == Outcome.Committed
            ? (receipt.Coordinate, BinaryPrimitives.ReadInt64LittleEndian(reply))
            : throw new IOException(receipt.ToString());
    }

    private static async Task<long> ConsumeAsync(Group group, FeedPosition after, CancellationToken cancel)
    {
        long sum = 0;
        await foreach (FeedItem item in group.ReadFeedAsync(after, follow: true, cancel))
        {
            if (item.Snapshot is not null
                || !BinaryPrimitives.TryReadInt64LittleEndian(item.Command.Span, out long value))
            {
                throw new IOException($"a consumer fell behind the trim index and got the snapshot at {item.Index}");
            }

            if (value == 0)
            {
                break;
            }

            sum += value;
        }

        return sum;
    }
}
