using System;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Npgsql;

namespace CoreEngine.Postgres;

/// <summary>A private PostgreSQL server in a temporary directory, on a free loopback port.</summary>
internal sealed class PostgresServer : IAsyncDisposable
{
    /// <summary>PostgreSQL refuses to run as root.</summary>
    private static readonly string User = Environment.IsPrivilegedProcess ? "nobody" : "";

    private readonly string _directory = Directory.CreateTempSubdirectory("coreengine-postgres-").FullName;
    private readonly string _password = RandomNumberGenerator.GetHexString(32);
    private readonly int _port = FreePorts.Find(1)[0];
    private ChildProcess? _process;

    private PostgresServer()
    {
    }

    /// <summary>The directory of initdb and postgres, which <c>./build.sh postgres</c> provides.</summary>
    internal static string? Programs => Environment.GetEnvironmentVariable("COREENGINE_POSTGRES");

    internal string ConnectionString => $"Host=127.0.0.1;Port={_port};Username=postgres;Password={_password};"
        + "SSL Mode=Disable;GSS Encryption Mode=Disable";

    private string Database => Path.Combine(_directory, "data");

    [SuppressMessage("Reliability", "CA2000", Justification = "the rule does not see DisposeAsync")]
    internal static async Task<PostgresServer> StartAsync()
    {
        PostgresServer? server = null;
        try
        {
            server = new PostgresServer();
            await server.InitializeAsync();
            await server.RestartAsync();
            PostgresServer started = server;
            server = null;
            return started;
        }
        finally
        {
            if (server is not null)
            {
                await server.DisposeAsync();
            }
        }
    }

    /// <summary>Runs statements on a new connection, and returns the first value of the result.</summary>
    [SuppressMessage("Security", "CA2100", Justification = "the tests' own SQL")]
    internal async Task<object?> ExecuteAsync(string sql)
    {
        await using var connection = new NpgsqlConnection(ConnectionString + ";Pooling=false;Command Timeout=120");
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    /// <summary>Sends SIGKILL to the server and all its backends.</summary>
    internal async Task KillAsync()
    {
        using ChildProcess process = _process ?? throw new InvalidOperationException("PostgreSQL is not running.");
        _process = null;
        process.Kill(entireProcessTree: true);
        await process.Process.WaitForExitAsync();
    }

    /// <summary>Starts the stopped server, and waits until it has recovered.</summary>
    internal async Task RestartAsync()
    {
        long started = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(started) < TimeSpan.FromMinutes(2))
        {
            // A new server exits while a killed backend still holds the shared memory.
            if (_process is not { HasExited: false })
            {
                _process?.Dispose();
                _process = ChildProcess.Spawn(
                    [Program("postgres"), "-D", Database],
                    new() { User = User, Directory = _directory, OnError = static _ => { } });
            }

            try
            {
                _ = await ExecuteAsync("SELECT 1");
                return;
            }
            catch (NpgsqlException)
            {
                await Task.Delay(100);
            }
        }

        string log = Path.Combine(Database, "log", "server.log");
        string reason = File.Exists(log) ? await File.ReadAllTextAsync(log) : "It wrote no log.";
        throw new TimeoutException($"PostgreSQL did not start. {reason}");
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is { HasExited: false })
        {
            // Unlike SIGKILL, this frees the shared memory segment.
            await RunAsync("sh", "", "-c", $"kill -QUIT {_process.Id}");
            await _process.Process.WaitForExitAsync();
        }

        _process?.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private async Task InitializeAsync()
    {
        string passwordFile = Path.Combine(_directory, "password");
        await File.WriteAllTextAsync(passwordFile, _password);
        if (User.Length > 0)
        {
            await RunAsync("chown", "", "-R", User, _directory);
        }

        await RunAsync(
            Program("initdb"), User, "-D", Database, "-U", "postgres", "--pwfile", passwordFile,
            "--auth=scram-sha-256", "--no-locale", "--encoding=UTF8", "--no-sync");
        await File.AppendAllTextAsync(Path.Combine(Database, "postgresql.conf"), $"""
            listen_addresses = '127.0.0.1'
            port = {_port}
            unix_socket_directories = ''
            dynamic_shared_memory_type = mmap
            jit = off
            logging_collector = on
            log_filename = 'server.log'

            """);
    }

    private static string Program(string name) => Path.Combine(
        Programs ?? throw new InvalidOperationException("COREENGINE_POSTGRES is not set. Run ./build.sh postgres."),
        name);

    private async Task RunAsync(string program, string user, params string[] arguments) =>
        (await ChildProcess.RunAsync([program, .. arguments], new() { User = user, Directory = _directory }))
            .RequireSuccess();
}
