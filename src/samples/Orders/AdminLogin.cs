using System.Security.Claims;
using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using Microsoft.AspNetCore.Authentication;
using Microsoft.Extensions.Options;

/// <summary>HTTP Basic authentication for the user "admin". Nobody can log in unless AdminPassword is set.</summary>
sealed class AdminLogin(
    IOptionsMonitor<AuthenticationSchemeOptions> options,
    ILoggerFactory loggers,
    UrlEncoder encoder,
    IConfiguration configuration) : AuthenticationHandler<AuthenticationSchemeOptions>(options, loggers, encoder)
{
    protected override Task<AuthenticateResult> HandleAuthenticateAsync()
    {
        bool isAdmin = configuration["AdminPassword"] is { Length: > 0 } password
            && CryptographicOperations.FixedTimeEquals(
                Encoding.UTF8.GetBytes($"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes($"admin:{password}"))}"),
                Encoding.UTF8.GetBytes(Request.Headers.Authorization.ToString()));
        var admin = new ClaimsIdentity([new Claim(ClaimTypes.Name, "admin")], Scheme.Name);
        return Task.FromResult(isAdmin
            ? AuthenticateResult.Success(new(new ClaimsPrincipal(admin), Scheme.Name))
            : AuthenticateResult.NoResult());
    }

    protected override Task HandleChallengeAsync(AuthenticationProperties properties)
    {
        Response.Headers.WWWAuthenticate = "Basic realm=\"orders\"";
        return base.HandleChallengeAsync(properties);
    }
}
