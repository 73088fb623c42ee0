using System;
using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Net.Http;
using System.Net.WebSockets;
using System.Security.Claims;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class GuardTests
{
    private static readonly YjsOptions ByQuery = new()
    {
        Authorize = static (context, _) =>
            new(Enum.TryParse(context.Request.Query["as"], out YjsAccess access) ? access : YjsAccess.ReadWrite),
    };

    [Fact]
    public async Task A_denied_or_read_only_client_cannot_create_or_change_a_room()
    {
        await using Site site = await Site.StartAsync(1, ByQuery);
        Assert.Equal(4403, await (await site.ConnectAsync(1, "room?as=Denied")).ReadUntilClosedAsync());
        Assert.Equal(4403, await (await site.ConnectAsync(1, "room?as=7")).ReadUntilClosedAsync());
        Assert.Equal(404, (await site.ConnectAsync(1, "room?as=ReadOnly")).Status);
        Assert.Empty(await site.Engine(1).Documents.ListAsync());

        (Client writer, Client reader) = (await site.JoinAsync(1), await site.JoinAsync(1, "room?as=ReadOnly"));
        await reader.UpdateAsync(Typing("no", 2));
        await reader.SendAsync(Frame([0, 1], Typing("no", 3)));
        await reader.SyncAsync();
        Assert.NotEqual(0, reader.Count(2, 0));
        Assert.Equal(0, reader.Count(0, 0));
        await writer.UpdateAsync(Typing("yes"));
        await UntilAsync(() => reader.Has(Typing("yes")));
        Assert.Equal(Typing("yes"), await site.Engine(1).ReadYjsRoomAsync("room"));
    }

    [Fact]
    public async Task A_read_only_client_that_sends_its_copy_of_a_large_room_stays_connected()
    {
        await using Site site = await Site.StartAsync(1, ByQuery with { MaxRoomBytes = 1 << 20 });
        (Client writer, Client reader) = (await site.JoinAsync(1), await site.JoinAsync(1, "room?as=ReadOnly"));
        await reader.UpdateAsync(Typing(new string('x', 17 << 20), 2));
        await reader.SyncAsync();
        Assert.Equal(1, reader.Count(2, 0));
        await writer.UpdateAsync(Typing("yes"));
        await UntilAsync(() => reader.Has(Typing("yes")));
    }

    [Fact]
    public async Task RequireAuthorization_rejects_a_stranger_and_passes_the_user_to_Authorize()
    {
        YjsOptions byUser = new()
        {
            Authorize = static (context, _) =>
                new(context.User.Identity!.Name == "bob" ? YjsAccess.Denied : YjsAccess.ReadWrite),
        };
        await using var site = new Site(1, byUser)
        {
            AddServices = static services => services.AddAuthorization().AddSingleton(new UserInQuery())
                .AddAuthenticationCore(static schemes => schemes.AddScheme<UserInQuery>("query", null)),
            ConfigureEndpoint = static endpoint => endpoint.RequireAuthorization(),
        };
        await site.StartAsync(1);
        Assert.Equal(401, (await site.ConnectAsync(1)).Status);
        Assert.Equal(4403, await (await site.ConnectAsync(1, "room?user=bob")).ReadUntilClosedAsync());
        Assert.Empty(await site.Engine(1).Documents.ListAsync());
        Assert.Equal(101, (await site.ConnectAsync(1, "room?user=ann")).Status);
    }

    [Fact]
    public async Task The_first_subprotocol_is_echoed()
    {
        await using Site site = await Site.StartAsync(1);
        using var socket = new ClientWebSocket();
        socket.Options.AddSubProtocol("bearer");
        socket.Options.AddSubProtocol("token");
        await socket.ConnectAsync(new Uri($"{site.Url(1)}/room"), default);
        Assert.Equal("bearer", socket.SubProtocol);
    }

    [Fact]
    public async Task Only_a_page_whose_connection_broke_gets_time_to_renew_its_token()
    {
        YjsAccess access = YjsAccess.ReadWrite;
        await using Site site = await Site.StartAsync(1, new() { Authorize = (_, _) => new(access) });
        (await site.ConnectAsync(1, "room?token=a")).Dispose();
        await (await site.JoinAsync(1, "room?token=b")).LeaveAsync();
        await UntilAsync(() => site.Lines.Count(static it => it.Contains("ClientLeft", StringComparison.Ordinal)) == 2);
        access = YjsAccess.Denied;
        Assert.Equal(403, (await site.ConnectAsync(1, "room?token=a")).Status);
        Assert.Equal(4403, await (await site.ConnectAsync(1, "room?token=b")).ReadUntilClosedAsync());
    }

    [Fact]
    public async Task A_room_admits_a_limited_number_of_connections()
    {
        await using Site site = await Site.StartAsync(1);
        Client first = await site.JoinAsync(1);
        for (int count = 1; count < 1024; count++)
        {
            Client client = await site.ConnectAsync(1);
            Assert.Equal(101, client.Status);
            client.StartReading();
        }

        Assert.Equal(503, (await site.ConnectAsync(1)).Status);
        Assert.Equal(101, (await site.ConnectAsync(1, "other")).Status);
        await first.LeaveAsync();
        await UntilAsync(async () => (await site.ConnectAsync(1)).Status == 101);
    }

    [Fact]
    public async Task An_update_with_too_many_structs_ends_the_retries()
    {
        await using Site site = await Site.StartAsync(1);
        Client client = await site.JoinAsync(1);

        // One client with 2^20 collected structs of one clock each.
        byte[] structs = [.. Enumerable.Range(0, 2 << 20).Select(static at => (byte)(at % 2))];
        await client.UpdateAsync([1, 0x80, 0x80, 0x40, 1, 0, .. structs, 0]);
        Assert.Equal(4413, await client.ClosedAsync());
    }

    [Fact]
    public async Task Only_the_own_and_the_allowed_origins_connect()
    {
        await using Site site = await Site.StartAsync(1, new() { AllowedOrigins = ["https://app.example"] });
        string own = site.Host(1);
        foreach (string? origin in new[] { null, $"http://{own}", $"https://{own}", "https://APP.example" })
        {
            Assert.Equal(101, (await site.ConnectAsync(1, "room", origin)).Status);
        }

        foreach (string origin in new[] { "null", "http://app.example", "https://app.example.org", $"http://{own}0" })
        {
            Assert.Equal(403, (await site.ConnectAsync(1, "other", origin)).Status);
        }

        Assert.Equal(["yjs/room"], await site.Engine(1).Documents.ListAsync());
    }

    [Fact]
    public async Task A_bad_name_or_a_plain_request_is_rejected()
    {
        await using Site site = await Site.StartAsync(1);
        foreach (string name in new[] { "", "a%0Ab", "a%1B", "a%E2%80%A8b", new string('a', 125), new string('é', 63) })
        {
            // A browser hides the status of a failed handshake.
            Client client = await site.ConnectAsync(1, name);
            Assert.Equal(4400, await client.ReadUntilClosedAsync());
            Assert.Contains("124 bytes", client.CloseText, StringComparison.Ordinal);
        }

        await site.JoinAsync(1, new string('é', 62));
        await site.JoinAsync(1, "team/notes");
        using var http = new HttpClient();
        using HttpResponseMessage reply = await http.GetAsync(new Uri($"http://{site.Host(1)}/yjs/room"));
        Assert.Equal(400, (int)reply.StatusCode);
        Assert.DoesNotContain(site.Lines, static line => line.Any(char.IsControl));
    }

    [Fact]
    public async Task A_bad_message_closes_only_its_connection_and_is_not_stored()
    {
        await using Site site = await Site.StartAsync(1, new() { MaxRoomBytes = 100_000 });
        Client bystander = await site.JoinAsync(1);
        byte[] nestedArrays = [.. Enumerable.Repeat<byte[]>([117, 1], 300).SelectMany(static level => level)];
        (byte[] Message, int Code)[] cases =
        [
            ([], 1007), ([9], 1007), ([0], 1007), ([0, 3, 0], 1007), ([0, 2, 200], 1007), ([3, 0], 1007),
            ([0, 0, 1, 5], 1007), (Frame([0, 2], Typing("cut").AsSpan(..^2)), 4400),
            ([.. Frame([0, 2], Typing("trailing")), 0], 1007), (Presence(7, 1, "{"), 4400), (Frame([1], [9]), 4400),
            (Frame([0, 2], [1, 1, 1, 0, 8, 1, 1, 116, 1, .. nestedArrays, 126, 0]), 4413),
            (Frame([0, 2], Typing(new string('x', 100_000))), 4413),
            (Frame([0, 1], Typing(new string('x', 2_000_000))), 4413),
        ];
        foreach ((byte[] message, int code) in cases)
        {
            Client client = await site.JoinAsync(1);
            await client.SendAsync(message);
            Assert.Equal(code, await client.ClosedAsync());
            Assert.NotEmpty(client.CloseText!);
        }

        Client texting = await site.JoinAsync(1);
        await texting.UpdateAsync(Typing("valid"));
        await texting.SendAsync([3], WebSocketMessageType.Text);
        Assert.Equal(1007, await texting.ClosedAsync());
        await UntilAsync(() => bystander.Has(Typing("valid")));
        Assert.Single(await site.EntriesAsync(1));
        Assert.Empty(bystander.States);
    }

    [Fact]
    public async Task A_full_room_refuses_insertions_and_accepts_deletions()
    {
        await using Site site = await Site.StartAsync(1, new() { MaxRoomBytes = 10_000 });
        (Client first, Client second) = (await site.JoinAsync(1), await site.JoinAsync(1));
        await first.UpdateAsync(Typing(new string('x', 9985)));
        await first.SyncAsync();
        await second.UpdateAsync(Typing("too much", 2));
        Assert.Equal(4413, await second.ClosedAsync());
        await first.UpdateAsync(Deleting(1, 0, 5000));
        await first.SyncAsync();
        await first.UpdateAsync(Typing("fits", 3));
        await UntilAsync(() => first.Has(Typing("fits", 3)));
        Assert.False(first.Has(Typing("too much", 2)));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task While_memory_is_full_a_room_accepts_only_deletions()
    {
        await using Site site = await Site.StartAsync(1);
        Client client = await site.JoinAsync(1);
        await client.UpdateAsync(Typing("old"));
        await client.SyncAsync();
        await site.StopAsync(1);
        site.Options = static options => options with { MemoryBudgetBytes = 1 };
        await site.StartAsync(1u);

        client = await site.JoinAsync(1);
        await client.UpdateAsync(Deleting(1, 0, 2));
        await UntilAsync(() => client.Has(Deleting(1, 0, 2)));
        await client.UpdateAsync(Typing("new", 2));
        Assert.Equal(1013, await client.ClosedAsync());
    }

    [Fact]
    public async Task While_memory_is_full_large_rooms_load_one_at_a_time()
    {
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing(new string('x', 1 << 20)));
        await site.Engine(1).ApplyYjsUpdateAsync("other", Typing("x"));
        await site.StopAsync(1);
        site.Options = static options => options with { MemoryBudgetBytes = 1 };
        await site.StartAsync(1u);

        Client[] clients = [await site.JoinAsync(1), await site.JoinAsync(1)];
        Task DeleteAsync() => site.Engine(1).ApplyYjsUpdateAsync("other", Deleting(1, 0, 1));
        Assert.Contains("memory", (await Record.ExceptionAsync(DeleteAsync))?.Message, StringComparison.Ordinal);
        Assert.Equal(1013, await (await site.ConnectAsync(1, "other")).ReadUntilClosedAsync());
        await Task.WhenAll(clients.Select(static client => client.LeaveAsync()));
        await UntilAsync(async () => await Record.ExceptionAsync(DeleteAsync) is null);
    }

    [Fact]
    public async Task A_reader_of_a_deleted_room_is_told_by_every_replica_also_after_a_restart()
    {
        await using Site site = await Site.StartAsync(2, ByQuery);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("x"));
        await site.Engine(1).Documents.DeleteAsync("yjs/room", copies: 2);
        await site.StopAsync(1);
        await site.StartAsync(1u);
        foreach (uint id in site.Replicas)
        {
            await UntilAsync(async () => (await site.ConnectAsync(id, "other?as=ReadOnly")).Status == 404);
            Assert.Equal(4404, await (await site.ConnectAsync(id, "room?as=ReadOnly")).ReadUntilClosedAsync());
        }
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_slow_reader_is_disconnected_and_a_room_above_its_limit_still_loads()
    {
        await using Site site = await Site.StartAsync(1, new() { MaxQueuedBytes = 1 << 20 });
        (Client writer, Client slow) = (await site.JoinAsync(1), await site.ConnectAsync(1));

        // Enough to fill the socket buffers of both sides. Deleting each paste keeps the room small.
        const int Length = 150_000;
        for (int client = 1; client <= 120; client++)
        {
            byte[] paste = Typing(new string('x', Length), client);
            await writer.UpdateAsync(paste);
            await UntilAsync(() => writer.Has(paste));
            await writer.UpdateAsync(client > 20 ? Deleting(client, 0, Length) : [0, 0]);
        }

        slow.StartReading();
        Assert.Equal(1008, await slow.ClosedAsync());
        slow.Dispose();
        await UntilAsync(() => site.Lines.Any(static line => line.Contains("(SlowReader)", StringComparison.Ordinal)));
        await writer.SyncAsync();
        Assert.True((await site.JoinAsync(1)).Has(Typing(new string('x', Length), 20)));
    }

    [Fact]
    public async Task Rooms_are_freed_and_closes_are_counted_by_reason()
    {
        // No other test has a replica with this ID.
        await using var site = new Site(0);
        ConcurrentDictionary<string, long> values = [];
        using MeterListener listener = Site.Listen(41, values);
        await site.StartAsync(41);
        Client[] clients = await Task.WhenAll(site.JoinAsync(41), site.JoinAsync(41), site.JoinAsync(41, "other"));
        await site.ConnectAsync(41, "room", "https://elsewhere.example");
        Assert.Equal((2, 3), Gauges());
        await clients[0].SendAsync([9]);
        await clients[0].ClosedAsync();
        clients[0].Dispose();
        await clients[1].LeaveAsync();
        clients[2].Dispose();
        await UntilAsync(() => Gauges() == (0, 0));
        Assert.Equal((1, 2, 1), (values["Malformed"], values["ClientLeft"], values["403"]));

        (long, long) Gauges()
        {
            listener.RecordObservableInstruments();
            return (values["coreengine.yjs.rooms"], values["coreengine.yjs.connections"]);
        }
    }

    [Fact]
    public async Task Mistakes_in_the_setup_fail_at_once()
    {
        await using WebApplication bare = WebApplication.CreateSlimBuilder().Build();
        Assert.Throws<InvalidOperationException>(() => bare.MapYjs("/{room}"));
        Assert.Throws<ArgumentException>(() => bare.MapYjs("/{name}"));
        Assert.Throws<ArgumentOutOfRangeException>(() => bare.MapYjs("/{room}", new() { Copies = 0 }));
        Assert.Throws<ArgumentOutOfRangeException>(() => bare.MapYjs("/{room}", new() { MaxRoomBytes = 0 }));
        Assert.All(["*", "app.example", "https://app.example/", "https://app.example:443"], origin =>
            Assert.Throws<ArgumentException>(() => bare.MapYjs("/{room}", new() { AllowedOrigins = [origin] })));

        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Services.AddSingleton(cluster[1]);
        await using WebApplication app = builder.Build();
        app.MapYjs("/{room}");
        Assert.Throws<InvalidOperationException>(() => app.MapYjs("/again/{room}"));
    }

    /// <summary>Authenticates the user that the query names. It serves one request at a time.</summary>
    private sealed class UserInQuery : IAuthenticationHandler
    {
        private HttpContext _context = null!;

        public Task InitializeAsync(AuthenticationScheme scheme, HttpContext context)
        {
            _context = context;
            return Task.CompletedTask;
        }

        public Task<AuthenticateResult> AuthenticateAsync()
        {
            string? name = _context.Request.Query["user"];
            return Task.FromResult(name is null
                ? AuthenticateResult.NoResult()
                : AuthenticateResult.Success(
                    new(new(new ClaimsIdentity([new Claim(ClaimTypes.Name, name)], "query")), "query")));
        }

        public Task ChallengeAsync(AuthenticationProperties? properties)
        {
            _context.Response.StatusCode = 401;
            return Task.CompletedTask;
        }

        public Task ForbidAsync(AuthenticationProperties? properties) => throw new NotSupportedException();
    }
}
