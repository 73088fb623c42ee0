// Goal: scheduled backups keep their pace across restarts and failures, delete only their own, and report their age.
// Method: one host with a clock that the test moves.
using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;
using Upload = System.Func<
    System.Func<System.IO.Stream, System.Threading.Tasks.Task<CoreEngine.BackupSummary>>,
    System.Threading.CancellationToken,
    System.Threading.Tasks.Task>;

namespace CoreEngine.Hosting.Tests.Admin;

// A meter listener sees every host of the process, so no other test may have scheduled backups meanwhile.
[CollectionDefinition(nameof(ScheduledBackupTests), DisableParallelization = true)]
[Collection(nameof(ScheduledBackupTests))]
public sealed class ScheduledBackupTests
{
    private readonly ManualClock _clock = new();

    [Fact]
    public async Task Files_follow_the_schedule_across_a_restart_and_only_their_owner_deletes_them()
    {
        await using HostCluster cluster = Create(null, "Directory=backups", "Keep=2");
        string folder = Directory.CreateDirectory(Path.Combine(cluster.Root, "backups")).FullName;
        await cluster.StartAsync(1);
        await _clock.UntilWaitingAsync(3600);
        string first = Assert.Single(Directory.GetFiles(folder));
        string suffix = Path.GetFileName(first)[16..];
        string[] foreign = ["20000101T000000Z-r1-0000000000000001.backup", $"copy{suffix}", "notes.tmp"];
        Array.ForEach([.. foreign, $"20000101T000000Z{suffix}.tmp"], name => File.Copy(first, $"{folder}/{name}"));

        await cluster.StopAsync(1);
        _clock.Advance(1000);
        await cluster.StartAsync(1);
        await _clock.UntilWaitingAsync(2600);
        Assert.Equal(1000, Age());
        await UntilAsync(async () => (await cluster.Group<Tally>().Group.ReadAsync(Read.Linearizable)).IsGranted);
        foreach (int seconds in (int[])[2600, 3600])
        {
            _clock.Advance(seconds);
            await _clock.UntilWaitingAsync(3600);
        }

        string[] own = [$"20300101T010000Z{suffix}", $"20300101T020000Z{suffix}"];
        Assert.Equal(foreign.Concat(own).Order(), Directory.GetFiles(folder).Select(Path.GetFileName).Order());

        // A copy under another name, from the newest file.
        await cluster.StopAsync(1);
        Directory.Delete(cluster.DirectoryOf(1), recursive: true);
        cluster.Settings["RestoreFrom"] = $"backups/{own[1]}";
        (cluster.Settings["RestoreFromCluster"], cluster.Settings["Cluster"]) = (cluster.Settings["Cluster"], "copy");
        cluster.Settings["Backups:Keep"] = "1";
        await cluster.StartAsync(1);
        await _clock.UntilWaitingAsync(3600);
        Assert.Equal(6, Directory.GetFiles(folder).Length);
    }

    [SimulatedFact]
    public async Task A_clock_that_was_set_back_neither_delays_nor_deletes_the_next_backup()
    {
        await using HostCluster cluster = Create(null, "Directory=backups", "Keep=1");
        await cluster.StartAsync(1);
        await _clock.UntilWaitingAsync(3600);
        await cluster.StopAsync(1);
        _clock.Advance(-86_400);
        await cluster.StartAsync(1);
        await _clock.UntilWaitingAsync(3600);
        Assert.Matches("20291231T", Assert.Single(Directory.GetFiles(Path.Combine(cluster.Root, "backups"))));
    }

    [SimulatedFact]
    public async Task Damaged_and_future_files_neither_count_as_good_nor_displace_good_ones()
    {
        await using HostCluster cluster = Create(null, "Directory=backups", "Keep=2");
        await cluster.StartAsync(1);
        await _clock.UntilWaitingAsync(3600);
        await cluster.StopAsync(1);
        string folder = Path.Combine(cluster.Root, "backups");
        string good = Assert.Single(Directory.GetFiles(folder));
        byte[] bytes = await File.ReadAllBytesAsync(good);
        await File.WriteAllBytesAsync(Named("20300101T000500Z"), bytes[..^1]);
        await File.WriteAllBytesAsync(Named("20300101T001000Z"), []);
        await File.WriteAllBytesAsync(Named("20320101T000000Z"), bytes);

        _clock.Advance(1000);
        await cluster.StartAsync(1);
        await _clock.UntilWaitingAsync(2600);
        Assert.Equal(1000, Age());
        await UntilAsync(async () => (await cluster.Group<Tally>().Group.ReadAsync(Read.Linearizable)).IsGranted);
        _clock.Advance(2600);
        await _clock.UntilWaitingAsync(3600);
        Assert.Equal([good, Named("20300101T010000Z")], Directory.GetFiles(folder).Order());

        // Without an intact file, a backup is taken at once.
        await cluster.StopAsync(1);
        Array.ForEach(Directory.GetFiles(folder), static file => File.WriteAllBytes(file, []));
        _clock.Advance(60);
        await cluster.StartAsync(1);
        await _clock.UntilWaitingAsync(3600);
        Assert.True(File.Exists(Named("20300101T010100Z")));

        string Named(string time) => Path.Combine(folder, time + Path.GetFileName(good)[16..]);
    }

