using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using CoreEngine.IO.Ring;

namespace CoreEngine.Cli.Bench;

/// <summary>The settings of a benchmark against running replicas.</summary>
internal sealed record RemoteBenchSettings
{
    /// <summary>Where replicas serve clients.</summary>
    internal required IReadOnlyList<IPEndPoint> Peers { get; init; }

    internal required double Seconds { get; init; }

    internal required int Repetitions { get; init; }

    /// <summary>Bytes of a value.</summary>
    internal required IReadOnlyList<int> Payloads { get; init; }

    /// <summary>SETs in flight at a time.</summary>
    internal required IReadOnlyList<int> Outstanding { get; init; }

    /// <summary>The local address to bind to; null lets the system choose.</summary>
    internal IPAddress? Local { get; init; }

    /// <summary>Cores of the load's threads, assigned round-robin; empty: the system chooses.</summary>
    internal IReadOnlyList<int> Cores { get; init; } = [];

    /// <summary>Whether to run open loops too.</summary>
    internal bool WithOpenLoops { get; init; }

    /// <summary>The warm-up time before each row.</summary>
    internal double WarmSeconds => double.Min(1, Seconds / 2);

    /// <summary>The calling thread runs on these cores only.</summary>
    /// <exception cref="IOException">The system refuses: no such core, or not allowed here.</exception>
    internal static void PinThisThread(params ReadOnlySpan<int> cores)
    {
        int errno = IO.Ring.NativeMethods.PinThisThread(cores);
        if (errno != 0)
        {
            throw new IOException(
                $"--cores {string.Join(',', cores.ToArray())}: cannot set the CPU affinity ({Errno.Text(errno)}); see "
                + "lscpu and taskset");
        }
    }

    /// <summary>Puts each thread that calls it on the next core; null where the system chooses.</summary>
    internal Action? Pin()
    {
        if (Cores.Count == 0)
        {
            return null;
        }

        int next = 0;
        return () =>
        {
            uint turn = unchecked((uint)System.Threading.Interlocked.Increment(ref next));
            PinThisThread(Cores[(int)(turn % (uint)Cores.Count)]);
        };
    }
}
