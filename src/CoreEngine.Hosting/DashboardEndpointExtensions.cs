using System;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Dashboard;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace CoreEngine.Hosting;

/// <summary>Adds the dashboard to an application.</summary>
public static class DashboardEndpointExtensions
{
    /// <summary>Serves a read-only live page about the registered <see cref="Engine"/>.</summary>
    /// <param name="endpoints">The application or a route group.</param>
    /// <param name="pattern">The route of the page and its data.</param>
    /// <returns>A builder on which to call <c>RequireAuthorization</c> or <c>AllowAnonymous</c>. Without either, the
    /// page requires the application's fallback policy, or else its default policy.</returns>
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
        builder.Finally(endpoint => Protect(endpoint, services));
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

    private static void Protect(EndpointBuilder endpoint, IServiceProvider services)
    {
        if (endpoint.Metadata.Any(static item => item is IAuthorizeData or IAllowAnonymous))
        {
            return;
        }

        // The attribute alone would replace a fallback policy with the default one, which may be weaker.
        endpoint.Metadata.Add(new AuthorizeAttribute());
        if (services.GetService<IOptions<AuthorizationOptions>>()?.Value.FallbackPolicy is { } fallback)
        {
            endpoint.Metadata.Add(fallback);
        }
    }
}
