using CoreEngine.Protocol.Crdt;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>
/// Goal: whatever directories are replaced by older copies of themselves, and whoever has taken what from whom
/// meanwhile: all replicas come to the same state, and nothing is missing but what only the replaced directory had.
/// Method: replicas, their keepers and a control group on a simulated network; writes, removals, partitions, crashes
/// and copies at random.
/// </summary>
public sealed class OldCopyTests
{
    private const int SeedsPerBlock = 100;

    [Fact]
    public void Who_is_ahead_of_the_control_group_says_so_once_and_goes_on()
    {
        var world = new SyncWorld(5, 3, hasControl: true);
        world.RunUntil(() => world.Nodes.TrueForAll(static node => node.Keeper!.MayWrite));
        byte[] before = world.Desk!.Save();
        Add(world[1], "milk");
        world.Run(2_000 * SyncWorld.Ms);
        world.Desk.Forget(before);
        ulong decided = world.Desk.Index;
        Add(world[2], "bread");
        world.Run(2_000 * SyncWorld.Ms);
        Assert.Equal(2, world[3].State.Store.Count);
        Assert.Equal(3, world.Desk.Said.Count);
        Assert.All(world.Desk.Said, static text => Assert.Contains("control group, which knows of", text));
        Assert.InRange(world.Desk.Index - decided, 3UL, 12UL);
    }

    private static void Add(SyncNode node, string element) =>
        node.Do((ObjectKind.Set, "cart", OperationCode.Add, element));

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [Trait("Category", "Long")]
    public void Crdt_S12_OldCopies_LoseNothingThatAnyoneElseHas(ulong block)
    {
        int forks = 0;
        for (ulong seed = block * 100_000; seed < (block * 100_000) + SeedsPerBlock; seed++)
        {
            var run = new OldCopyRun(seed);
            run.Go(steps: 100);
            run.Settle();
            forks += run.HasForked ? 1 : 0;
        }

        Assert.True(forks > SeedsPerBlock / 10, $"only {forks} runs had two writers under one number");
    }
}
