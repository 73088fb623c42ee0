using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using MySqlConnector;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>A test that needs MariaDB. Give it the categories Long and MariaDB as well.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class MariaDbTheoryAttribute : TheoryAttribute
{
    public MariaDbTheoryAttribute() =>
        Skip = MariaDbServer.Prefix is null ? "It needs MariaDB: run ./build.sh postgres" : null;
}

/// <summary>A private MariaDB server in a temporary directory, on a free loopback port. The user "owner" may do
/// anything in the database "shop", and "clerk" may only change its rows.</summary>
/// <param name="isGalera">Makes it a Galera cluster of one node.</param>
internal sealed class MariaDbServer(bool isGalera = false) : IAsyncDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreengine-mariadb-").FullName;
    private readonly string _password = RandomNumberGenerator.GetHexString(32);
    private readonly int _port = FreePorts.Find(1)[0];
    private ChildProcess? _process;

    /// <summary>The parent of bin and sbin, which <c>./build.sh postgres</c> provides.</summary>
    internal static string? Prefix => Environment.GetEnvironmentVariable("COREENGINE_MARIADB");

    internal bool ResetsSessions { get; init; } = true;

    internal async Task StartAsync()
    {
        string script = Path.Combine(_directory, "init.sql");
        await File.WriteAllTextAsync(script, $"""
            CREATE DATABASE shop;
            GRANT ALL ON shop.* TO owner@'127.0.0.1' IDENTIFIED BY '{_password}';
            GRANT SELECT, INSERT, UPDATE, DELETE ON shop.* TO clerk@'127.0.0.1' IDENTIFIED BY '{_password}';
            """);
        string[] common =
        [
            "--no-defaults", $"--basedir={Prefix}", $"--datadir={_directory}/data", "--skip-name-resolve",
            "--innodb-log-file-size=8M",
        ];
        _ = (await ChildProcess.RunAsync([$"{Prefix}/bin/mariadb-install-db", .. common, "--skip-test-db"]))
            .RequireSuccess();
        string[] command =
        [
            $"{Prefix}/sbin/mariadbd", .. common, $"--user={Environment.UserName}", "--bind-address=127.0.0.1",
            $"--port={_port}", $"--socket={_directory}/socket", $"--init-file={script}",
            .. isGalera ? GaleraOptions(FreePorts.Find(1)[0]) : [],
        ];
        _process = ChildProcess.Spawn(command, new() { OnError = static _ => { } });
        await UntilAsync(async () =>
        {
            Assert.False(_process.HasExited, _process.HasExited ? _process.Tail() : null);
            return await Record.ExceptionAsync(() => ExecuteAsync("SELECT 1")) is null;
        });
    }

    internal MySqlConnection Connect(string user, bool usesAffectedRows = false) => new(
        $"Server=127.0.0.1;Port={_port};Database=shop;User={user};Password={_password};SslMode=None;"
        + $"UseAffectedRows={usesAffectedRows};ConnectionReset={ResetsSessions}");

    /// <summary>Runs statements as the owner, and returns the first value of the result.</summary>
    [SuppressMessage("Security", "CA2100", Justification = "the tests' own SQL")]
    internal async Task<object?> ExecuteAsync(string sql)
    {
        await using MySqlConnection connection = Connect("owner");
        await connection.OpenAsync();
        await using var command = new MySqlCommand(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is not null)
        {
            _process.Kill();
            await _process.Process.WaitForExitAsync();
            _process.Dispose();
        }

        Directory.Delete(_directory, recursive: true);
    }

    private static string[] GaleraOptions(int port) =>
    [
        "--wsrep-on", $"--wsrep-provider={Prefix}/lib/galera/libgalera_smm.so", "--wsrep-cluster-address=gcomm://",
        "--binlog-format=row", "--wsrep-node-address=127.0.0.1",
        $"--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:{port};gcache.size=8M",
    ];
}
