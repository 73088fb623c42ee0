using System;
using System.Threading.Tasks;
using CoreEngine.Protocol.Releases;
using CoreEngine.Tests.HotStuff;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed class FormerMemberTests
{
    /// <summary>A stopped member gets an announcement as 0.3.0 writes it, and is then removed.</summary>
    [SimulatedFact]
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

    /// <summary>Member 4 announces its current start as 0.3.0 would, and is then replaced.</summary>
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task HotStuff_members_speak_for_an_older_engine_only_once_it_is_removed()
    {
        await using var cluster = new SignedCluster { Machine = () => new Level() };
        await cluster.StartAsync(1, 2, 3, 4);
        async Task<long> LevelAsync(Func<long, bool> isDone) => (await cluster.RetryAsync(
            () => cluster[1].As<Level>().ProposeAsync(0L),
            result => result.Status == CommandStatus.Applied && isDone(result.Reply))).Reply;
        void Announce(uint sender, ulong build)
        {
            Release release = new Release(cluster[4].Runtime.Context.BootId, 0, 0, []).WithSecrets() with
            {
                Build = build,
            };
            byte[] entry = [.. new ReleaseEntry(ReleaseAction.Announce, 4) { Release = release }.ToBytes()];
            Assert.True(cluster[sender].Runtime.Queue.TryEnqueue(int.MaxValue, ReleaseEntry.Identity, entry));
        }

        await cluster.UntilAsync(() => ((Level)cluster[4].Runtime.Machine).Rules.IsStrict);
        _ = await LevelAsync(level => level == 2);

        // Its real announcement may still be in flight in the first round.
        for (int round = 0; round < 2; round++)
        {
            await cluster.RetryAsync(
                async () =>
                {
                    Announce(4, 7);
                    return await cluster[4].As<Level>().ProposeAsync(0L);
                },
                result => result is { Status: CommandStatus.Applied, Reply: 1 });
        }

        Announce(1, Release.Tag(7));
        Assert.Equal(1, await LevelAsync(_ => true));

        await cluster.StartAsync(5);
        await cluster.ReconfigureAsync(cluster.Members(1, 2, 3, 5), 1, 2, 3);
        _ = await LevelAsync(level => level == 2);
    }

    private sealed class Level() : PlainMachine<long, long, long>(0)
    {
        protected override long Apply(long command, CommandContext context) => RulesLevel;
    }
}
