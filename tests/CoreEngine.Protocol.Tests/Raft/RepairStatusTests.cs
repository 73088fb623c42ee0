using CoreEngine.Protocol.Log;
using Xunit;

namespace CoreEngine.Protocol.Tests.Raft;

public sealed class RepairStatusTests
{
    [Theory]
    [InlineData(0, (int)StateLoss.None, "the log is intact")]
    [InlineData(4, (int)StateLoss.None, "entries 4..6 of term 2 are corrupt here; requesting them from peers; "
        + "this replica votes as if its log were intact and cannot lead")]
    [InlineData(4, (int)StateLoss.Log, "entries 4..6 of term 2 are corrupt here; requesting them from peers; "
        + "this replica does not vote or lead until a leader has confirmed the end of the log")]
    [InlineData(0, (int)StateLoss.All, "acknowledged state may be lost; "
        + "this replica does not vote, lead or follow until every member has reported its term. If that does not end "
        + "although the others have a leader, replace this replica")]
    public void The_text_names_only_what_applies(ulong first, int loss, string expected) =>
        Assert.Equal(expected, $"{new RepairStatus(first, 6, 2, 1, (StateLoss)loss, 0, 0, 0, false, false)}");
}
