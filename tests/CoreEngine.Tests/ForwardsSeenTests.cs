using CoreEngine.Raft;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Frames that hand proposals to a leader, judged by their sender's life and number.</summary>
public sealed class ForwardsSeenTests
{
    private readonly ForwardDeduplicator _seen = new();

    [Fact]
    public void RepeatedAndOvertakenFrames_AreDropped()
    {
        Assert.True(_seen.IsNew(2, 10, 1));
        Assert.True(_seen.IsNew(2, 10, 3));
        Assert.False(_seen.IsNew(2, 10, 3));
        Assert.False(_seen.IsNew(2, 10, 2));
        Assert.True(_seen.IsNew(0, 10, 3));
    }

    /// <summary>A frame of a life that is over comes when its sender has long begun another one: that one goes on.
    /// </summary>
    [Fact]
    public void LateFrameOfAnEarlierLife_DoesNotEndTheNextOne()
    {
        Assert.True(_seen.IsNew(1, 20, 7));
        _ = _seen.IsNew(1, 10, 90);
        Assert.True(_seen.IsNew(1, 20, 8));
        Assert.False(_seen.IsNew(1, 10, 90));
        Assert.False(_seen.IsNew(1, 20, 8));
    }

    [Fact]
    public void LongestSilentLife_IsForgotten()
    {
        for (ulong life = 1; life <= ForwardDeduplicator.BootsKept; life++)
        {
            Assert.True(_seen.IsNew(0, life, 1));
        }

        Assert.False(_seen.IsNew(0, 1, 1));
        Assert.True(_seen.IsNew(0, 100, 1));
        Assert.False(_seen.IsNew(0, 2, 1));
        Assert.True(_seen.IsNew(0, 1, 1));
    }

    [Fact]
    public void PlaceOfAnother_BeginsAnew()
    {
        Assert.True(_seen.IsNew(3, 10, 5));
        _seen.Forget(3);
        Assert.True(_seen.IsNew(3, 10, 5));
        _seen.Forget(9);
    }
}