    [SimulatedFact]
    public async Task Failed_uploads_are_retried_with_backoff_and_degrade_health_until_one_is_committed()
    {
        int calls = 0;
        BackupSummary? committed = null;
        await using HostCluster cluster = Create(UploadAsync, "Interval=30s");
        await cluster.StartAsync(1);
        foreach (int seconds in (int[])[5, 10, 20, 30])
        {
            await _clock.UntilWaitingAsync(seconds);
            Assert.Equal(HealthStatus.Healthy, (await CheckAsync(cluster)).Status);
            _clock.Advance(seconds);
        }

        await _clock.UntilWaitingAsync(30);
        HealthReportEntry overdue = await CheckAsync(cluster);
        Assert.Equal((HealthStatus.Degraded, 65), (overdue.Status, Age()));
        Assert.EndsWith(@"the bucket\nis full", overdue.Description, StringComparison.Ordinal);
        _clock.Advance(30);
        await _clock.UntilWaitingAsync(30);
        Assert.Equal((HealthStatus.Healthy, 0), ((await CheckAsync(cluster)).Status, Age()));
        Assert.Equal("tally", Assert.Single(committed!.Items).Name);

        async Task UploadAsync(Func<Stream, Task<BackupSummary>> write, CancellationToken stop)
        {
            // The first two return without having written anything.
            if (++calls > 2)
            {
                using var stream = new MemoryStream();
                await write(stream);
                stream.Position = 0;
                committed = calls > 5
                    ? await Engine.VerifyBackupAsync(stream, stop)
                    : throw new TimeoutException("the bucket\nis full");
            }
        }
    }

    /// <summary>A host that restarts daily would never find such a backup overdue.</summary>
    [SimulatedFact]
    public async Task Failures_for_five_minutes_degrade_health_long_before_a_backup_is_overdue()
    {
        bool fails = true;
        await using HostCluster cluster = Create(
            (write, _) => fails ? throw new IOException("no bucket") : write(Stream.Null), "Interval=1d");
        await cluster.StartAsync(1);
        foreach (int seconds in (int[])[5, 10, 20, 40, 80, 160])
        {
            await _clock.UntilWaitingAsync(seconds);
            Assert.Equal(HealthStatus.Healthy, (await CheckAsync(cluster)).Status);
            _clock.Advance(seconds);
        }

        await _clock.UntilWaitingAsync(320);
        HealthReportEntry failing = await CheckAsync(cluster);
        Assert.Equal(HealthStatus.Degraded, failing.Status);
        Assert.EndsWith("no bucket", failing.Description, StringComparison.Ordinal);
        fails = false;
        _clock.Advance(320);
        await _clock.UntilWaitingAsync(86_400);
        Assert.Equal(HealthStatus.Healthy, (await CheckAsync(cluster)).Status);
    }

    /// <summary>The destination ignores its token. The first backup hangs, long before one is overdue.</summary>
    [SimulatedTheory]
    [InlineData("open")]
    [InlineData("write")]
    [InlineData("commit")]
    public async Task A_hanging_destination_is_logged_degrades_health_and_does_not_hold_up_a_stop(string step)
    {
        using var log = new WarningLog();
        var never = new TaskCompletionSource();
        await using HostCluster cluster = CreateLogged(log, UploadAsync, "Interval=2m");
        await cluster.StartAsync(1);
        await UntilAsync(
            async () => (await CheckAsync(cluster)).Status == HealthStatus.Degraded, timeout: TimeSpan.FromMinutes(3));
        Assert.Contains("destination", (await CheckAsync(cluster)).Description, StringComparison.Ordinal);
        Assert.Contains("BackupHangs", log.Events);
        await cluster.StopAsync(1).Within(TimeSpan.FromSeconds(10));

        async Task UploadAsync(Func<Stream, Task<BackupSummary>> write, CancellationToken stop)
        {
            await Step("open");
            await using var stream = new GatedStream(Step("write"));
            await write(stream);
            await Step("commit");
        }

        Task Step(string name) => name == step ? never.Task : Task.CompletedTask;
    }

