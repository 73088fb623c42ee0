using System;
using System.Diagnostics;
using System.IO;
using System.Runtime.InteropServices;
using CoreEngine.Cli.Bench;
using CoreEngine.IO.Ring;

namespace CoreEngine.Load.Raw;

/// <summary>What the ring's sends cost, with the kernel's copy of the bytes and without.</summary>
internal static class SendCosts
{
    /// <summary>IORING_OP_SEND_ZC.</summary>
    private const UringOp SendWithoutCopy = (UringOp)47;

    /// <summary>IORING_CQE_F_NOTIF: the kernel reads the memory no more.</summary>
    private const uint IsReleased = 1 << 3;

    /// <summary>MSG_WAITALL: a send ends when all of it is taken.</summary>
    private const uint Whole = 0x100;

    /// <summary>Frames whose memory the kernel may still read.</summary>
    private const int Places = 8;
    private const long PatienceNs = 10_000_000_000;

    /// <summary>Sends frames one after the other, as a connection does.</summary>
    /// <exception cref="IOException">The kernel refuses.</exception>
    internal static (double MibPerSecond, double CpuUsPerMib) Measure(int frameBytes, bool copies, double seconds)
    {
        using var pair = new SocketPair();
        using UringQueues queues = UringQueues.TryCreate(64, out int result)
            ?? throw new IOException($"no io_uring: {Errno.Text(-result)}");
        byte[] memory = GC.AllocateArray<byte>(Places * frameBytes, pinned: true);
        var entry = new UringEntry
        {
            Op = copies ? UringOp.Send : SendWithoutCopy,
            File = (int)pair.Near.Handle,
            Length = (uint)frameBytes,
            OpFlags = UringEntry.NoSignal | Whole,
        };
        _ = Send(queues, entry, memory, frameBytes, seconds / 4);
        Counters before = Counters.AtStart();
        long sent = Send(queues, entry, memory, frameBytes, seconds);
        Usage usage = Counters.AtEnd().Since(before);
        double mib = sent * (double)frameBytes / (1024 * 1024);
        return (mib / usage.Seconds, usage.CpuUs / mib);
    }

    /// <summary>One send at a time is under way; the kernel may read the memory of others still.</summary>
    private static long Send(UringQueues queues, UringEntry entry, byte[] memory, int frameBytes, double seconds)
    {
        long started = Stopwatch.GetTimestamp();
        long sent = 0;
        int held = 0;
        bool isSending = false;
        bool goesOn = true;
        while (goesOn || held > 0)
        {
            goesOn = goesOn && Stopwatch.GetElapsedTime(started).TotalSeconds < seconds;
            if (goesOn && !isSending && held < Places)
            {
                int at = (int)(sent % Places) * frameBytes;
                entry.Address = (ulong)Marshal.UnsafeAddrOfPinnedArrayElement(memory, at);
                queues.Push(in entry);
                isSending = true;
                held++;
            }

            if (held > 0 && Take(queues, frameBytes, ref held))
            {
                isSending = false;
                sent++;
            }
        }

        return sent;
    }

    /// <summary>Waits for what comes next.</summary>
    /// <returns>True when it is the end of the send, false when memory came back.</returns>
    private static bool Take(UringQueues queues, int frameBytes, ref int held)
    {
        int result;
        uint flags;
        while (!queues.TryPop(out _, out result, out flags))
        {
            _ = queues.Enter(wait: 1, runTasks: true, PatienceNs);
        }

        held -= (flags & UringEntry.HasMore) == 0 ? 1 : 0;
        bool isEnd = (flags & IsReleased) == 0;
        return isEnd && result != frameBytes
            ? throw new IOException($"a send of {frameBytes} bytes ended with {result}")
            : isEnd;
    }
}
