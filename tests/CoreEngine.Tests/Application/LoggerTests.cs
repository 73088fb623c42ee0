using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Tests.Support;
using Microsoft.Extensions.Logging;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Checks the levels, event IDs and properties that an ILogger receives.</summary>
public sealed class LoggerTests
{
    [SimulatedFact]
    public async Task A_fault_is_an_error_with_its_group_and_exception_even_if_the_other_sink_throws()
    {
        using var logger = new RecordingLogger();
        await using var replica = new ScriptedReplica();
        replica.Configure = o => o with { LoggerFactory = logger, Log = _ => throw new InvalidOperationException() };
        var cause = new FormatException("bad {order}\nforged line");
        await replica.StartAsync(new() { Hook = name => _ = name == "Apply" ? throw cause : 0 });
        _ = await replica.Group.ProposeAsync([1]);

        Entry entry = await logger.WaitAsync("GroupFaulted");
        Assert.Equal((LogLevel.Error, 3000), (entry.Level, entry.Id.Id));
        Assert.Same(cause, entry.Error);
        Assert.Contains(@"bad {order}\nforged line", entry.Message, StringComparison.Ordinal);
        Assert.Equal([new("Replica", 1u), new("Group", "scripted")], entry.State);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_normal_run_logs_no_error_and_a_lost_peer_is_a_warning()
    {
        using var logger = new RecordingLogger();
        await using Cluster cluster = await Cluster.OpenAsync(
            2, options => options with { LoggerFactory = logger, PeerWarningAfter = TimeSpan.FromSeconds(1) });
        _ = await cluster.LeaderAsync();
        await cluster.StopAsync(2);

        Assert.Equal(LogLevel.Information, (await logger.WaitAsync("RoleChanged")).Level);
        Assert.Equal(LogLevel.Information, (await logger.WaitAsync("GroupClosed")).Level);
        Assert.Equal(LogLevel.Warning, (await logger.WaitAsync("PeerDisconnected")).Level);
        Assert.DoesNotContain(logger.Entries, static entry => entry.Level >= LogLevel.Error || entry.Id.Id == 0);
    }

    private sealed record Entry(
        LogLevel Level, EventId Id, string Message, Exception? Error, IEnumerable<KeyValuePair<string, object?>> State);

    private sealed class RecordingLogger : ILoggerFactory, ILogger
    {
        internal ConcurrentQueue<Entry> Entries { get; } = [];

        internal async Task<Entry> WaitAsync(string name)
        {
            await UntilAsync(() => Entries.Any(entry => entry.Id.Name == name));
            return Entries.First(entry => entry.Id.Name == name);
        }

        public ILogger CreateLogger(string categoryName)
        {
            Assert.Equal("CoreEngine", categoryName);
            return this;
        }

        public void Log<T>(
            LogLevel logLevel, EventId eventId, T state, Exception? exception, Func<T, Exception?, string> formatter)
        {
            var properties = (IEnumerable<KeyValuePair<string, object?>>)state!;
            Entries.Enqueue(new Entry(logLevel, eventId, formatter(state, exception), exception, properties));
        }

        public bool IsEnabled(LogLevel logLevel) => true;

        public IDisposable? BeginScope<T>(T state)
            where T : notnull => null;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose() => Entries.Clear();
    }
}