    [SimulatedFact]
    public async Task A_write_that_hangs_is_given_up_and_the_next_backup_restores_health()
    {
        using var log = new WarningLog();
        Task gate = new TaskCompletionSource().Task;
        await using HostCluster cluster = CreateLogged(log, (write, _) => write(new GatedStream(gate)), "Interval=1h");
        await cluster.StartAsync(1);
        await UntilAsync(() => log.Events.Contains("BackupHangs"));
        gate = Task.CompletedTask;
        await Ambient.Delay(TimeSpan.FromMinutes(10));
        Assert.Equal(HealthStatus.Degraded, (await CheckAsync(cluster)).Status);
        await _clock.UntilWaitingAsync(5);
        _clock.Advance(5);
        await _clock.UntilWaitingAsync(3600);
        Assert.Equal(HealthStatus.Healthy, (await CheckAsync(cluster)).Status);
    }

    [SimulatedTheory]
    [InlineData("Directory is required", "Interval=1h")]
    [InlineData("Keep must be 1 or more", "Directory=b", "Keep=0")]
    [InlineData("Interval must be from 1s to 30d", "Directory=b", "Interval=0")]
    [InlineData("Interval must be from 1s to 30d", "Directory=b", "Interval=60d")]
    [InlineData("Kep is not known", "Directory=b", "Kep=3")]
    public async Task A_wrong_schedule_stops_the_start(string error, params string[] settings)
    {
        await using HostCluster cluster = Create(null, settings);
        Exception thrown = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => cluster.StartAsync(1));
        Assert.Contains($"CoreEngine:Backups:{error}", thrown.Message, StringComparison.Ordinal);
    }

    private static async Task<HealthReportEntry> CheckAsync(HostCluster cluster) =>
        (await cluster[1].GetRequiredService<HealthCheckService>()
            .CheckHealthAsync(static check => check.Name == "coreengine-backup")).Entries.Values.Single();

    private static double Age()
    {
        List<double> ages = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Name == "coreengine.backup.age")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => ages.Add(value));
        listener.Start();
        listener.RecordObservableInstruments();
        return Assert.Single(ages);
    }

    private HostCluster Create(Upload? upload, params string[] settings) =>
        CreateLogged(NullLoggerProvider.Instance, upload, settings);

    private HostCluster CreateLogged(ILoggerProvider log, Upload? upload, params string[] settings)
    {
        var cluster = new HostCluster(1, engine =>
            (upload is null ? engine : engine.ScheduleBackups(schedule => schedule with { Upload = upload }))
            .AddGroup<Tally>("tally").Services.AddSingleton<TimeProvider>(_clock).AddSingleton(log));
        foreach (string[] setting in settings.Select(static setting => setting.Split('=')))
        {
            cluster.Settings[$"Backups:{setting[0]}"] = setting[1];
        }

        return cluster;
    }

    private sealed class GatedStream(Task gate) : MemoryStream
    {
        public override ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) => new(gate);
    }

    private sealed class ManualClock : TimeProvider
    {
        private readonly List<Alarm> _alarms = [];
        private long _ticks = new DateTime(2030, 1, 1).Ticks;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Volatile.Read(ref _ticks);

        public override DateTimeOffset GetUtcNow() => new(GetTimestamp(), TimeSpan.Zero);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var alarm = new Alarm(GetTimestamp() + dueTime.Ticks, () => callback(state));
            lock (_alarms)
            {
                _alarms.Add(alarm);
            }

            return alarm;
        }

        internal void Advance(int seconds)
        {
            long now = Interlocked.Add(ref _ticks, seconds * TimeSpan.TicksPerSecond);
            foreach (Alarm alarm in Pending().Where(alarm => alarm.Due <= now))
            {
                alarm.Dispose();
                alarm.Ring();
            }
        }

        internal Task UntilWaitingAsync(int seconds) => UntilAsync(
            () => Pending() is [var alarm] && alarm.Due == GetTimestamp() + (seconds * TimeSpan.TicksPerSecond));

        private Alarm[] Pending()
        {
            lock (_alarms)
            {
                return [.. _alarms.Where(static alarm => !alarm.IsDisposed)];
            }
        }
    }

    private sealed record Alarm(long Due, Action Ring) : ITimer
    {
        internal bool IsDisposed { get; private set; }

        public bool Change(TimeSpan dueTime, TimeSpan period) => throw new NotSupportedException();

        public void Dispose() => IsDisposed = true;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
