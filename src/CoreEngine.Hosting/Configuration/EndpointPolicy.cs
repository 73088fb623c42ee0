using System.Linq;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Authorization.Infrastructure;

namespace CoreEngine.Hosting.Configuration;

/// <summary>Reads the authorization that an application has configured for an endpoint.</summary>
internal static class EndpointPolicy
{
    /// <summary>Whether metadata asks for more than a login. The default policy is the customers'.</summary>
    internal static bool SelectsUsers(object metadata) => metadata switch
    {
        IAuthorizationRequirementData => true,
        IAuthorizeData data => !string.IsNullOrWhiteSpace(data.Policy + data.Roles),
        AuthorizationPolicy policy => policy.AuthenticationSchemes.Count > 0
            || policy.Requirements.Any(static it => it is not DenyAnonymousAuthorizationRequirement),
        _ => false,
    };
}
