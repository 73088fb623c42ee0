using CoreEngine.Protocol.Time;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>The catalogue's scenarios of clocks.</summary>
public sealed class ClockScenarioTests
{
    private const long NsPerMs = 1_000_000;
    private const long Noon = 1_800_000_000_000 * NsPerMs;
    private const long Hour = 3_600_000 * NsPerMs;

    // Goal: more events than the counter holds, a wall clock that steps back and a restart leave the order strict.
    // Method: 70,000 stamps in one millisecond; then an hour earlier, in a clock made of what was kept.
    [Fact]
    public void Crdt_S23_StampsRiseThroughOverflowStepsBackAndARestart()
    {
        var clock = default(HybridClock);
        ulong first = clock.Next(Noon);
        ulong last = first;
        for (int i = 1; i < 70_000; i++)
        {
            ulong next = clock.Next(Noon);
            Assert.True(next > last);
            last = next;
        }

        Assert.Equal(HybridClock.MillisecondsOf(first) + 1, HybridClock.MillisecondsOf(last));
        Assert.True(clock.Next(Noon - Hour) > last);
        ulong kept = clock.Last;
        var restarted = new HybridClock(kept);
        Assert.True(restarted.Next(Noon - (2 * Hour)) > kept);
        Assert.True(restarted.Next(Noon + Hour) >> 16 == (Noon + Hour) / NsPerMs);
    }
}
