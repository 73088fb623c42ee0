// Goal: only an operator's tool can use the endpoint, a bad request changes nothing, and each command does its work.
// Method: real web hosts on loopback. A snapshot is the probe, because it leaves a file.
using System;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Security.Claims;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Xunit;

namespace CoreEngine.Hosting.Tests.Admin;

public sealed class AdminEndpointTests : IDisposable
{
    private const string Token = "0123456789abcdef";
    private const string Json = "application/json";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false });

    public void Dispose() => _http.Dispose();

    [Theory]
    [InlineData("nothing", "has no authorization")]
    [InlineData("fallback", "has no authorization")]
    [InlineData("anonymous", "AllowAnonymous")]
    [InlineData("no services", "AddAuthorization")]
    [InlineData("suppressed", "SuppressCheck")]
    public async Task An_unprotected_endpoint_stops_the_start(string setup, string cause)
    {
        await using var cluster = new HostCluster(1, engine =>
        {
            engine.Services.Configure<RouteOptions>(
                options => options.SuppressCheckForUnhandledSecurityMetadata = setup == "suppressed");
            if (setup is not ("nothing" or "no services"))
            {
                engine.Services.AddAuthorization(options => options.FallbackPolicy = options.DefaultPolicy);
            }
        })
        {
            Map = app => _ = setup switch
            {
                "nothing" or "fallback" => app.MapCoreEngineAdmin(),
                "anonymous" => app.MapGroup("/all").AllowAnonymous().MapCoreEngineAdmin().RequireAuthorization(),
                _ => app.MapCoreEngineAdmin().RequireAuthorization(),
            },
        };
        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.StartAsync(1));
        Assert.Matches($"{cause}.*CoreEngine:AdminTokenFile.*RequireAuthorization", error.Message);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(" \n")]
    [InlineData($"{Token}\nshort")]
    public async Task A_missing_or_weak_token_stops_the_start(string? content)
    {
        await using HostCluster cluster = WithToken(1, static _ => { });
        File.Delete(TokenFile(cluster));
        await (content is null ? Task.CompletedTask : File.WriteAllTextAsync(TokenFile(cluster), content));
        Exception error = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => cluster.StartAsync(1));
        Assert.Contains("AdminTokenFile cannot be used", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(Token, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Unauthorized_and_malformed_requests_change_nothing()
    {
        await using HostCluster cluster = WithToken(1, static engine => engine.AddGroup<Tally>("tally").Services
            .AddAuthorization(static options => options.FallbackPolicy = options.DefaultPolicy));
        await cluster.StartAllAsync();
        foreach (string? token in (string?[])[null, "", Token[1..], $"{Token}0", Token.ToUpperInvariant()])
        {
            Assert.Equal(401, (await SendAsync(cluster, "status", null, token: token)).Status);
            Assert.Equal(401, (await SendAsync(cluster, "snapshot", "[]", token: token)).Status);
        }

        (int Status, string Command, string? Body)[] requests =
        [
            (405, "snapshot", null), (405, "backup", null), (405, "status", "[]"), (400, "snapshot?group=x", "[]"),
            (400, "snapshot", ""), (400, "snapshot", "{}"), (400, "snapshot", "[null]"), (400, "snapshot", "[1]"),
            (400, "snapshot", "[] x"), (400, "snapshot", """["\ud800"]"""), (400, "snapshot", """["other"]"""),
            (400, "snapshot", """["tally","tally"]"""), (413, "snapshot", $"[]{new string(' ', 20_000)}"),
            (400, "proof", "[]"), (400, "force-recover", "[]"), (400, "add", """["2"]"""), (400, "remove", "[]"),
            (400, "add", """["2","nowhere"]"""), (400, "remove", """["-1"]"""), (400, "transfer", """["0","0"]"""),
            (400, "rebuild", "[]"), (409, "rebuild", """["tally"]"""),
        ];
        foreach ((int status, string command, string? body) in requests)
        {
            (int actual, JsonNode? reply) = await SendAsync(cluster, command, body);
            Assert.Equal((command, body, status), (command, body, actual));
            Assert.NotEmpty((string)reply!["detail"]!);
        }

        Assert.Equal(415, (await SendAsync(cluster, "snapshot", "[]", type: "text/plain")).Status);
        await File.WriteAllTextAsync(TokenFile(cluster), $"new-{Token}");
        Assert.Equal(401, (await SendAsync(cluster, "snapshot", "[]")).Status);
        await File.WriteAllTextAsync(TokenFile(cluster), $"#new-{Token}\nnewer-{Token}");
        Assert.Equal(401, (await SendAsync(cluster, "snapshot", "[]", token: $"new-{Token}")).Status);
        File.Delete(TokenFile(cluster));
        Assert.Equal(401, (await SendAsync(cluster, "snapshot", "[]", token: $"new-{Token}")).Status);
        Assert.False(HasSnapshot(cluster));

        await File.WriteAllTextAsync(TokenFile(cluster), $"new-{Token}\r\n\r\n{Token}\r\n");
        Assert.Equal(200, (await SendAsync(cluster, "snapshot", "[]")).Status);
        Assert.True(HasSnapshot(cluster));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_policy_admits_operators_but_not_their_browsers(bool hasMiddleware)
    {
        string role = "customer";
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("tally").Services
            .AddCors().AddAuthorization().AddAuthentication().AddCookie())
        {
            Map = app =>
            {
                // As with cookies or Windows authentication, every request carries the user's identity.
                app.Use((context, next) =>
                {
                    context.User = new(new ClaimsIdentity([new(ClaimTypes.Role, role)], "ambient"));
                    return next(context);
                });
                app.UseCors(cors => cors.SetIsOriginAllowed(_ => true).AllowAnyHeader().AllowCredentials());

                // Before routing, the middleware sees no endpoint.
                _ = hasMiddleware ? app.UseRouting().UseAuthorization() : app.UseAuthorization().UseRouting();
                app.MapCoreEngineAdmin().RequireAuthorization(static policy => policy.RequireRole("operator"));
            },
        };
        await cluster.StartAllAsync();
        Assert.Equal(hasMiddleware ? 302 : 500, (await SendAsync(cluster, "snapshot", "[]")).Status);
        role = "operator";
        foreach ((string name, string value) in new[] { ("Origin", "null"), ("Sec-Fetch-Site", "cross-site") })
        {
            _http.DefaultRequestHeaders.Add(name, value);
            Assert.Equal(hasMiddleware ? 403 : 500, (await SendAsync(cluster, "snapshot", "[]")).Status);
            Assert.Equal(hasMiddleware ? 403 : 500, (await SendAsync(cluster, "status", null)).Status);
            _http.DefaultRequestHeaders.Clear();
        }

        Assert.False(HasSnapshot(cluster));
        Assert.Equal(hasMiddleware ? 200 : 500, (await SendAsync(cluster, "snapshot", "[]")).Status);
        Assert.Equal(hasMiddleware, HasSnapshot(cluster));
    }

    [Theory]
    [InlineData("bare")]
    [InlineData("inline")]
    [InlineData("named")]
    public async Task A_login_alone_stops_the_start(string policy)
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("tally").Services
            .AddAuthorization(static all => all.AddPolicy("named", static it => it.RequireAuthenticatedUser()))
            .AddAuthentication().AddCookie())
        {
            Map = app =>
            {
                app.UseRouting().UseAuthorization();
                _ = policy == "bare" ? app.MapGroup("").RequireAuthorization().MapCoreEngineAdmin()
                    : policy == "named" ? app.MapCoreEngineAdmin().RequireAuthorization(policy)
                    : app.MapCoreEngineAdmin().RequireAuthorization(static it => it.RequireAuthenticatedUser());
            },
        };
        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.StartAsync(1));
        Assert.Matches("every signed-in user.*AdminTokenFile", error.Message);
    }

    [Fact]
    public async Task The_token_scheme_is_named_and_ignores_case()
    {
        await using HostCluster cluster = WithToken(1, static engine => engine.AddGroup<Tally>("tally"));
        await cluster.StartAllAsync();
        using var http = new HttpClient();
        var status = new Uri(cluster.UrlOf(1), "/coreengine/admin/status");
        using HttpResponseMessage refused = await http.GetAsync(status);
        Assert.Equal("Bearer", $"{refused.Headers.WwwAuthenticate}");
        http.DefaultRequestHeaders.Authorization = new("bearer", Token);
        Assert.Contains("tally", await http.GetStringAsync(status), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_refused_backup_is_an_error_and_clients_that_leave_free_their_slots()
    {
        await using HostCluster cluster = WithToken(3, static engine => engine.AddGroup<Tally>("tally"));

        // A paused leader tries to hand over once in this time.
        cluster.Settings["ProposalTimeout"] = "2s";
        await cluster.StartAllAsync();
        Assert.Equal(401, (await SendAsync(cluster, "status", null, token: null)).Status);
        await Task.WhenAll(cluster.StopAsync(2), cluster.StopAsync(3));
        (int status, JsonNode? reply) = await SendAsync(cluster, "backup", "[]");
        Assert.Equal((409, 409), (status, (int?)reply!["status"]));

        // Without peers, a rebuild waits for ever.
        var waiting = new HttpResponseMessage[4];
        for (int i = 0; i < waiting.Length; i++)
        {
            using HttpRequestMessage request = Request(cluster, "rebuild", """["tally"]""");
            waiting[i] = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        }

        Assert.Equal(429, (await SendAsync(cluster, "snapshot", "[]")).Status);
        Assert.Equal(200, (await SendAsync(cluster, "status", null)).Status);
        Array.ForEach(waiting, static response => response.Dispose());
        await UntilAsync(async () => (await SendAsync(cluster, "snapshot", "[]")).Status == 409);
        await cluster.StartAllAsync();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_HotStuff_survivor_that_restarts_alone_serves_a_stale_backup()
    {
        await using HostCluster cluster =
            WithToken(4, static engine => engine.AddGroup<Tally>("a").AddGroup<SqlRunner>("b"));
        await cluster.PrepareHotStuffAsync("a");
        cluster.UseHotStuff("b");
        await cluster.StartAllAsync();
        await HostCluster.CommitAsync(cluster.Group<Tally>(), new Add("a", 5));
        await HostCluster.CommitAsync(cluster.Group<SqlRunner>(), "INSERT INTO t VALUES (6) RETURNING n");
        ulong[] applied =
            [cluster.Group<Tally>().Group.Frontiers.Applied, cluster.Group<SqlRunner>().Group.Frontiers.Applied];
        await Task.WhenAll(Enumerable.Range(1, 4).Select(replica => cluster.StopAsync(replica)));
        await cluster.StartAsync(1);

        using HttpRequestMessage request = Request(cluster, "backup", """["stale"]""");
        using HttpResponseMessage response = await _http.SendAsync(request);
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());
        BackupSummary backup = await Engine.VerifyBackupAsync(await response.Content.ReadAsStreamAsync());
        Assert.Equal(
            [true, true], backup.Items.OrderBy(static item => item.Name).Select((item, i) => item.Index >= applied[i]));
    }

    [Fact]
    public async Task A_backup_that_fails_after_its_first_byte_does_not_end_like_a_complete_one()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("tally"))
        {
            Map = static app =>
            {
                app.Use(static (context, next) =>
                {
                    context.Response.Body = new FailingStream(context.Response.Body);
                    return next(context);
                });
                app.MapCoreEngineAdmin();
            },
        };
        cluster.Settings["AdminTokenFile"] = "token";
        await File.WriteAllTextAsync(TokenFile(cluster), Token);
        await cluster.StartAllAsync();
        await Assert.ThrowsAsync<HttpRequestException>(() => SendAsync(cluster, "backup", "[]"));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task After_a_rebuild_the_injected_group_serves_and_its_outbox_delivers()
    {
        var sink = new RecordingSink();
        await using HostCluster cluster = WithToken(3, engine => engine.AddOutbox<Fragile>("shop", _ => sink));
        await cluster.StartAllAsync();
        IGroup<Fragile> injected = cluster.Group<Fragile>();
        injected.Machine.Throws = true;
        await HostCluster.CommitAsync(cluster.Group<Fragile>(2), new OutboxCommand<string>("first"));
        await UntilAsync(() => injected.Group.Fault is not null);
        Assert.Equal("Stopped", (string?)(await SendAsync(cluster, "status", null)).Reply!["groups"]![0]!["health"]);

        injected.Machine.Throws = false;
        Assert.Matches("was rebuilt", $"{(await SendAsync(cluster, "rebuild", """["shop"]""")).Reply}");
        await cluster.StartAllAsync();
        await UntilAsync(async () => (await SendAsync(cluster, "transfer", """["1","5000"]""")).Status == 200);
        Assert.Equal(2, (await HostCluster.CommitAsync(injected, new OutboxCommand<string>("second"))).Reply);
        await UntilAsync(() => sink.HasSecond);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task HotStuff_members_change_by_approval()
    {
        await using HostCluster cluster = WithToken(4, static add => add.AddGroup<Tally>("a"));
        await cluster.PrepareHotStuffAsync("a");
        cluster.Settings["ProposalTimeout"] = "2s";
        await cluster.StartAllAsync();
        Group group = cluster.Group<Tally>().Group;
        string add = $"""["4", "{cluster.PeerOf(4).EndPoint}", "{group.Members.Members[3].Key}"]""";
        Assert.Equal(409, (await SendAsync(cluster, "add", """["5", "127.0.0.1:1"]""")).Status);
        Assert.Equal(400, (await SendAsync(cluster, "rotate-key", """["00"]""")).Status);

        Assert.Matches("tolerate no fault", await UntilStatusAsync("remove", """["4"]""", 504));
        await UntilAsync(async () => (await ApprovalsAsync()).Count == 1);
        Assert.Matches("^a: replica 1 approves list .*; 1 .*; 2 .*; 3 [^;]*$", $"{(await ApprovalsAsync())[0]}");
        JsonNode shown = (await SendAsync(cluster, "status", null)).Reply!;
        Assert.Matches(@"^a: replica 1 approves list \w+ \(remove 4\)$", $"{shown["approvals"]![0]}");
        Assert.Equal(1, (int)shown["groups"]![0]!["epoch"]!);
        Assert.Contains("no pending approval", await UntilStatusAsync("withdraw", "[]", 200), StringComparison.Ordinal);
        Assert.Empty(await ApprovalsAsync());
        await UntilStatusAsync("restart-signers", "[]", 200);
        Assert.Equal(4, group.Members.Members.Count);

        Engine second = cluster[2].GetRequiredService<Engine>();
        await Task.WhenAll(
            UntilStatusAsync("remove", """["4"]""", 200),
            UntilAsync(async () => (await second.ChangeReplicasAsync([], [4])).Outcome == Outcome.Committed));
        Assert.Equal(3, group.Members.Members.Count);
        Group removed = cluster.Group<Tally>(4).Group;
        await UntilAsync(() => removed.HasLeft);
        var row = new Dashboard.GroupRow(removed);
        Assert.Equal(Dashboard.GroupHealth.Stalled, row.Health);
        Assert.StartsWith("this replica was removed", row.Problem, StringComparison.Ordinal);

        // Three members tolerate no fault, so one approval is enough.
        await UntilStatusAsync("add", add, 200);
        Assert.Equal(4, group.Members.Members.Count);

        async Task<JsonArray> ApprovalsAsync() =>
            (await SendAsync(cluster, "members", null)).Reply!["approvals"]!.AsArray();

        async Task<string> UntilStatusAsync(string command, string body, int status)
        {
            (int Status, JsonNode? Reply) last = default;
            await UntilAsync(async () => (last = await SendAsync(cluster, command, body)).Status == status);
            return $"{last.Reply}";
        }
    }

    [Fact]
    public async Task Keys_that_cannot_be_reloaded_are_refused_with_the_cause()
    {
        await using HostCluster cluster = WithToken(1, static add => add.AddGroup<Tally>("a").AddGroup<SqlRunner>(
            "b",
            static it => GroupOptions.HotStuff(
                Crypto.Ed25519Keys.Generate(1)[0], new() { AllowUnauthenticatedPeers = true }) with
            {
                Group = it.Group,
            }));
        await cluster.PrepareHotStuffAsync("a");
        await cluster.StartAllAsync();
        await File.WriteAllTextAsync(Path.Combine(cluster.Root, "replica-1.2.key"), "not a key");

        string message = $"{(await SendAsync(cluster, "reload-keys", "[]")).Reply!["detail"]}";
        Assert.Matches("a: [^;]*replica-1.2.key", message);
        Assert.Matches("b: its keys were given in code", message);
        await HostCluster.CommitAsync(cluster.Group<Tally>(), new Add("a"));
    }

    private static string TokenFile(HostCluster cluster) => Path.Combine(cluster.Root, "token");

    private static bool HasSnapshot(HostCluster cluster) =>
        Directory.EnumerateFiles(cluster.DirectoryOf(1), "snap-*").Any();

    private static HostCluster WithToken(int size, Action<CoreEngineBuilder> add)
    {
        var cluster = new HostCluster(size, add)
        {
            Map = app => _ = size == 1 ? app.MapCoreEngineAdmin() : app.MapCoreEngineAdmin().AllowAnonymous(),
        };
        cluster.Settings["AdminTokenFile"] = "token";
        File.WriteAllText(TokenFile(cluster), Token);
        return cluster;
    }

    private static HttpRequestMessage Request(
        HostCluster cluster, string command, string? body, string? token = Token, string type = Json) =>
        new(body is null ? HttpMethod.Get : HttpMethod.Post, $"{cluster.UrlOf(1)}coreengine/admin/{command}")
        {
            Content = body is null ? null : new StringContent(body, Encoding.UTF8, type),
            Headers = { Authorization = token is null ? null : new("Bearer", token) },
        };

    private async Task<(int Status, JsonNode? Reply)> SendAsync(
        HostCluster cluster, string command, string? body, string? token = Token, string type = Json)
    {
        using HttpRequestMessage request = Request(cluster, command, body, token, type);
        using HttpResponseMessage response = await _http.SendAsync(request);
        string last = (await response.Content.ReadAsStringAsync()).TrimEnd().Split('\n')[^1];
        return ((int)response.StatusCode, last.Length == 0 ? null : JsonNode.Parse(last));
    }

    private sealed class FailingStream(Stream target) : MemoryStream
    {
        public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken)
        {
            await target.WriteAsync(buffer, cancellationToken);
            throw new BackupException("the snapshot is corrupt");
        }
    }

    private sealed class RecordingSink : IEffectSink
    {
        internal bool HasSecond { get; private set; }

        public ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
        {
            HasSecond |= batch[0].Text == "second";
            return new(DeliveryResult.Applied);
        }
    }
}

internal sealed class Fragile() : OutboxStateMachine<long, string, long>(
    0, new PlainJson<long>(), new PlainJson<string>(), new PlainJson<long>())
{
    internal bool Throws { get; set; }

    protected override long Apply(string command, CommandContext context)
    {
        Emit(key: command, payload: command);
        State += Throws ? 100 : 1;
        return Throws ? throw new InvalidOperationException("half applied") : State;
    }
}
