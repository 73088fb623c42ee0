using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Postgres;

/// <summary>A line from a replica: a word and a number.</summary>
internal sealed record Report(int Replica, string Word, long Number);

/// <summary>Three <see cref="Replica"/> processes, and everything that they have reported.</summary>
internal sealed class Replicas(string connectionString, CancellationToken cancellationToken) : IDisposable
{
    internal static readonly int[] All = [1, 2, 3];

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("coreengine-outbox-");
    private readonly string[] _ports = [.. FreePorts.Find(All.Length).Select(static port => $"{port}")];
    private readonly Dictionary<int, ChildProcess> _processes = [];
    private readonly List<Report> _reports = [];

    internal Report[] Reports
    {
        get
        {
            lock (_reports)
            {
                return [.. _reports];
            }
        }
    }

    internal void Start(int id)
    {
        string[] arguments = ["replica", $"{id}", Path.Combine(_directory.FullName, $"{id}"), .. _ports];
        _processes[id] = ChildProcess.Spawn(
            [Environment.ProcessPath!, .. arguments], new() { OnOutput = line => Record(id, line) });

        // A leader that is paused inside a transaction holds the sink's lock until the server ends its session.
        Send(connectionString + ";Options=-c idle_in_transaction_session_timeout=2000", id);
    }

    internal void Send(string order, params IEnumerable<int> replicas)
    {
        foreach (int id in replicas)
        {
            _processes[id].WriteLine(order);
        }
    }

    internal void Kill(int id)
    {
        using ChildProcess process = _processes[id];
        _ = _processes.Remove(id);
        process.Kill();

        // Its last reports are recorded before this returns.
        _ = process.WaitAsync().GetAwaiter().GetResult();
    }

    internal async Task SignalAsync(int id, string signal) =>
        (await ChildProcess.RunAsync(["sh", "-c", $"kill -{signal} {_processes[id].Id}"])).RequireSuccess();

    /// <summary>Waits for a report after the first <paramref name="skip"/>. Returns null when the time is up.</summary>
    internal async Task<Report?> TryWaitAsync(int skip, Func<Report, bool> isWanted, TimeSpan limit)
    {
        for (long started = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(started) < limit;)
        {
            if (Reports.Skip(skip).FirstOrDefault(isWanted) is { } report)
            {
                return report;
            }

            if (_processes.FirstOrDefault(pair => pair.Value.HasExited) is (int id, { } exited))
            {
                throw new InvalidOperationException($"Replica {id} exited by itself with {exited.Process.ExitCode}.");
            }

            await Task.Delay(10, cancellationToken);
        }

        return null;
    }

    /// <param name="repeat">An order that is sent to a replica every second meanwhile.</param>
    internal async Task<Report> WaitAsync(
        string what, int skip, Func<Report, bool> isWanted, (string Order, int Replica)? repeat = null)
    {
        for (long started = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(started) < Limit;)
        {
            if (repeat is var (order, replica))
            {
                Send(order, replica);
            }

            if (await TryWaitAsync(skip, isWanted, TimeSpan.FromSeconds(1)) is { } report)
            {
                return report;
            }
        }

        throw new TimeoutException($"Waited {Limit} for {what}. Last: {string.Join(", ", Reports.TakeLast(8))}");
    }

    public void Dispose()
    {
        Array.ForEach([.. _processes.Keys], Kill);
        _directory.Delete(recursive: true);
    }

    private void Record(int id, string line)
    {
        if (line.Split(' ') is [string word, string number])
        {
            lock (_reports)
            {
                _reports.Add(new(id, word, long.Parse(number, CultureInfo.InvariantCulture)));
            }
        }
    }
}
