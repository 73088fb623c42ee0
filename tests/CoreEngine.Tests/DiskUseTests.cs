using System;
using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Recovery;
using CoreEngine.Shards;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

// Goal: disk use follows live state, and a lack of space or descriptors never stops a replica. Method: real engines
// write many times their live state beside groups that pin the log, on small volumes; everything is read back.
public sealed class DiskUseTests : IDisposable
{
    private const int MiB = 1024 * 1024;
    private const int CommandBytes = 128 * 1024;

    private static readonly GroupOptions Busy = new() { Snapshots = new() { LogBytes = 2 * MiB, KeptLogBytes = 0 } };
    private static readonly GroupOptions NoSnapshots = new() { Snapshots = new() { LogBytes = 0 } };

    private readonly ScratchDirectory _scratch = new();
    private readonly ConcurrentQueue<string> _log = new();
    private readonly Dictionary<(uint Group, ulong Index), ulong> _acknowledged = [];

    private string Data => _scratch.Sub("data");

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Quiet_closed_faulted_and_snapshotless_groups_release_the_log_and_keep_their_entries()
    {
        HostProcess.Format(Data);
        await using (Engine engine = await OpenAsync())
        {
            await WriteAsync(await OpenAsync(engine, new() { Group = 2 }), 6);
            Group withSnapshot = await OpenAsync(engine, new() { Group = 3 });
            await WriteAsync(withSnapshot, 5, 100);
            Assert.True((await withSnapshot.SnapshotAsync()).IsTaken);
            await WriteAsync(withSnapshot, 5, 100);
        }

        await using (Engine engine = await OpenAsync())
        {
            Group quiet = await OpenAsync(engine, new() { Group = 4 });
            await WriteAsync(quiet, 5, 100);
            var failing = new RecordingMachine { Before = static index => Assert.True(index < 4) };
            Group faulted = await engine.OpenGroupAsync("g5", failing, new() { Group = 5 });
            await WriteAsync(faulted, 2, 100);
            _ = await faulted.ProposeAsync(RecordingMachine.Command(0));
            await UntilAsync(() => faulted.Fault is not null);
            Group snapshotless = await OpenAsync(engine, NoSnapshots with { Group = 6 });
            Group busy = await OpenAsync(engine, Busy);
            for (int round = 0; round < 24; round++)
            {
                await WriteAsync(snapshotless, 1, 100);
                await WriteAsync(busy, 8);
            }

            // Four segments of slack, twice the live state (below 1 MiB), the oldest and the newest segment.
            await UntilAsync(() => engine.Host.Loop.Shard.Log.HeldBytes <= 8 * MiB);
            await UntilAsync(() => quiet.Runtime.Snapshots.Taken > 0);
            Assert.Equal(0UL, snapshotless.Frontiers.Trimmed);
            await VerifyAsync(await OpenAsync(engine, new() { Group = 2 }));
            await VerifyAsync(await OpenAsync(engine, new() { Group = 3 }));
        }

        await VerifyAllAsync();
    }

    [Fact]
    public async Task Groups_whose_snapshots_fail_are_not_copied_endlessly()
    {
        HostProcess.Format(Data);
        await using Engine engine = await OpenAsync();
        Group[] groups = await Task.WhenAll(Enumerable.Range(1, 6).Select(number =>
            engine.OpenGroupAsync($"g{number}", new FailingSnapshots(), new() { Group = (uint)number }).AsTask()));
        for (int i = 0; i < 16 * MiB / CommandBytes; i++)
        {
            await WriteAsync(groups[i % groups.Length], 1);
        }

        Assert.InRange(engine.Host.Loop.Shard.Log.Relocation.BytesCopied, 0, 8 * MiB);
    }

