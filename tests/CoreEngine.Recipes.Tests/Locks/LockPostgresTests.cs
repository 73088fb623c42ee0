using System.Threading.Tasks;
using CoreEngine.Postgres;
using Xunit;

namespace CoreEngine.Recipes.Tests.Locks;

[Trait("Category", "Long")]
[Trait("Category", "Postgres")]
public sealed class LockPostgresTests
{
    [PostgresFact]
    public async Task Compose_LK01_A_paused_holder_overwrites_a_row_unless_it_is_fenced()
    {
        await using PostgresServer server = await PostgresServer.StartAsync();
        _ = await server.ExecuteAsync(
            "CREATE TABLE reports (id INT, body TEXT, fence BIGINT);"
            + "INSERT INTO reports VALUES (1, '', 0), (2, '', 0)");

        bool[] unfenced = await LockScenarioTests.WriteAcrossAPauseAsync((token, body) => WriteAsync(
            $"UPDATE reports SET body = '{body}', fence = {token} WHERE id = 1 RETURNING id"));
        bool[] fenced = await LockScenarioTests.WriteAcrossAPauseAsync((token, body) => WriteAsync(
            $"UPDATE reports SET body = '{body}', fence = {token} WHERE id = 2 AND fence <= {token} RETURNING id"));

        Assert.Equal([true, true, true], unfenced);
        Assert.Equal("old holder", await server.ExecuteAsync("SELECT body FROM reports WHERE id = 1"));
        Assert.Equal([true, true, false], fenced);
        Assert.Equal("new holder", await server.ExecuteAsync("SELECT body FROM reports WHERE id = 2"));

        async Task<bool> WriteAsync(string update) => await server.ExecuteAsync(update) is int;
    }
}
