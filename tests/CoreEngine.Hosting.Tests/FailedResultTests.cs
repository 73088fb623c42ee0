using System;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Reflection;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Transactions;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>A failed result has no value that a caller could take for an answer, but it can always be printed.
/// </summary>
public sealed class FailedResultTests
{
    private static readonly Refusal Cause = new(RefusalCode.NoLeader);
    private static readonly ReadResult RefusedRead = new() { Refusal = Cause };

    /// <summary>The failed results, each with a word of its cause and the properties that must throw.</summary>
    private static readonly (object Result, string Cause, string[] Values)[] Failures =
    [
        (RefusedRead, "NoLeader", ["Index", "Term"]),
        (new QueryResult<long>(RefusedRead, 0), "NoLeader", ["Value"]),
        (new Reading<long>(0, default, default, Cause), "NoLeader", ["Value"]),
        (new Receipt { Outcome = Outcome.Refused, Refusal = Cause }, "NoLeader", ["ReplyLength"]),
        (new DocumentReceipt { Outcome = Outcome.Refused, Refusal = Cause }, "NoLeader", ["Result", "Sum"]),
        (new LocalResult(Cause), "NoLeader", ["Result"]),
        (new ProofResult(null, Cause), "NoLeader", ["Proof"]),
        (new SnapshotResult { Refusal = Cause }, "NoLeader", ["Index", "StateDigest", "Bytes"]),
        (new MembershipOutcome(Outcome.Refused, 0, Cause), "NoLeader", ["Epoch"]),
        (new TransferResult(1, 1, Cause), "NoLeader", []),
        (new CallResult { Status = CallStatus.Unreachable, Error = "down" }, "down", ["Reply"]),
        (new ReplicaChangeResult(Outcome.Unknown, "stalled"), "stalled", []),
        (new OutboxResult(CommandStatus.Rejected, "no such effect"), "no such effect", []),
        (new TransactionResult { Outcome = Outcome.Unknown }, "Unknown", ["Timestamp"]),
        (Cause, "NoLeader", []),
        (default(CommandResult<long>), "Unknown", ["Reply"]),
        (default(QueryResult<long>), "No query", ["Value"]),
        (default(Reading<long>), "No read", ["Value"]),
        (default(Receipt), "Unknown", ["ReplyLength"]),
        (default(DocumentReceipt), "Unknown", ["Result", "Sum"]),
        (default(LocalResult), "Refused", ["Result"]),
        (default(ProofResult), "Refused", ["Proof"]),
        (default(SnapshotResult), "Refused", ["Index", "StateDigest", "Bytes"]),
        (default(MembershipOutcome), "Unknown", ["Epoch"]),
        (default(TransferResult), "not transferred", []),
        (default(CallResult), "Unknown", ["Reply"]),
    ];

    [Fact]
    public void Only_the_values_of_a_failed_result_throw_and_they_name_the_cause() => Assert.All(Failures, static it =>
    {
        (object result, string cause, string[] values) = it;
        Assert.Contains(cause, result.ToString(), StringComparison.Ordinal);
        Assert.Equal(result.GetHashCode(), result.GetHashCode());
        Assert.Contains(cause, ErrorOf(result.GetType().GetMethod("EnsureSuccess")!), StringComparison.Ordinal);
        var errors = result.GetType().GetProperties().ToDictionary(it => it.Name, it => ErrorOf(it.GetMethod!));
        Assert.Equal(values.Order(), errors.Keys.Where(name => errors[name] is not null).Order());
        Assert.All(values, name => Assert.Contains(cause, errors[name], StringComparison.Ordinal));

        string? ErrorOf(MethodInfo method) =>
            Record.Exception(() => method.Invoke(result, null))?.InnerException is { } error
                ? Assert.IsType<InvalidOperationException>(error).Message
                : null;
    });

    [Fact]
    public void A_refusal_cannot_be_deconstructed_or_serialized_and_is_an_HTTP_error()
    {
        var refused = new QueryResult<long>(RefusedRead, 0);
        _ = Assert.Throws<InvalidOperationException>(() => refused.Deconstruct(out _, out _));
        _ = Assert.Throws<InvalidOperationException>(() => JsonSerializer.Serialize(refused));
        _ = Assert.Throws<InvalidOperationException>(() => LockRefusal.StaleToken.EnsureSuccess());
        Assert.All(
            [refused.ToHttpResult(), default(QueryResult<long>).ToHttpResult()],
            static it => Assert.Equal(503, Assert.IsAssignableFrom<IStatusCodeHttpResult>(it).StatusCode));
    }

