// Goal: a class of 0.6.0 with collections gets its data as tables, and never replays a command on them.
// Method: the raffle of that release opens with tables, from its backup and from a directory with commands after its
// snapshot. The rows must be those that the release printed.
using System;
using System.Collections.Generic;
using System.Formats.Tar;
using System.IO;
using System.IO.Compression;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using CoreEngine.ReleasedData.Tests.Samples;
using Xunit;

namespace CoreEngine.ReleasedData.Tests;

public sealed partial class TableMoveTests : IDisposable
{
    private static readonly string Archive = Path.Combine(AppContext.BaseDirectory, "78b49cf7-classes");

    private readonly string _root = Directory.CreateTempSubdirectory("coreengine-tables-").FullName;

    public TableMoveTests()
    {
        using var tar = new GZipStream(File.OpenRead($"{Archive}.tar.gz"), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(tar, _root, overwriteFiles: true);
    }

    private EngineOptions Options => new()
    {
        Replica = 1,
        Directory = Path.Combine(_root, "replica-1"),
        Listen = new IPEndPoint(IPAddress.Loopback, 0),
        SegmentBytes = 1 << 20,
    };

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task A_backup_opens_with_tables()
    {
        await RestoreAsync();
        await AssertWholeAsync();
    }

    [Fact]
    public async Task An_outbox_keeps_its_effects_beside_the_tables()
    {
        await RestoreAsync();
        for (int start = 1; start <= 2; start++)
        {
            await using Engine engine = await Engine.OpenAsync(Options);
            IGroup<TabledMailer> mailer =
                (await engine.OpenGroupAsync("mailer", new TabledMailer(), new() { Group = 3 })).As<TabledMailer>();
            await SampleCluster.ReadyAsync(mailer.Group);
            Assert.Equal((start, "0/45 0/1440 1/45 1/1440"), (await mailer.CountAsync()).Reply);
            List<string> delivered = await ClassSample.DeliverAsync(engine, mailer.Group);
            Assert.Equal("count", delivered[^1]);
            Assert.Equal(start == 1 ? 4 : 1, delivered.Count);
        }
    }

    [Fact]
    public async Task A_log_with_commands_pauses_until_the_deterministic_class_has_run_them()
    {
        await using (Engine engine = await Engine.OpenAsync(Options))
        {
            Group group = await engine.OpenGroupAsync("raffle", new TabledRaffle(), new() { Group = 1 });
            await SampleDirectory.UntilAsync(
                () => Task.FromResult(group.Problems.Any(static it => it.Contains("Deterministic = true"))));
        }

        await using (Engine engine = await Engine.OpenAsync(Options))
        {
            Group group = await engine.OpenGroupAsync("raffle", new Raffle(), new() { Group = 1 });
            await SampleDirectory.UntilAsync(
                async () => await group.As<Raffle>().PendingAsync() is { IsGranted: true, Value: 0 });
            await SampleCluster.SnapshotAsync(group);
        }

        await AssertWholeAsync();
    }

    private async Task RestoreAsync()
    {
        Directory.Delete(Options.Directory, recursive: true);
        await using FileStream backup = File.OpenRead(Path.Combine(_root, "backup"));
        _ = await Engine.RestoreAsync(backup, Options);
    }

    private async Task AssertWholeAsync()
    {
        string[] released = [.. (await File.ReadAllLinesAsync($"{Archive}.txt")).Skip(1).Take(6)];
        for (int start = 1; start <= 2; start++)
        {
            await using Engine engine = await Engine.OpenAsync(Options);
            IGroup<TabledRaffle> raffle =
                (await engine.OpenGroupAsync("raffle", new TabledRaffle(), new() { Group = 1 })).As<TabledRaffle>();
            await SampleCluster.ReadyAsync(raffle.Group);
            Assert.Equal(1.50m * start, (await raffle.CountAsync()).Reply);
            Assert.Equal(released, (await raffle.DescribeAsync()).Value);
            Assert.Equal(6, (await raffle.RemindersAsync()).Value);
        }
    }

    [Replicated]
    internal sealed partial class TabledMailer : ReplicatedOutbox
    {
        private readonly Table<long, (string Name, DateTimeOffset Due)> _reminders = [];
        private int _count;

        [Command]
        public (int Count, string Reminders) Count()
        {
            Emit("mail", "count");
            return (++_count, string.Join(' ', _reminders.Values.Select(static it => it.Name)));
        }
    }

    [Replicated]
    internal sealed partial class TabledRaffle
    {
        private readonly Table<string, Ticket> _tickets = [];
        private readonly Table<string, DateTimeOffset> _reminders = [];
        private readonly Table<string, bool> _reminded = [];
        private readonly Table<long, (byte[] Salt, int[] Order)> _draws = [];
        private decimal _count;

        [Command]
        public decimal Count() => _count += 1.50m;

        [Query]
        public int Reminders() => _reminders.Count + _reminded.Count;

        [Query]
        public string[] Describe() =>
        [
            .. _tickets.Select(static it => $"{it.Key}: {it.Value}"),
            .. _draws.Values.Select(static it => $"draw: {Convert.ToHexString(it.Salt)} {string.Join(' ', it.Order)}"),
        ];
    }
}
