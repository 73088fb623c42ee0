using CoreEngine.Threading;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Goal: a shard stays awake between pieces of work that follow each other closely, and sleeps otherwise.
/// Method: the clock is the test's.</summary>
public sealed class IdleSpinTests
{
    private const long SpinNs = 100;

    private readonly IdleSpin _spin = new(SpinNs);

    [Fact]
    public void ByDefault_ItSleepsAtOnce()
    {
        var never = new IdleSpin(0);
        never.Worked(1000);
        Assert.False(never.TrySpin(1001));
        never.Worked(1002);
        Assert.False(never.TrySpin(1003));
    }

    [Fact]
    public void AfterAShortPause_TheNextOneIsSpentAwake()
    {
        // The first pause is slept through: nobody knows yet that it is short.
        Assert.False(_spin.TrySpin(1000));
        _spin.Worked(1050);
        Assert.True(_spin.TrySpin(1060));
        Assert.True(_spin.TrySpin(1100));
        _spin.Worked(1110);
        Assert.True(_spin.TrySpin(1111));
    }

    [Fact]
    public void WhereNothingComes_ItSleeps_AndStaysAsleepUntilAPauseWasShort()
    {
        Assert.False(_spin.TrySpin(1000));
        _spin.Worked(1050);
        Assert.True(_spin.TrySpin(1060));
        Assert.False(_spin.TrySpin(1060 + SpinNs + 1));
        _spin.Worked(9000);
        Assert.False(_spin.TrySpin(9001));
        _spin.Worked(9050);
        Assert.True(_spin.TrySpin(9051));
    }
}
