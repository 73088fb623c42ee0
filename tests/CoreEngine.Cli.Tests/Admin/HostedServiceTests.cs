// Goal: the tool administers a hosted service by its URL, and protects its token and its files.
// Method: the tool runs as a process against web hosts in this one.
using System;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Crypto;
using CoreEngine.Hosting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Cli.Tests.Admin;

public sealed class HostedServiceTests : IDisposable
{
    private const string Name = "sum\u001b[2J";

    private readonly ScratchDirectory _files = new();
    private readonly int[] _ports = FreePorts.Find(3);

    /// <summary>If set, services that start later run HotStuff with this key directory.</summary>
    private string? _keys;

    public HostedServiceTests() => File.WriteAllText(_files.Sub("token"), "0123456789abcdef\n");

    public void Dispose() => _files.Dispose();

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_service_is_inspected_backed_up_and_restored_under_another_name()
    {
        string backup = _files.Sub("backup");
        await using (WebApplication app = await StartAsync(1, "shop", isSecure: true))
        {
            await UntilAsync(async () => (await Sum(app).ProposeAsync(5L)).Status == CommandStatus.Applied);
            string[] at = [.. At(app), "--tls-trust", _files.Sub("cert"), "--tls-name", "shop.test"];
            await ExpectAsync(0, @"(?m)^groups .*name=sum\\u001b\[2J .*role=Leader", ["admin", "status", .. at]);
            await ExpectAsync(0, @"bytes at index", ["admin", "snapshot", "--group", Name, .. at]);
            await ExpectAsync(2, "with --group", ["admin", "erase-history", .. at]);
            await ExpectAsync(0, "every member has erased", ["admin", "erase-history", "--group", Name, .. at]);
            await ExpectAsync(2, "TLS handshake", ["admin", "status", .. at[..^2]]);
            await ExpectAsync(2, "a hosted service has only", ["admin", "evidence", .. at]);
            await ExpectAsync(1, "^{\"error\":\"refused\"", ["admin", "rebuild", "--group", Name, "--json", .. at]);
            await ExpectAsync(2, "token is missing or wrong", ["backup", backup, .. at[..2], .. at[4..]]);
            Assert.Empty(Directory.GetFiles(_files.Path, "backup*"));
            await ExpectAsync(0, "saved", ["backup", backup, "--connect", $"{at[1]}/coreengine/admin/", .. at[2..]]);
            await app.StopAsync();
        }

        string[] restore = ["restore", backup, "--directory", _files.Sub("2"), "--replica", "2", "--cluster", "copy"];
        await ExpectAsync(2, "--from-cluster", restore);
        await ExpectAsync(0, "restored", [.. restore, "--from-cluster", "shop", "--segment-bytes", "1048576"]);
        await using WebApplication copy = await StartAsync(2, "copy");
        await UntilAsync(async () => (await Sum(copy).QueryAsync(static sum => sum.Value)).ValueOrDefault() == 5);
        await copy.StopAsync();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task One_replica_grows_to_three_is_replaced_shrinks_and_is_recovered()
    {
        await using WebApplication first = await StartAsync(1, "shop");
        await UntilAsync(async () => (await Sum(first).ProposeAsync(5L)).Status == CommandStatus.Applied);
        await using WebApplication second = await StartAsync(2, "shop", joins: true);
        string[] third = ["3", $"127.0.0.1:{_ports[2]}"];
        await using (WebApplication lost = await StartAsync(3, "shop", joins: true))
        {
            string[] add = ["admin", "add", "2", $"127.0.0.1:{_ports[1]}", .. third];
            await ExpectAsync(0, "^result .*\n.", [.. add, .. At(first)]);
            await lost.StopAsync();
        }

        Directory.Delete(_files.Sub("3"), recursive: true);
        await using WebApplication empty = await StartAsync(3, "shop", joins: true);
        await ExpectAsync(0, "^{\"result\":", ["admin", "replace", "3", .. third, "--json", .. At(first)]);
        await ExpectAsync(0, "(?s)(kind=voter.*){3}change +none", ["admin", "members", .. At(first)]);
        await ExpectAsync(1, "coordinates no change", ["admin", "abandon", .. At(first)]);
        await ExpectAsync(0, "replica 3 leads", ["admin", "transfer", "--to", "3", .. At(first)]);
        await ExpectAsync(0, "^result", ["admin", "remove", "1", .. At(empty)]);
        await Task.WhenAll(first.StopAsync(), second.StopAsync());
        await UntilAsync(() => Sum(empty).Group.Status.Leader == 0);
        await ExpectAsync(0, "^result", ["admin", "force-recover", "--accept-data-loss", .. At(empty)]);
        await UntilAsync(async () => (await Sum(empty).QueryAsync(static sum => sum.Value)).ValueOrDefault() == 5);
        await empty.StopAsync();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_HotStuff_service_grows_and_rotates_a_key()
    {
        string keys = _keys = _files.Sub("keys");
        foreach (uint replica in (uint[])[1, 2])
        {
            await ExpectAsync(0, "created", ["keys", "add", "--replica", $"{replica}", "--dir", keys]);
            Engine.Format(_files.Sub($"{replica}"), new Model.ClusterId(4, 4), replica, 1 << 20);
        }

        File.Copy(Path.Combine(keys, "replica-1.pub"), Path.Combine(keys, "members.pem"));
        await using WebApplication first = await StartAsync(1, "");
        await UntilAsync(async () => (await Sum(first).ProposeAsync(5L)).Status == CommandStatus.Applied);
        await using WebApplication second = await StartAsync(2, "", joins: true);
        await UntilAsync(() =>
            Sum(second).Group.ExplainProgress().Statement.Contains("not a member", StringComparison.Ordinal));

        string[] joiner = ["2", $"127.0.0.1:{_ports[1]}", "--key", Path.Combine(keys, "replica-2.pub")];
        await ApproveAsync(["add", .. joiner]);
        await UntilAsync(async () => (await Sum(second).QueryAsync(static sum => sum.Value)).ValueOrDefault() >= 5);
        await ApproveAsync(["replace", "2", .. joiner]);

        string next = Path.Combine(keys, "replica-1.2.pub");
        await ExpectAsync(0, "created", ["keys", "add", "--replica", "1", "--dir", keys]);
        await ExpectAsync(0, $"newest key is {KeyFiles.LoadMember(next).Key}", ["admin", "reload-keys", .. At(first)]);
        await ApproveAsync(["rotate-key", next]);
        Assert.Equal(KeyFiles.LoadMember(next), Sum(first).Group.Members.Members[0].Key);
        await Task.WhenAll(first.StopAsync(), second.StopAsync());

        // On a loaded machine a member may lag, which exits with 1.
        Task ApproveAsync(string[] command) => UntilAsync(async () =>
        {
            ChildResult result = await AdminCalls.RunToolAsync(["admin", .. command, .. At(first)]);
            Assert.True(result.ExitCode is 0 or 1, result.Errors);
            return result.ExitCode == 0;
        });
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Replies_of_another_kind_are_reported_and_a_redirect_is_not_followed()
    {
        int followed = 0;
        await using WebApplication app = await StartAsync(1, "shop", map: app =>
        {
            app.MapGet("/moved/status", () => Results.Redirect("/target"));
            app.MapGet("/target", () => ++followed);
            app.MapPost("/cut/snapshot", () => Results.Text("{\"progress\":\"one\"}\n", "application/x-ndjson"));
            app.MapPost("/old/abandon", () => Results.Text(
                """{"error":"refused","message":"as 0.6.0 replies"}""", "application/x-ndjson", statusCode: 409));
            app.MapGet("/other/status", () => Results.Problem(statusCode: 404));
            app.MapPost("/cut/backup", () => "not a backup");
        });
        string[] At(string path) => ["--url", $"{app.Urls.Single()}/{path}", "--token-file", _files.Sub("token")];
        await ExpectAsync(2, "redirects are not followed", ["admin", "status", .. At("moved")]);
        await ExpectAsync(1, "(?s)one.*unknown: the reply broke off", ["admin", "snapshot", .. At("cut")]);
        await ExpectAsync(1, "refused: as 0.6.0 replies", ["admin", "abandon", .. At("old")]);
        await ExpectAsync(2, "HTTP 404 .*MapCoreEngineAdmin", ["admin", "status", .. At("other")]);
        await ExpectAsync(1, "backup", ["backup", _files.Sub("backup"), .. At("cut")]);
        Assert.Empty(Directory.GetFiles(_files.Path, "backup*"));
        Assert.Equal(0, followed);
        await app.StopAsync();
    }

    [Theory]
    [InlineData("without a user name", "admin status --url http://me:secret@127.0.0.1:PORT")]
    [InlineData("expected https://", "admin status --url localhost:PORT")]
    [InlineData("--password-file: does not apply", "admin status --url http://127.0.0.1:PORT --password-file x")]
    [InlineData("--tls: does not apply", "admin status --url http://127.0.0.1:PORT --tls")]
    [InlineData("--group: does not apply", "admin snapshot --connect 127.0.0.1:PORT --group g")]
    [InlineData("needs --url", "admin rebuild --group kv --connect 127.0.0.1:PORT")]
    [InlineData("--accept-data-loss", "admin force-recover --url http://127.0.0.1:PORT")]
    [InlineData("--directory and --replica", "restore -")]
    [InlineData("does not have this command", "feed --connect http://127.0.0.1:PORT")]
    public Task What_does_not_apply_is_refused_before_connecting(string error, string command) =>
        ExpectAsync(2, error, command.Replace("PORT", $"{_ports[0]}", StringComparison.Ordinal).Split(' '));

    [Theory]
    [InlineData("http://shop.test", false)]
    [InlineData("http://127.0.0.1.shop.test", false)]
    [InlineData("http://shop.test --allow-http", true)]
    [InlineData("https://shop.test", true)]
    [InlineData("http://[::1]", true)]
    public void A_token_travels_in_plain_text_only_to_loopback_or_on_request(string target, bool isAccepted)
    {
        // Constructing the client sends nothing.
        System.CommandLine.ParseResult parsed = Cli.Admin.AdminTool.Create()
            .Parse(["status", "--token-file", _files.Sub("token"), "--url", .. target.Split(' ')]);
        Exception? error = Record.Exception(() => new Cli.Admin.HostedService(parsed).Dispose());
        Assert.Equal(isAccepted ? null : typeof(BadInputException), error?.GetType());
    }

    [Fact]
    public async Task The_tool_knows_its_own_name_and_those_of_clusters()
    {
        await ExpectAsync(0, @"coreengine admin add", ["admin", "add", "--help"]);
        string id = Convert.ToHexStringLower(SHA256.HashData("shop"u8))[..32];
        await ExpectAsync(0, id, ["format", _files.Sub("1"), "--cluster", "shop", "--segment-bytes", "1048576"]);
        await ExpectAsync(2, "exactly 32", ["certificates", "--cluster", id[1..], "--out", _files.Sub("tls")]);
    }

    private static IGroup<Adder> Sum(WebApplication app) => app.Services.GetRequiredService<IGroup<Adder>>();

    private string[] At(WebApplication app) => ["--url", app.Urls.Single(), "--token-file", _files.Sub("token")];

    /// <summary>Matches standard output, followed by standard error.</summary>
    private async Task ExpectAsync(int code, string pattern, string[] arguments)
    {
        ChildResult result = await AdminCalls.RunToolAsync(arguments);
        string text = (result.Output + result.Errors).TrimEnd('\n');
        Assert.True(code == result.ExitCode, $"{string.Join(' ', arguments)} exits with {result.ExitCode}: {text}");
        Assert.Matches(pattern, text);
        Assert.DoesNotContain('\u001b', text);
    }

    private async Task<WebApplication> StartAsync(
        int replica, string cluster, bool isSecure = false, bool joins = false, Action<WebApplication>? map = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = _files.Path });
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration()
            .ConfigureKestrel(kestrel => kestrel.ConfigureHttpsDefaults(https => https.ServerCertificate = Certify()))
            .UseUrls($"{(isSecure ? "https" : "http")}://127.0.0.1:0");
        IConfigurationSection settings = builder.Configuration.GetSection("CoreEngine");
        settings["Replica"] = settings["Directory"] = $"{replica}";
        (settings["Cluster"], settings["FormatIfEmpty"], settings["Join"]) = (cluster, "true", $"{joins}");
        (settings["SegmentBytes"], settings["AdminTokenFile"], settings["DiskStall"]) = ("1048576", "token", "1d");
        if (_keys is not null)
        {
            settings["FormatIfEmpty"] = settings["Join"] = settings["Cluster"] = null;
            IConfigurationSection group = settings.GetSection($"Groups:{Name}");
            (group["Protocol"], group["Keys"]) = ("HotStuff", _keys);
            group["HotStuff:AllowUnauthenticatedPeers"] = "true";
        }

        foreach (int peer in (int[])[replica, joins ? 1 : replica])
        {
            settings[$"Peers:{peer}"] = $"127.0.0.1:{_ports[peer - 1]}";
        }

        builder.Services.AddRouting().AddCoreEngine(builder.Configuration).AddGroup<Adder>(Name);
        WebApplication app = builder.Build();
        app.MapCoreEngineAdmin();
        map?.Invoke(app);
        await app.StartAsync();
        return app;
    }

    private X509Certificate2 Certify()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        X509Certificate2 certificate = new CertificateRequest("CN=shop.test", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        File.WriteAllText(_files.Sub("cert"), certificate.ExportCertificatePem());
        return certificate;
    }
}

internal sealed class Adder() : PlainMachine<long, long, long>(0)
{
    internal long Value => State;

    protected override long Apply(long command, CommandContext context) => State += command;
}
