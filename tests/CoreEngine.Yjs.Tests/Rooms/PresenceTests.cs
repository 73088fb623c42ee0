using System;
using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Yjs.Rooms;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class PresenceTests
{
    [Fact]
    public async Task A_client_that_moves_to_a_replica_without_the_room_is_given_a_clock_that_the_others_accept()
    {
        await using Site site = await Site.StartAsync();
        (Client before, Client witness) = (await site.JoinAsync(1), await site.JoinAsync(3));
        await before.SendAsync(Presence(7, 5, "1"));
        await witness.SeesAsync(7, "1");
        await before.LeaveAsync();
        await witness.SeesAsync(7, "null");

        // As y-websocket does, it repeats its clock, and then echoes the state that it receives.
        Client after = await site.JoinAsync(2);
        await after.SendAsync(Presence(7, 5, "1"));
        await UntilAsync(() => after.Count(Presence(7, 6, "1")) == 1);
        await after.SendAsync(Presence(7, 6, "1"));
        await witness.SeesAsync(7, "1");
        await after.SyncAsync();
        Assert.Equal(0, after.Count(Presence(7, 7, "1")));
    }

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
        await using Site site = await Site.StartAsync(timeouts: Site.Patient with { Peer = Timeouts.Default.Peer });
        Client ann = await site.JoinAsync(1);
        (Client bob, Client eve) = (await site.JoinAsync(2), await site.JoinAsync(3));
        await RenewUntilSeenAsync(ann, 7, "1", bob, eve);
        await site.Engine(1).DisposeAsync();
        Assert.Equal(1012, await ann.ClosedAsync());
        await RenewUntilSeenAsync(bob, 8, "2", eve);
        await Task.WhenAll(bob.SeesAsync(7, "null"), eve.SeesAsync(7, "null"));
        Assert.Equal(503, (await site.ConnectAsync(1)).Status);
    }

    [Fact]
    public async Task Presence_above_a_limit_is_dropped_and_its_client_still_edits()
    {
        // No other test has a replica with this ID.
        await using var site = new Site(0);
        ConcurrentDictionary<string, long> values = [];
        using MeterListener listener = Site.Listen(42, values);
        await site.StartAsync(42);
        Client late = await site.JoinAsync(42);
        await late.SendAsync(Presence(9, 1, Text(70_000)));
        await late.SendAsync(Presence(9, 2, Text(2_000_000)));
        await late.SyncAsync();
        for (int id = 1; id <= 8; id++)
        {
            Client client = await site.JoinAsync(42);
            await client.SendAsync(Presence(id, 1, Text(60_000)));
            await client.SeesAsync(id, Text(60_000));
        }

        await late.SendAsync(Presence(9, 3, Text(60_000)));
        await late.UpdateAsync(Typing("stored"));
        await late.SyncAsync();
        Assert.True(late.Has(Typing("stored")));
        Assert.False(late.States.ContainsKey(9));
        Assert.Equal(3, values["coreengine.yjs.presence.dropped"]);
        Assert.Single(site.Lines, static line => line.StartsWith("Warning 5204", StringComparison.Ordinal));
        await late.SendAsync(Presence(9, 4, "1"));
        await late.SeesAsync(9, "1");

        static string Text(int length) => $"\"{new string('x', length)}\"";
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silent_client_is_kept_alive_and_its_state_expires()
    {
        await using Site site = await Site.StartAsync(1, timeouts: Timeouts.Default);
        Client client = await site.JoinAsync(1);
        await client.SendAsync(Presence(7, 1, "1"));
        await client.SeesAsync(7, "null");
        await UntilAsync(() => client.Count(1, 1, 0) >= 2);
    }

    /// <summary>Renews a state as real clients do, since a call between replicas that times out removes it.</summary>
    private static async Task RenewUntilSeenAsync(Client owner, long id, string json, params Client[] others)
    {
        long clock = 0;
        await UntilAsync(async () =>
        {
            clock++;
            await owner.SendAsync(Presence(id, clock, json));
            return others.All(other => other.States.TryGetValue(id, out string? state) && state == json);
        });
    }
}
