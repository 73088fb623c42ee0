using System;
using System.Linq;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Machines;

/// <summary>A release adds a group after the cluster's machines have changed.</summary>
public sealed class NewGroupTests : IAsyncLifetime
{
    private readonly HostCluster _cluster;
    private string[] _release = ["old"];

    public NewGroupTests() => _cluster = new(4, engine => Array.ForEach(_release, it => engine.AddGroup<Tally>(it)));

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData("new", "old")]
    [InlineData("old", "new")]
    public async Task It_takes_the_current_members_whatever_Peers_and_Join_say(params string[] release)
    {
        await _cluster.StartAsync([1], [1]);
        _ = await _cluster.CountAsync(1, "old");
        await _cluster.StartAsync([2, 3], [1, 2, 3, 4], joins: true);
        _ = await _cluster.ChangeAsync(1, [2, 3], []);

        await _cluster.StopAsync([1, 2, 3]);
        _release = release;
        await _cluster.StartAsync([1], [1]);
        await _cluster.StartAsync([2, 3], [1, 2, 3, 4], joins: true);

        await VerifyAsync(1, 2, 3);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task It_follows_a_replacement_that_is_made_while_it_waits()
    {
        await _cluster.StartAsync([1, 2, 3], [1, 2, 3]);
        await Task.WhenAll(Enumerable.Range(1, 3).Select(id => _cluster.CountAsync(id, "old")));
        await _cluster.StopAsync([1, 2, 3]);
        _release = ["old", "new"];
        await _cluster.StartAsync([1, 2], [1, 2, 3]);
        await _cluster.StartAsync([4], [1, 2, 4], joins: true);

        _ = await _cluster.ChangeAsync(2, [4], [3]);

        await Polling.UntilAsync(() => _cluster.Tally(4, "new").Group.Members.Epoch != 0);
        await VerifyAsync(1, 2, 4);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task It_forms_among_replicas_that_all_joined_since_they_started()
    {
        await _cluster.StartAsync([1], [1]);
        _ = await _cluster.CountAsync(1, "old");
        await _cluster.StartAsync([2], [1, 2], joins: true);
        _ = await _cluster.ChangeAsync(1, [2], [1]);

        Group later = await _cluster.Engine(2).OpenGroupAsync("later", new Tally(), new GroupOptions { Group = 7 });

        await Polling.UntilAsync(() => Fleet.VotersOf(later) is [2]);
    }

    /// <summary>Release 0.2.0 stored an empty list on every replica with Join, as a group's own Join still does.
    /// </summary>
    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(0)]
    public async Task It_forms_although_replicas_have_stored_an_empty_member_list(int firstStuck)
    {
        await _cluster.StartAsync([1, 2], [1, 2]);
        await Task.WhenAll(_cluster.CountAsync(1, "old"), _cluster.CountAsync(2, "old"));
        await _cluster.StopAsync([1, 2]);
        _release = ["old", "new"];
        int[] stuck = [.. Enumerable.Range(1, 2).Skip(firstStuck)];
        _cluster.Settings["Groups:new:Join"] = "true";
        await _cluster.StartAsync(stuck, [1, 2]);
        await _cluster.StopAsync(stuck);
        _ = _cluster.Settings.Remove("Groups:new:Join");

        await _cluster.StartAsync([1], [1, 2]);
        await _cluster.StartAsync([2], [1, 2], joins: true);

        await VerifyAsync(1, 2);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_joining_replica_never_bootstraps_a_group_that_it_was_not_added_to_yet()
    {
        _release = ["old", "other"];
        await _cluster.StartAsync([1], [1]);
        Assert.Equal((1, 1), (await _cluster.CountAsync(1, "old"), await _cluster.CountAsync(1, "other")));
        await _cluster.StartAsync([2], [1, 2], joins: true);
        Group old = _cluster.Tally(1, "old").Group;
        await Polling.UntilAsync(
            async () => (await old.AddLearnerAsync(2, _cluster.PeerOf(2).EndPoint)).Outcome == Model.Outcome.Committed);
        await Polling.UntilAsync(() => Fleet.VotersOf(old) is [1, 2]);
        old = _cluster.Tally(2, "old").Group;
        await Polling.UntilAsync(async () => await old.RemoveAsync(1) is var _ && Fleet.VotersOf(old) is [2]);

        // Replica 2 is now the only member of its only group.
        await _cluster.StopAsync(2);
        await _cluster.StartAsync([2], [1, 2], joins: true);
        Assert.Equal(2, await _cluster.CountAsync(2, "old"));
        Assert.Equal(0u, _cluster.Tally(2, "other").Group.Members.Epoch);
        Assert.Equal(2, await _cluster.CountAsync(1, "other"));
    }

    private async Task VerifyAsync(params int[] ids)
    {
        foreach ((int index, int id) in ids.Index())
        {
            Assert.Equal(index + 1, await _cluster.CountAsync(id, "new"));
            Assert.Equal(ids.Select(static it => (uint)it), Fleet.VotersOf(_cluster.Tally(id, "new").Group));
        }
    }
}
