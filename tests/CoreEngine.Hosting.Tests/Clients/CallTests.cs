using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.Replicated;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: a replicated class's results mean on a client what they mean on a replica.</summary>
public sealed class CallTests
{
    internal static IdempotencyKey NewKey() => IdempotencyKey.Of(Ambient.NewGuid(), TimeSpan.FromMinutes(5));

    internal static Task<ClientSite> StartNotesAsync(int replicas = 3) =>
        StartAsync(static it => it.AddGroup<Notes>("notes"), replicas);

    [SimulatedFact]
    public async Task Results_and_their_evidence_equal_a_replicas()
    {
        await using ClientSite site = await StartNotesAsync(1);
        (IGroup<Notes> client, IGroup<Notes> replica) = (site.Hosts.Group<Notes>(A), site.Hosts.Group<Notes>());
        IdempotencyKey key = NewKey();

        CommandResult<string> first = await client.AppendAsync("k", "é<", key);
        Assert.Equal(("é<", false, true), (first.Reply, first.Receipt.IsRepeat, first.Receipt.Certificate.IsValid));
        CommandResult<string> repeat = await client.AppendAsync("k", "é<", key);
        Receipt local = (await replica.AppendAsync("k", "é<", key)).Receipt;
        Assert.Equal(local with { Certificate = repeat.Receipt.Certificate }, repeat.Receipt);
        Assert.Equal((first.Receipt.Coordinate, "é<"), (repeat.Receipt.Coordinate, repeat.Reply));

        CommandResult<string> differs = await client.AppendAsync("k", "other", key);
        Assert.Equal(
            (RefusalCode.RepeatDiffers, true), (differs.Receipt.Refusal.Code, differs.Receipt.RefusedAt.Index > 0));
        Assert.Equal("Rejected: No shouting.", $"{await client.AppendAsync("k", "!")}");
        Assert.Equal(RefusalCode.NotSerializable, (await client.AppendAsync("k", null!)).Receipt.Refusal.Code);
        Assert.Equal(
            RefusalCode.EntryTooLarge, (await client.AppendAsync("k", new('x', 600_000))).Receipt.Refusal.Code);
        Assert.Equal(CommandStatus.ReplyLost, (await client.AppendAsync("long", new('x', 70_000))).Status);

        Read[] levels =
        [
            Read.Linearizable, Read.Local, Read.Stale(TimeSpan.FromHours(1)), Read.StaleEntries(3),
            Read.AtLeast(first.Receipt.Token), Read.AsOf(1), Read.AtLeast(first.Receipt.Token with { Group = 9 }),
            Read.AtLeast(first.Receipt.Token with { Index = 999 }).Within(TimeSpan.FromSeconds(1)).OrLocal(),
        ];
        foreach (Read level in levels)
        {
            Assert.Equal(Summary(await replica.FindAsync("k", level)), Summary(await client.FindAsync("k", level)));
        }

        Assert.Equal(Guarantee.LinearizableRead, (await client.FindAsync("k", Read.Lease)).Point.Guarantee);
        await Assert.ThrowsAsync<KeyNotFoundException>(async () => await client.RequireAsync("missing"));
        Assert.Contains("in pages", (await Assert.ThrowsAsync<InvalidOperationException>(
            async () => await client.PaddingAsync(5_000_000))).Message, StringComparison.Ordinal);
        Assert.Equal(CommandStatus.Applied, (await client.ClearAsync()).Status);

        static object Summary(QueryResult<string?> it) => (
            it.ValueOrDefault(), it.Point.Token, it.Point.Guarantee.Order, it.Point.Guarantee.Recency.Kind,
            it.Point.Refusal, it.Point.DegradedBy, it.Point.Certificate.Proof, it.Point.Age is null);
    }

    [SimulatedFact]
    public async Task Sqlite_and_outbox_classes_work_and_no_state_machine_is_created()
    {
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Diary>("diary")
            .AddHttpOutbox<Mailer>("mail", new("http://127.0.0.1:1"), new() { }).AddGroup<Theatre>("theatre"), 1);

