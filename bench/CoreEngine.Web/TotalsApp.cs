using System;
using System.Collections.Concurrent;
using CoreEngine.Clients;
using CoreEngine.Hosting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Web;

/// <summary>One application with a command, a cache and health checks, whose start "bench clients" measures.</summary>
internal static class TotalsApp
{
    internal static WebApplication Client(WebApplicationBuilder builder)
    {
        builder.Services.AddCoreEngine(builder.Configuration).AllowClients()
            .AddGroup<Totals>("totals").AddDistributedCache();
        WebApplication app = builder.Build();
        app.MapPut("/totals/{item}/{id}", async (string item, string id, IGroup<Totals> totals) =>
            (await totals.AddAsync(item, 1, IdempotencyKey.Of(id, TimeSpan.FromMinutes(1)))).ToHttpResult());
        app.MapCoreEngineHealthChecks();
        return app;
    }

    /// <summary>Without CoreEngine, and without any other store.</summary>
    internal static WebApplication Local(WebApplicationBuilder builder)
    {
        builder.Services.AddSingleton<ConcurrentDictionary<string, long>>(static _ => new())
            .AddDistributedMemoryCache().AddHealthChecks();
        WebApplication app = builder.Build();
        app.MapPut("/totals/{item}/{id}", (string item, string id, ConcurrentDictionary<string, long> totals) =>
            Results.Ok(totals.AddOrUpdate(item, 1, static (_, total) => total + 1)));
        app.MapHealthChecks("/health/live");
        app.MapHealthChecks("/health/ready");
        return app;
    }
}
