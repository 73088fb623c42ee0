using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Feed;

// Goal: retention keeps entries readable without letting the log grow beyond its bound or fill a disk for good.
// Method: real engines with small segments write many times the retained size.
public sealed class RetentionTests : IDisposable
{
    private const int MiB = 1024 * 1024;
    private const int CommandBytes = 128 * 1024;

    private static readonly SnapshotOptions Often = new() { LogBytes = MiB, KeptLogBytes = 0 };
    private static readonly GroupOptions ForADay = new() { Snapshots = Often with { RetainFor = new(1, 0, 0, 0) } };

    private readonly ScratchDirectory _scratch = new();
    private readonly ConcurrentQueue<string> _log = new();
    private ulong _keys;

    private string Data => _scratch.Sub("data");

    public void Dispose() => _scratch.Dispose();

    [SimulatedFact]
    public async Task A_size_limit_keeps_that_much_and_bounds_the_disk()
    {
        await using Engine engine = await OpenAsync();
        var options = new GroupOptions { Snapshots = Often with { RetainBytes = 3 * MiB } };
        Group group = await engine.OpenGroupAsync("test", new RecordingMachine(), options);
        await WriteAsync(group, 16 * MiB);
        await UntilAsync(() => engine.Host.Loop.Shard.Log.HeldBytes <= 8 * MiB);

        var start = new FeedPosition(1, 0, group.Frontiers.Applied - (3 * MiB / CommandBytes));
        List<FeedItem> items = await group.ReadFeedAsync(start, follow: false).ToListAsync();
        Assert.Equal(3 * MiB, items.Sum(static item => item.Command.Length));
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Retained_entries_are_relocated_for_a_busy_neighbour(bool isOpen)
    {
        await WriteDuplicatesAndSnapshotAsync();
        await using (Engine engine = await OpenAsync())
        {
            _ = isOpen ? await engine.OpenGroupAsync("test", new Projection(), ForADay) : null;
            var options = new GroupOptions { Group = 2, Snapshots = Often };
            await WriteAsync(await engine.OpenGroupAsync("busy", new RecordingMachine(), options), 12 * MiB);
            await UntilAsync(() => engine.Host.Loop.Shard.Log is { SegmentsDropped: > 0, HeldBytes: <= 8 * MiB });
        }

        Assert.Equal(0, (await RebuildAsync()).Snapshots);
    }

    [SimulatedFact]
    public async Task A_corrupt_trailer_costs_only_the_entries_before_the_snapshot()
    {
        await WriteDuplicatesAndSnapshotAsync();
        string path = Directory.GetFiles(Data, "snap-*").Single();
        byte[] file = await File.ReadAllBytesAsync(path);
        Assert.True(SnapshotManifest.TryRead(file, out SnapshotManifest manifest));

        // The version comes first, and the runs of suppressed entries last: each is one long, and the last eight
        // are one apart.
        Assert.Equal(file.Length - manifest.FileBytes, SnapshotTrailer.Read(file).Length);
        Assert.Equal(1, file[manifest.FileBytes]);
        Assert.Equal(Enumerable.Repeat((byte)1, 15), file[^15..]);
        file[^1]++;
        await File.WriteAllBytesAsync(path, file);
        Assert.Equal(1, (await RebuildAsync()).Snapshots);
    }

    [SimulatedFact]
    public async Task A_corrupt_entry_is_replaced_by_a_new_snapshot()
    {
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("test", new Projection(), new GroupOptions());
        await WriteAsync(group, 3 * MiB);
        string oldest = Path.Combine(Data, LogFormat.SegmentName(engine.Host.Loop.Shard.Log.Segments.Oldest.Sequence));
        using (var segment = File.OpenHandle(
            oldest, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, FileOptions.WriteThrough))
        {
            await RandomAccess.WriteAsync(segment, new byte[100], MiB / 2);
        }

        Assert.Equal(1, (await new Projection().CatchUpAsync(group)).Snapshots);
        await UntilAsync(() => _log.Any(static line => line.Contains("feed cannot read", StringComparison.Ordinal)));
    }

    [NeedsFact(Need.Mount)]
    public async Task A_full_disk_overrides_retention()
    {
        using var volume = new MountedVolume(Data, "tmpfs", "size=12m");
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("test", new RecordingMachine(), ForADay);
        await WriteAsync(group, 20 * MiB);
        await UntilAsync(
            () => _log.Any(static line => line.Contains("before its retention", StringComparison.Ordinal)));
        Assert.NotNull((await group.ReadFeedAsync().FirstAsync()).Snapshot);
    }

    private ValueTask<Engine> OpenAsync()
    {
        if (!File.Exists(Path.Combine(Data, "superblock")))
        {
            HostProcess.Format(Data);
        }

        return Engine.OpenAsync(HostProcess.Options(Data) with { Log = _log.Enqueue, ScrubBytesPerSecond = 0 });
    }

    private async Task WriteAsync(Group group, int bytes)
    {
        for (int written = 0; written < bytes; written += CommandBytes)
        {
            _ = await Projection.CommitAsync(group, RecordingMachine.Command(++_keys, CommandBytes), _keys);
        }
    }

    private async Task WriteDuplicatesAndSnapshotAsync()
    {
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("test", new Projection(), ForADay);
        for (ulong i = 0; i < 20; i++)
        {
            _ = await Projection.CommitAsync(group, RecordingMachine.Command(i / 2, 1000), i / 2);
        }

        Assert.True((await group.SnapshotAsync()).IsTaken);
    }

    private async Task<Projection> RebuildAsync()
    {
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("test", new Projection(), ForADay);
        Projection projection = await new Projection().CatchUpAsync(group);
        Assert.Equal(10, projection.Lines.Length);
        return projection;
    }
}
