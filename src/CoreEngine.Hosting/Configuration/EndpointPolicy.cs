using System;
using System.Linq;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Authorization.Infrastructure;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Reads the authorization that an application has configured for an endpoint.</summary>
internal static class EndpointPolicy
{
    /// <summary>Whether metadata asks for more than a login. The default policy is the customers'.</summary>
    internal static bool SelectsUsers(object metadata, IServiceProvider services) => metadata switch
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
