using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>Overwrites 8 MiB of incompressible values, so the log grows and the state does not. It also changes the
/// server's document, which shares that log with Raft.</summary>
internal sealed class OverwriteLoad(NemesisCluster cluster)
{
    private const int Keys = 64;
    private const int Batch = 8;

    /// <summary>More than the log that a leader keeps for a lagging member.</summary>
    private const long LagBytes = 80 << 20;
    private const long StepBytes = 4 << 20;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    /// <summary>A value is this with its version in the first eight bytes. Version v belongs to key v % Keys.</summary>
    private readonly byte[] _value = RandomNumberGenerator.GetBytes(128 * 1024);
    private readonly Dictionary<long, long> _acknowledged = [];

    /// <summary>Versions with an unknown outcome. They may take effect even after a later write.</summary>
    private readonly HashSet<long> _unknown = [];
    private long _next;
    private long _bytesRequested;
    private long _incrementsSent;
    private long _incrementsAcknowledged;

    /// <summary>Bytes of acknowledged values.</summary>
    internal long Bytes { get; private set; }

    /// <summary>While the work runs, writes whenever <see cref="Bytes"/> is below what is due.</summary>
    internal async Task DuringAsync(Func<long> bytesDue, Func<Task> work)
    {
        using var stop = new CancellationTokenSource();
        Task writing = RunAsync(bytesDue, stop.Token);
        try
        {
            await work();
        }
        finally
        {
            await stop.CancelAsync();
            await writing;
        }
    }

    /// <summary>While the work runs, writes what <see cref="OutgrowKeptLogAsync"/> requests.</summary>
    internal Task DuringAsync(Func<Task> work) => DuringAsync(() => Volatile.Read(ref _bytesRequested), work);

    /// <summary>Writes until a stopped member needs a snapshot. Each step has its own timeout, so that a stall fails
    /// and a slow machine does not.</summary>
    internal async Task OutgrowKeptLogAsync()
    {
        for (long written = 0; written < LagBytes; written += StepBytes)
        {
            long goal = Interlocked.Add(ref _bytesRequested, StepBytes);
            await cluster.WaitAsync(_ => Bytes >= goal, "the large values were not written");
        }
    }

    /// <summary>Checks that every replica has every acknowledged write. The load must have stopped.</summary>
    internal async Task VerifyAsync()
    {
        foreach (ServerProcess replica in cluster.Replicas)
        {
            foreach ((long key, long version) in _acknowledged)
            {
                ReadOnlyMemory<byte> value = (await cluster.CallAsync(replica, ["GET", $"large:{key}"])).Text;
                bool isIntact = value.Length == _value.Length && value.Span.EndsWith(_value.AsSpan(sizeof(long)));
                long found = isIntact ? BitConverter.ToInt64(value.Span) : -1;
                if (found != version && !(found % Keys == key && _unknown.Contains(found)))
                {
                    throw new ClusterException(
                        $"replica {replica.Replica}: large:{key} has version {found}, but {version} was acknowledged");
                }
            }

            if (!cluster.Shape.IsHotStuff)
            {
                await cluster.CallAsync(
                    replica,
                    ["C.GET", "visits"],
                    reply => reply.Integer >= _incrementsAcknowledged && reply.Integer <= _incrementsSent);
            }
        }
    }

    private async Task RunAsync(Func<long> bytesDue, CancellationToken stop)
    {
        for (int turn = 0; !stop.IsCancellationRequested; turn++)
        {
            try
            {
                using RespConnection connection =
                    await cluster.ConnectAsync(cluster.Replicas[turn % cluster.Replicas.Count], Timeout);
                await (cluster.Shape.IsHotStuff ? Task.CompletedTask : ChangeDocumentAsync(connection));
                for (int i = 0; i < 32 && !stop.IsCancellationRequested; i++)
                {
                    await (Bytes < bytesDue() ? WriteAsync(connection) : Task.Delay(Pause, CancellationToken.None));
                }
            }
            catch (IOException)
            {
                // The replica is down, cut off or refuses writes: try the next one.
                await Task.Delay(Pause, CancellationToken.None);
            }
        }
    }

    private async Task ChangeDocumentAsync(RespConnection connection)
    {
        await connection.CallAsync("C.WRITE", "latest", $"{_next}");
        _incrementsSent++;
        RespReply reply = await connection.CallAsync("C.INCR", "visits");
        _incrementsAcknowledged += reply.Type == RespReplyType.Integer ? 1 : 0;
    }

    private async Task WriteAsync(RespConnection connection)
    {
        long[] versions = [.. Enumerable.Range(0, Batch).Select(_ => _next++)];
        foreach (long version in versions)
        {
            _unknown.Add(version);
            BitConverter.TryWriteBytes(_value, version);
            connection.Begin(3);
            connection.Add("SET");
            connection.Add($"large:{version % Keys}");
            connection.Add(_value);
        }

        await connection.FlushAsync();
        long before = Bytes;
        foreach (long version in versions)
        {
            RespReply reply = await connection.ReadAsync();
            if (!reply.IsError("UNKNOWN"u8))
            {
                _unknown.Remove(version);
            }

            if (reply.Type != RespReplyType.Error)
            {
                _acknowledged[version % Keys] = version;
                Bytes += _value.Length;
            }
        }

        if (Bytes == before)
        {
            throw new IOException("no write was acknowledged");
        }
    }
}
