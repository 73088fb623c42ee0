using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class PresenceTests
{
    [Fact]
    public async Task Presence_reaches_its_sender_and_newcomers_and_never_the_disk()
    {
        await using Site site = await Site.StartAsync();
        (Client ann, Client early) = (await site.JoinAsync(1), await site.JoinAsync(2));
        await ann.SendAsync(Presence(7, 1, "\"cursor-of-ann\""));
        await ann.UpdateAsync(Typing("text-of-ann"));
        Client[] all = [ann, early, await site.JoinAsync(1), await site.JoinAsync(3)];
        await Task.WhenAll(all.Select(static client => client.SeesAsync(7, "\"cursor-of-ann\"")));
        await ann.LeaveAsync();
        await Task.WhenAll(all.Skip(1).Select(static client => client.SeesAsync(7, "null")));

        Array.ForEach(all, static client => client.Dispose());
        await site.StopAsync(1, 2, 3);
        byte[][] files =
            [.. Directory.GetFiles(site.Root.Path, "*", SearchOption.AllDirectories).Select(File.ReadAllBytes)];
        Assert.Contains(files, static file => file.AsSpan().IndexOf("text-of-ann"u8) >= 0);
        Assert.DoesNotContain(files, static file => file.AsSpan().IndexOf("cursor-of-ann"u8) >= 0);
    }

    [Theory]
    [InlineData(1u)]
    [InlineData(2u)]
    public async Task Only_its_owner_changes_a_state_and_it_resumes_after_reconnecting(uint replica)
    {
        await using Site site = await Site.StartAsync();
        (Client ann, Client bob) = (await site.JoinAsync(1), await site.JoinAsync(replica));
        await ann.SendAsync(Presence(7, 5, "1"));
        await bob.SeesAsync(7, "1");
        await bob.SendAsync(Presence(7, 99, "2"));
        await bob.SendAsync(Presence(7, 100, "null"));
        await bob.SendAsync(Presence(8, 1, "3"));
        await bob.SendAsync(Presence(9, 1, "4"));
        await bob.SyncAsync();
        await ann.SeesAsync(8, "3");
        Assert.Equal(("1", "1", false), (ann.States[7], bob.States[7], bob.States.ContainsKey(9)));

        // A late echo does not bring a removed state back, even from a connection without a state of its own.
        ann.Dispose();
        await bob.SeesAsync(7, "null");
        Client again = await site.JoinAsync(replica);
        await again.SendAsync(Presence(7, 5, "1"));
        await again.SyncAsync();
        Assert.Equal("null", again.States[7]);
        await again.SendAsync(Presence(7, 6, "5"));
        await bob.SeesAsync(7, "5");
    }

    [Fact]
    public async Task The_presence_of_a_dead_replica_goes_and_the_others_continue()
    {
        await using Site site = await Site.StartAsync();
        Client ann = await site.JoinAsync(1);
        (Client bob, Client eve) = (await site.JoinAsync(2), await site.JoinAsync(3));
        await ann.SendAsync(Presence(7, 1, "1"));
        await Task.WhenAll(bob.SeesAsync(7, "1"), eve.SeesAsync(7, "1"));
        await site.Engine(1).DisposeAsync();
        Assert.Equal(1012, await ann.ClosedAsync());
        await bob.SendAsync(Presence(8, 1, "2"));
        await Task.WhenAll(bob.SeesAsync(7, "null"), eve.SeesAsync(7, "null"), eve.SeesAsync(8, "2"));
        Assert.Equal(503, (await site.ConnectAsync(1)).Status);
    }

    [Fact]
    public async Task A_rooms_presence_is_bounded()
    {
        await using Site site = await Site.StartAsync(1);
        string state = $"\"{new string('x', 60_000)}\"";
        for (int id = 1; id <= 9; id++)
        {
            Client client = await site.JoinAsync(1);
            await client.SendAsync(Presence(id, 1, state));
            await (id <= 8 ? client.SeesAsync(id, state) : UntilAsync(async () => await client.ClosedAsync() == 1009));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silent_client_is_kept_alive_and_its_state_expires()
    {
        await using Site site = await Site.StartAsync(1);
        Client client = await site.JoinAsync(1);
        await client.SendAsync(Presence(7, 1, "1"));
        await client.SeesAsync(7, "null");
        Assert.True(client.Count(1, 1, 0) >= 2);
    }
}
