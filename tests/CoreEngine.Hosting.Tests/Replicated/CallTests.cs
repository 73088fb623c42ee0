using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: the typed calls of a replicated class work with every feature of a group.</summary>
public sealed class CallTests
{
    private static readonly IdempotencyKey Key = IdempotencyKey.Of("a", TimeSpan.FromHours(1));

    [Fact]
    public void A_unit_test_calls_the_methods_directly()
    {
        var context = CommandContext.At(DateTimeOffset.UnixEpoch.AddDays(1));

        Assert.Equal(DateTimeOffset.UnixEpoch.AddDays(2), new Theatre().Hold(1, 86_400, context));
    }

    [Fact]
    public async Task In_real_time_a_live_query_sees_a_hold_and_its_expiry()
    {
        await using HostCluster cluster = await AlarmTests.StartAsync(3);
        await UntilAsync(async () => (await cluster.Group<Theatre>(2).HoldAsync(7, 0.2, Key)).Error is null);

        using CancellationTokenSource timeout = CancelledAfter(TimeSpan.FromMinutes(1));
        var expired = await cluster.Group<Theatre>(3).WatchExpiredAsync(timeout.Token).FirstAsync(it => it.Count > 0);
        Assert.Equal(7, Assert.Single(expired).Seat);
    }

    [SimulatedFact]
    public async Task Calls_have_keys_sessions_tokens_http_results_and_a_feed()
    {
        await using HostCluster cluster = await AlarmTests.StartAsync(3);
        (IGroup<Theatre> one, IGroup<Theatre> two) = (cluster.Group<Theatre>(1), cluster.Group<Theatre>(2));
        var consistency = new ConsistencyContext(cluster[1].GetRequiredService<Engine>().Cluster);
        var first = consistency.Observe(await one.HoldAsync(7, 600, Key));
        var held = await two.HeldAsync(consistency.For(two));

        Assert.Equal(7, held.IsGranted ? held.Value[0] : 0);
        Assert.Equal(first.Reply, (await two.HoldAsync(7, 600, Key)).Reply);
        Assert.Equal(422, StatusOf(await two.HoldAsync(8, 600, Key)));
        Assert.Equal(409, StatusOf(await two.HoldAsync(7, 1)));
        Assert.Equal(204, StatusOf(await two.JamAsync(false, await two.Group.OpenSessionAsync())));
        Assert.Equal(
            [600, null],
            await two.Group.ReadFeedAsync(follow: false)
                .Select(it =>
                    Theatre.Methods.Hold.TryRead(it.Command.Span, out var call) ? call.Seconds : (double?)null)
                .ToListAsync());
    }

    [SimulatedFact]
    public async Task Calls_during_a_start_keep_their_own_arguments()
    {
        await using var cluster = new HostCluster(3, static it => it.AddGroup<Theatre>("theatre"));
        await cluster.StartAsync(1);
        Task early =
            Task.WhenAll(Enumerable.Range(1, 3).Select(it => cluster.Group<Theatre>().HoldAsync(it, 600).AsTask()));
        await Task.WhenAll(cluster.StartAllAsync(), early);

        Assert.Equal([1, 2, 3], (await cluster.Group<Theatre>().HeldAsync()).Value!.ToList());
    }