    [SimulatedFact]
    public async Task A_member_that_is_down_pins_nothing_and_catches_up()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, group: Busy);
        GroupOptions[] quiet = [new() { Group = 2 }, NoSnapshots with { Group = 3 }];
        Group[] groups = await Task.WhenAll(
            from replica in Enumerable.Range(1, 3)
            from options in quiet
            select OpenAsync(cluster.Engine((uint)replica), options));
        _ = await cluster.LeaderAsync();
        await UntilAsync(() => groups.All(static group => group.Frontiers.Applied > 0));
        await cluster.StopAsync(3);
        await WriteAsync(groups[0], 5, 100);
        await WriteAsync(groups[1], 5, 100);
        await WriteAsync(cluster.Group(1), 80);
        await UntilAsync(() => cluster.Engine(1).Host.Loop.Shard.Log.SegmentsDropped > 2);
        await UntilAsync(() => cluster.Engine(2).Host.Loop.Shard.Log.SegmentsDropped > 2);

        await cluster.StartAsync(3);
        await VerifyAsync(await OpenAsync(cluster.Engine(3), quiet[0]));
        await VerifyAsync(await OpenAsync(cluster.Engine(3), quiet[1]));
    }

    [NeedsFact(Need.Mount)]
    public async Task A_replica_starts_with_no_free_byte_says_so_and_frees_space()
    {
        using var volume = new MountedVolume(Data, "tmpfs", "size=16m");
        await FillLogAsync();
        volume.Fill();
        await ExpectRecoveryAsync();
    }

    [NeedsFact(Need.Mount)]
    [Trait("Category", "Slow")]
    public async Task A_full_replica_recovers_after_its_snapshots_have_backed_off()
    {
        using var volume = new MountedVolume(Data, "tmpfs", "size=16m");
        await FillLogAsync();
        volume.Fill();
        await using Engine engine = await OpenAsync();
        var machine = new RecordingMachine { FailsCapture = true };
        Group group = await engine.OpenGroupAsync("g1", machine, new());
        for (int attempt = 0; attempt < 10; attempt++)
        {
            // The reclaimer, which also asks for snapshots, backs off with time.
            await Ambient.Delay(500);
            Assert.Equal(RefusalCode.SnapshotFailed, (await group.SnapshotAsync()).Refusal.Code);
        }

        machine.FailsCapture = false;

        await UntilAsync(() => group.Runtime.Snapshots.Taken > 0);
        await WriteAsync(group, 32);
        await VerifyAsync(group);
    }

    [NeedsFact(Need.Mount)]
    public async Task A_log_without_any_space_continues_in_a_short_segment()
    {
        using var volume = new MountedVolume(Data, "tmpfs", "size=16m");
        await FillLogAsync();

        // Markers without effect use up the rest of the log.
        using (ShardStorage storage = ShardStorage.Open(HostProcess.Options(Data), 0, ShardBuilder.Recoveries))
        {
            byte[] record = new byte[RecordHeader.Bytes];
            RecordHeader.Seal(record, 0, RecordType.Trim, 0, 1, 0, 0);
            volume.Fill();
            var events = new IoEvent[1];
            SegmentedLog log = storage.Log;
            while (log.BytesLeft > 0 || log.InFlight > 0)
            {
                _ = log.StagedBytes > 0 || log.TryAppend(record);
                _ = log.TrySubmit();
                _ = storage.Ring.SubmitAndReap(events, 1_000_000) > 0 && log.OnEvent(events[0]);
            }
        }

        volume.Fill(except: 3 * MiB / 2);
        await ExpectRecoveryAsync();
    }

    [NeedsFact(Need.Mount)]
    public async Task Volatile_file_systems_work_and_are_labelled_os()
    {
        await ExpectOsLabelAsync("tmpfs");
        await ExpectOsLabelAsync("ramfs");
    }

    [NeedsFact(Need.Mount)]
    public void An_overlay_gets_fdatasync_and_a_volatile_one_is_recognized()
    {
        using var layers = new MountedVolume(_scratch.Sub("layers"), "tmpfs", "size=1m");
        string Layer(string name) => $"{name}dir={Directory.CreateDirectory(Path.Combine(layers.Path, name)).FullName}";
        string options = $"{Layer("lower")},{Layer("upper")},{Layer("work")}";
        using (new MountedVolume(Data, "overlay", options))
        {
            Assert.Equal("tmpfs", DataVolume.Prepare(Data).VolatileKind);
            WriteWithFdatasync(PortableIoRing.Open(Data));
            WriteWithFdatasync(DiskRings.OpenBest(Data, out _));
        }

        using var overlay = new MountedVolume(Data, "overlay", options + ",volatile");
        Assert.Equal("a volatile overlayfs", DataVolume.Prepare(Data).VolatileKind);
    }

    [NeedsFact(Need.Strace)]
    public async Task Format_syncs_the_parents_of_a_new_directory()
    {
        string trace = _scratch.Sub("trace");
        string[] format = HostProcess.Command("format", Path.Combine(Data, "r1"));
        _ = await ChildProcess.RunAsync(
            ["strace", "-fy", "--seccomp-bpf", "-e", "trace=fsync", "-o", trace, .. format], timeout: Cluster.Patience);
        string calls = await File.ReadAllTextAsync(trace);
        Assert.Contains("/data>", calls, StringComparison.Ordinal);
        Assert.Contains($"{Path.GetFileName(_scratch.Path)}>", calls, StringComparison.Ordinal);
    }

    [NeedsFact(Need.Mount)]
    public async Task A_snapshot_that_does_not_fit_leaves_no_file_and_is_given_a_spare_segment()
    {
        using var volume = new MountedVolume(Data, "tmpfs", "size=8m");
        HostProcess.Format(Data);
        await using Engine engine = await OpenAsync();
        Group group = await OpenAsync(engine, NoSnapshots);
        await WriteAsync(group, 1);
        await UntilAsync(() => engine.Host.Loop.Shard.Log.SpareSegmentCount == 2);
        volume.Fill(except: LogFormat.PageBytes);

        Assert.Equal(RefusalCode.SnapshotFailed, (await group.SnapshotAsync()).Refusal.Code);
        Assert.Contains("free space", Assert.Single(group.Problems), StringComparison.Ordinal);
        await UntilAsync(() => Directory.GetFiles(Data, "snap-*").Length == 0);
        await UntilAsync(() => group.Problems.Count == 0);
        Assert.NotEmpty(Directory.GetFiles(Data, "snap-*"));
    }

    [NeedsFact(Need.Mount)]
    public async Task The_log_leaves_space_for_a_snapshot_of_many_segments()
    {
        using var volume = new MountedVolume(Data, "tmpfs", "size=56m");
        Engine.Format(Data, Cluster.Id, 1, 2 * MiB);
        await using Engine engine = await OpenAsync();
        var machine = new ViewMachine(static writer => writer.Write(RandomNumberGenerator.GetBytes(16 * MiB)));
        Group group = await engine.OpenGroupAsync("large", machine, new());
        await WriteAsync(group, 1);
        Assert.True((await group.SnapshotAsync()).IsTaken);

        await WriteAsync(group, 64 * MiB / CommandBytes);
        await UntilLoggedAsync("has space again");
    }

    [Theory]
    [InlineData(Errno.ProcessFileLimit)]
    [InlineData(Errno.SystemFileLimit)]
    public async Task A_descriptor_shortage_only_delays_segments_and_snapshots(int errno)
    {
        HostProcess.Format(Data);
        FaultingRing? ring = null;
        var taps = new EngineTaps(static core => core, static transport => transport)
        {
            Ring = (_, inner) => ring = new FaultingRing(inner),
        };
        await using Engine engine = await OpenAsync(taps);
        Group group = await OpenAsync(engine, Busy);
        engine.Host.Loop.Post(() => ring!.Fail(IoKind.Open, 0, errno));
        await WriteAsync(group, 12);
        engine.Host.Loop.Post(() => ring!.Fail(IoKind.Open, 0, errno));
        Assert.True((await group.SnapshotAsync()).IsTaken);
        await WriteAsync(group, 16);
        await UntilLoggedAsync("retrying until a file descriptor is free");
        Assert.Null(engine.Fault);
    }

    [Fact]
    public void An_overwrite_on_a_full_copy_on_write_volume_waits_for_space()
    {
        using var page = new AlignedSlab(LogFormat.PageBytes);
        var faulting = new FaultingRing(PortableIoRing.Open(Directory.CreateDirectory(Data).FullName));
        using var ring = new RetryingRing(faulting, null) { IsEnabled = true };
        var io = new BlockingIo(ring);
        int file = io.Run(new IoOp(IoKind.Open, IoFlags.Create, 0, 0, 0, 0, "file"));
        var write = new IoOp(IoKind.Write, IoFlags.Durable, file, 0, page.Address, page.Length);

        faulting.Fail(IoKind.Write, 0, Errno.NoSpace);
        Assert.Equal(page.Length, io.Run(write));
        Assert.False(ring.IsWaitingForSpace);
        faulting.Fail(IoKind.Write, 0, Errno.Io);
        Assert.Equal(-Errno.Io, io.Run(write));
        faulting.Fail(IoKind.Sync, 0, Errno.NoSpace);
        Assert.Equal(-Errno.NoSpace, io.Run(new IoOp(IoKind.Sync, IoFlags.None, file, 0, 0, 0)));
    }

    private static void WriteWithFdatasync(IIoRing opened)
    {
        using var page = new AlignedSlab(LogFormat.PageBytes);
        using IIoRing ring = opened;
        var io = new BlockingIo(ring);
        Assert.Contains("+ fdatasync", ring.Description, StringComparison.Ordinal);
        Assert.Equal(page.Length, WriteTo("file"));

        // This device accepts any write, and refuses fdatasync.
        Assert.Equal(-Errno.Invalid, WriteTo("/dev/null"));

        int WriteTo(string path)
        {
            int file = io.Run(new IoOp(IoKind.Open, IoFlags.Create, 0, 0, 0, 0, path));
            return io.Run(new IoOp(IoKind.Write, IoFlags.Durable, file, 0, page.Address, page.Length));
        }
    }

    private static Task<Group> OpenAsync(Engine engine, GroupOptions options) =>
        engine.OpenGroupAsync($"g{options.Group}", new RecordingMachine(), options).AsTask();

    private Task UntilLoggedAsync(string text) =>
        UntilAsync(() => _log.Any(line => line.Contains(text, StringComparison.Ordinal)));

    private ValueTask<Engine> OpenAsync(EngineTaps? taps = null) =>
        Engine.OpenAsync(HostProcess.Options(Data) with { Log = _log.Enqueue, Taps = taps });

    /// <summary>Fills the volume with a log that nothing may trim, after a few entries of a second group.</summary>
    private async Task FillLogAsync()
    {
        Engine.Format(Data, Cluster.Id, 1, 2 * MiB);
        await using Engine engine = await OpenAsync();
        await WriteAsync(await OpenAsync(engine, NoSnapshots with { Group = 2 }), 5, 100);
        Group group = await OpenAsync(engine, NoSnapshots);
        await WriteAsync(group, 1);
        SegmentedLog log = engine.Host.Loop.Shard.Log;
        while (await TryWriteAsync(group, CommandBytes))
        {
            Assert.InRange(_acknowledged.Count, 1, 200);

            // A writer that outruns the preparation of spares takes the last one before the disk is known to be full.
            await UntilAsync(() => log.SpareSegmentCount == 2 || log.IsOutOfSpace);
        }

        Assert.Equal(1, log.SpareSegmentCount);
    }

    private async Task ExpectOsLabelAsync(string type)
    {
        using var volume = new MountedVolume(Data, type, "size=16m");
        _acknowledged.Clear();
        HostProcess.Format(Data);
        await using Engine engine = await OpenAsync();
        Group group = await OpenAsync(engine, Busy);
        await WriteAsync(group, 1);
        Receipt receipt = await group.ProposeAsync(RecordingMachine.Command(1));
        Assert.Equal((MediumClass.Os, "quorum/os"), (receipt.Medium, group.Durability));
        Assert.Equal(Contract.Raft.Fingerprint(), receipt.Certificate.Contract);
        await UntilLoggedAsync($"is on {type}");
    }

    private async Task ExpectRecoveryAsync()
    {
        _log.Clear();
        await using (Engine engine = await OpenAsync())
        {
            await UntilLoggedAsync("is full, so this replica refuses writes");
            await WriteAsync(await OpenAsync(engine, Busy), 100);
            await UntilLoggedAsync("has space again");
        }

        await VerifyAllAsync();
    }

    private async Task WriteAsync(Group group, int count, int bytes = CommandBytes)
    {
        for (int i = 0; i < count; i++)
        {
            var watch = Stopwatch.StartNew();
            while (!await TryWriteAsync(group, bytes))
            {
                Assert.True(watch.Elapsed < Cluster.Patience, string.Join('\n', _log.TakeLast(10)));
                await Ambient.Delay(10);
            }
        }
    }

    private async Task<bool> TryWriteAsync(Group group, int bytes)
    {
        ulong value = (ulong)_acknowledged.Count;
        Receipt receipt = await group.ProposeAsync(RecordingMachine.Command(value, bytes));
        if (receipt.Outcome == Outcome.Committed)
        {
            _acknowledged.Add((group.Number, receipt.Coordinate.Index), value);
        }

        return receipt.Outcome == Outcome.Committed;
    }

    private async Task VerifyAllAsync()
    {
        Assert.True(LogVerifier.Verify(Data).IsIntact);
        await using Engine engine = await OpenAsync();
        foreach (uint number in _acknowledged.Keys.Select(static key => key.Group).Distinct())
        {
            await VerifyAsync(await OpenAsync(engine, new() { Group = number }));
        }
    }

    private async Task VerifyAsync(Group group)
    {
        var expected = _acknowledged.Where(write => write.Key.Group == group.Number).ToList();
        await group.WaitAsync(Frontier.Applied, expected.Max(static write => write.Key.Index))
            .Within(Cluster.Patience);
        Dictionary<ulong, ulong> heads = [];
        for (var watch = Stopwatch.StartNew(); heads.Count == 0 && watch.Elapsed < Cluster.Patience;)
        {
            var read = await group.QueryAsync(static (RecordingMachine m, int _) => m.Heads.ToDictionary(), 0);
            heads = read.IsGranted ? read.Value : [];
        }

        Assert.All(expected, write => Assert.Equal(write.Value, heads[write.Key.Index]));
    }

    private sealed class FailingSnapshots : StatelessMachine
    {
        public override ISnapshot Capture() => throw new IOException("the application's store is unavailable");
    }
}