    [Fact]
    public async Task No_failed_result_that_an_endpoint_returns_has_status_200()
    {
        object[] results =
        [
            .. Failures.Select(static it => it.Result).Where(static it => it is not Refusal),
            new DocumentReceipt { Outcome = Outcome.LocalOnly, Copies = 1 },
            new DocumentReceipt { Outcome = Outcome.Unknown, Copies = 1 },
            new DeliveryResult(DeliveryStatus.Unavailable),
        ];
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRoutingCore();
        await using WebApplication app = builder.Build();
        app.MapGet("/{index}", (int index) => results[index]);
        app.MapGet("/failed", static () => new Reading<long>(0, default, default, Cause));
        app.MapGet("/done", static () => new DocumentReceipt { Outcome = Outcome.Acknowledged });
        await app.StartAsync();
        using var client = new HttpClient();

        Assert.Equal(HttpStatusCode.OK, await StatusAsync("done"));
        Assert.Equal(HttpStatusCode.InternalServerError, await StatusAsync("failed"));
        for (int index = 0; index < results.Length; index++)
        {
            Assert.Equal((index, HttpStatusCode.InternalServerError), (index, await StatusAsync($"{index}")));
        }

        async Task<HttpStatusCode> StatusAsync(string path)
        {
            using HttpResponseMessage response = await client.GetAsync(
                new Uri($"{app.Urls.Single()}/{path}"), HttpCompletionOption.ResponseHeadersRead);
            return response.StatusCode;
        }
    }

    [Fact]
    public void Receipts_and_readings_have_a_status_for_each_outcome()
    {
        Refusal unmet = new(RefusalCode.ConditionFailed);
        (int Status, IResult Result)[] cases =
        [
            (200, new DocumentReceipt { Outcome = Outcome.Acknowledged, Result = 7 }.ToHttpResult()),
            (424, new DocumentReceipt { Outcome = Outcome.LocalOnly, Copies = 1 }.ToHttpResult()),
            (424, new DocumentReceipt { Outcome = Outcome.Unknown, Copies = 1 }.ToHttpResult()),
            (409, new DocumentReceipt { Outcome = Outcome.Refused, Refusal = unmet }.ToHttpResult()),
            (503, new DocumentReceipt { Outcome = Outcome.Refused, Refusal = Cause }.ToHttpResult()),
            (500, default(DocumentReceipt).ToHttpResult()),
            (200, new Reading<long>(7, default, default, default).ToHttpResult()),
            (404, new Reading<string>(null, default, default, default).ToHttpResult()),
            (503, new Reading<long>(0, default, default, Cause).ToHttpResult()),
            (503, default(Reading<long>).ToHttpResult()),
            (204, new Receipt { Outcome = Outcome.Committed }.ToHttpResult()),
            (503, new Receipt { Outcome = Outcome.Refused, Refusal = Cause }.ToHttpResult()),
            (500, default(Receipt).ToHttpResult()),
        ];
        Assert.All(cases, static it => Assert.Equal(it.Status, ((IStatusCodeHttpResult)it.Result).StatusCode));
        Assert.All(
            cases.Where(static it => it.Status == 200),
            static it => Assert.Equal(7L, ((IValueHttpResult)it.Result).Value));
    }

    [Fact]
    public void An_applied_change_has_its_result_without_being_a_success_and_a_lost_reply_has_no_length()
    {
        var change = new DocumentReceipt { Outcome = Outcome.Unknown, Copies = 1, Result = 7 };
        Assert.Equal(7, change.Result);
        _ = Assert.Throws<InvalidOperationException>(() => change.EnsureSuccess());

        Receipt repeat = new Receipt { Outcome = Outcome.Committed, IsReplyEvicted = true }.EnsureSuccess();
        _ = Assert.Throws<InvalidOperationException>(() => repeat.ReplyLength);
    }

    [Fact]
    public async Task A_map_that_could_not_be_read_is_not_an_empty_map()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        ShardedStore store = await ShardedStore.OpenAsync(cluster[1], "store");
        _ = Assert.Single((await store.GetMapAsync()).EnsureSuccess().Map.Ranges);
        await store.DisposeAsync();

        MapResult closed = await store.GetMapAsync();
        Assert.False(closed.HasMap);
        Assert.Equal($"{closed}", Assert.Throws<InvalidOperationException>(() => closed.Map).Message);
        _ = Assert.Throws<InvalidOperationException>(closed.EnsureSuccess);
    }

    [Fact]
    public async Task A_granted_result_keeps_its_value_through_a_check_and_through_JSON()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Group group = (await cluster.OpenGroupAsync("g", static () => new StatelessMachine()))[1];
        Assert.Equal(Outcome.Committed, (await group.ProposeAsync("x"u8)).EnsureSuccess().Outcome);
        QueryResult<int> read = await group.As<StatelessMachine>().QueryAsync(static _ => 500);
        Assert.Equal(500, read.EnsureSuccess().Value);
        Assert.Equal(500, JsonSerializer.Deserialize<QueryResult<int>>(JsonSerializer.Serialize(read)).Value);
    }
}
