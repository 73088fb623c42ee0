using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load;

/// <summary>The processes of an etcd or dotNext cluster. Disposal kills them and removes their directory.</summary>
internal sealed class ProcessGroup(string directory) : IDisposable
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly List<ChildProcess> _members = [];
    private readonly DirectoryInfo _home = Directory.CreateDirectory(directory);

    internal IReadOnlyList<ChildProcess> Members => _members;

    /// <summary>The last lines that the servers wrote to standard error.</summary>
    internal string LastLines => string.Join('\n', _members.Select(static member => member.Tail()));

    /// <summary>The command line that starts this program again, for one of its hidden commands.</summary>
    internal static string[] OwnCommand(params string[] arguments) =>
        Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet"
            ? [Environment.ProcessPath!, typeof(ProcessGroup).Assembly.Location, .. arguments]
            : [Environment.ProcessPath!, .. arguments];

    /// <summary>The CPU time and the write calls of some processes so far.</summary>
    internal static Counters CostsOf(IEnumerable<ChildProcess> servers)
    {
        (double cpuUs, long writes) = (0, 0);
        foreach (ChildProcess server in servers)
        {
            server.Process.Refresh();
            cpuUs += server.Process.TotalProcessorTime.TotalMicroseconds;
            writes += ProcessCounters.WritesOf($"{server.Id}");
        }

        return new Counters(Stopwatch.GetTimestamp(), AllocatedBytes: 0, Collections: 0, cpuUs, writes);
    }

    /// <summary>Starts a server. Without options, only <see cref="LastLines"/> of its output are kept.</summary>
    internal void Start(string[] command, ChildOptions? options = null) => _members.Add(
        ChildProcess.Spawn(command, options ?? new() { OnOutput = static _ => { }, OnError = static _ => { } }));

    /// <summary>Asks the servers until one of them leads.</summary>
    /// <exception cref="IOException">None does in time, or one has exited.</exception>
    internal async Task<IPEndPoint> FindLeaderAsync(
        string name, IPEndPoint[] clients, Func<IPEndPoint, Task<bool>> isLeader, CancellationToken cancellationToken)
    {
        long started = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(started) < LeaderTimeout && !_members.Exists(static one => one.HasExited))
        {
            foreach (IPEndPoint client in clients)
            {
                if (await isLeader(client))
                {
                    return client;
                }
            }

            await Task.Delay(PollInterval, cancellationToken);
        }

        throw new IOException($"{name} has no leader: {LastLines}");
    }

    public void Dispose()
    {
        _members.ForEach(static member => member.Dispose());
        _home.Delete(recursive: true);
    }
}
