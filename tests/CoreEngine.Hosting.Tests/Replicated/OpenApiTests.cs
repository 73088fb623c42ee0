using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.Extensions.DependencyInjection;
using Xunit;
using Purse = CoreEngine.Hosting.Tests.Replicated.RejectionTests.Purse;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: the API explorer, which OpenAPI reads, knows each endpoint's reply and rejections.</summary>
public sealed class OpenApiTests
{
    private const string OfSpend = "202 400:Purse 402:Empty 409 410 422 423:urn:frozen 500 503";

    [SimulatedFact]
    public async Task Each_way_to_write_a_handler_is_described()
    {
        await using var cluster =
            new HostCluster(1, static it => it.AddGroup<Purse>("purse").Services.AddEndpointsApiExplorer())
            {
                Map = Map,
            };
        await cluster.StartAllAsync();

        Assert.Equal(
            new Dictionary<string, string>
            {
                ["command"] = $"200=Int64 {OfSpend}",
                ["void"] = "202 204 400:Purse 409 410:Empty 422 500 503",
                ["query"] = "200=String 400:Purse 402:Empty 404:IO 422 503",
                ["mixed"] = "200=Int64 202 400:Purse 402:Empty 404:IO 409 410 422 423:urn:frozen 500 503",
                ["helper"] = $"200=Int64 {OfSpend}",
                ["named"] = $"200=Int64 {OfSpend}",
                ["declared"] = $"201=Guid {OfSpend}",
                ["other"] = "200",
            },
            cluster[1].GetRequiredService<IApiDescriptionGroupCollectionProvider>().ApiDescriptionGroups.Items
                .SelectMany(static it => it.Items)
                .ToDictionary(static it => it.RelativePath!, Describe));
    }

    private static void Map(WebApplication app)
    {
        app.MapPost("/command", static async (IGroup<Purse> purse) => (await purse.SpendAsync("")).ToHttpResult());
        app.MapPost("/void", static async (IGroup<Purse> purse) => (await purse.CloseAsync()).ToHttpResult());
        app.MapGet("/query", static async (IGroup<Purse> purse) => (await purse.OwnerAsync("")).ToHttpResult());
        app.MapPost("/mixed", static async (int step, IGroup<Purse> purse) =>
        {
            QueryResult<string> owner = await purse.OwnerAsync("");
            if (!owner.IsGranted)
            {
                return owner.ToHttpResult();
            }

            // A jump table and long constants have operands of other sizes.
            double limit = step switch { 0 => 0.5, 1 => 1.5, 2 => 2.5, 3 => long.MaxValue, _ => step };
            return limit > 2 ? TypedResults.NotFound() : (await purse.SpendAsync("")).ToHttpResult();
        });
        app.MapPost("/helper", static (IGroup<Purse> purse) => ReplyAsync(() => purse.SpendAsync("")));
        app.MapPost("/named", static () => Results.Ok()).WithMetadata(Purse.Methods.Spend);
        app.MapPost("/declared", static async (IGroup<Purse> purse) => (await purse.SpendAsync("")).ToHttpResult())
            .Produces<Guid>(201);
        app.MapPost("/other", static async (IGroup<Purse> purse) => Results.Ok((await purse.CloseAsync()).Error));
    }

    private static async Task<IResult> ReplyAsync<T>(Func<ValueTask<CommandResult<T>>> call) =>
        (await call()).ToHttpResult();

    private static string Describe(ApiDescription endpoint) => string.Join(
        ' ',
        from it in endpoint.SupportedResponseTypes
        orderby it.StatusCode
        let body = it.Type?.Name is "Void" or "ProblemDetails" ? "" : $"={it.Type?.Name}"
        select $"{it.StatusCode}{body}{it.Description?.Replace("Problem types: ", ":", StringComparison.Ordinal)}");
}
