using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using Xunit;
using static CoreEngine.Recipes.Tests.Transactions.FakeBank;
using static CoreEngine.Recipes.Tests.Transactions.LevelReadTests;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Reads of a key that the reader does not host. Its replicas 1, 2 and 3 are 90, 20 and 24 ms away, in
/// virtual time.</summary>
public sealed class NearestReadTests
{
    private static readonly Read Lax = Read.Stale(TimeSpan.FromHours(1));

    [Fact]
    public void The_nearest_copy_answers_without_a_quorum() => RunReader(async (bank, reader) =>
    {
        bank.GroupOf("a").IsDown = true;
        await reader.ReadAsync(500);
        Assert.Equal(Enumerable.Repeat(2u, 500), reader.Asked);
        ReadResult point = (await reader.Reads.GetAsync("a", Lax)).Point;
        Assert.Equal((RecencyKind.Bounded, Scope.Object), (point.Guarantee.Recency.Kind, point.Guarantee.Scope));
        Assert.InRange(point.Age!.Value.TotalSeconds, 10, 11);

        // A client without a position gets the default level, unless it asks for less.
        Assert.False((await reader.Reads.GetAsync("a", new ConsistencyContext(default))).IsGranted);
        QueryResult<byte[]> local = await reader.Reads.GetAsync("a", new ConsistencyContext(default), Read.Local);
        Assert.Equal(100, Number(local.Value));
    });

    [Theory]
    [InlineData(200)]
    [InlineData(2900)]
    public void A_slow_replica_is_hedged_then_avoided_until_it_recovers(int slowMs) => RunReader(async (_, reader) =>
    {
        double[] healthy = await reader.ReadAsync(1000);
        reader.Slowness = replica => replica == 2 ? slowMs : 0;
        double[] slow = await reader.ReadAsync(1000);
        Assert.InRange(slow[989], 24, 2 * healthy[989]);
        Assert.InRange(slow[^1], 44, 55);
        Assert.InRange(reader.Asked.Count, 2001, 2100);

        reader.Slowness = static _ => 0;
        Assert.InRange((await reader.ReadAsync(1000))[500], 20, 22);
    });

    [Fact]
    public void Extra_requests_never_exceed_five_percent() => RunReader(async (bank, reader) =>
    {
        // Replies keep getting slower, so far more than 5% of them are late.
        for (int reads = 1; reads <= 400; reads++)
        {
            double slowMs = 20 * Math.Pow(1.015, reads);
            reader.Slowness = _ => slowMs * (1 + bank.Cluster.Random.NextDouble());
            await reader.ReadAsync(1);
            Assert.InRange(reader.Asked.Count, reads, reads + (reads / 20));
        }

        Assert.InRange(reader.Asked.Count, 415, 420);
    });

    [Fact]
    public void A_dead_replica_costs_one_request() => RunReader(async (bank, reader) =>
    {
        bank.Cluster.Kill(bank.Cluster[2]);
        await reader.ReadAsync(3);
        Assert.Equal([2u, 3, 3, 3], reader.Asked);
    });

    [Fact]
    public void The_last_running_host_answers() => RunReader(async (bank, reader) =>
    {
        bank.Cluster.Kill(bank.Cluster[2]);
        bank.Cluster.Kill(bank.Cluster[3]);
        await reader.ReadAsync(1);
        Assert.Equal([2u, 3, 1], reader.Asked);
    });

    [Fact]
    public void Replicas_without_round_trips_are_read_linearizably() => RunReader(async (_, reader) =>
    {
        reader.Process.RoundTrips = static _ => null;
        Assert.Equal(Guarantee.KeyRead, (await reader.Reads.GetAsync("a", Lax)).Point.Guarantee);
        Assert.Single(reader.Asked);
    });

    [Fact]
    public void A_copy_that_is_behind_is_read_linearizably_in_the_same_request() => RunReader(async (bank, reader) =>
    {
        TransactionResult put = await (await bank.NewUserAsync()).Store.PutAsync("a", Bytes(7));
        var context = new ConsistencyContext(default);
        reader.Reads.Observe(context, put.Timestamp, put.Guarantee);
        Assert.Equal(7, Number((await reader.Reads.GetAsync("a", context)).Value));
        (ReadResult point, byte[]? value) = await reader.Reads.GetAsync("a", Read.Stale(TimeSpan.FromMilliseconds(1)));
        Assert.Equal((7, Guarantee.KeyRead), (Number(value), point.Guarantee));
        Assert.Equal([2u, 2], reader.Asked);
    });

