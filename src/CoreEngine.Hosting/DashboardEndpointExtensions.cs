using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading.Tasks;
using CoreEngine.Hosting.Dashboard;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting;

// Adds the dashboard to an application.
public static partial class CoreEngineExtensions
{
    /// <summary>Serves a read-only live page about the registered <see cref="Engine"/>.</summary>
    /// <param name="endpoints">The application or a route group.</param>
    /// <param name="pattern">The route of the page and its data.</param>
    /// <returns>A builder on which to call <c>RequireAuthorization</c> with a policy for operators, or
    /// <c>AllowAnonymous</c>. Without either, the host does not start.</returns>
    /// <exception cref="InvalidOperationException">No engine is registered.</exception>
    public static IEndpointConventionBuilder MapCoreEngineDashboard(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern = "/coreengine")
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        IServiceProvider services = endpoints.ServiceProvider;
        if (services.GetService<IServiceProviderIsService>()?.IsService(typeof(Engine)) == false)
        {
            throw new InvalidOperationException(
                "The dashboard needs an engine. Call services.AddCoreEngine, or register an Engine as a singleton.");
        }

        if (services.Client() is not null)
        {
            return endpoints.MapGet(pattern, HostRole.AnswerNotFoundAsync);
        }

        var history = new ChartHistory();
        IHostApplicationLifetime lifetime = services.GetRequiredService<IHostApplicationLifetime>();
        _ = lifetime.ApplicationStarted.Register(
            () => history.Record(services.GetRequiredService<Engine>()));
        IEndpointConventionBuilder builder = endpoints.MapGet(pattern, context => ServeAsync(context, history));
        builder.RequireChosenAccess(services, nameof(MapCoreEngineDashboard), mayBePublic: true, static () =>
            "Call RequireAuthorization on its result with a policy for operators, or AllowAnonymous to show the page "
            + "to everyone.");
        return builder.WithDisplayName("CoreEngine dashboard");
    }

    private static Task ServeAsync(HttpContext context, ChartHistory history)
    {
        context.Response.Headers.CacheControl = "no-store";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        return context.Request.Query["format"] == "json"
            ? DashboardStatus.WriteAsync(context, context.RequestServices.GetRequiredService<Engine>(), history)
            : DashboardPage.WriteAsync(context.Response);
    }
}
