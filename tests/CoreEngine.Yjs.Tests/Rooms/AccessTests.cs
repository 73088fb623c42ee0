// Goal: no room is served until the application has chosen who may use it. Method: start hosts with each choice.
using System.Linq;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class AccessTests
{
    [Theory]
    [InlineData("nothing", "it has no authorization")]
    [InlineData("login", "its authorization admits every signed-in user")]
    [InlineData("role", null)]
    [InlineData("anonymous", null)]
    [InlineData("callback", null)]
    public async Task The_host_runs_only_once_access_is_chosen(string setup, string? cause)
    {
        YjsOptions options = setup == "callback" ? new() { Authorize = static (_, _) => new(YjsAccess.Denied) } : new();
        await using var site = new Site(1, options)
        {
            AddServices = setup is "login" or "role" ? static services => services.AddAuthorization() : null,
            ConfigureEndpoint = endpoint => _ = setup switch
            {
                "login" => endpoint.RequireAuthorization(),
                "role" => endpoint.RequireAuthorization(static policy => policy.RequireRole("editor")),
                "anonymous" => endpoint.AllowAnonymous(),
                _ => endpoint,
            },
        };
        string failure = $"{await Record.ExceptionAsync(() => site.StartAsync(1u))}"
            + string.Concat(site.Lines.Where(static line => line.Split(' ')[0] is "Error" or "Critical"));
        Assert.Matches(cause is null ? "^$" : $"MapYjs is not protected: {cause}. Set YjsOptions.Authorize", failure);
    }
}
