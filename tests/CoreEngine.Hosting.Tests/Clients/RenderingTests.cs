using System;
using System.Collections.Generic;
using System.Net.Http;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Evictions while the output cache's middleware renders a page, on a replica and on a client. Each rendering
/// reads the price and then waits for the test.</summary>
public sealed class RenderingTests
{
    private readonly List<TaskCompletionSource> _renderings = [];
    private string _price = "old";

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(A)]
    public async Task A_page_from_before_an_eviction_is_neither_stored_nor_given_to_a_later_request(int id)
    {
        await using ClientSite site = await StartPagesAsync(locks: true);
        using HttpClient http = site.Hosts.CreateClient(id);
        Task<string> early = await BeginAsync(http);
        await ChangeAsync(site, "price");
        Task<string> late = await BeginAsync(http);
        Assert.Single(_renderings).SetResult();
        Assert.Equal("old", await early);

        await Ambient.Delay(100);
        _renderings[^1].TrySetResult();
        Assert.Equal("new", await late);
        Assert.Equal(("new", 2), (await await BeginAsync(http), _renderings.Count));
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(A)]
    public async Task Without_locking_each_rendering_is_judged_by_its_own_beginning(int id)
    {
        await using ClientSite site = await StartPagesAsync(locks: false);
        using HttpClient http = site.Hosts.CreateClient(id);
        Task<string>[] early = [await BeginAsync(http), await BeginAsync(http)];
        await ChangeAsync(site, "price");
        _renderings[0].SetResult();
        Assert.Equal("old", await early[0]);
        Task<string> late = await BeginAsync(http);
        Assert.Equal(3, _renderings.Count);
        _renderings[2].SetResult();
        Assert.Equal("new", await late);
        _renderings[1].SetResult();
        Assert.Equal("old", await early[1]);

        Assert.Equal(("new", 3), (await await BeginAsync(http), _renderings.Count));
    }

    [SimulatedTheory]
    [InlineData(1)]
    [InlineData(A)]
    public async Task The_eviction_of_another_tag_costs_no_rendering(int id)
    {
        await using ClientSite site = await StartPagesAsync(locks: true);
        using HttpClient http = site.Hosts.CreateClient(id);
        Task<string> early = await BeginAsync(http);
        await ChangeAsync(site, "other");
        Task<string> late = await BeginAsync(http);
        _renderings[0].SetResult();

        Assert.Equal(["old", "old", "old"], [await early, await late, await await BeginAsync(http)]);
        Assert.Single(_renderings);
    }

    private static async Task<Task<string>> BeginAsync(HttpClient http)
    {
        Task<string> page = http.GetStringAsync(new Uri("/", UriKind.Relative));
        await Ambient.Delay(100);
        return page;
    }

    private async Task ChangeAsync(ClientSite site, string tag)
    {
        _price = "new";
        await site.Get<IOutputCacheStore>(B).EvictByTagAsync(tag, default);
    }

    private Task<ClientSite> StartPagesAsync(bool locks) => StartAsync(static it => it.AddOutputCache(), 1, app =>
    {
        app.UseOutputCache();
        app.MapGet("/", async () =>
        {
            string price = _price;
            _renderings.Add(new());
            await _renderings[^1].Task;
            return price;
        }).CacheOutput(policy => policy.Tag("price").SetLocking(locks));
    });
}
