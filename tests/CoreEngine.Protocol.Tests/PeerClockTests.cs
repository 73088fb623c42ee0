using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Protocol.Tests;

/// <summary>Goal: echoes prove wrong clocks, and only those. Method: made-up exchanges with random delays.</summary>
public sealed class PeerClockTests
{
    private const long Millisecond = 1_000_000;

    private readonly PeerClock _clock = new();
    private readonly Prng _random = new(1);
    private long _nowNs = 1;
    private long _peerNs = 777 * Millisecond;

    [Theory]
    [InlineData(1)]
    [InlineData(300)]
    [InlineData(20_000)]
    public void CorrectClocks_ProveNothing_WhateverTheDelays(int delayMs)
    {
        for (int i = 0; i < 20_000; i++)
        {
            Exchange(100, 0, delayMs);
            Assert.Equal((false, 0), (_clock.HasDrift, _clock.SkewNs));
        }
    }

    [Theory]
    [InlineData(50, true)]
    [InlineData(80, true)]
    [InlineData(85, false)]
    [InlineData(118, false)]
    [InlineData(200, true)]
    public void ARate_IsWrongIfNoTwoClocksWithinTheBoundExplainIt(int percent, bool isWrong)
    {
        for (int i = 0; i < 200; i++)
        {
            Exchange(percent, 0, 40);
            Assert.True(_clock.Disproves(ClockBound.Default) == isWrong || (isWrong && i < 20), $"reading {i}");
        }

        _clock.Reconnect();
        _peerNs = 1;
        Assert.Equal(isWrong, _clock.Disproves(ClockBound.Default));
        Exchange(100, 0, 40, count: 40);
        Assert.False(_clock.HasDrift);
    }

    [Theory]
    [InlineData(200)]
    [InlineData(-200)]
    public void ASkew_OutlastsSlowEchoes_AndEndsAfterItsCorrection(int skewMs)
    {
        Exchange(100, skewMs, 5);
        Exchange(100, skewMs, 5000, count: 100);
        Assert.InRange(_clock.SkewNs / skewMs, Millisecond * 8 / 10, Millisecond);
        Exchange(100, 0, 5, count: 21);
        Assert.Equal(0, _clock.SkewNs);
    }

    [Fact]
    public void ASilentPeer_ConfirmsNoRate_AndItsSkewExpires()
    {
        Exchange(100, 200, 5, count: 10);
        var other = new PeerClock();
        other.Record(_nowNs, new(1, 0, 0), new(_nowNs + 1, 0, 0));
        Assert.True(_clock.WasHeardWith(other));
        Assert.False(other.WasHeardWith(_clock));

        _nowNs += 5000 * Millisecond;
        other.Record(_nowNs, new(2, 0, 0), new(_nowNs + 1, 0, 0));
        Assert.False(_clock.WasHeardWith(other));
        _clock.ExpireSkew(_nowNs);
        Assert.NotEqual(0, _clock.SkewNs);
        _clock.ExpireSkew(_nowNs + (30_000 * Millisecond));
        Assert.Equal(0, _clock.SkewNs);
    }

    private void Exchange(int percent, int skewMs, int delayMs, int count = 1)
    {
        for (int i = 0; i < count; i++)
        {
            Pass(500 * Millisecond);
            long sentNs = _nowNs;
            Pass(Delay());
            ClockReading peer = Read(_peerNs, _nowNs + (skewMs * Millisecond));
            Pass(Delay());
            _clock.Record(sentNs, peer, Read(_nowNs, _nowNs));
        }

        long Delay() => _random.Between(1, delayMs * Millisecond);

        void Pass(long spanNs) => (_nowNs, _peerNs) = (_nowNs + spanNs, _peerNs + (spanNs * percent / 100));

        ClockReading Read(long monotonicNs, long wallNs)
        {
            long turnNs = Delay();
            return new(monotonicNs, wallNs - _random.Between(0, turnNs), turnNs);
        }
    }
}
