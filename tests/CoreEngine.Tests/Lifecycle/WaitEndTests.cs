using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Lifecycle.Steps;

namespace CoreEngine.Tests.Lifecycle;

// Goal: no public wait outlasts the event that makes it futile. Method: a table of waits that can never succeed is
// started on a follower, once before the event and once after it.
public sealed class WaitEndTests
{
    private const ulong Far = 1_000_000;
    private const string Thrown = nameof(InvalidOperationException);
    private const string Ended = "ended";

    public enum Ending
    {
        Removal,
        Fault,
        GroupClosing,
        Disposal,
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(Ending.Removal, RefusalCode.Removed)]
    [InlineData(Ending.Fault, RefusalCode.GroupFaulted)]
    [InlineData(Ending.GroupClosing, RefusalCode.Closing)]
    [InlineData(Ending.Disposal, RefusalCode.Closing)]
    public async Task Every_wait_ends(Ending ending, RefusalCode code)
    {
        await using var cluster = await InMemoryCluster.StartAsync();
        var groups = await OpenAsync(cluster);
        var options = new DocumentOptions { Number = 7, OpenTimeout = Cluster.Patience };
        Document[] documents =
            await Task.WhenAll(groups.Keys.Select(id => cluster[id].OpenDocumentAsync("notes", options).AsTask()));
        (Group leader, Group group) = await WithLearnerAsync(groups);
        await CommitAsync(group, 1);
        bool endsDocument = ending is Ending.Removal or Ending.Disposal;
        List<Row> rows = [.. Start(group, endsDocument ? documents[2] : null, ending, $"{code}")];
        Assert.All(rows, static row => Assert.False(row.Result.IsCompleted, row.Name));

        await (ending switch
        {
            Ending.Removal => Task.WhenAll(RemoveAsync(leader), RemoveAsync(documents[0].Control)),
            Ending.Fault => FailAsync(cluster[3], group),
            Ending.GroupClosing => cluster[3].CloseGroupAsync(1),
            _ => cluster[3].DisposeAsync().AsTask(),
        }).Soon();

        await ExpectAsync(rows);
        await ExpectAsync([.. Start(group, endsDocument ? documents[2] : null, ending, $"{code}")]);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_removed_replica_delivers_what_it_has_and_waits_again_once_it_is_added()
    {
        await using var cluster = await InMemoryCluster.StartAsync();
        (Group leader, Group group) = await WithLearnerAsync(await OpenAsync(cluster));
        await CommitAsync(group, 1);
        await AssertAppliedAsync(group, 1);
        Member self = leader.Members.Members.Single(static member => member.Replica == 3);
        await RemoveAsync(leader);
        await Assert.ThrowsAsync<InvalidOperationException>(group.WaitAsync(Frontier.Applied, Far).Soon);

        await using IAsyncEnumerator<FeedItem> feed = group.ReadFeedAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync().AsTask().Soon());
        await group.WaitAsync(Frontier.Applied, feed.Current.Index).Soon();
        await Assert.ThrowsAsync<FeedException>(feed.MoveNextAsync().AsTask().Soon);

        await ChangeAsync(leader, new() { Set = [self] }, static members => members.Count == 3);
        await UntilAsync(() => !group.Runtime.Context.HasLeft);
        Task<int> read = group.ReadFeedAsync().Take(2).CountAsync().AsTask();
        await CommitAsync(leader, 2);
        Assert.Equal(2, await read.Soon());
        await group.WaitAsync(Frontier.Applied, leader.Frontiers.Applied).Soon();
    }

