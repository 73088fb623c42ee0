using System;
using System.Diagnostics;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using CoreEngine.Cli.Bench;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Load.Raw;

/// <summary>What it costs to take connections: a thread that accepts, a ring that accepts on and on, and the whole way
/// to a judged hello.</summary>
internal static class AcceptCosts
{
    private const UringOp Accept = (UringOp)13;

    /// <summary>IORING_ACCEPT_MULTISHOT.</summary>
    private const ushort Many = 1;
    private const long PatienceNs = 100_000_000;

    /// <summary>By a blocked thread.</summary>
    internal static (double PerSecond, double CpuUs) ByThread(double seconds)
    {
        using Socket listener = SocketPair.Listen();
        var thread = new Thread(() =>
        {
            try
            {
                while (true)
                {
                    listener.Accept().Dispose();
                }
            }
            catch (Exception error) when (error is SocketException or ObjectDisposedException)
            {
                // The end of the measurement.
            }
        });
        thread.Start();
        (double, double) costs = Dial((IPEndPoint)listener.LocalEndPoint!, seconds, static _ => { });
        listener.Dispose();
        thread.Join();
        return costs;
    }

    /// <summary>By one entry of a ring.</summary>
    /// <exception cref="IOException">The kernel refuses.</exception>
    internal static (double PerSecond, double CpuUs) ByRing(double seconds)
    {
        using Socket listener = SocketPair.Listen();
        bool isOver = false;
        var thread = new Thread(() =>
        {
            using UringQueues? queues = UringQueues.TryCreate(64, out _);
            var entry = new UringEntry { Op = Accept, Priority = Many, File = (int)listener.Handle };
            uint flags = 0;
            while (queues is not null && !Volatile.Read(ref isOver))
            {
                if ((flags & UringEntry.HasMore) == 0)
                {
                    queues.Push(in entry);
                    flags = UringEntry.HasMore;
                }

                _ = queues.Enter(wait: 1, runTasks: true, PatienceNs);
                while (queues.TryPop(out _, out int file, out flags))
                {
                    _ = file < 0 ? 0 : IO.Ring.NativeMethods.Close(file);
                }

                flags |= UringEntry.HasMore;
            }
        });
        thread.Start();
        (double, double) costs = Dial((IPEndPoint)listener.LocalEndPoint!, seconds, static _ => { });
        Volatile.Write(ref isOver, true);
        thread.Join();
        return costs;
    }

    /// <summary>By the transport's acceptor, up to its answer to a hello, in plaintext: another cluster is sent away.
    /// </summary>
    internal static (double PerSecond, double CpuUs) WithHello(double seconds)
    {
        using var transport = new PipeTransport(new TransportOptions
        {
            Replica = 2,
            Incarnation = 2,
            Cluster = new ClusterId(1, 2),
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            Peers = [new TransportPeer(1, new IPEndPoint(IPAddress.Loopback, 9))],
            Seed = 2,
            Wake = static () => { },
            Log = static (_, _) => { },
        });
        transport.Start();
        byte[] hello = new byte[Hello.FrameBytes];
        new Hello(1, 1, Lane.Control, HelloRefusal.None, 1, 2, 1, new ClusterId(3, 4), 0, 1).WriteFrame(hello);
        byte[] answer = new byte[Hello.FrameBytes];
        return Dial(transport.BoundEndpoint, seconds, socket =>
        {
            _ = socket.Send(hello);
            for (int at = 0; at < answer.Length;)
            {
                int count = socket.Receive(answer.AsSpan(at));
                at = count > 0 ? at + count : throw new IOException("the acceptor gave no answer");
            }
        });
    }

    private static (double PerSecond, double CpuUs) Dial(IPEndPoint address, double seconds, Action<Socket> greet)
    {
        Counters before = Counters.AtStart();
        long started = Stopwatch.GetTimestamp();
        long count = 0;
        while (Stopwatch.GetElapsedTime(started).TotalSeconds < seconds)
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

            // Closed without a trace: else the ports of the machine would run out.
            socket.LingerState = new LingerOption(true, 0);
            socket.Connect(address);
            greet(socket);
            count++;
        }

        Usage usage = Counters.AtEnd().Since(before);
        return (count / usage.Seconds, usage.CpuUs / count);
    }
}
