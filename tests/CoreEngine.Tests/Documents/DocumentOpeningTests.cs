using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>Opening checks the document's identity, always ends, and can be retried.</summary>
public sealed class DocumentOpeningTests
{
    private static readonly DocumentOptions Hasty = Carts with { OpenTimeout = TimeSpan.FromMilliseconds(1) };

    [SimulatedFact]
    public async Task A_conflicting_name_or_ID_is_refused_and_leaves_nothing_behind()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2);
        _ = await OpenAsync(cluster, 2, default);
        _ = await Open(cluster, 1, "a\nb", 20);
        foreach ((string name, uint number) in new[] { ("other", 20u), ("a\nb", 21u) })
        {
            var error = await Assert.ThrowsAsync<EngineOpenException>(() => Open(cluster, 2, name, number));
            Assert.Contains(@"already has document 20 'a\u000ab'", error.Message, StringComparison.Ordinal);
        }

        _ = await Open(cluster, 2, "a\nb", 20);
        _ = await Open(cluster, 2, "other", 21);
        _ = await Assert.ThrowsAsync<ArgumentException>(() => Open(cluster, 2, "other", 21));
        _ = await Assert.ThrowsAsync<ArgumentException>(() => Open(cluster, 2, "x\uD83D", 22));
    }

    [Fact]
    public async Task Exactly_one_of_several_concurrent_IDs_gets_a_name()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2);
        _ = await OpenAsync(cluster, 2, default);
        Exception?[] errors = await Task.WhenAll(Enumerable.Range(20, 8).Select(number =>
            Record.ExceptionAsync(() => Open(cluster, (uint)(1 + (number % 2)), "raced", (uint)number)).AsTask()));
        Assert.Single(errors, static error => error is null);
        Assert.Equal(7, errors.Count(static error => error is EngineOpenException { InnerException: null }));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task The_first_opening_names_a_missing_member_and_later_ones_need_only_running_engines()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, QuickClose);
        await cluster.StopAsync(2);
        await UntilAsync(async () =>
        {
            var error = await Assert.ThrowsAsync<EngineOpenException>(() => OpenAsync(cluster, 1, default, Hasty));
            Assert.IsType<TimeoutException>(error.InnerException);
            return error.Message.Contains("Unreachable: replica 2.", StringComparison.Ordinal);
        });

        await cluster.StartAsync(2);
        _ = await OpenAsync(cluster, 2, default);
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        _ = await Open(cluster, 1, "second", 20);

        await cluster.StopAsync(2);
        Task<Document> pending = Open(cluster, 1, "third", 21);
        await cluster.StopAsync(1);
        Assert.Null((await Assert.ThrowsAsync<EngineOpenException>(() => pending)).InnerException);
    }

    [SimulatedFact]
    public async Task An_opening_that_is_cancelled_after_its_log_has_opened_can_be_retried()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, QuickClose);
        _ = await (await OpenAsync(cluster, 2, default))[1].Counter("n").AddAsync(5, 2);
        await cluster.StopAsync(1);
        await cluster.StopAsync(2);
        await cluster.StartAsync(1);

        // A discarded copy cannot finish opening while the other replica is down.
        using var cancel = new CancellationTokenSource();
        Task cancelled = OpenAsync(cluster, 1, cancel.Token, Carts with { BeginsAnew = true });
        await UntilAsync(() => Task.FromResult(cluster.Engine(1).Host.Loop.Service<DocumentTurns>().All.Count == 1));
        await cancel.CancelAsync();
        _ = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        var error = await Assert.ThrowsAsync<EngineOpenException>(() => Open(cluster, 1, "other", Carts.Number));
        Assert.Contains("same name and options", error.Message, StringComparison.Ordinal);

        await cluster.StartAsync(2);
        Document again = (await OpenAsync(cluster, 2, default))[0];
        Assert.Equal(5, (await again.Counter("n").ReadAsync(DocumentRead.Quorum(2))).Value);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_restarted_replica_opens_alone_what_only_others_have_opened()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, QuickClose);
        Document second = (await OpenAsync(cluster, 2, default))[1];
        Document known = await Open(cluster, 1, "known", 20);
        _ = await known.Counter("n").AddAsync(1);
        await UntilAsync(() => second.Replication.InspectAsync(
            () => ((ControlMachine)second.Control.Runtime.Machine).State.Documents == 2
                && second.Replication.Loop.Service<DocumentTurns>().Feed!.IsSaved,
            default));
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));

        await cluster.StartAsync(2);
        _ = await Assert.ThrowsAsync<EngineOpenException>(() => Open(cluster, 2, "mistyped", 20));
        Document alone = await Open(cluster, 2, "known", 20);
        Assert.Equal(Outcome.LocalOnly, (await alone.Counter("n").AddAsync(10)).Outcome);
        await cluster.StartAsync(1);
        known = await Open(cluster, 1, "known", 20);
        Assert.Equal(11, (await known.Counter("n").ReadAsync(DocumentRead.Quorum(2))).Value);
        Assert.Equal(0, (await alone.StatusAsync()).ChangesReturned);
    }

    [SimulatedFact]
    public async Task A_closed_document_refuses_calls_and_can_be_reopened()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        for (int round = 1; round <= 3; round++)
        {
            Document document = await Open(cluster, 1, "closed", 20);
            Task<List<DocumentNotice>> watch = document.WatchAsync().ToListAsync().AsTask();
            Assert.Equal(round, (await document.Counter("n").AddAsync(1)).Result);
            await Task.WhenAll(document.CloseAsync(), document.CloseAsync());
            Assert.Single(await watch.Within(Cluster.Patience));
            Assert.Equal(RefusalCode.Closing, (await document.Counter("n").AddAsync(1)).Refusal.Code);
            Assert.Equal(["test"], (await cluster.Engine(1).ListGroupsAsync()).Select(static group => group.Name));
        }
    }

    [SimulatedFact]
    public async Task A_write_gives_idle_documents_no_turn()
    {
        const int Idle = 50;
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document[] all = await Task.WhenAll(
            Enumerable.Range(20, Idle + 1).Select(number => Open(cluster, 1, $"d{number}", (uint)number)));
        DocumentTurns turns = cluster.Engine(1).Host.Loop.Service<DocumentTurns>();
        await UntilAsync(async () =>
        {
            long before = turns.Visits;
            _ = await all[0].Counter("n").AddAsync(1);
            _ = await all[0].Counter("n").AddAsync(1);
            return turns.Visits - before is > 0 and < Idle;
        });
    }

    [SimulatedFact]
    public async Task A_document_beyond_the_limit_is_refused_with_the_limit()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        var control = await cluster.Engine(1).Host.Documents.ControlAsync(default);
        foreach (int[] batch in Enumerable.Range(100, 16_384).Chunk(1024))
        {
            _ = await Task.WhenAll(batch.Select(n => control.RegisterAsync((uint)n, $"d{n}", default).AsTask()));
        }

        var error = await Assert.ThrowsAsync<EngineOpenException>(() => Open(cluster, 1, "more", 20));
        Assert.Contains("limit of 16384 documents", error.Message, StringComparison.Ordinal);
        _ = await Open(cluster, 1, "d100", 100);
    }

    [SimulatedFact]
    public async Task Objects_and_tokens_of_another_document_are_rejected()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document own = await Open(cluster, 1, "own", 20);
        Document other = await Open(cluster, 1, "other", uint.MaxValue);
        IDocumentObject[] foreign =
        [
            other.Counter("x"), other.BoundedCounter("x"), other.Set("x"), other.GrowingSet("x"), other.Flag("x"),
            other.Register("x"), other.Fields("x"), other.Map("x"), other.Map("x").Set("y"), new ForgedObject(),
        ];
        DocumentChange change = new DocumentChange().Add(own.Counter("x"), 1);
        foreach (IDocumentObject target in foreign)
        {
            _ = Assert.Throws<ArgumentException>(() => change.Reset(target));
            _ = Assert.Throws<ArgumentException>(() => own.WatchAsync(target));
        }

        _ = Assert.Throws<ArgumentException>(() => change.Remove(other, "x"));
        _ = await Assert.ThrowsAsync<ArgumentException>(async () => await other.CommitAsync(change));
        _ = await Assert.ThrowsAsync<ArgumentException>(async () => await other.CommitInOrderAsync(change));
        _ = await Assert.ThrowsAsync<ArgumentException>(
            async () => await own.CommitInOrderAsync(change, view => view.Read(other.Flag("x"))));
        Assert.Equal(1, (await own.CommitAsync(change)).Sum);

        DocumentToken token = (await other.CommitAsync(change.Clear().Add(other.Counter("x"), 1))).Token;
        Assert.Contains(token, new HashSet<DocumentToken> { token });
        Assert.Equal(
            new Refusal(RefusalCode.TokenOfAnotherDocument, uint.MaxValue, 20),
            (await own.Counter("x").ReadAsync(DocumentRead.AtLeast(token))).Refusal);
    }

    private static async Task<Document> Open(Cluster cluster, uint replica, string name, uint number) =>
        await cluster.Engine(replica).OpenDocumentAsync(name, Carts with { Number = number });

    private sealed class ForgedObject : IDocumentObject
    {
        public ReadOnlyMemory<byte> Path { get; } = new byte[] { 9, 9, 9 };
    }
}
