using System;
using System.Linq;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Authorization.Infrastructure;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace CoreEngine.Hosting;

/// <summary>The rule for every endpoint that shows data: the host does not start until the application has chosen who
/// may use it. A login or a fallback policy is no such choice, because it usually admits every customer.</summary>
internal static class EndpointPolicy
{
    /// <summary>Stops the host's start unless the endpoint has a policy that selects users.</summary>
    /// <param name="builder">The endpoint.</param>
    /// <param name="services">The application's services.</param>
    /// <param name="name">The method that maps the endpoint.</param>
    /// <param name="mayBePublic">Whether <c>AllowAnonymous</c> is a valid choice.</param>
    /// <param name="remedy">Says what to do. It returns null if the endpoint checks its callers itself.</param>
    internal static void RequireChosenAccess(
        this IEndpointConventionBuilder builder,
        IServiceProvider services,
        string name,
        bool mayBePublic,
        Func<string?> remedy)
    {
        builder.Finally(endpoint =>
        {
            if (remedy() is { } step && ProblemOf(endpoint, services, mayBePublic) is { } problem)
            {
                throw new InvalidOperationException($"{name} is not protected: {problem}. {step}");
            }
        });
        if (services.GetService<EngineService>() is { } service)
        {
            service.ChecksEndpoints = true;
            return;
        }

        // With an engine of the application's own, no service of ours takes part in the start.
        IHostApplicationLifetime lifetime = services.GetRequiredService<IHostApplicationLifetime>();
        _ = lifetime.ApplicationStarted.Register(() =>
        {
            try
            {
                _ = services.GetRequiredService<EndpointDataSource>().Endpoints;
            }
            catch (InvalidOperationException)
            {
                // The host logs the exception, but would keep running.
                lifetime.StopApplication();
                throw;
            }
        });
    }

    private static string? ProblemOf(EndpointBuilder endpoint, IServiceProvider services, bool mayBePublic)
    {
        // A route group's metadata comes first. Its AllowAnonymous would silently override the endpoint's own policy.
        object? last = endpoint.Metadata.LastOrDefault(static it => it is IAuthorizeData or IAllowAnonymous);
        return mayBePublic && last is IAllowAnonymous ? null
            : !endpoint.Metadata.OfType<IAuthorizeData>().Any() ? "it has no authorization"
            : endpoint.Metadata.OfType<IAllowAnonymous>().Any() ? "AllowAnonymous turns its authorization off"
            : services.GetService<IAuthorizationService>() is null ? "services.AddAuthorization was not called"
            : services.GetRequiredService<IOptions<RouteOptions>>().Value.SuppressCheckForUnhandledSecurityMetadata
            ? "SuppressCheckForUnhandledSecurityMetadata would hide missing authorization middleware"
            : !endpoint.Metadata.Any(it => SelectsUsers(it, services)) ? "its authorization admits every signed-in user"
            : null;
    }

    /// <summary>Whether metadata asks for more than a login. The default policy is the customers'.</summary>
    private static bool SelectsUsers(object metadata, IServiceProvider services) => metadata switch
    {
        IAuthorizationRequirementData => true,
        IAuthorizeData data when !string.IsNullOrWhiteSpace(data.Roles) => true,

        // A name that the options lack belongs to the application's own policy provider.
        IAuthorizeData { Policy: { } name } when !string.IsNullOrWhiteSpace(name) =>
            services.GetRequiredService<IOptions<AuthorizationOptions>>().Value.GetPolicy(name) is not { } named
            || SelectsUsers(named, services),
        AuthorizationPolicy policy => HasOwnLogin(policy, services)
            || policy.Requirements.Any(static it => it is not DenyAnonymousAuthorizationRequirement),
        _ => false,
    };

    /// <summary>Whether a policy accepts only other schemes than the one with which customers sign in.</summary>
    private static bool HasOwnLogin(AuthorizationPolicy policy, IServiceProvider services) =>
        policy.AuthenticationSchemes.Count > 0
        && services.GetService<IAuthenticationSchemeProvider>()?.GetDefaultAuthenticateSchemeAsync()
            .GetAwaiter().GetResult() is { } customers
        && !policy.AuthenticationSchemes.Contains(customers.Name);
}
