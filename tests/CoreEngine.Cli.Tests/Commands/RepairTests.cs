using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography.X509Certificates;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Tests.Lifecycle;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Cli.Tests.Commands;

/// <summary>Each test follows the advice of an error message, and then finds the replica's data.</summary>
public sealed class RepairTests
{
    [Fact]
    public async Task A_replica_that_led_a_second_cluster_starts_again_with_its_data()
    {
        await using var cluster = new DiskCluster(1);
        Assert.Equal(1, await AddAsync(cluster, "CREATE TABLE t (n)"));
        string[] remedy = ["repair", "keep-cluster", cluster.Directory(1)];
        Assert.Equal(ExitCode.Fault, await Program.Main(remedy));
        cluster.Engine(1).Host.Standing.StopSecondCluster(2);
        await cluster.StopAsync(1);
        EngineOpenException error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.OpenEngineAsync(1));
        Assert.Contains($"'coreengine {string.Join(' ', remedy)}'", error.Message, StringComparison.Ordinal);

        Assert.Equal(ExitCode.BadInput, await Program.Main(["repair", "keep-cluster", cluster.Root.Sub("other")]));
        Assert.Equal(ExitCode.Ok, await Program.Main(remedy));
        Assert.Equal(2, await AddAsync(cluster, "CREATE TABLE t (n)"));
    }

    [Fact]
    public async Task The_advised_format_command_suits_the_options()
    {
        using var files = new ScratchDirectory();
        var options = new EngineOptions
        {
            Replica = 2,
            Directory = files.Sub("data"),
            Listen = new(System.Net.IPAddress.Loopback, 0),
            Cluster = new(7, 9),
            Shards = 2,
            SegmentBytes = 1 << 20,
        };
        var error = await Assert.ThrowsAsync<EngineOpenException>(async () => await Engine.OpenAsync(options));

        Assert.Equal(ExitCode.Ok, await Program.Main(error.Message.Split('\'')[1].Split(' ')[1..]));
        await using Engine engine = await Engine.OpenAsync(options);
        Assert.Equal(2, engine.Host.Shards.Length);
    }

    [Fact]
    public async Task Certificates_without_their_key_keep_the_trusted_root_through_a_rotation()
    {
        using var files = new ScratchDirectory();
        string[] renew = ["certificates", "--cluster", "shop", "--out", files.Path];
        Assert.Equal(ExitCode.Ok, await Program.Main(renew));
        string root = await File.ReadAllTextAsync(files.Sub("trust.pem"));
        File.Delete(files.Sub("authority.key"));

        Assert.Equal(ExitCode.BadInput, await Program.Main(renew));
        Assert.Equal(ExitCode.Ok, await Program.Main([.. renew, "--new-authority"]));
        Assert.Equal(ExitCode.Ok, await Program.Main(renew));
        Assert.StartsWith(root, await File.ReadAllTextAsync(files.Sub("trust.pem")), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Certificates_last_as_long_as_their_authority_also_when_they_are_renewed()
    {
        using var files = new ScratchDirectory();
        string[] renew = ["certificates", "--cluster", "shop", "--out", files.Path];
        Assert.Equal(ExitCode.Ok, await Program.Main(renew));
        Assert.InRange(EndOf("replica-1.pem"), DateTime.Now.AddYears(9), EndOf("authority.pem"));

        using var older = TestAuthority.Create("older", DateTimeOffset.Now.AddDays(-1), DateTimeOffset.Now.AddDays(99));
        await File.WriteAllTextAsync(files.Sub("authority.pem"), older.RootPem);
        await File.WriteAllTextAsync(files.Sub("authority.key"), older.RootKeyPem);
        Assert.Equal(ExitCode.Ok, await Program.Main(renew));
        Assert.Equal(EndOf("authority.pem"), EndOf("replica-1.pem"));

        DateTime EndOf(string name)
        {
            using X509Certificate2 certificate = X509CertificateLoader.LoadCertificateFromFile(files.Sub(name));
            return certificate.NotAfter;
        }
    }

    [Fact]
    public async Task A_certificate_for_clients_is_issued_on_request_and_then_renewed_with_the_others()
    {
        using var files = new ScratchDirectory();
        string[] renew = ["certificates", "--cluster", "shop", "--out", files.Path];
        Assert.Equal(ExitCode.Ok, await Program.Main(renew));
        Assert.False(File.Exists(files.Sub("client.pem")));

        Assert.Equal(ExitCode.Ok, await Program.Main([.. renew, "--client"]));
        string first = await File.ReadAllTextAsync(files.Sub("client.pem"));
        using var certificate = X509Certificate2.CreateFromPemFile(files.Sub("client.pem"), files.Sub("client.key"));
        Assert.Matches(
            @"^client\.[0-9a-f]{32}\.coreengine$",
            Assert.Single(
                certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().Single().EnumerateDnsNames()));

        Assert.Equal(ExitCode.Ok, await Program.Main(renew));
        Assert.NotEqual(first, await File.ReadAllTextAsync(files.Sub("client.pem")));
    }

    [Fact]
    public async Task A_lone_replica_keeps_the_schema_of_a_faulty_release_and_migrates_it()
    {
        await using var cluster = new DiskCluster(1);
        Assert.Equal(1, await AddAsync(cluster, "CREATE TABLE t (faulty)"));
        _ = await cluster.Group(1).SnapshotAsync();
        string[] remedy = ["repair", "discard-database", cluster.Directory(1), DatabaseOf(cluster)];
        Assert.Equal(ExitCode.Fault, await Program.Main(remedy));
        await cluster.StopAsync(1);
        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => AddAsync(cluster, "CREATE TABLE t (n)"));
        Assert.Contains("'coreengine repair discard-database'", error.Message, StringComparison.Ordinal);
        await cluster.StopAsync(1);

        string superblock = Path.Combine(cluster.Directory(1), "superblock");
        Assert.Equal(ExitCode.BadInput, await Program.Main([.. remedy[..^1], superblock]));
        Assert.Equal(ExitCode.Ok, await Program.Main(remedy));
        Assert.Empty(Directory.GetFiles(cluster.Directory(1), "app.db*"));

        // The snapshot has the faulty schema too.
        Group group = await StartAsync(cluster, "CREATE TABLE t (n)");
        Assert.Matches("Undo the edit.*SchemaMigrations", (await group.Stopped.WaitAsync(cluster.Timeout))!.Reason);
        await cluster.StopAsync(1);
        group = await StartAsync(cluster, "CREATE TABLE t (faulty)", "ALTER TABLE t RENAME faulty TO n");
        Assert.Equal(2, (await group.As<Rows>().ProposeAsync(7)).Reply);
        await UntilAsync(async () =>
            (await group.As<Rows>().QueryAsync(static it => it.Column)).ValueOrDefault() == "n");
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_database_of_a_faulty_release_is_rebuilt_from_the_peers(bool forgetsRebuild)
    {
        var hosts = new HostedDeployment(Parts.Group);
        string third = "CREATE TABLE t (faulty)";
        hosts.Extend = engine => engine.AddGroup<Rows>("rows").Services.AddSingleton(services =>
        {
            EngineOptions options = services.GetRequiredService<EngineOptions>();
            return new Release($"{options.Directory}.db", options.Replica == 3 ? third : "CREATE TABLE t (n)");
        });
        await using var site = new Site(hosts) { IsIdle = true };
        await site.StartAsync(site.Wanted);
        await UntilAsync(async () => (await hosts.CheckAsync(1)).IsReady);
        Assert.Equal(1, (await hosts.Hosts.Group<Rows>(1).ProposeAsync(7)).Reply);
        await Ambient.Delay(5000);
        await site.KillAsync(3);

        third = "CREATE TABLE t (n)";
        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => site.StartOnceAsync(3));
        Assert.Matches("other replicas.*repair discard-database.*Rebuild", error.Message);
        await hosts.Hosts.DiscardAsync(3);
        string directory = hosts.DirectoryOf(3);
        Assert.Equal(ExitCode.Ok, await Program.Main(["repair", "discard-database", directory, $"{directory}.db"]));
        if (forgetsRebuild)
        {
            await site.StartAsync(3);
            await site.UntilUnreadyAsync(3, "Rebuild");
            await site.KillAsync(3);
        }

        hosts.Hosts.Settings["Groups:rows:Rebuild"] = "true";
        await site.StartAsync(3);
        await site.ReachAsync(HealthStatus.Healthy);
        Assert.Equal(2, (await hosts.Hosts.Group<Rows>(3).ProposeAsync(7)).Reply);
    }

    [Fact]
    public async Task A_database_without_its_header_is_rebuilt()
    {
        await using var cluster = new DiskCluster(1);
        Assert.Equal(1, await AddAsync(cluster, "CREATE TABLE t (n)"));
        await cluster.StopAsync(1);
        Array.ForEach(Directory.GetFiles(cluster.Directory(1), "app.db-*"), File.Delete);
        await File.WriteAllTextAsync(DatabaseOf(cluster), new string('x', 4096));

        Assert.Equal(
            ExitCode.Ok, await Program.Main(["repair", "discard-database", cluster.Directory(1), DatabaseOf(cluster)]));
        Assert.Equal(2, await AddAsync(cluster, "CREATE TABLE t (n)"));
    }

    [Fact]
    public async Task The_database_of_a_running_replica_is_not_discarded_with_the_directory_of_a_stopped_one()
    {
        await using var running = new DiskCluster(1);
        await using var stopped = new DiskCluster(1);
        Assert.Equal(1, await AddAsync(running, "CREATE TABLE t (n)"));
        _ = await stopped.StartEngineAsync(1);
        await stopped.StopAsync(1);

        // A process does not see its own file locks.
        ChildResult result = await ChildProcess.RunAsync(
            ToolProcess.Command(["repair", "discard-database", stopped.Directory(1), DatabaseOf(running)]));
        Assert.Equal(ExitCode.BadInput, result.ExitCode);
        Assert.Contains("a process has", result.Errors, StringComparison.Ordinal);
        Assert.True(File.Exists(DatabaseOf(running)));
    }

    private static string DatabaseOf(DiskCluster cluster) => Path.Combine(cluster.Directory(1), "app.db");

    /// <summary>Starts the replica, adds a row and returns the number of rows.</summary>
    private static async Task<int> AddAsync(DiskCluster cluster, string schema)
    {
        Group group = await StartAsync(cluster, schema);
        CommandResult<int> result = await group.As<Rows>().ProposeAsync(7);
        Assert.True(result.Receipt.Outcome == Outcome.Committed, $"{result.Receipt} {group.Fault?.Reason}");
        return result.Reply;
    }

    private static async Task<Group> StartAsync(DiskCluster cluster, string schema, string? migration = null)
    {
        _ = await cluster.StartEngineAsync(1);
        Release release = new(DatabaseOf(cluster), schema, migration);
        return await cluster.StartGroupAsync(1, new Rows(release), GroupOptions.Raft());
    }

    private sealed record Release(string Path, string Schema, string? Migration = null);

    private sealed class Rows(Release release) : SqliteStateMachine<int, int>(
        () => new SqliteConnection($"Data Source={release.Path};Pooling=False"),
        new PlainJson<int>(), new PlainJson<int>())
    {
        internal string Column => Query("SELECT * FROM t", static row => row.GetName(0))[0];

        protected override string Schema => release.Schema;

        protected override IReadOnlyDictionary<int, string> SchemaMigrations =>
            release.Migration is { } sql ? new Dictionary<int, string> { [1] = sql } : [];

        protected override int Apply(int command, CommandContext context)
        {
            _ = Execute("INSERT INTO t VALUES ($1)", command);
            return Query("SELECT count(*) FROM t", static row => row.GetInt32(0))[0];
        }
    }
}
