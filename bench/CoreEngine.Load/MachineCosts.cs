using System;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load;

/// <summary>
/// What the whole machine and a device have done so far, as the kernel counts it: two of them give what lies between.
/// </summary>
/// <param name="At">Stamp of <see cref="Stopwatch"/>.</param>
/// <param name="BusyNs">CPU time of all cores, the kernel's own threads included; exact to 10 ms.</param>
/// <param name="StoppedNs">Time in which cores had work and were not let run, summed; exact to 10 ms.</param>
/// <param name="DeviceWrites">Writes that the device has ended; negative when it is not known.</param>
/// <param name="DeviceFlushes">Flushes of its cache; negative when they are not known.</param>
internal readonly record struct MachineCosts(
    long At, double BusyNs, double StoppedNs, long DeviceWrites, long DeviceFlushes)
{
    /// <summary>Of a tick in /proc/stat: fixed for programs.</summary>
    private const double NsPerTick = 1e7;

    private const int WritesField = 7;
    private const int FlushesField = 18;

    /// <summary>Reads the counters of this moment.</summary>
    /// <param name="device">Such as vda; null counts no device.</param>
    internal static MachineCosts Read(string? device)
    {
        MachineLoad load = MachineLoad.Read();
        (long writes, long flushes) = DeviceCounts(device);
        return new MachineCosts(
            Stopwatch.GetTimestamp(), load.Busy * NsPerTick, load.Stopped * NsPerTick, writes, flushes);
    }

    /// <summary>The block device under a directory, as /proc/diskstats names it; null when it has none.</summary>
    internal static string? DeviceUnder(string directory)
    {
        string name = Path.GetFileName(Medium.Of(directory).Device);
        return DeviceCounts(name).Writes >= 0 ? name : null;
    }

    /// <summary>The costs per second since.</summary>
    internal MachineRates Since(in MachineCosts earlier)
    {
        double seconds = Stopwatch.GetElapsedTime(earlier.At, At).TotalSeconds;
        return new MachineRates(
            (BusyNs - earlier.BusyNs) / seconds,
            (StoppedNs - earlier.StoppedNs) / seconds / 1e9 / Environment.ProcessorCount,
            DeviceWrites < 0 ? -1 : (DeviceWrites - earlier.DeviceWrites) / seconds,
            DeviceFlushes < 0 ? -1 : (DeviceFlushes - earlier.DeviceFlushes) / seconds);
    }

    private static (long Writes, long Flushes) DeviceCounts(string? device)
    {
        foreach (string line in device is null ? [] : File.ReadLines("/proc/diskstats"))
        {
            string[] fields = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (fields[2] == device)
            {
                return (Number(fields, WritesField), Number(fields, FlushesField));
            }
        }

        return (-1, -1);
    }

    private static long Number(string[] fields, int field) =>
        field < fields.Length ? long.Parse(fields[field], CultureInfo.InvariantCulture) : -1;
}
