using Xunit;

namespace CoreEngine.Model.Tests;

public sealed class DefaultClockBoundTests
{
    [Theory]
    [InlineData(300_000_000)]
    [InlineData(600_000_000_000)]
    public void Lease_EndsBeforeItsSuccessorBegins_WhileClocksSlewByATwelfth(long leaseNs)
    {
        Assert.True(ClockBound.Default.SurelyWithin(0, leaseNs) * 12 / 11 <= leaseNs);
        Assert.True(ClockBound.Default.SurelyOver(0, leaseNs) * 12 / 13 >= leaseNs);
    }

    [Fact]
    public void Fingerprint_MatchesContractsStoredWithABoundOf1000Ppm() => Assert.Equal(
        Contract.Raft.WithLease(300_000_000, new ClockBound(1_000, 1_000)).Fingerprint(),
        Contract.Raft.WithLease(300_000_000, ClockBound.Default).Fingerprint());
}
