// Goal: a command's random values never change, because logs are replayed with them.
// Method: golden values, computed from docs/internals/storage-format.md with another language's SHA-256.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed class CommandRandomTests
{
    [Fact]
    public void The_algorithm_is_fixed()
    {
        var context = new CommandContext(Index: 7, Term: 2, Stamp: 1UL << 56);
        CommandContext copy = context;
        Assert.Equal(new Guid("ceade0c7-555b-41b0-8751-297134d89e20"), context.NewGuid());
        Assert.Equal(new Guid("151f96ba-ba4f-4f59-86fb-7404d98dd264"), copy.NewGuid());
        Assert.Equal(653, context.Random.Next(1000));
        Assert.Equal(-28, context.Random.Next(-50, 50));
        Assert.Equal(7651160136033773074, context.Random.NextInt64(long.MinValue, long.MaxValue));
        Assert.Equal(0.5499601626223136, context.Random.NextDouble());
        byte[] bytes = new byte[34];
        context.Random.NextBytes(bytes);
        Assert.Equal(
            "BFE1D7A08C07DC525D7826656BBD105DF2422F60690F20939C2D4AE920CE12DC9306", Convert.ToHexString(bytes));
        int[] values = [0, 1, 2, 3, 4];
        context.Random.Shuffle<int>(values);
        Assert.Equal([3, 1, 0, 4, 2], values);
        Assert.Equal(3, context.Random.Next(3, 3));
        Assert.Throws<ArgumentOutOfRangeException>(() => context.Random.Next(-1));
    }

    [Fact]
    public void The_algorithm_with_a_secret_is_fixed()
    {
        byte[] secret = [.. Enumerable.Range(0, 32).Select(static value => (byte)value)];
        CommandRandom random = new CommandRandom().Start(group: 3, index: 7, term: 2, stamp: 1UL << 56, secret);
        Assert.Equal(new Guid("f6309899-16b6-42eb-93db-5881fda6979f"), random.NextGuid());
        Assert.Equal(new Guid("f0f199d2-55bb-4bb0-94ac-c204f8d795c7"), random.NextGuid());
    }

    [Fact]
    public void The_generator_is_no_part_of_the_value_of_a_context()
    {
        var context = new CommandContext(1, 2, 3) { ApplicationVersion = 4 };
        CommandContext read = JsonSerializer.Deserialize<CommandContext>(JsonSerializer.Serialize(context));
        Assert.Equal(context, read);
        Assert.NotEqual(context, read with { ApplicationVersion = 5 });
        Assert.Equal(new Released(1, 2, 3, 4).GetHashCode(), context.GetHashCode());
        Assert.DoesNotContain("Random", $"{read}", StringComparison.Ordinal);
        Assert.Throws<InvalidOperationException>(() => read.NewGuid());
    }

    [Fact]
    public async Task Replicas_and_a_replay_draw_the_same_IDs_and_no_ID_repeats()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(replicas: 3);
        IReadOnlyDictionary<uint, Group> groups = await cluster.OpenGroupAsync("ids", static () => new Ids());
        IGroup<Ids> first = groups[1].As<Ids>();
        await Task.WhenAll(Enumerable.Range(0, 20).Select(async each => (await first.ProposeAsync(each)).Reply));
        Guid[] drawn = await ReadAsync(groups[1]);
        Assert.Equal(40, drawn.Distinct().Count());
        Assert.Equal(drawn, await ReadAsync(groups[2]));

        Engine restarted = await cluster.RestartAsync(3);
        Assert.Equal(drawn, await ReadAsync(await restarted.OpenGroupAsync("ids", new Ids(), GroupOptions.Raft())));

        // A context that the application constructs has the group ID 0.
        CommandContext last = (await first.ProposeAsync(0)).Reply;
        Guid withoutGroup = new CommandContext(last.Index, last.Term, last.Stamp).NewGuid();
        Assert.DoesNotContain(withoutGroup, await ReadAsync(groups[1]));

        static async Task<Guid[]> ReadAsync(Group group) =>
            (await group.As<Ids>().QueryAsync(static ids => ids.State.ToArray())).Value!;
    }

    private readonly record struct Released(ulong Index, ulong Term, ulong Stamp, int ApplicationVersion);

    private sealed class Ids() : PlainMachine<List<Guid>, int, CommandContext>([])
    {
        protected override CommandContext Apply(int command, CommandContext context)
        {
            State.AddRange(context.NewGuid(), context.NewGuid());
            return context;
        }
    }
}
