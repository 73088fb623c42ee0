using System;
using System.Runtime.CompilerServices;
using System.Threading;

namespace CoreEngine.IO.Ring;

/// <summary>A futex word on its own cache line.</summary>
/// <remarks>
/// A futex wakes exactly one thread with one call, whereas an eventfd needs a write, a poll and a read. The word is in
/// a pinned array, so a late wake-up never touches freed memory.
/// </remarks>
internal sealed class Futex
{
    private const int LineInts = 16;

    // Four cache lines with the word in the middle, so it shares no line however the array is aligned.
    private readonly int[] _line = GC.AllocateArray<int>(4 * LineInts, pinned: true);

    /// <summary>Replaces the system call on Windows and macOS.</summary>
    private readonly object _monitor = new();

    /// <summary>The word. Use Volatile and Interlocked.</summary>
    internal ref int Word => ref _line[2 * LineInts];

    // The array is pinned, so the address is valid for as long as this object is alive.
    private unsafe nint Address => (nint)Unsafe.AsPointer(ref Word);

    /// <summary>Sleeps while the word is <paramref name="expected"/>; may wake spuriously.</summary>
    /// <param name="timeoutNs">Negative for no timeout.</param>
    internal void Wait(int expected, long timeoutNs)
    {
        if (!OperatingSystem.IsLinux())
        {
            // Rounded up: a wait of zero milliseconds would make the caller spin.
            int timeoutMs = timeoutNs < 0 ? Timeout.Infinite : int.CreateSaturating(((timeoutNs - 1) / 1_000_000) + 1);
            lock (_monitor)
            {
                _ = Volatile.Read(ref Word) == expected && Monitor.Wait(_monitor, timeoutMs);
            }
        }
        else if (timeoutNs < 0)
        {
            NativeMethods.FutexWait(Address, expected);
        }
        else
        {
            var timeout = new NativeMethods.TimeSpec(timeoutNs / 1_000_000_000, timeoutNs % 1_000_000_000);
            NativeMethods.FutexWait(Address, expected, in timeout);
        }

        GC.KeepAlive(this);
    }

    /// <summary>Wakes at most <paramref name="count"/> sleepers.</summary>
    internal void Wake(int count)
    {
        if (!OperatingSystem.IsLinux())
        {
            lock (_monitor)
            {
                for (int i = 0; i < count; i++)
                {
                    Monitor.Pulse(_monitor);
                }
            }

            return;
        }

        NativeMethods.FutexWake(Address, count);
        GC.KeepAlive(this);
    }
}
