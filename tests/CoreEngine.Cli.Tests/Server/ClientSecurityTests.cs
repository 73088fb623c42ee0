using System;
using System.IO;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Server;
using CoreEngine.Model;
using StackExchange.Redis;
using Xunit;
using static CoreEngine.Cli.Tests.Admin.AdminCalls;
using static CoreEngine.Cli.Tests.Server.StringCommandTests;

namespace CoreEngine.Cli.Tests.Server;

public sealed class ClientSecurityTests : IDisposable
{
    private const string Tls = """ "clientTlsCertificate": "cert", "clientTlsKey": "key", """;
    private const string Admin = """ "adminPasswordFile": "admin", """;
    private const string Passwords = Admin + """ "clientPasswordFile": "client", """;

    private readonly ScratchDirectory _files = new();

    public ClientSecurityTests()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=test", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using X509Certificate2 certificate =
            request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        File.WriteAllText(_files.Sub("cert"), certificate.ExportCertificatePem());
        File.WriteAllText(_files.Sub("key"), key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(_files.Sub("client"), "\uFEFFold\r\n\r\nuser\r\n");
        File.WriteAllText(_files.Sub("admin"), "boss\n");
    }

    public void Dispose() => _files.Dispose();

    [RootFact]
    public async Task AnotherUser_NeedsAPassword_UnlessEveryoneIsTrusted()
    {
        const string Trusted = """ "remoteClientsInPlaintext": true, """;
        (string Settings, string Script)[] cases =
        [
            ("", "SET a 1 > -DENIED | AUTH default x > -DENIED | HELLO 3 > -DENIED | CE.ADMIN STATUS > -DENIED"),
            ("", "HELLO 2 AUTH default x > -DENIED"),
            (Admin, "GET a > -DENIED | AUTH boss > +OK | SET a 1 > +OK | RESET > +RESET | GET a > -DENIED"),
            (Trusted, "SET a 1 > +OK"),
        ];
        foreach ((string settings, string script) in cases)
        {
            var security = new ClientSecurity(ReloadingAtOnce(settings), static _ => { });
            await using ServedReplica replica = await ServedReplica.StartAsync(security: security);
            using RespWire other = OtherUser.Run(replica.Connect), own = replica.Connect();
            Assert.Matches(
                settings == Trusted ? "PONG" : $"user {OtherUser.Id}.*remoteClientsInPlaintext", other.Call("PING"));
            Run(other, script);
            Run(own, "SET a 2 > +OK");
        }
    }

    [Fact]
    public async Task Passwords_SeparateDataFromAdministration_AndAreReloaded()
    {
        var security = new ClientSecurity(ReloadingAtOnce(Passwords), static _ => { });
        await using ServedReplica replica = await ServedReplica.StartAsync(security: security);
        using RespWire wire = replica.Connect();
        foreach (CommandEntry entry in CommandTable.All.ToArray())
        {
            Run(wire, entry.Name is "auth" or "quit" ? "nonsense > -NOAUTH" : $"{entry.Name} > -NOAUTH");
        }

        Run(wire, """
            AUTH admin user > -WRONGPASS | HELLO 2 AUTH default x > -WRONGPASS | SET a 1 > -NOAUTH | AUTH old > +OK
            SET a 1 > +OK | CE.ADMIN FORCE-RECOVER accept-data-loss > -NOPERM | CE.ADMIN BACKUP > -NOPERM
            AUTH admin boss > +OK | CE.ADMIN BACKUP > +OK | AUTH default user > +OK | CE.ADMIN BACKUP NEXT > -NOPERM
            """);
        await File.WriteAllTextAsync(_files.Sub("client"), "new");
        Run(wire, "AUTH old > -WRONGPASS | AUTH new > +OK");
        File.Delete(_files.Sub("client"));
        Run(wire, "AUTH new > -WRONGPASS | AUTH x > -WRONGPASS | PING > closed");
        await File.WriteAllTextAsync(_files.Sub("client"), "new");
        using RespWire next = replica.Connect();
        Run(next, "GET a > -NOAUTH");
        Assert.StartsWith("[server", next.Call("HELLO", "2", "AUTH", "default", "new"), StringComparison.Ordinal);
        Run(next, "GET a > 1");
    }

