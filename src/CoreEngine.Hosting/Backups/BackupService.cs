using System;
using System.Diagnostics.Metrics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.Hosting.Configuration;
using CoreEngine.IO;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting.Backups;

/// <summary>Takes the scheduled backups, and reports the age of the last good one.</summary>
internal sealed class BackupService(IServiceProvider services, TimeProvider time) : BackgroundService, IHealthCheck
{
    private static readonly TimeSpan RetryMin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryMax = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan TimeoutMin = TimeSpan.FromHours(6);

    /// <summary>For removing an unfinished backup. The engine needs the rest of the host's time to stop.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    /// <summary>A replica that has just started normally lacks a quorum for a while.</summary>
    private static readonly TimeSpan Startup = TimeSpan.FromMinutes(1);

    private readonly long _started = time.GetTimestamp();
    private readonly ILogger _logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(HostingLog.Category);
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private BackupFolder? _folder;
    private string _cause = "none has failed";

    /// <summary>Those of the last good backup, which are not logged again.</summary>
    private string _warnings = "";

    /// <summary>The destination has hung since the last good backup.</summary>
    private volatile bool _hasHung;

    /// <summary>The retries have reached their longest pause. The age alone may never show that, because it begins
    /// again with each start unless the directory has a good backup.</summary>
    private volatile bool _keepsFailing;

    /// <summary>When the last good backup began, relative to the start. Zero if none is known.</summary>
    private long _goodTicks;

    private BackupSchedule? Schedule => services.GetRequiredService<HostSettings>().Backups;

    private TimeSpan Uptime => time.GetElapsedTime(_started);

    private TimeSpan Age => Uptime - TimeSpan.FromTicks(Volatile.Read(ref _goodTicks));

