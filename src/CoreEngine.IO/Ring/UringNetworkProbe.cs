using System;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>
/// Tests whether the kernel supports <see cref="UringNetwork"/>. Version numbers are unreliable in sandboxes.
/// </summary>
internal static class UringNetworkProbe
{
    private const uint Entries = 8;
    private const int BufferBytes = 64;
    private const long TimeoutNs = 5_000_000_000;

    private static readonly Lazy<string> Tried = new(Try);

    /// <summary>Why sockets are unsupported; empty if they are supported. Probed once per process.</summary>
    internal static string Reason => Tried.Value;

    private static string Try()
    {
        if (NativeMethods.RingReason.Length > 0)
        {
            return NativeMethods.RingReason;
        }

        using UringQueues? queues = UringQueues.TryCreate(Entries, out int result);
        if (queues is null)
        {
            return $"the kernel refuses io_uring ({Errno.Text(-result)})";
        }

        if (NativeMethods.SocketPair(out int near, out int far) < 0)
        {
            return $"cannot create a socket pair for the probe ({Errno.Text(Marshal.GetLastPInvokeError())})";
        }

        using var buffers = new UringBuffers(0, 2, BufferBytes);
        try
        {
            return Try(queues, buffers, near, far);
        }
        finally
        {
            _ = NativeMethods.Close(near);
        }
    }

    /// <summary>
    /// A multishot receive on a registered file must deliver one byte into a provided buffer, stay active, and end when
    /// the peer closes.
    /// </summary>
    private static string Try(UringQueues queues, UringBuffers buffers, int near, int far)
    {
        int files = queues.RegisterFiles(UringNetwork.SlotsMax);
        int placed = files < 0 ? files : queues.SetFile(0, near);
        int given = placed < 0 ? placed : buffers.Register(queues);
        if (given < 0)
        {
            _ = NativeMethods.Close(far);
            string what = files < 0 || placed < 0
                ? $"registered files (Linux 5.19, and at least {UringNetwork.SlotsMax} open files allowed)"
                : "buffer rings (Linux 5.19)";
            return $"the kernel's io_uring has no {what}: {Errno.Text(-given)}";
        }

        var entry = new UringEntry
        {
            Op = UringOp.Receive,
            Flags = UringEntry.FixedFile | UringEntry.SelectBuffer,
            Priority = UringEntry.ReceiveMany,
            BufferGroup = buffers.Group,
        };
        queues.Push(in entry);
        _ = NativeMethods.SendNow(far, [1]);
        int received = Await(queues, out uint first);
        _ = NativeMethods.Close(far);

        // The buffers are freed next, so the receive must have ended.
        uint last = first;
        int ended = received;
        while (ended >= 0 && (last & UringEntry.HasMore) != 0)
        {
            ended = Await(queues, out last);
        }

        const uint Wanted = UringEntry.HasMore | UringEntry.HasBuffer;
        return received == 1 && (first & Wanted) == Wanted && ended == 0
            ? string.Empty
            : $"the kernel's io_uring lacks multishot receive (Linux 6.0): results {received}, {ended}";
    }

    private static int Await(UringQueues queues, out uint flags)
    {
        int entered = queues.Enter(wait: 1, runTasks: true, TimeoutNs);
        return queues.TryPop(out _, out int result, out flags) ? result : int.Min(entered, -Errno.TimedOut);
    }
}
