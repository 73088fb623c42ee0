using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

public sealed class HandoverReadTests
{
    [Fact]
    public void A_read_in_flight_when_the_leader_hands_over_is_served_by_the_next()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        _ = script.Commit(1);
        script.UntilEqual();
        script.Free();
        int lost = 0;
        _ = script.Rule((in FrameHeader header, System.ReadOnlySpan<byte> _) =>
        {
            bool isLost = header.To == 1 && Frames.Is(header, MessageType.ReadIndexRequest);
            lost += isLost ? 1 : 0;
            return isLost ? FrameFate.Drop : FrameFate.Pass;
        });
        var read = script[3].CountAsync(Read.Linearizable);
        script.Until(() => lost > 0, "the read is sent");
        _ = script[1].Group.TransferLeadershipAsync(2, System.TimeSpan.FromSeconds(1)).AsTask();

        QueryResult<int> result = script.Complete(read);
        Assert.Equal((RefusalCode.None, 1), (result.Point.Refusal.Code, result.Value));
        Assert.True(script[2].IsLeader);
    }
}
