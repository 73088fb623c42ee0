using System.Threading.Tasks;
using CoreEngine.Postgres;
using Npgsql;
using Xunit;

namespace CoreEngine.Recipes.Tests;

[Trait("Category", "Long")]
[Trait("Category", "Postgres")]
public class PostgresServerTests
{
    [PostgresFact]
    public async Task A_killed_server_refuses_connections_and_recovers_its_commits()
    {
        await using PostgresServer server = await PostgresServer.StartAsync();
        _ = await server.ExecuteAsync("CREATE TABLE t (n INT); INSERT INTO t VALUES (7)");

        await server.KillAsync();
        _ = await Assert.ThrowsAsync<NpgsqlException>(() => server.ExecuteAsync("SELECT 1"));
        await server.RestartAsync();

        Assert.Equal(7, await server.ExecuteAsync("SELECT n FROM t"));
    }
}