    [Fact]
    public async Task ARemovedPassword_LosesItsOpenConnections_AndOthersStay()
    {
        var security = new ClientSecurity(ReloadingAtOnce(Passwords), static _ => { });
        security.RevocationPeriod = TimeSpan.FromMilliseconds(20);
        await using ServedReplica replica = await ServedReplica.StartAsync(security: security);
        using RespWire removed = replica.Connect(), kept = replica.Connect(), changed = replica.Connect();
        Run(removed, "AUTH old > +OK");
        Run(kept, "AUTH admin boss > +OK");
        Run(changed, "AUTH old > +OK | AUTH user > +OK");

        await File.WriteAllTextAsync(_files.Sub("next"), "user");
        File.Move(_files.Sub("next"), _files.Sub("client"), overwrite: true);

        Exception? error = Record.Exception(() => Assert.Equal("closed", removed.Read()));
        Assert.True(error is null or IOException { Message: "the connection failed: ConnectionReset" }, $"{error}");
        Run(kept, "PING > +PONG");
        Run(changed, "SET a 1 > +OK");
    }

    [Theory]
    [InlineData("#old\r\n user \r\n", "admin", "boss", true)]
    [InlineData("user # since May", "admin", "boss", false)]
    [InlineData("# old", "admin", "boss", false)]
    [InlineData("", "admin", "boss", false)]
    [InlineData("user\nboss", "admin", "boss", true)]
    [InlineData("user", "admin", "boss\n#note", true)]
    [InlineData("user", "cert", "broken", true)]
    public async Task ARefusedReload_StillRevokes(string client, string other, string text, bool keepsUser)
    {
        int logged = 0;
        var security = new ClientSecurity(ReloadingAtOnce(Tls + Passwords), _ => logged++);
        await File.WriteAllTextAsync(_files.Sub("client"), client);
        await File.WriteAllTextAsync(_files.Sub(other), text);

        await security.RefreshAsync();

        Assert.Equal((Access.None, Access.Admin, 1), (security.AccessOf("old"u8), security.AccessOf("boss"u8), logged));
        Assert.Equal(keepsUser ? Access.Data : Access.None, security.AccessOf("user"u8));

        await File.WriteAllTextAsync(_files.Sub("admin"), "#boss");
        await security.RefreshAsync();
        Assert.Equal(Access.None, security.AccessOf("boss"u8));

        await File.WriteAllTextAsync(_files.Sub("admin"), "chief");
        await File.WriteAllTextAsync(_files.Sub("client"), "new");
        await security.RefreshAsync();
        Assert.Equal((Access.Data, Access.Admin), (security.AccessOf("new"u8), security.AccessOf("chief"u8)));
    }

    [Fact]
    public async Task AConnectionThatNeverLogsIn_IsClosed()
    {
        var security = new ClientSecurity(Load(Tls), static _ => { }) { LoginTimeout = TimeSpan.FromMilliseconds(50) };
        await using ServedReplica replica = await ServedReplica.StartAsync(security: security);
        using RespWire wire = replica.Connect();
        Exception? error = Record.Exception(() => Assert.Equal("closed", wire.Read()));
        Assert.True(error is null or IOException { Message: "the connection failed: ConnectionReset" }, $"{error}");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task OverTls_APipelineSentBeforeAnyRead_Completes_BesideAStalledHandshake(bool isPortable)
    {
        const int Count = 150;
        var security = new ClientSecurity(Load(Tls), static _ => { }) { LoginTimeout = TimeSpan.FromMinutes(2) };
        await using ServedReplica replica = await ServedReplica.StartAsync(security: security, isPortable: isPortable);
        using RespWire stalled = replica.Connect();
        stalled.SendBytes([0x16, 0x03]);

        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        using var client = new TcpClient(AddressFamily.InterNetwork);
        await client.ConnectAsync(replica.Endpoint, timeout.Token);
        using var trusted = X509CertificateLoader.LoadCertificateFromFile(_files.Sub("cert"));
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            CustomTrustStore = { trusted },
        };
        await using var tls = new SslStream(client.GetStream());
        await tls.AuthenticateAsClientAsync(
            new() { TargetHost = "127.0.0.1", CertificateChainPolicy = policy }, timeout.Token);

        string value = new('v', 100_000);
        var expected = new StringBuilder();
        for (int i = 1; i <= Count; i++)
        {
            await tls.WriteAsync(RespWire.Encode("INCR", "n"), timeout.Token);
            await tls.WriteAsync(RespWire.Encode("ECHO", value), timeout.Token);
            expected.Append(':').Append(i).Append("\r\n$100000\r\n").Append(value).Append("\r\n");
        }

        await tls.WriteAsync(RespWire.Encode("QUIT"), timeout.Token);
        using var reader = new StreamReader(tls);
        Assert.Equal(expected.Append("+OK\r\n").ToString(), await reader.ReadToEndAsync(timeout.Token));
    }

