using System;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Security.Claims;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>Real engines on loopback, and a web server for the first of them.</summary>
internal sealed class MonitoredCluster(int size, int shards = 1) : DiskCluster(size)
{
    /// <summary>The command that makes the first replica's state machine throw.</summary>
    internal const byte Throw = 1;

    /// <summary>The command that blocks the shard's thread until disposal.</summary>
    internal const byte Block = 2;

    private readonly CancellationTokenSource _timeout = new(TimeSpan.FromMinutes(3));
    private readonly TaskCompletionSource _unblocked = new();
    private uint _groups;

    internal WebApplication? App { get; private set; }

    internal Uri Url { get; } = new($"http://{FreeAddress()}");

    internal HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false });

    /// <summary>The role of whoever sends a request; null if nobody is signed in.</summary>
    internal string? Role { get; set; } = "operator";

    internal string Error { get; init; } = "unknown currency 'XTS'";

    internal static IPEndPoint FreeAddress() => new(IPAddress.Loopback, FreePorts.Below(1) + 1);

    internal async Task StartAsync()
    {
        ClusterId = new(0x5F1C_92AB_7E30_44D6, 0x8B17_C0DE_2A69_F053);
        _ = await Task.WhenAll(Replicas.Select(StartEngineAsync));
    }

    /// <summary>Opens a group on all replicas, and returns the first replica's.</summary>
    internal async Task<Group> OpenAsync(string name)
    {
        var options = new GroupOptions { Group = ++_groups };
        Group[] opened =
            await Task.WhenAll(Replicas.Select(id => StartGroupAsync(id, new Machine(this, id), options, name)));
        return opened[0];
    }

    internal async Task ServeAsync(Action<WebApplication> map, Action<IServiceCollection>? configure = null)
    {
        await (App?.DisposeAsync() ?? default);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls(Url.ToString());
        builder.Services.AddRouting().AddSingleton(Engine(1)).AddAuthorization()
            .AddAuthenticationCore(static options => options.AddScheme<RoleHandler>("role", null))
            .AddScoped(_ => new RoleHandler(Role));
        configure?.Invoke(builder.Services);
        App = builder.Build();
        map(App);
        await App.StartAsync();
    }

    internal Task FaultAsync(Group group) =>
        UntilAsync(async () => (await group.ProposeAsync([Throw])).Refusal.Code == RefusalCode.GroupFaulted);

    internal async Task UntilAsync(Func<Task<bool>> condition)
    {
        while (!await condition())
        {
            Assert.False(_timeout.IsCancellationRequested, "The condition was not met in time.");
            await Task.Delay(50);
        }
    }

    public override async ValueTask DisposeAsync()
    {
        _unblocked.SetResult();
        if (App is not null)
        {
            await App.StopAsync();
            await App.DisposeAsync();
        }

        await base.DisposeAsync();
        _timeout.Dispose();
        Http.Dispose();
    }

    protected override EngineOptions Configure(EngineOptions options) =>
        options with { SegmentBytes = 4 * 1024 * 1024, Shards = shards, DiskStall = TimeSpan.FromMinutes(1) };

    private sealed class Machine(MonitoredCluster cluster, uint replica) : StatelessMachine
    {
        public override void Apply(in CommittedBatch batch, ref ReplyWriter replies)
        {
            foreach (CommittedEntry entry in batch)
            {
                if (entry.Command is [Throw] && replica == 1)
                {
                    throw new FormatException(cluster.Error);
                }

                if (entry.Command is [Block])
                {
                    cluster._unblocked.Task.Wait();
                }
            }
        }
    }

    private sealed class RoleHandler(string? role) : IAuthenticationHandler
    {
        private HttpContext? _context;

        public Task InitializeAsync(AuthenticationScheme scheme, HttpContext context) =>
            Task.FromResult(_context = context);

        public Task<AuthenticateResult> AuthenticateAsync() => Task.FromResult(role is null
            ? AuthenticateResult.NoResult()
            : AuthenticateResult.Success(new(new(new ClaimsIdentity([new(ClaimTypes.Role, role)], "role")), "role")));

        public Task ChallengeAsync(AuthenticationProperties? properties) =>
            Task.FromResult(_context!.Response.StatusCode = 401);

        public Task ForbidAsync(AuthenticationProperties? properties) =>
            Task.FromResult(_context!.Response.StatusCode = 403);
    }
}
