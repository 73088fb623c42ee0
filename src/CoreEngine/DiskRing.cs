using System;
using System.IO;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine;

/// <summary>The disk I/O backend.</summary>
public enum DiskRing
{
    /// <summary>Use io_uring if available. Otherwise use <see cref="Portable"/> and log the reason.</summary>
    Auto = 0,

    /// <summary>Use blocking system calls on worker threads.</summary>
    Portable = 1,

    /// <summary>Require io_uring (Linux 5.19 or later). Opening fails if it is unavailable.</summary>
    IoUring = 2,
}

/// <summary>Opens the disk backend that the application chose.</summary>
internal static class DiskRingChoice
{
    internal static IIoRing Open(EngineOptions options, string directory)
    {
        if (options.CounterStart != 0)
        {
            options.Report(LogEvent.TestMode, $"test mode: 32-bit counters start at {options.CounterStart}");
        }

        if (Ambient.IsSimulated)
        {
            return Ambient.OpenRing(directory);
        }

        if (options.UringFailure is { } reason)
        {
            options.Report(LogEvent.BackendFallback, FallbackMessage(directory, reason));
            return PortableIoRing.Open(directory);
        }

        IIoRing ring = Open(options.DiskRing, directory, line => options.Report(LogEvent.BackendFallback, line));
        (ring as UringIoRing)?.StartCountersAt(options.CounterStart);
        return ring;
    }

    /// <param name="report">Receives the reason for a fallback; may be null.</param>
    /// <exception cref="EngineOpenException">io_uring is required but unavailable.</exception>
    /// <exception cref="IOException">The directory does not support durable writes.</exception>
    internal static IIoRing Open(DiskRing kind, string directory, Action<string>? report)
    {
        if (kind == DiskRing.Portable)
        {
            return PortableIoRing.Open(directory);
        }

        if (kind == DiskRing.Auto)
        {
            IIoRing ring = DiskRings.OpenBest(directory, out string why);
            if (why.Length > 0)
            {
                report?.Invoke(FallbackMessage(directory, why));
            }

            return ring;
        }

        return UringIoRing.TryOpen(directory, out string reason) ?? throw new EngineOpenException(
            $"cannot open {directory}: io_uring is required but unavailable: {reason}. "
            + $"Set {nameof(EngineOptions)}.{nameof(EngineOptions.DiskRing)} to {nameof(DiskRing.Auto)}, or allow it "
            + "(kernel.io_uring_disabled = 0, no sandbox that forbids io_uring_setup)");
    }

    private static string FallbackMessage(string directory, string reason) =>
        $"disk: using the portable ring for {directory}, io_uring is not used: {reason}";
}