    [Fact]
    public async Task AConnectionThatStaysLoggedOutAfterReset_IsClosed()
    {
        var security = new ClientSecurity(Load(Passwords), static _ => { });
        await using ServedReplica replica = await ServedReplica.StartAsync(security: security);
        using RespWire wire = replica.Connect();
        Run(wire, "AUTH user > +OK | RESET > +RESET | RESET > -NOAUTH | AUTH user > +OK");
        security.LoginTimeout = TimeSpan.FromMilliseconds(50);

        // On a slow machine, the timer fires before the reply leaves.
        Exception? error = Record.Exception(() => Assert.Contains("closed", new[] { wire.Call("RESET"), wire.Read() }));
        Assert.True(error is null or IOException { Message: "the connection failed: ConnectionReset" }, $"{error}");
    }

    [Theory]
    [InlineData("FEED AFTER now FOLLOW", "FEED NEXT")]
    [InlineData("BACKUP", "BACKUP NEXT")]
    public async Task Reset_EndsADownload(string start, string next)
    {
        await using ServedReplica replica = await ServedReplica.StartAsync();
        using RespWire wire = replica.Connect();
        Run(wire, $"CE.ADMIN {start} > +OK | RESET > +RESET | CE.ADMIN {next} > -ERR send | CE.ADMIN {start} > +OK");
    }

    [Theory]
    [InlineData(Tls + Admin, "0.0.0.0:1", "not a loopback address")]
    [InlineData(Passwords, "0.0.0.0:1", "not a loopback address")]
    [InlineData(Tls + Admin + """ "clientPasswordFile": "admin", """, "0.0.0.0:1", "use a different one")]
    [InlineData(""" "clientPasswordFile": "client", """, "127.0.0.1:1", "password of its own")]
    [InlineData(""" "adminPasswordFile": "none", """, "127.0.0.1:1", "adminPasswordFile: cannot read")]
    [InlineData(""" "clientTlsKey": "key", """, "127.0.0.1:1", "set together")]
    [InlineData(""" "clientTlsCertificate": "cert", "clientTlsKey": "admin", """, "127.0.0.1:1", "contain the key")]
    public void UnsafeOrIncompleteSettings_AreRefused(string settings, string client, string cause) => Assert.Contains(
        cause,
        Assert.Throws<BadInputException>(() => new ClientSecurity(Load(settings, client), static _ => { })).Message,
        StringComparison.Ordinal);

