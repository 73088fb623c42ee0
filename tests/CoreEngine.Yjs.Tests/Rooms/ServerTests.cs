// Goal: an application can seed, change and watch its rooms, close connections and keep history. Method: the public
// API, beside clients on real sockets.
using System;
using System.Collections.Generic;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Yjs.Format;
using CoreEngine.Yjs.Rooms;
using CoreEngine.Yjs.Tests.Format;
using Microsoft.AspNetCore.Authentication;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class ServerTests
{
    private static readonly YjsOptions ByQuery = new() { IdentifyUser = static it => it.Request.Query["user"] };

    [Theory]
    [InlineData(10)]
    [InlineData(393_000)]
    public async Task Replicas_that_seed_at_once_store_one_seed(int length)
    {
        int calls = 0;
        string text = new('x', length);
        await using Site site = await Site.StartAsync(3, new()
        {
            Seed = async (_, _) =>
            {
                int id = Interlocked.Increment(ref calls);
                await UntilAsync(() => Volatile.Read(ref calls) >= 3);
                return Typing(text, id);
            },
        });
        Client[] clients = await Task.WhenAll(site.Replicas.Select(id => site.JoinAsync(id)));
        int winner = Assert.Single([1, 2, 3], id => clients.Any(client => client.Has(Typing(text, id))));
        Assert.All(clients, client => Assert.True(client.Has(Typing(text, winner))));

        await UntilAsync(async () => (await site.EntriesAsync(1)).Values.Sum(static it => it.Length) < length + 100);
        await clients[0].UpdateAsync(Deleting(winner, 0, length));
        await Task.WhenAll(clients.Select(static client => client.LeaveAsync()));
        await site.JoinAsync(1);
        Assert.Equal(3, calls);
    }

    [Fact]
    public async Task A_room_that_stays_loaded_for_the_server_is_written_anew_after_its_deletion()
    {
        await using Site site = await Site.StartAsync(1);
        byte[] update = Typing(new string('x', 100_000));
        for (int round = 0; round < 10; round++)
        {
            await site.Engine(1).ApplyYjsUpdateAsync("room", update);
            Assert.Equal(update, await site.Engine(1).ReadYjsRoomAsync("room"));
            Assert.Equal(1, (await site.Engine(1).Documents.DeleteAsync("yjs/room")).Result);
        }
    }

    [Fact]
    public async Task A_room_takes_no_update_until_its_seed_is_valid()
    {
        byte[] seed = [9];
        await using Site site = await Site.StartAsync(1, new() { Seed = (_, _) => new(seed) });
        await Assert.ThrowsAnyAsync<IOException>(() => site.Engine(1).ApplyYjsUpdateAsync("room", Typing("b", 1, 1)));
        Assert.Empty(await site.EntriesAsync(1));
        seed = Typing("a");
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("b", 1, 1));
        Assert.Equal(Typing("ab"), await site.Engine(1).ReadYjsRoomAsync("room"));
    }

    [Fact]
    public async Task Each_new_update_is_reported_with_its_author_even_if_the_callback_throws()
    {
        ConcurrentQueue<YjsChange> changes = [];
        await using Site site = await Site.StartAsync(2, ByQuery with
        {
            OnChange = change =>
            {
                // A repetition has no author.
                if (change.User is null)
                {
                    return default;
                }

                changes.Enqueue(change);
                throw new InvalidOperationException();
            },
        });
        Client ann = await site.JoinAsync(1, "a%2Fb?user=ann");
        await ann.UpdateAsync(Typing("page"));
        await ann.SyncAsync();
        await site.Engine(1).ApplyYjsUpdateAsync("a/b", Typing("page"), "repeat");
        await site.Engine(2).ApplyYjsUpdateAsync("a%2Fb", Typing("server", 2), "job");
        await UntilAsync(() => ann.Has(Typing("server", 2)));
        Assert.Equal(["a%2Fb ann", "a%2Fb job"], changes.Select(static it => $"{it.Room} {it.User}"));
        Assert.Equal(Typing("page"), changes.First().Update.ToArray());
        Assert.Equal(2, site.Lines.Count(static line => line.StartsWith("Error 5206", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_report_leaves_out_what_the_room_already_had()
    {
        ConcurrentQueue<byte[]> changes = [];
        await using Site site = await Site.StartAsync(1, new()
        {
            OnChange = change =>
            {
                changes.Enqueue(change.Update.ToArray());
                return default;
            },
        });
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("hello"));
        await site.Engine(1).ApplyYjsUpdateAsync("room", Deleting(1, 1, 2));
        await site.Engine(1).ApplyYjsUpdateAsync("room", Updates.Merge(Typing("hello!"), Deleting(1, 0, 4)).Encode());
        Assert.Equal(Updates.Merge(Typing("!", 1, 5), Deleting(1, 0, 1), Deleting(1, 3, 1)).Encode(), changes.Last());
    }

    [Theory]
    [InlineData("/yjs/{room}", "a%2Fb")]
    [InlineData("/yjs/{*room}", "a/b")]
    public async Task The_server_creates_a_room_under_the_name_that_pages_reach(string route, string path)
    {
        await using var site = new Site(1) { Route = route };
        await site.StartAsync(1u);
        await site.Engine(1).ApplyYjsUpdateAsync("a/b", Typing("plan"));
        Assert.True((await site.JoinAsync(1, path)).Has(Typing("plan")));
    }

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Open_rooms_start_to_keep_deleted_content(bool isJoined)
    {
        bool keeps = false;
        string text = new('x', 1000);
        await using Site site = await Site.StartAsync(2, new() { KeepDeleted = _ => Volatile.Read(ref keeps) });
        (Client near, Client far) = (await site.JoinAsync(1), await site.JoinAsync(2));
        Volatile.Write(ref keeps, true);
        Client author = isJoined ? await site.JoinAsync(1) : near;
        await author.UpdateAsync(Typing(text));
        await author.SyncAsync();
        await author.UpdateAsync(Deleting(1, 0, 1000));
        Assert.Equal((1013, 1013), (await near.ClosedAsync(), await far.ClosedAsync()));
        byte[] expected = await KeptAsync(site, Typing(text), Deleting(1, 0, 1000));
        await UntilAsync(async () => (await site.Engine(2).ReadYjsRoomAsync("room"))!.SequenceEqual(expected));
    }

    [Fact]
    public async Task Small_deletions_by_the_server_do_not_rewrite_the_room_until_a_restart()
    {
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("secret" + new string('x', 9000)));
        for (int clock = 0; clock < 10; clock++)
        {
            await site.Engine(1).ApplyYjsUpdateAsync("room", Deleting(1, clock, 1));
        }

        Assert.Equal(11, (await site.EntriesAsync(1)).Keys.Count(static key => key[0] == 'u'));
        await site.StopAsync(1);
        await site.StartAsync(1u);
        await UntilPurgedAsync(site);
    }

    [Fact]
    public async Task What_the_server_deletes_leaves_the_room_with_the_next_sweep()
    {
        await using Site site = await Site.StartAsync(1, null, Site.Patient with { Sweep = TimeSpan.FromSeconds(0.1) });
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("secret" + new string('x', 9000)));
        await site.Engine(1).ApplyYjsUpdateAsync("room", Deleting(1, 0, 6));
        await UntilPurgedAsync(site);
    }

    [Fact]
    public async Task The_server_has_the_limits_of_a_client()
    {
        await using Site site = await Site.StartAsync(1, new() { MaxRoomBytes = 1024 });
        Task ApplyAsync(string room, byte[] update) => site.Engine(1).ApplyYjsUpdateAsync(room, update);
        await Assert.ThrowsAsync<ArgumentException>(() => ApplyAsync("a\nb", Typing("x")));
        await Assert.ThrowsAsync<ArgumentException>(() => ApplyAsync("room", []));
        await Assert.ThrowsAsync<ArgumentException>(() => ApplyAsync("room", Typing(new string('x', 1024))));
        Assert.Empty(await site.Engine(1).Documents.ListAsync());
        await ApplyAsync("room", Typing(new string('x', 600)));
        await Assert.ThrowsAnyAsync<IOException>(() => ApplyAsync("room", Typing(new string('x', 600), 2)));
    }

    [Fact]
    public async Task A_user_is_closed_at_every_replica_and_a_missing_replica_is_named()
    {
        await using Site site = await Site.StartAsync(3, ByQuery);
        Client[] ann = await Task.WhenAll(site.JoinAsync(1, "a?user=ann"), site.JoinAsync(2, "a?user=ann"));
        (Client elsewhere, Client bob) = (await site.JoinAsync(2, "b?user=ann"), await site.JoinAsync(2, "a?user=bob"));
        Assert.Equal(2, await site.Engine(1).CloseYjsConnectionsAsync("ann", "a"));
        Assert.Equal((4403, 4403), (await ann[0].ClosedAsync(), await ann[1].ClosedAsync()));
        await elsewhere.SyncAsync();

        await site.StopAsync(3);
        IOException error = await Assert.ThrowsAsync<IOException>(() => site.Engine(1).CloseYjsConnectionsAsync("ann"));
        Assert.Contains("replica 3", error.Message, StringComparison.Ordinal);
        Assert.Equal(4403, await elsewhere.ClosedAsync());
        await bob.SyncAsync();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_connection_ends_with_its_login_and_its_page_has_time_to_renew_that()
    {
        bool admits = true;
        await using Site site = await Site.StartAsync(1, new()
        {
            Authorize = (context, _) =>
            {
                int days = context.Request.Query["user"] == "ann" ? 0 : 400;
                context.Features.Set<IAuthenticateResultFeature>(new Login(DateTimeOffset.UtcNow.AddDays(days)));
                return new(admits ? YjsAccess.ReadWrite : YjsAccess.Denied);
            },
        });
        Client bob = await site.JoinAsync(1, "room?user=bob"), ann = await site.ConnectAsync(1, "room?user=ann");
        ann.StartReading();
        admits = false;

        Assert.Equal(1013, await ann.ClosedAsync());
        Assert.Equal(403, (await site.ConnectAsync(1, "room?user=ann")).Status);
        await bob.SyncAsync();
    }

    [Theory]
    [InlineData(YjsAccess.Denied)]
    [InlineData(YjsAccess.ReadOnly)]
    [InlineData(null)]
    public async Task A_connection_ends_once_its_access_is_not_confirmed(YjsAccess? later)
    {
        YjsAccess? access = YjsAccess.ReadWrite;
        await using Site site = await Site.StartAsync(
            1,
            new() { Authorize = (it, _) => new(IsBob(it) ? YjsAccess.ReadWrite : access!.Value) },
            Site.Patient with { Access = TimeSpan.FromMilliseconds(20) });
        Client bob = await site.JoinAsync(1, "room?user=bob"), ann = await site.JoinAsync(1, "room?user=ann");

        access = later;

        Assert.Equal(1013, await ann.ClosedAsync());
        await bob.SyncAsync();

        static bool IsBob(Microsoft.AspNetCore.Http.HttpContext context) => context.Request.Query["user"] == "bob";
    }

    [Fact]
    public async Task A_connection_ends_if_its_repeated_authorization_hangs()
    {
        (List<IServiceProvider> scopes, TaskCompletionSource<YjsAccess> never) = ([], new());
        await using Site site = await Site.StartAsync(
            1,
            new()
            {
                Authorize = (context, _) =>
                {
                    scopes.Add(context.RequestServices);
                    return scopes.Count == 1 ? new(YjsAccess.ReadWrite) : new(never.Task);
                },
            },
            Site.Patient with { Access = TimeSpan.FromMilliseconds(20), Callback = TimeSpan.FromMilliseconds(20) });

        Assert.Equal(1013, await (await site.ConnectAsync(1, "room")).ReadUntilClosedAsync());
        Assert.NotSame(scopes[0], scopes[1]);
        never.SetResult(YjsAccess.Denied);
    }

    [Fact]
    public async Task A_request_that_was_being_authorized_does_not_escape_a_close()
    {
        (TaskCompletionSource entered, TaskCompletionSource<YjsAccess> decided) = (new(), new());
        await using Site site = await Site.StartAsync(1, ByQuery with
        {
            Authorize = (_, _) =>
            {
                entered.TrySetResult();
                return new(decided.Task);
            },
        });
        Task<Client> connecting = site.ConnectAsync(1, "room?user=ann");
        await entered.Task;
        Assert.Equal(0, await site.Engine(1).CloseYjsConnectionsAsync("ann"));
        decided.SetResult(YjsAccess.ReadWrite);
        Assert.Equal(503, (await connecting).Status);
        await site.JoinAsync(1, "room?user=ann");
    }

    [Fact]
    public async Task Kept_content_survives_a_collecting_client_compaction_and_a_changed_option()
    {
        bool keeps = true;
        await using Site site = await Site.StartAsync(1, new() { KeepDeleted = _ => keeps });
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("price 100"));
        keeps = false;
        Client client = await site.JoinAsync(1);
        await client.UpdateAsync(Updates.Merge(Typing("price 100"), Deleting(1, 6, 3)).Encode());
        await client.LeaveAsync();
        await UntilAsync(async () => (await site.EntriesAsync(1)).Keys.ToArray() is [['m', ..]]);
        byte[] expected = await KeptAsync(site, Typing("price 100"), Deleting(1, 6, 3));
        Assert.Equal(expected, await site.Engine(1).ReadYjsRoomAsync("room"));
    }

    /// <summary>What the server reads from a room that keeps deleted content.</summary>
    private static async Task<byte[]> KeptAsync(Site site, byte[] typing, byte[] deleting)
    {
        UpdateSet all = new(keepsDeleted: true);
        var mark = new RoomMark(new(await site.Engine(1).Documents.OpenAsync("yjs/room")));
        Array.ForEach([typing, deleting, mark.Update], update => all.Add(update));
        byte[] encoded = all.Encode();
        Assert.True(encoded.AsSpan().IndexOf(typing.AsSpan(1..^1)) > 0);
        return encoded;
    }

    private static Task UntilPurgedAsync(Site site) => UntilAsync(
        async () => (await site.EntriesAsync(1)).Values.All(static entry => entry.AsSpan().IndexOf("secret"u8) < 0));

    private sealed class Login(DateTimeOffset expires) : IAuthenticateResultFeature
    {
        public AuthenticateResult? AuthenticateResult { get; set; } =
            AuthenticateResult.Success(new(new(), new() { ExpiresUtc = expires }, "test"));
    }
}
