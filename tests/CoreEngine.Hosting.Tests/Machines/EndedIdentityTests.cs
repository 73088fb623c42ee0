using System;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Members.Records;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Transactions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests.Machines;

/// <summary>What was issued by a lost history, or runs on a former member, must not be acknowledged.</summary>
public sealed class EndedIdentityTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Wiped_and_retired_replicas_with_only_named_documents_are_not_ready()
    {
        await using var cluster = new HostCluster(3, static _ => { });
        await cluster.StartAllAsync();
        Document[] documents = await Task.WhenAll(OpenAsync(1), OpenAsync(2), OpenAsync(3));
        _ = await cluster.ChangeAsync(1, [], [3]);
        await Polling.UntilAsync(() => documents[2].Control.HasLeft);
        DocumentReceipt receipt = await documents[2].Counter("n").AddAsync(1);
        Assert.Equal((Outcome.Refused, RefusalCode.Removed), (receipt.Outcome, receipt.Refusal.Code));
        Assert.Equal(HealthStatus.Unhealthy, (await cluster.CheckAsync(3, "ready")).Status);

        await Polling.UntilAsync(() => RecordFile.Read(cluster.DirectoryOf(3)).RetiredAt != 0);
        await cluster.StopAsync([1, 2, 3], losesDisks: false);
        await cluster.StartAsync(3);
        Assert.Equal(RefusalCode.Removed, (await (await OpenAsync(3)).Counter("n").AddAsync(1)).Refusal.Code);
        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2));

        await cluster.StopAsync([2, 3], losesDisks: true);
        await cluster.StartAsync(2);
        await cluster.UntilAsync(2, "ready", HealthStatus.Unhealthy);

        async Task<Document> OpenAsync(int id) => await cluster.Engine(id).Documents.OpenAsync("notes");
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replica_is_retired_only_after_others_have_its_changes()
    {
        await using var cluster = new HostCluster(2, static _ => { });
        await cluster.StartAllAsync();
        Document[] documents = await Task.WhenAll(OpenAsync(1), OpenAsync(2));

        // Without memory the heir does not open the document by itself, so the handover waits.
        _ = cluster.Engine(1).Host.Options.Budget!.Forecast(cluster.Engine(1).Host.Options.Budget!.Bytes);
        await documents[0].CloseAsync();
        await Polling.UntilAsync(() => cluster.Engine(1).Host.Documents.Find(7) is null);
        Assert.Equal(Outcome.Acknowledged, (await documents[1].Counter("n").AddAsync(7, copies: 1)).Outcome);

        Task<ReplicaChangeResult> change = cluster.TryChangeAsync(1, [], [2]);
        await Polling.UntilAsync(() => change.IsCompleted
            || cluster.Engine(1).PendingReplicaChange?.Status.Contains("handing", StringComparison.Ordinal) == true);
        Assert.Equal(RefusalCode.Closing, (await documents[1].Counter("n").AddAsync(1)).Refusal.Code);
        await cluster.StopAsync([1, 2], losesDisks: false);
        await cluster.StartAsync(2);
        Assert.Equal(RefusalCode.Closing, (await (await OpenAsync(2)).Counter("n").AddAsync(1)).Refusal.Code);
        await cluster.StartAsync(1);
        Document heir = await OpenAsync(1);

        await Polling.UntilAsync(() => Fleet.VotersOf(heir.Control) is [1]);
        Assert.Equal(7, (await heir.Counter("n").ReadAsync()).Value);

        async Task<Document> OpenAsync(int id) =>
            await cluster.Engine(id).OpenDocumentAsync("notes", new DocumentOptions { Number = 7 });
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_replica_is_not_retired_with_what_is_closed_everywhere()
    {
        await using var cluster = new HostCluster(2, static _ => { });
        await cluster.StartAllAsync();
        Document[] documents = await Task.WhenAll(OpenAsync(1), OpenAsync(2));
        await documents[0].CloseAsync();
        Assert.Equal(Outcome.Acknowledged, (await documents[1].Counter("n").AddAsync(7)).Outcome);
        await documents[1].CloseAsync();

        // The engines keep it open until replica 1 has the change.
        await Ambient.Delay(TimeSpan.FromSeconds(5));
        ReplicaChangeResult refused = await cluster.TryChangeAsync(1, [], [2]);
        Assert.Equal(Outcome.Refused, refused.Outcome);
        Assert.Contains("replica 2 stores 'notes'", refused.Message, StringComparison.Ordinal);

        documents = await Task.WhenAll(OpenAsync(1), OpenAsync(2));
        _ = await cluster.ChangeAsync(1, [], [2]);
        Assert.Equal(7, (await documents[0].Counter("n").ReadAsync()).Value);

        async Task<Document> OpenAsync(int id) =>
            await cluster.Engine(id).OpenDocumentAsync("notes", new DocumentOptions { Number = 7 });
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_wiped_replica_does_not_serve_its_empty_state()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        await cluster.StopAsync([3], losesDisks: true);
        await cluster.StartAsync(3);
        Group wiped = cluster.Tally(3, "a").Group;
        await Polling.UntilAsync(async () => !(await wiped.ReadAsync(Read.Local)).IsGranted);
        Assert.Equal(RefusalCode.NotReached, (await wiped.ReadAsync(Read.Local)).Refusal.Code);
    }

    [SimulatedFact]
    public async Task A_session_that_is_in_a_typed_groups_backup_resumes_after_the_restore()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        _ = await HostCluster.CommitAsync(cluster.Tally(1, "a"), new Add("n", 1));
        await using Session session = await cluster.Tally(1, "a").Group.OpenSessionAsync();
        _ = session.Detach();
        await using (FileStream file = File.Create(cluster.Settings["RestoreFrom"] = Path.Combine(cluster.Root, "b")))
        {
            _ = await cluster.Engine(1).BackupAsync(file);
        }

        await cluster.StopAsync([1], losesDisks: true);
        await cluster.StartAllAsync();
        await using Session resumed = await cluster.Tally(1, "a").Group.ResumeSessionAsync(session.Number, 1);
        Assert.True(resumed.IsOpen);
    }

    [SimulatedFact]
    public async Task BeginsAnew_that_is_left_set_discards_no_later_write()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddDocument("notes"));
        cluster.Settings["Documents:notes:BeginsAnew"] = "true";
        for (int start = 1; start <= 2; start++)
        {
            await cluster.StartAsync(1);
            Document notes = await cluster[1].GetRequiredService<HostedDocument>().GetAsync();
            Assert.Equal(Outcome.Acknowledged, (await notes.Counter("n").AddAsync(1)).Outcome);
            Assert.Equal(start, (await notes.Counter("n").ReadAsync()).Value);
            await cluster.StopAsync(1);
        }
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_session_of_a_lost_history_is_not_the_new_one_at_its_index(int replicas)
    {
        await using var cluster = new HostCluster(replicas, static engine => engine.AddGroup<Tally>("a"));
        ulong[] lost = await OpenAsync();
        await cluster.StopAsync(replicas == 1 ? [1] : [1, 2], losesDisks: true);
        ulong[] current = await OpenAsync();

        await using Session refused = await cluster.Tally(1, "a").Group.ResumeSessionAsync(lost[15], 1);
        await using Session resumed = await cluster.Tally(1, "a").Group.ResumeSessionAsync(current[5], 1);
        Assert.Equal((RefusalCode.SessionExpired, true), (refused.Opening.Refusal.Code, resumed.IsOpen));

        async Task<ulong[]> OpenAsync()
        {
            await cluster.StartAllAsync();
            if (replicas > 1)
            {
                // The sessions' replica has not met every member since it started.
                await cluster.StopAsync([3], losesDisks: true);
                await cluster.StopAsync(1);
                await cluster.StartAsync(1);
            }

            ulong[] numbers = new ulong[30];
            for (int i = 0; i < numbers.Length; i += numbers[i] == 0 ? 0 : 1)
            {
                await using Session session = await cluster.Tally(1, "a").Group.OpenSessionAsync();
                (numbers[i], _) = (session.Number, session.Detach());
            }

            return numbers;
        }
    }

    [SimulatedFact]
    public async Task A_transaction_ID_from_before_the_map_was_read_is_unknown_after_a_new_format()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddShardedStore());
        await cluster.StartAsync(1);
        TransactionId id = cluster.Store(1).NewTransactionId("a");
        await cluster.StopAsync([1], losesDisks: true);
        await cluster.StartAllAsync();

        TransactionResult result = await cluster.Store(1).ResolveAsync(id);
        Assert.Equal((Outcome.Unknown, StoreRefusalCode.HistoryChanged), (result.Outcome, result.Refusal.Code));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_HotStuff_group_that_is_formatted_again_has_a_new_history()
    {
        await using var cluster = new HostCluster(4, static engine => engine.AddGroup<Tally>("a"));
        await cluster.PrepareHotStuffAsync("a");
        await cluster.StartAllAsync();
        Receipt lost = (await HostCluster.CommitAsync(cluster.Tally(1, "a"), new Add("n"))).Receipt;
        await cluster.StopAsync([1, 2, 3, 4], losesDisks: true);
        for (int id = 1; id <= 4; id++)
        {
            Engine.Format(cluster.DirectoryOf(id), new ClusterId(4, 4), (uint)id, 16 << 20);
        }

        await cluster.StartAllAsync();
        Receipt next = (await HostCluster.CommitAsync(cluster.Tally(1, "a"), new Add("n"))).Receipt;
        Assert.True(next.Coordinate.History > lost.Coordinate.History);
        ReadResult read = await cluster.Tally(1, "a").Group.ReadAsync(Read.AtLeast(lost.Token));
        Assert.Equal(RefusalCode.NoHistory, read.Refusal.Code);
    }
}
