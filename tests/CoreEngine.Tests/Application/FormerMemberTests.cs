using System.Threading.Tasks;
using CoreEngine.Protocol.Releases;
using CoreEngine.Tests.Checkpoints;
using CoreEngine.Tests.HotStuff;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed class FormerMemberTests
{
    /// <summary>A stopped member gets an announcement as 0.3.0 writes it, and is then removed.</summary>
    [Fact]
    public async Task An_older_engine_holds_back_the_rules_only_while_it_is_a_member()
    {
        await using var cluster = new SignedCluster { Machine = () => new Level() };
        cluster.ChangeGroup = (_, _) => GroupOptions.Raft();
        await cluster.StartAsync(1, 2, 3, 4);
        Task ReachAsync(uint replica, long level) => cluster.RetryAsync(
            () => cluster[replica].As<Level>().ProposeAsync(0L),
            result => result.Status == CommandStatus.Applied && result.Reply == level);
        await ReachAsync(4, 2);
        await cluster.StopAsync(4);
        await ReachAsync(1, 2);

        byte[] old = [.. new ReleaseEntry(ReleaseAction.Announce, 4) { Release = new(1, 0, 7, []) }.ToBytes()];
        Assert.True(cluster[1].Runtime.Queue.TryEnqueue(int.MaxValue, ReleaseEntry.Identity, old));
        await ReachAsync(1, 1);
        await cluster.RetryAsync(
            async () => await cluster[1].RemoveAsync(4), _ => cluster[1].Members.Members.Count == 3);

        await ReachAsync(2, 2);
    }

    private sealed class Level() : StateMachine<long, long, long>(0, ListerJson.Default)
    {
        protected override long Apply(long command, CommandContext context) => RulesLevel;
    }
}