    [SimulatedFact]
    public async Task Bad_arguments_are_refused_and_the_group_continues()
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Zoo>("zoo"));
        await cluster.StartAllAsync();
        IGroup<Zoo> zoo = cluster.Group<Zoo>();

        Assert.Matches(@"Befriend\(other\) must not be null", (await zoo.BefriendAsync("a", null!)).Error);
        Assert.Matches("Animal.Name must not be null", (await zoo.AdoptAsync(new Owl(null!, 1))).Error);
        Assert.Matches("surrogate", (await zoo.BefriendAsync("a", "😀"[..1])).Error);
        Assert.Equal(RefusalCode.EntryTooLarge, (await zoo.BefriendAsync("a", new('b', 1 << 20))).Receipt.Refusal.Code);
        _ = await zoo.Group.ProposeAsync("""{"$type":"Befriend","One":null,"Other":"c"}"""u8);
        Assert.Equal("b; next b", (await zoo.BefriendAsync("a", "b")).Reply);
    }

    [SimulatedFact]
    public async Task Calls_pass_as_bytes_through_a_group_that_has_no_state_machine()
    {
        await using HostCluster cluster = await AlarmTests.StartAsync(1);
        var remote = new Remote(cluster.Group<Theatre>());

        Assert.Equal(CommandStatus.Applied, (await remote.HoldAsync(7, 600)).Status);
        Assert.Equal([7], (await remote.HeldAsync()).Value!.ToList());
        Assert.Equal(7, Assert.Single(await remote.WatchHeldAsync().FirstAsync()));
    }

    [SimulatedFact]
    public async Task With_hotstuff_a_reply_has_a_proof_and_alarms_run_without_the_first_member()
    {
        await using var cluster = new HostCluster(4, static it => it.AddGroup<Theatre>("theatre"));
        await cluster.PrepareHotStuffAsync("theatre");
        await cluster.StartAllAsync();
        IGroup<Theatre> theatre = cluster.Group<Theatre>(3);
        var held = await theatre.HoldAsync(7, 10);
        CommitProof proof = (await theatre.Group.GetOutcomeProofAsync(held.Receipt.Coordinate)).Proof!;
        bool Proves(int seat, DateTimeOffset reply) => proof.TryVerifyTypedReply(
            Crypto.KeyFiles.LoadTrusted(new Crypto.KeyDirectory(cluster.Root).Members), new(4, 4), theatre.Group.Number,
            new(seat, 10), Theatre.Methods.Hold.Arguments, reply, Theatre.Methods.Hold.Result, out _, out _);

        Assert.Equal((true, false, false), (Proves(7, held.Reply), Proves(8, held.Reply), Proves(7, default)));
        Assert.True((await theatre.Group.SnapshotAsync()).IsTaken);
        await cluster.StopAsync(1);
        await UntilAsync(async () =>
            (await theatre.ExpiredAsync()).ValueOrDefault() is [var only] && only.Ran >= held.Reply);
    }

    [SimulatedFact]
    public async Task A_database_has_commands_queries_and_alarms()
    {
        await using var cluster = new HostCluster(3, static it => it.AddGroup<Diary>("diary"));
        await cluster.StartAllAsync();

        Assert.Equal(1, (await cluster.Group<Diary>(1).NoteAsync("a")).Reply);
        Assert.Equal(CommandStatus.Rejected, (await cluster.Group<Diary>(2).NoteAsync("a")).Status);
        Assert.Equal([["a"], []], await cluster.Group<Diary>(3).WatchNotesAsync().Take(2).ToListAsync());
    }

    [SimulatedFact]
    public async Task An_outbox_keeps_its_fields_and_effects_through_a_snapshot()
    {
        Sink? sink = null;
        await using var cluster = new HostCluster(
            1, it => _ = sink is null ? it.AddGroup<Mailer>("mail") : it.AddOutbox<Mailer>("mail", _ => sink));
        await cluster.StartAllAsync();
        _ = await cluster.Group<Mailer>().SendAsync("ann");
        Assert.True((await cluster.Group<Mailer>().Group.SnapshotAsync()).IsTaken);
        await cluster.StopAsync(1);
        sink = new();
        await cluster.StartAllAsync();

        Assert.Equal(2, (await cluster.Group<Mailer>().SendAsync("bob")).Reply);
        await UntilAsync(() => sink.Keys.SetEquals(["ann", "bob"]));
    }

    private static int? StatusOf<T>(CommandResult<T> result) =>
        ((IStatusCodeHttpResult)result.ToHttpResult()).StatusCode;

    private sealed class Sink : IEffectSink
    {
        internal HashSet<string> Keys { get; } = [];

        public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
        {
            Keys.UnionWith(batch.Select(static it => it.Key));
            return new(new DeliveryResult(DeliveryStatus.Applied));
        }
    }

    private sealed class Remote(IGroup<Theatre> replica) : IGroup<Theatre>
    {
        public Group Group => throw new NotSupportedException();

        public Theatre Machine => throw new NotSupportedException();

        public ValueTask<CommandResult<T>> InvokeCommandAsync<TArguments, T>(
            ReplicatedMethod<TArguments, T> method, TArguments arguments, IdempotencyKey? key, Session? session,
            CancellationToken cancellationToken)
            where TArguments : struct => replica.InvokeCommandAsync(
                method, RoundTripTests.Copy(method.Arguments, arguments), key, session, cancellationToken);

        public async ValueTask<QueryResult<T>> InvokeQueryAsync<TArguments, T>(
            ReplicatedMethod<TArguments, T> method, TArguments arguments, Read level,
            CancellationToken cancellationToken)
            where TArguments : struct
        {
            QueryResult<T> result = await replica.InvokeQueryAsync(
                method, RoundTripTests.Copy(method.Arguments, arguments), level, cancellationToken);
            return result.IsGranted ? new(result.Point, RoundTripTests.Copy(method.Result, result.Value)) : result;
        }

        public IAsyncEnumerable<T> InvokeLiveQueryAsync<TArguments, T>(
            ReplicatedMethod<TArguments, T> method, TArguments arguments, CancellationToken cancellationToken)
            where TArguments : struct => replica.InvokeLiveQueryAsync(method, arguments, cancellationToken)
                .Select(it => RoundTripTests.Copy(method.Result, it));
    }
}