    /// <summary>A destination can ignore the cancellation, or block the thread that delivers it.</summary>
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        _ = await Task.WhenAny(
            Task.Run(() => base.StopAsync(cancellationToken), CancellationToken.None),
            Ambient.Delay(StopTimeout, CancellationToken.None)).ConfigureAwait(false);
        _ = _stopped.TrySetResult();
    }

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken) =>
        Task.FromResult(_hasHung || _keepsFailing || Age > 2 * Schedule?.Interval
            ? HealthCheckResult.Degraded($"No good backup for {Age.TotalSeconds:0} seconds: {_cause}")
            : HealthCheckResult.Healthy());

    /// <summary>The host waits for this task when it stops, so it must not hang with the destination.</summary>
    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        Task.WhenAny(RunAsync(stoppingToken), _stopped.Task).Unwrap();

    private async Task RunAsync(CancellationToken stoppingToken)
    {
        if (Schedule is not { } schedule)
        {
            return;
        }

        Engine engine = services.GetRequiredService<Engine>();
        _folder = schedule.Directory is null ? null : new BackupFolder(engine, schedule.Directory);
        using var meter = new Meter(Engine.MeterName);
        _ = meter.CreateObservableGauge(
            "coreengine.backup.age",
            () => new Measurement<double>(Age.TotalSeconds, [new("replica.id", $"{engine.Replica}")]),
            "s",
            "Time since the last good scheduled backup began, or since the host started if none is known.");

        // An attempt that hangs can outlive the host.
        using CancellationTokenRegistration unpublish = stoppingToken.Register(meter.Dispose);
        TimeSpan wait = await FirstWaitAsync(schedule, stoppingToken).ConfigureAwait(false);
        for (TimeSpan retry = RetryMin; ;)
        {
            await Task.Delay(wait, time, stoppingToken).ConfigureAwait(false);
            (wait, retry) = await TryBackUpAsync(engine, schedule, stoppingToken).ConfigureAwait(false)
                ? (Max(schedule.Interval - Age, schedule.Interval / 10), RetryMin)
                : (Min(retry, schedule.Interval), Min(2 * retry, RetryMax));
            _keepsFailing = retry == RetryMax;
        }
    }

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private static TimeSpan Max(TimeSpan left, TimeSpan right) => left > right ? left : right;

    /// <summary>For work of unknown size at the destination, such as verifying or committing a backup.</summary>
    private static TimeSpan LongWait(BackupSchedule schedule) => Max(schedule.Interval, DestinationWatch.WarningAfter);

    private void ReportHang(TimeSpan waited)
    {
        (_cause, _hasHung) = ($"its destination did not respond for {waited.TotalSeconds:0} seconds", true);
        _logger.BackupHangs((long)waited.TotalSeconds);
    }

    /// <summary>Continues the schedule of earlier runs.</summary>
    private async Task<TimeSpan> FirstWaitAsync(BackupSchedule schedule, CancellationToken stop)
    {
        (TimeSpan uptime, DateTimeOffset now) = (Uptime, time.GetUtcNow());
        using var watch = new DestinationWatch(ReportHang);
        watch.Expect(LongWait(schedule));
        try
        {
            if (_folder is not null && await _folder.FindGoodAsync(now, Warn, stop).ConfigureAwait(false) is { } last)
            {
                Volatile.Write(ref _goodTicks, (uptime - (now - last)).Ticks);
                return Max(schedule.Interval - Age, TimeSpan.Zero);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            Warn(error.Message);
        }

        return TimeSpan.Zero;

        void Warn(string cause) => _logger.BackupFailed(LogLevel.Warning, HostLog.Escape(cause));
    }

    private async Task<bool> TryBackUpAsync(Engine engine, BackupSchedule schedule, CancellationToken stopping)
    {
        using var timeout = new CancellationTokenSource(Max(schedule.Interval, TimeoutMin), time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(stopping, timeout.Token);
        using var watch = new DestinationWatch(ReportHang);
        bool isGood = false;
        try
        {
            // What a replica holds before it has joined or after it has left is not the cluster's state.
            if (engine.Host.Standing.Current is { MayServe: false } standing)
            {
                throw new BackupException($"{standing.Reason}.");
            }

            // A document that is still opening would be left out.
            _cause = "a document is not open yet";
            await Task.WhenAll(services.GetRequiredService<EngineService>().Documents.Select(it => it.Opening))
                .WaitAsync(stop.Token).ConfigureAwait(false);
            _cause = "the current one has not finished";
            (TimeSpan began, DateTimeOffset now) = (Uptime, time.GetUtcNow());
            watch.Expect(DestinationWatch.WarningAfter);
            BackupSummary summary = await (_folder?.WriteAsync(now, WriteAsync, stop.Token)
                ?? UploadAsync(schedule, BackupFolder.NameOf(engine, now), WriteAsync, stop.Token))
                .ConfigureAwait(false);
            Volatile.Write(ref _goodTicks, began.Ticks);
            (isGood, _hasHung) = (true, false);
            Log(summary);
            _folder?.Prune(now, schedule.Keep);
        }
        catch (Exception error)
        {
            // The application's upload may throw anything: the error is logged, and retried.
            stopping.ThrowIfCancellationRequested();
            _cause = HostLog.Escape(isGood ? $"it was saved, but older ones remain: {error.Message}" : error.Message);
            bool isExpected = error is BackupException && Uptime < Startup;
            _logger.BackupFailed(isExpected ? LogLevel.Information : LogLevel.Warning, _cause);
        }

        return isGood;

        Task<BackupSummary> WriteAsync(Stream stream) =>
            watch.BackUpAsync(engine, stream, LongWait(schedule), stop.Token);
    }

    private void Log(BackupSummary summary)
    {
        _logger.BackedUp(summary.Id, summary.Bytes);
        string warnings = HostLog.Escape(string.Join(' ', summary.Warnings));
        if (warnings is not "" && warnings != _warnings)
        {
            _logger.BackupHasWarnings(summary.Id, warnings);
        }

        _warnings = warnings;
    }

    private static async Task<BackupSummary> UploadAsync(
        BackupSchedule schedule, string name, Func<Stream, Task<BackupSummary>> write, CancellationToken stop)
    {
        BackupSummary? summary = null;
        async Task<BackupSummary> WriteAsync(Stream stream) => summary = await write(stream).ConfigureAwait(false);

        await (schedule.UploadAs?.Invoke(name, WriteAsync, stop) ?? schedule.Upload!(WriteAsync, stop))
            .ConfigureAwait(false);
        return summary ?? throw new InvalidOperationException("Upload returned without a complete backup.");
    }
}
