namespace CoreEngine.Cli.Bench;

/// <summary>The costs of the whole machine per second of a stretch; negative where they are not known.</summary>
/// <param name="BusyNs">CPU nanoseconds of all cores.</param>
/// <param name="StoppedShare">Of the time, how much the machine's host did not let it run.</param>
/// <param name="DeviceWrites">Writes that the device has ended.</param>
/// <param name="DeviceFlushes">Flushes of its cache.</param>
internal readonly record struct MachineRates(
    double BusyNs, double StoppedShare, double DeviceWrites, double DeviceFlushes)
{
    internal static readonly MachineRates Unknown = new(-1, -1, -1, -1);
}