    [Fact]
    public void The_value_beneath_a_remote_intent_is_not_served() => RunReader(async (bank, reader) =>
    {
        FakeUser writer = await bank.NewUserAsync();
        bank.Fail(writer, StoreOperation.Resolve, CallFault.DropRequest);
        TransactionResult result = await writer.Store.RunAsync(TransferAsync);
        var context = new ConsistencyContext(default);
        reader.Reads.Observe(context, result.Timestamp, result.Guarantee);
        Assert.Equal(110, Number((await reader.Reads.GetAsync("k", context)).Value));
    });

    [Fact]
    public void A_read_keeps_its_deadline_and_can_be_cancelled() => RunReader(async (bank, reader) =>
    {
        reader.Slowness = static _ => 2000;
        TimeSpan start = bank.Now, deadline = TimeSpan.FromMilliseconds(50);
        Assert.False((await reader.Reads.GetAsync("a", Lax.Within(deadline))).Point.IsGranted);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => reader.Reads.GetAsync("a", Lax, new CancellationToken(canceled: true)).AsTask());
        Assert.Equal(deadline, bank.Now - start);
    });

    [Fact]
    public void Malformed_requests_and_replies_are_refused() => RunReader(async (bank, _) =>
    {
        GroupCall call = CopyRead.Request(11, "a", null, 5);
        Assert.Equal("01610005", Convert.ToHexString(call.Request.Span));
        GroupCall[] invalid = [call with { Request = call.Request[..^1] }, CopyRead.Request(11, "a", new(1L << 60), 0)];
        foreach (GroupCall bad in invalid)
        {
            Assert.Equal(GroupOutcome.Refused, (await CopyRead.ServeAsync(bank.Cluster[1], bad, default)).Outcome);
        }

        GroupReply reply = await CopyRead.ServeAsync(bank.Cluster[1], call, default);
        Assert.NotNull(CopyRead.Decode(reply, null).Value);
        Assert.All(
            Enumerable.Range(0, reply.Payload.Length),
            length => Assert.False(CopyRead.Decode(reply with { Payload = reply.Payload[..length] }, null).IsGranted));
    });

    [SimulatedFact]
    public async Task Engines_serve_their_copies_to_each_other()
    {
        await using StoreCluster cluster =
            await StoreCluster.StartAsync(2, new() { InitialRanges = [new(KeyRange.All, [1])] });
        AssertCommitted(await cluster[2].PutAsync("a", Bytes(1)));
        QueryResult<byte[]> read = default;
        await UntilAsync(async () =>
            (read = await cluster[2].GetAsync("a", Lax)).Point.Guarantee.Recency.Kind == RecencyKind.Bounded);
        Assert.Equal(1, Number(read.Value));
    }

    private static void RunReader(Func<FakeBank, Reader, Task> test) =>
        RunCostly(async bank => await test(bank, new Reader(bank, await bank.NewUserAsync())));

    private sealed class Reader
    {
        private readonly FakeBank _bank;

        internal Reader(FakeBank bank, FakeUser user)
        {
            (_bank, Process, Reads) = (bank, user.Process, Levels(user));
            Array.ForEach([.. bank.Cluster.Replicas], id => bank.Cluster[id].CopyGroups());
            Process.RoundTrips = static id => TimeSpan.FromMilliseconds(DistanceTo(id));
            Process.ReplyDelay = id =>
            {
                Asked.Add(id);
                return TimeSpan.FromMilliseconds(DistanceTo(id) + Slowness(id));
            };
        }

        internal TestProcess Process { get; }

        internal LevelReads Reads { get; }

        internal List<uint> Asked { get; } = [];

        /// <summary>Milliseconds that a replica adds to its replies, but not to its measured round trip.</summary>
        internal Func<uint, double> Slowness { get; set; } = static _ => 0;

        /// <returns>The sorted latencies in milliseconds.</returns>
        internal async Task<double[]> ReadAsync(int count)
        {
            List<double> times = [];
            while (times.Count < count)
            {
                TimeSpan start = _bank.Now;
                Assert.Equal(100, Number((await Reads.GetAsync("a", Lax.Within(TimeSpan.FromMinutes(1)))).Value));
                times.Add((_bank.Now - start).TotalMilliseconds);
            }

            return [.. times.Order()];
        }

        private static int DistanceTo(uint replica) => replica switch { 2 => 20, 3 => 24, _ => 90 };
    }
}
