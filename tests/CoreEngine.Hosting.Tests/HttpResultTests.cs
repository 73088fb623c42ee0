using System;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class HttpResultTests
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    [Fact]
    public void A_string_gives_the_key_of_its_bytes()
    {
        Assert.Equal(IdempotencyKey.Of("é1"u8, Minute), IdempotencyKey.Of("é1", Minute));
        Assert.All(["", "\ud800"], id => Assert.ThrowsAny<ArgumentException>(() => IdempotencyKey.Of(id, Minute)));
    }

    [Fact]
    public void A_key_is_kept_for_at_least_its_retention() =>
        Assert.Equal(2u, IdempotencyKey.Of("1", TimeSpan.FromMilliseconds(1100)).RetentionSeconds);

    [SimulatedFact]
    public async Task Each_outcome_has_its_status()
    {
        await using var cluster = await InMemoryCluster.StartAsync(1, it => it with { ProposalTimeout = Minute });
        IGroup<Tally> tally = (await cluster.OpenGroupAsync("tally", () => new Tally()))[1].As<Tally>();
        (Add Command, string Id, int Status)[] calls =
        [
            (new("a"), "1", 200), (new("a"), "1", 200), (new("b"), "1", 422), (new("a", -1), "2", 409),
            (new(new string('x', 600_000)), "4", 422),
            (new("c") { ReplyPadding = 70_000 }, "5", 202), (new("c") { ReplyPadding = 70_000 }, "5", 410),
        ];
        foreach ((Add command, string id, int status) in calls)
        {
            CommandResult<Total> result = await tally.ProposeAsync(command, IdempotencyKey.Of(id, Minute));
            Assert.Equal(status, StatusOf(result.ToHttpResult()));
            if (status >= 400)
            {
                JsonElement body = await WriteWithoutReflectionAsync(result.ToHttpResult());
                Assert.Equal(result.Error, body.GetProperty("detail").GetString());
            }
        }

        Assert.Equal(1, ((IValueHttpResult)(await tally.QueryAsync(it => it.State["a"])).ToHttpResult()).Value);
        Assert.Equal(404, StatusOf((await tally.QueryAsync(_ => (string?)null)).ToHttpResult()));
        Assert.Equal(422, StatusOf((await tally.QueryAsync(it => it.Calls, Read.Lease)).ToHttpResult()));
        await cluster[1].DisposeAsync();
        Assert.Equal(503, StatusOf((await tally.ProposeAsync(new Add("a"))).ToHttpResult()));
        var refused = await tally.QueryAsync(it => it.Calls);
        JsonElement problem = await WriteWithoutReflectionAsync(refused.ToHttpResult());
        Assert.Equal(503, StatusOf(refused.ToHttpResult()));
        Assert.Equal(refused.Point.Refusal.ToString(), problem.GetProperty("detail").GetString());
    }

    [SimulatedTheory]
    [InlineData("application/json", false)]
    [InlineData("application/problem+json;q=0", false)]
    [InlineData("text/html", false)]
    [InlineData("text/html", true)]
    public async Task A_rejection_and_a_missing_value_are_problem_details_whatever_the_caller_accepts(
        string accept, bool hasService)
    {
        await using var cluster = await InMemoryCluster.StartAsync(1);
        IGroup<Tally> tally = (await cluster.OpenGroupAsync("tally", () => new Tally()))[1].As<Tally>();
        CommandResult<Total> rejected = await tally.ProposeAsync(new Add("a", -1));
        IResult missing = (await tally.QueryAsync(_ => (string?)null)).ToHttpResult();

        Assert.Equal(rejected.Error, await DetailOfAsync(rejected.ToHttpResult()));
        Assert.Equal("The query found nothing.", await DetailOfAsync(missing));

        async Task<string?> DetailOfAsync(IResult result) =>
            (await WriteWithoutReflectionAsync(result, hasService ? it => it.AddProblemDetails() : null, accept))
            .GetProperty("detail").GetString();
    }

    [SimulatedFact]
    public async Task A_problem_has_its_body_in_a_controller_for_which_MVC_writes_none()
    {
        var refused = new QueryResult<int>(new() { Refusal = new(RefusalCode.QueueFull) }, 0);

        JsonElement problem = await WriteWithoutReflectionAsync(
            refused.ToHttpResult(), static services => services.AddControllers().Services.AddProblemDetails());

        Assert.Equal(refused.Point.Refusal.ToString(), problem.GetProperty("detail").GetString());
    }

    [Theory]
    [InlineData(RefusalCode.SessionExpired, 410)]
    [InlineData(RefusalCode.SequenceTooOld, 410)]
    [InlineData(RefusalCode.InvalidCommand, 422)]
    [InlineData(RefusalCode.NoHistory, 422)]
    [InlineData(RefusalCode.NotSupportedByProtocol, 422)]
    [InlineData(RefusalCode.QueueFull, 503)]
    public void Only_a_temporary_refusal_invites_a_retry(RefusalCode code, int status) =>
        Assert.Equal(status, StatusOf(new QueryResult<int>(new() { Refusal = new(code) }, 0).ToHttpResult()));

    [Theory]
    [InlineData(true, 503)]
    [InlineData(false, 500)]
    public async Task An_unknown_outcome_invites_a_retry_only_with_a_key(bool hasKey, int status)
    {
        await using var cluster = await InMemoryCluster.StartAsync(1, it => it with { ProposalTimeout = Minute });
        IGroup<Tally> tally = (await cluster.OpenGroupAsync("tally", () => new Tally()))[1].As<Tally>();
        await HostCluster.CommitAsync(tally, new Add("a"));

        // The command reaches the log, but a query holds the state machine until the engine has stopped.
        var release = new TaskCompletionSource();
        bool isHeld = false;
        Task query = tally.QueryAsync(_ => (isHeld = true) && release.Task.Wait(Minute)).AsTask();
        await UntilAsync(() => isHeld);
        ulong before = tally.Group.Frontiers.Committed;
        Task<CommandResult<Total>>[] calls = [.. Enumerable.Range(0, 10).Select(i => hasKey
            ? tally.ProposeAsync(new Add("a"), IdempotencyKey.Of($"{i}", Minute)).AsTask()
            : tally.ProposeAsync(new Add("a")).AsTask())];
        await UntilAsync(() => tally.Group.Frontiers.Committed >= before + 10);
        Task stop = cluster[1].DisposeAsync().AsTask();
        CommandResult<Total> result = await calls[0];
        release.SetResult();
        await Task.WhenAll(query, stop);
        Assert.Equal((CommandStatus.Unknown, status), (result.Status, StatusOf(result.ToHttpResult())));
    }

    [SimulatedFact]
    public async Task A_problem_goes_through_the_applications_service()
    {
        var refused = new QueryResult<int>(new() { Refusal = new(RefusalCode.QueueFull) }, 0);

        JsonElement problem = await WriteWithoutReflectionAsync(refused.ToHttpResult(), services => services
            .AddProblemDetails(it => it.CustomizeProblemDetails = context => context.ProblemDetails.Instance = "here"));

        Assert.Equal("here", problem.GetProperty("instance").GetString());
        Assert.Equal(refused.Point.Refusal.ToString(), problem.GetProperty("detail").GetString());
    }

    private static async Task<JsonElement> WriteWithoutReflectionAsync(
        IResult result, Action<IServiceCollection>? configure = null, string accept = "*/*")
    {
        IServiceCollection application = new ServiceCollection()
            .ConfigureHttpJsonOptions(it => it.SerializerOptions.TypeInfoResolverChain.Clear());
        configure?.Invoke(application);
        await using ServiceProvider services = application.AddLogging().BuildServiceProvider();
        using var body = new MemoryStream();
        var context = new DefaultHttpContext { RequestServices = services, Response = { Body = body } };
        context.Request.Headers.Accept = accept;
        context.SetEndpoint(new(null, new(new ControllerAttribute()), "a controller without [ApiController]"));
        await result.ExecuteAsync(context);
        Assert.Equal("application/problem+json", context.Response.ContentType);
        Assert.Equal(StatusOf(result), context.Response.StatusCode);
        return JsonElement.Parse(body.ToArray());
    }

    private static int? StatusOf(IResult result) => ((IStatusCodeHttpResult)result).StatusCode;
}