        Assert.Equal(1, (await site.Hosts.Group<Diary>(A).NoteAsync("x")).Reply);
        Assert.Equal(["x"], (await site.Hosts.Group<Diary>(B).NotesAsync()).Value);
        Assert.All(
            new Action[]
            {
                () => site.Get<Engine>(A), () => site.Hosts[A].GetKeyedService<Group>("diary"),
                () => _ = site.Hosts.Group<Mailer>(A).Group, () => _ = site.Hosts.Group<Theatre>(A).Machine,
            },
            static use => Assert.Contains(
                "is a client", Assert.Throws<InvalidOperationException>(use).Message, StringComparison.Ordinal));
    }

    [SimulatedFact]
    public async Task A_lost_reply_is_unknown_without_a_key_and_repeated_once_with_one()
    {
        await using ClientSite site = await StartNotesAsync();
        IGroup<Notes> notes = site.Hosts.Group<Notes>(A);
        int losses = 0;
        site.Network!.LosesReply = reply => reply.Command is not null && losses-- > 0;

        losses = 1;
        Assert.Equal(CommandStatus.Unknown, (await notes.AppendAsync("k", "a")).Status);
        losses = 1;
        var brief = IdempotencyKey.Of("brief", TimeSpan.FromSeconds(5));
        Assert.Equal(CommandStatus.Unknown, (await notes.AppendAsync("k", "b", brief)).Status);
        losses = 2;
        CommandResult<string> keyed = await notes.AppendAsync("k", "c", NewKey());

        Assert.Equal(("abc", true), (keyed.Reply, keyed.Receipt.IsRepeat));
    }

    [SimulatedFact]
    public async Task A_refusal_after_an_unknown_attempt_stays_unknown()
    {
        await using ClientSite site = await StartNotesAsync();
        IGroup<Notes> notes = site.Hosts.Group<Notes>(A);
        site.Network!.LosesReply = reply =>
        {
            Replicas().ForEach(id => site.MachineOf(id).Cuts.UnionWith(Replicas().Select(site.MachineOf)));
            return reply.Command?.Error is "";
        };
        await Ambient.Delay(10);

        CommandResult<string> lost = await notes.AppendAsync("k", "a", NewKey());
        await site.StopReplicasAsync();
        CommandResult<string> unsent = await notes.AppendAsync("k", "b", NewKey());

        Assert.Equal(CommandStatus.Unknown, lost.Status);
        Assert.Equal((CommandStatus.Refused, RefusalCode.NoReplica), (unsent.Status, unsent.Receipt.Refusal.Code));
        Assert.Contains("no replica takes calls", unsent.Error, StringComparison.Ordinal);
    }

    [SimulatedFact]
    public async Task A_call_that_was_held_up_does_not_run_after_its_caller_has_given_up()
    {
        await using ClientSite site = await StartNotesAsync(1);
        site.Network!.ClientMachine.Partition = 1;
        CommandResult<string> result = await site.Hosts.Group<Notes>(A).AppendAsync("k", "late");
        site.Network.ClientMachine.Partition = 0;
        await site.UntilAsync(A, HealthStatus.Healthy);

        Assert.Equal(CommandStatus.Unknown, result.Status);
        Assert.Null((await site.Hosts.Group<Notes>(A).FindAsync("k")).Value);
    }

    [SimulatedFact]
    public async Task A_read_with_a_deadline_ends_in_time_while_its_replica_is_silent()
    {
        await using ClientSite site = await StartNotesAsync();
        site.Network!.ClientMachine.Partition = 1;
        DateTimeOffset start = Ambient.UtcNow;

        var read = await site.Hosts.Group<Notes>(A).FindAsync("k", Read.Local.Within(TimeSpan.FromMilliseconds(100)));

        Assert.Equal(RefusalCode.NoReplica, read.Point.Refusal.Code);
        Assert.InRange((Ambient.UtcNow - start).TotalMilliseconds, 100, 400);
    }

    [SimulatedFact]
    public async Task Either_side_may_be_upgraded_first()
    {
        bool isNew = false;
        await using var site =
            new ClientSite(3, it => _ = isNew ? it.AddGroup<NewNotes>("n") : it.AddGroup<Notes>("n"));
        await site.Hosts.StartAllAsync();
        await site.StartClientAsync(A);
        isNew = true;
        await site.StartClientAsync(B);
        IGroup<NewNotes> early = site.Hosts.Group<NewNotes>(B);
        foreach (int replica in Replicas())
        {
            Assert.Equal(CommandStatus.Applied, (await early.AppendAsync("k", "a")).Status);
            Assert.Equal(RefusalCode.NotDeployed, (await early.AppendAsync("k", "x", true)).Receipt.Refusal.Code);
            Assert.Equal(RefusalCode.NotDeployed, (await early.DropAsync("k")).Receipt.Refusal.Code);
            Assert.True(
                replica > 1 || (await early.FindAsync("k", true)).Point.Refusal.Code == RefusalCode.NotDeployed);
            await site.Hosts.StopAsync(replica);
            await site.Hosts.StartAllAsync();
        }

        await UntilAsync(async () => (await early.AppendAsync("k", "b", true)).Status == CommandStatus.Applied);
        Assert.Equal("aaaBc", (await site.Hosts.Group<Notes>(A).AppendAsync("k", "c")).Reply);
    }

    [SimulatedFact]
    public async Task A_live_query_follows_its_client_through_short_outages_and_ends_with_the_host()
    {
        await using ClientSite site = await StartNotesAsync();
        List<string?> seen = [];
        Task watching = WatchAsync(site.Hosts.Group<Notes>(A));
        foreach (int step in Enumerable.Range(0, 3))
        {
            await UntilAsync(() => seen.Count == step + 1);
            await (step == 0 ? site.KillAsync(await site.ReplicaOfAsync(A), cutsPower: true)
                : site.StopReplicasAsync());
            await Ambient.Delay(step * 2000);
            await site.Hosts.StartAllAsync();
            _ = await site.Hosts.Group<Notes>(B).AppendAsync("other", "unseen", NewKey());
            _ = await site.Hosts.Group<Notes>(B).AppendAsync("k", $"{step}", NewKey());
        }

        await UntilAsync(() => seen.Count == 4);
        await site.Hosts.StopAsync(A);
        await watching.Within(TimeSpan.FromSeconds(1));
        Assert.Equal([null, "0", "01", "012"], seen);

        async Task WatchAsync(IGroup<Notes> notes)
        {
            await foreach (string? text in notes.WatchFindAsync("k"))
            {
                seen.Add(text);
            }
        }
    }

    [SimulatedFact]
    public async Task A_token_reads_its_write_on_another_client_and_is_refused_once_after_a_restore()
    {
        await using ClientSite site = await StartNotesAsync();
        string backup = await site.BackUpAsync();
        IGroup<Notes> reader = site.Hosts.Group<Notes>(B);
        ConsistencyContext context = site.Hosts[B].CreateScope()
            .ServiceProvider.GetRequiredService<ConsistencyContext>();
        _ = context.Observe(await site.Hosts.Group<Notes>(A).AppendAsync("k", "lost"));
        Assert.Equal(ReadLevel.AtLeast, context.For(reader).Level);
        Assert.Equal("lost", (await reader.FindAsync("k", context.For(reader))).Value);

        await site.StopReplicasAsync();
        await site.RestoreAsync(backup);

        Assert.Equal(RefusalCode.NoHistory, (await reader.FindAsync("k", context.For(reader))).Point.Refusal.Code);
        var next = new ConsistencyContext(site.Get<Engine>(1).Cluster);
        Assert.True(next.TryJoin($"{context}"));
        Assert.True(await reader.FindAsync("k", next.For(reader)) is { IsGranted: true, Value: null });
    }
}