    [SimulatedFact]
    public async Task A_learner_that_opens_the_first_document_is_told_how_to_join()
    {
        await using var cluster = await InMemoryCluster.StartAsync();
        (Group voter, _) = await WithLearnerAsync(await OpenAsync(cluster));
        await UntilAsync(() => cluster[1].Host.Roster.Voters.Length + cluster[2].Host.Roster.Voters.Length
            + cluster[3].Host.Roster.Voters.Length == 6);
        var options = new DocumentOptions { Number = 7, OpenTimeout = Cluster.Patience };
        Document[] documents = await Task.WhenAll(OpenNotesAsync(1, options), OpenNotesAsync(2, options));

        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(
            () => OpenNotesAsync(3, options with { OpenTimeout = TimeSpan.FromMilliseconds(250) }));
        Assert.Contains("Replica 3 is not a member of the control group", error.Message, StringComparison.Ordinal);

        Member learner = voter.Members.Members.Single(static member => member.Replica == 3);
        await ChangeAsync(documents[0].Control, new() { Set = [learner] }, static members => members.Count == 3);
        Assert.Equal(3, (await OpenNotesAsync(3, options)).Control.Members.Members.Count);

        Task<Document> OpenNotesAsync(uint replica, DocumentOptions wanted) =>
            cluster[replica].OpenDocumentAsync("notes", wanted).AsTask();
    }

    private static IEnumerable<Row> Start(Group group, Document? document, Ending ending, string code)
    {
        TimeSpan hour = TimeSpan.FromHours(1);
        var token = new SessionToken(group.Number, 0, 0, Far);
        yield return new("WaitAsync", Thrown, Of(group.WaitAsync(Frontier.Applied, Far)));
        yield return new("WaitForLeadershipAsync", Thrown, Of(group.WaitForLeadershipAsync()));
        yield return new("AtLeast", code, ReadAsync(Read.AtLeast(token).Within(hour)));
        yield return new("AsOf", code, ReadAsync(Read.AsOf(Far).Within(hour)));
        yield return new("ReadFeedAsync", code, Of(group.ReadFeedAsync().CountAsync().AsTask()));
        if (ending != Ending.Removal)
        {
            yield return new("WatchMembersAsync", Ended, Of(group.WatchMembersAsync().CountAsync().AsTask()));
            yield return new("Stopped", Ended, Of(group.Stopped));
        }

        if (document is not null)
        {
            yield return new("WatchAsync", Ended, Of(document.WatchAsync().CountAsync().AsTask()));
        }

        async Task<string> ReadAsync(Read level) => $"{(await group.ReadAsync(level)).Refusal.Code}";
    }

    private static async Task<string> Of(Task wait)
    {
        _ = await Task.WhenAny(wait);
        return wait.Exception?.InnerException is not { } error ? Ended
            : error is FeedException feed ? $"{feed.Refusal.Code}"
            : error.GetType().Name;
    }

    private static async Task ExpectAsync(List<Row> rows)
    {
        _ = await Task.WhenAny(Task.WhenAll(rows.Select(static row => row.Result)).Soon());
        foreach (Row row in rows)
        {
            Assert.Equal((row.Name, row.Expected), (row.Name, row.Result.IsCompleted ? await row.Result : "waiting"));
        }
    }

    /// <summary>Makes replica 3 a learner, so that no election can end its wait for leadership.</summary>
    private static async Task<(Group Voter, Group Learner)> WithLearnerAsync(IReadOnlyDictionary<uint, Group> groups)
    {
        await ChangeAsync(
            groups[1],
            new() { Set = [new Member { Replica = 3, Kind = MemberKind.Learner }] },
            static members => members.Any(static member => member.Kind == MemberKind.Learner));
        await UntilAsync(() => groups[3].Status.Role == "Follower" && groups.Values.All(
            static group => group.Members is { IsJoint: false, Members: [_, _, { Kind: MemberKind.Learner }] }));
        return (groups[1], groups[3]);
    }

    private static Task<EngineFault?> FailAsync(Engine engine, Group group)
    {
        engine.Host.Loop.Post(() => group.Runtime.Fail(new EngineFault("injected", null)));
        return group.Stopped;
    }

    private static Task RemoveAsync(Group group) =>
        ChangeAsync(group, new() { Remove = [3] }, static members => members.Count == 2);

    private static Task ChangeAsync(Group group, MembershipChange change, Func<IReadOnlyList<Member>, bool> isDone) =>
        UntilAsync(async () => isDone(group.Members.Members)
            || (await group.ChangeMembersAsync(change)).Outcome == Outcome.Committed);

    private sealed record Row(string Name, string Expected, Task<string> Result);
}