    [Fact]
    [Trait("Category", "Slow")]
    public async Task StackExchangeRedis_WorksOverTls_BeforeAndAfterABackupIsRestored()
    {
        var client = new IPEndPoint(IPAddress.Loopback, FreePorts.Find(1)[0]);
        using var replica = new ServerProcess(Directory.CreateDirectory(_files.Sub("run")).FullName, 1, client);
        ReplicaConfig config = Load(Tls + Passwords, $"{client}");
        Array.ForEach(Directory.GetFiles(_files.Path), file =>
            File.Copy(file, Path.Combine(Path.GetDirectoryName(replica.ConfigFile)!, Path.GetFileName(file))));
        Engine.Format(replica.DataDirectory, new ClusterId(1, 2), 1, config.Options.SegmentBytes);
        await replica.StartAsync();
        byte[] large = RandomNumberGenerator.GetBytes(400_000);
        await using (ConnectionMultiplexer redis = await ConnectAsync(client))
        {
            await UseEverydayCallsAsync(redis.GetDatabase());
            await redis.GetDatabase().StringSetAsync("large", large);
        }

        string file = _files.Sub("backup");
        string[] backup = ["backup", file, "--connect", $"{client}", "--tls-trust", _files.Sub("cert")];
        Assert.Equal(2, (await ToolAsync([.. backup, "--password-file", _files.Sub("client")])).Code);
        backup = [.. backup, "--password-file", _files.Sub("admin")];
        Assert.Equal(2, (await ToolAsync([.. backup, "--tls-name", "other"])).Code);
        Assert.Empty(Directory.GetFiles(_files.Path, "backup*"));
        Assert.Contains("group 'kv'", (await ToolAsync(backup)).Text, StringComparison.Ordinal);
        await replica.KillAsync();
        Directory.Delete(replica.DataDirectory, recursive: true);
        Assert.Equal(0, (await ToolAsync("restore", file, "--config", replica.ConfigFile)).Code);
        await replica.StartAsync();

        await using ConnectionMultiplexer again = await ConnectAsync(client);
        Assert.Equal(large, (byte[]?)await again.GetDatabase().StringGetAsync("large"));
        Assert.InRange((await again.GetDatabase().KeyTimeToLiveAsync("lock"))!.Value.TotalMinutes, 50, 60);
        Assert.Equal(0, await replica.StopAsync());
    }

    private static async Task UseEverydayCallsAsync(IDatabase db)
    {
        TimeSpan hour = TimeSpan.FromHours(1);
        Assert.True(await db.StringSetAsync([new("a", 1), new("b", "two")]));
        Assert.Equal(["1", RedisValue.Null, "two"], await db.StringGetAsync(["a", "none", "b"]));
        Assert.Equal(11, await db.StringIncrementAsync("a", 10));
        Assert.Equal(10, await db.StringDecrementAsync("a"));
        Assert.Equal(7, await db.StringDecrementAsync("a", 3));
        Assert.False(await db.StringSetAsync("a", 0, null, When.NotExists));
        Assert.True(await db.StringSetAsync("c", 0, hour, When.Always));
        Assert.True(await db.KeyPersistAsync("c"));
        Assert.True(await db.KeyExpireAsync("c", hour));
        Assert.True(await db.KeyExpireAsync("c", DateTime.UtcNow - hour));
        Assert.False(await db.KeyExistsAsync("c"));
        Assert.True(await db.LockTakeAsync("lock", "me", hour));
        Assert.False(await db.LockTakeAsync("lock", "you", hour));
        Assert.True(await db.KeyDeleteAsync("a"));
        Assert.Equal(1, await db.KeyDeleteAsync(["a", "b"]));
    }

    private Task<ConnectionMultiplexer> ConnectAsync(IPEndPoint endpoint)
    {
        var options = ConfigurationOptions.Parse(
            $"{endpoint},ssl=true,sslHost=127.0.0.1,password=user,connectTimeout=40000,asyncTimeout=40000");
        options.CheckCertificateRevocation = false;
        options.TrustIssuer(_files.Sub("cert"));
        return ConnectionMultiplexer.ConnectAsync(options);
    }

    /// <summary>Skips the checks, which allow no interval of 0.</summary>
    private ReplicaConfig ReloadingAtOnce(string settings) => ReplicaConfigReader.Read(
        Encoding.UTF8.GetBytes($$"""{ {{settings}} "tlsReloadSeconds": 0 }"""),
        new("test"),
        folder: _files.Path)!;

    private ReplicaConfig Load(string settings, string client = "127.0.0.1:1")
    {
        File.WriteAllText(_files.Sub("replica-1.json"), $$"""
            { {{settings}} "replica": 1, "directory": "replica-1", "listen": "127.0.0.1:{{FreePorts.Find(1)[0]}}",
              "client": "{{client}}", "peers": [], "segmentBytes": 4194304 }
            """);
        return ReplicaConfigReader.Load(_files.Sub("replica-1.json"), needsDirectory: false);
    }
}
