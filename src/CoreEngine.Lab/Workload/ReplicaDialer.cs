using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Workload;

/// <summary>Finds a replica that answers, beginning with a preferred one; remembers which it was.</summary>
internal sealed class ReplicaDialer(
    IReadOnlyList<IPEndPoint> endpoints, int preferred, TimeSpan patience, Func<Socket>? open = null)
{
    /// <summary>The pause between two rounds over all replicas.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private RespConnection? _connection;
    private int _at = preferred % endpoints.Count;

    /// <summary>Where the last connection went, or the next attempt will go.</summary>
    internal IPEndPoint Current => endpoints[_at];

    /// <summary>Moves on to the next replica after a failure.</summary>
    internal void Rotate() => _at = (_at + 1) % endpoints.Count;

    /// <summary>Repeats a step until stopped, and connects when needed. The step in flight is finished first.</summary>
    internal async Task RunAsync(Func<RespConnection, Task> step, CancellationToken stop)
    {
        try
        {
            while (!stop.IsCancellationRequested)
            {
                await step(_connection ??= await ConnectAsync(stop));
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // Stopped while it paused or looked for a replica: no operation is in flight.
        }
        finally
        {
            _connection?.Dispose();
        }
    }

    /// <summary>The connection broke: the next step gets one to another replica.</summary>
    internal void DropConnection()
    {
        _connection?.Dispose();
        _connection = null;
        Rotate();
    }

    /// <summary>Connects to the first replica that answers; tries until stopped.</summary>
    /// <exception cref="OperationCanceledException">Stopped.</exception>
    internal async Task<RespConnection> ConnectAsync(CancellationToken stop)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await RespConnection.ConnectAsync(Current, patience, stop, open);
            }
            catch (IOException)
            {
                // Replica failures are expected. Try the next one.
                Rotate();
            }

            if (attempt % endpoints.Count == 0)
            {
                await Task.Delay(Pause, stop);
            }
        }
    }
}
