using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Acceptance;

/// <summary>The processes and disks of a hosted service.</summary>
internal abstract class ServiceCluster(Scratch scratch) : IDisposable
{
    private const int SignalTerminate = 15;

    private readonly ConcurrentDictionary<uint, ChildProcess> _running = [];

    /// <summary>Those that nobody is ending. A step may check them while another step ends a process.</summary>
    private readonly HashSet<uint> _expected = [];
    private readonly Lock _lock = new();

    internal abstract HttpClient Http { get; }

    /// <summary>The replicas that clients use.</summary>
    internal uint[] InService { get; set; } = [];

    internal string Logs => string.Concat(_running.Select(static p => $"\nreplica {p.Key}:\n{p.Value.Tail()}"));

    protected Scratch Scratch => scratch;

    public virtual void Dispose() => Kill([.. _running.Keys]);

    internal abstract Uri Url(uint replica, string path);

    /// <param name="extra">More settings of the CoreEngine section, as <c>Key=value</c>.</param>
    internal abstract void Start(uint replica, params string[] extra);

    internal void Kill(params uint[] replicas)
    {
        ExpectExit(replicas);
        Array.ForEach(replicas, replica => _running[replica].Kill());
        foreach (uint replica in replicas)
        {
            _running[replica].Dispose();
            _ = _running.TryRemove(replica, out _);
        }
    }

    internal async Task StopAsync(uint replica)
    {
        ExpectExit(replica);
        Signal(replica, SignalTerminate);
        int code = await _running[replica].WaitAsync().WaitAsync(TimeSpan.FromMinutes(1));
        if (code != 0)
        {
            throw new ClusterException($"replica {replica} exited with code {code} after SIGTERM{Logs}");
        }

        Kill(replica);
    }

    internal void Signal(uint replica, int signal)
    {
        if (NativeMethods.Kill(_running[replica].Id, signal) != 0)
        {
            throw new ClusterException($"replica {replica} cannot be sent signal {signal}{Logs}");
        }
    }

    internal long ResidentBytes(uint replica)
    {
        _running[replica].Process.Refresh();
        return _running[replica].Process.WorkingSet64;
    }

    internal void Wipe(uint replica) => Directory.Delete(Disk(replica), recursive: true);

    internal void RequireRunning()
    {
        lock (_lock)
        {
            if (_expected.Where(replica => _running[replica].HasExited).ToArray() is [uint exited, ..])
            {
                throw new ClusterException(
                    $"replica {exited} exited unexpectedly with code {_running[exited].Process.ExitCode}{Logs}");
            }
        }
    }

    /// <param name="through">Ends with <c>env</c> and its variables.</param>
    /// <param name="settings">The CoreEngine section, except for the replica's ID and directory.</param>
    protected void Launch(uint replica, string program, string[] through, string[] settings)
    {
        settings = [$"Replica={replica}", $"Directory={Disk(replica)}", .. settings];
        Launch(replica, program, [.. through, .. settings.Select(static setting => $"CoreEngine__{setting}")]);
    }

    /// <param name="through">Ends with <c>env</c> and all settings.</param>
    protected void Launch(uint replica, string program, string[] through)
    {
        through = [.. through, $"ASPNETCORE_CONTENTROOT={Path.GetDirectoryName(program)}"];
        _running[replica] = ToolProcess.Spawn([], LogFile(replica), static _ => { }, through, program);
        lock (_lock)
        {
            _ = _expected.Add(replica);
        }
    }

    protected string Disk(uint replica) => scratch.Sub($"disk-{replica}");

    protected string LogFile(uint replica) => scratch.Sub($"{replica}.log");

    private void ExpectExit(params uint[] replicas)
    {
        lock (_lock)
        {
            _expected.ExceptWith(replicas);
        }
    }
}
