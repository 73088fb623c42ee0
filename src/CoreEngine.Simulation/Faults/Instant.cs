using System;

namespace CoreEngine.Simulation.Faults;

/// <summary>A point in a simulation: a virtual time and a step number within that time.</summary>
/// <param name="Ns">Virtual nanoseconds since the start.</param>
/// <param name="Pass">Steps already made at the same virtual time, so that a plan repeats a run exactly.</param>
internal readonly record struct Instant(long Ns, int Pass) : IComparable<Instant>
{
    public int CompareTo(Instant other)
    {
        int time = Ns.CompareTo(other.Ns);
        return time != 0 ? time : Pass.CompareTo(other.Pass);
    }

    public static bool operator <(Instant left, Instant right) => left.CompareTo(right) < 0;

    public static bool operator >(Instant left, Instant right) => left.CompareTo(right) > 0;

    public static bool operator <=(Instant left, Instant right) => left.CompareTo(right) <= 0;

    public static bool operator >=(Instant left, Instant right) => left.CompareTo(right) >= 0;
}
