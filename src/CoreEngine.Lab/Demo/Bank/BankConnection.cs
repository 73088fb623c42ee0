using System.Collections.Concurrent;
using System.Globalization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Cli.Demo.Bank;

/// <summary>Sends concurrent requests to a <see cref="BankServer"/> over its standard input, across restarts.</summary>
internal sealed class BankConnection
{
    private readonly ConcurrentDictionary<string, TaskCompletionSource<string[]>> _pending = new();
    private long _lastId;

    internal BankConnection(ServerProcess process)
    {
        Process = process;
        process.Command = BankServer.CommandName;
        process.OnOutput = Receive;
    }

    internal ServerProcess Process { get; }

    /// <returns>The status and the fields after it. The status is unknown if the process is down or dies.</returns>
    /// <exception cref="ClusterException">The request threw an unexpected exception in the replica.</exception>
    internal async Task<string[]> CallAsync(CancellationToken stop, params string[] request)
    {
        string id = Interlocked.Increment(ref _lastId).ToString(CultureInfo.InvariantCulture);
        var done = new TaskCompletionSource<string[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        _pending[id] = done;
        try
        {
            Task exited = Process.Send($"{id}\t{string.Join('\t', request)}");
            _ = await Task.WhenAny(done.Task, exited).WaitAsync(stop);
            string[] reply = done.Task.IsCompleted ? await done.Task : [BankServer.Unknown, "the replica is down"];
            return reply[0] != BankServer.Error
                ? reply
                : throw new ClusterException($"'{request[0]}' failed on replica {Process.Replica}: {reply[^1]}");
        }
        finally
        {
            _ = _pending.TryRemove(id, out _);
        }
    }

    private void Receive(string line)
    {
        // SIGKILL can cut a line short, so a reply counts only with its end marker.
        if (line.Split('\t') is [string id, _, .., BankServer.EndOfReply] fields
            && _pending.TryGetValue(id, out TaskCompletionSource<string[]>? done))
        {
            _ = done.TrySetResult(fields[1..^1]);
        }
    }
}
