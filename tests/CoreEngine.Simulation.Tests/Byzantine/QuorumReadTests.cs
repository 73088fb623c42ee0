using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Protocol;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>Reads at replica 4 among lying and restarted members. The clients check linearizability.</summary>
public sealed class QuorumReadTests
{
    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void A_reader_that_missed_a_write_waits_for_it(bool losesPower, bool changesKey)
    {
        using ByzantineWorld world = Bft.Start(3);
        AnswerWith(world[3], 0);
        Array.ForEach(world.Replicas, static each => each.Outgoing = static frame =>
            frame.Header.To != 4 || frame.Type is MessageType.HotStuffStatus or MessageType.HotStuffReadAnswer
                ? frame
                : null);
        if (changesKey)
        {
            world[2].AddKey();
            Member[] members = [.. world.Replicas.Select(static replica => replica.Member)];
            world.History.Requested.Add([.. members.Select(static member => member.Key!)]);
            Array.ForEach(world.Replicas[..2], replica => replica.Group.ReconfigureAsync(members));
            Array.ForEach(world.Replicas, static replica => replica.Wake());
            world.RunUntil(() => world[1].Status.Epoch == 2);
        }

        world.Commit(1);
        Array.ForEach(losesPower ? world.Replicas[..2] : [], static replica => replica.Crash(losesPower: true));
        world.StartAll();
        world.RunFor(200 * Bft.Millisecond);

        Task<QueryResult<int>> read = world.Clients.ReadAsync(world[4]);
        world.RunFor(50 * Bft.Millisecond);

        Assert.NotEqual(0, world[4].Lies(MessageType.HotStuffReadAnswer));
        Assert.False(read.IsCompleted);
        Array.ForEach(world.Replicas, static each => each.Outgoing = null);
        Assert.Equal(2, world.Await(read).Value);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_height_that_never_commits_costs_a_block_only_if_the_quorum_needs_the_liar(bool isNeeded)
    {
        using ByzantineWorld world = Bft.Start(3);
        AnswerWith(world[3], 1000);
        world[3].Outgoing = static frame => frame.Type == MessageType.HotStuffReadAnswer ? null : frame;
        world[2].Outgoing = isNeeded ? world[3].Outgoing : null;

        Assert.Equal(isNeeded, ReadCommitsABlock(world));
    }

    [Fact]
    public void An_idle_group_reads_without_a_block_after_all_have_restarted()
    {
        using ByzantineWorld world = Bft.Start();
        world.RunFor(3 * Bft.Second);
        Array.ForEach(world.Replicas, static replica => replica.Crash(losesPower: true));
        world.StartAll();

        Assert.False(ReadCommitsABlock(world));
    }

    private static void AnswerWith(ByzantineReplica liar, ulong height) => liar.Incoming = frame =>
    {
        if (new Forger(liar).AnswerRead(frame, height) is { } answer)
        {
            liar.Endpoint.Send(answer);
        }
    };

    private static bool ReadCommitsABlock(ByzantineWorld world)
    {
        world.RunFor(3 * Bft.Second);
        ulong height = world[4].Status.Height;
        Assert.True(world.Await(world.Clients.ReadAsync(world[4])).Point.Certificate.IsValid);
        return world[4].Status.Height > height;
    }
}
