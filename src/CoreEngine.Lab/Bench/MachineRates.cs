namespace CoreEngine.Cli.Bench;

/// <summary>Machine-wide resource usage per second; negative if unknown.</summary>
/// <param name="BusyNs">CPU nanoseconds of all cores.</param>
/// <param name="StoppedShare">The fraction of time for which the hypervisor paused the machine.</param>
/// <param name="DeviceWrites">Writes that the device has completed.</param>
/// <param name="DeviceFlushes">Flushes of its cache.</param>
internal readonly record struct MachineRates(
    double BusyNs, double StoppedShare, double DeviceWrites, double DeviceFlushes)
{
    internal static readonly MachineRates Unknown = new(-1, -1, -1, -1);
}
