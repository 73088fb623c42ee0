using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Yjs.Format;
using CoreEngine.Yjs.Rooms;
using CoreEngine.Yjs.Tests.Format;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

/// <summary>Two versions of client 1's clocks. Only a page that holds the room's version may delete from it.</summary>
public sealed class ReusedIdTests
{
    private static readonly byte[] First = Typing("Meeting notes");
    private static readonly byte[] Second = Typing("My Agenda");

    [Fact]
    public async Task A_connection_that_sent_a_second_version_deletes_only_other_text()
    {
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", First);
        Client client = await site.JoinAsync(1);
        await AnswerAsync(client);
        await client.UpdateAsync(Second);
        await client.UpdateAsync(Deleting(1, 0, 9));
        await client.UpdateAsync(Typing("own", 2));
        await AnswerAsync(client, Second, Deleting(1, 0, 9));
        await client.UpdateAsync(Deleting(2, 0, 1));
        await AssertRoomAsync(site, client, First, Typing("own", 2), Deleting(2, 0, 1));
    }

    [Fact]
    public async Task A_connection_whose_text_was_dropped_is_not_told_that_it_is_saved()
    {
        const byte Saved = 102;
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", First);
        (Client dropped, Client kept) = (await site.JoinAsync(1), await site.JoinAsync(1));
        await dropped.UpdateAsync(Second);
        await dropped.SendAsync([Saved]);
        await dropped.SyncAsync();
        await kept.UpdateAsync(First);
        await kept.SendAsync([Saved]);

        await UntilAsync(() => kept.Count(Saved) == 1);
        await dropped.SyncAsync();
        Assert.Equal((0, 1), (dropped.Count(Saved), dropped.Count((byte)MessageType.Auth)));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public async Task Other_connections_delete_once_they_have_shown_the_rooms_version(bool restarts, bool hasFirst)
    {
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", First);
        Client client = await site.JoinAsync(1);
        await AnswerAsync(client);
        _ = await Assert.ThrowsAsync<ArgumentException>(() => site.Engine(1).ApplyYjsUpdateAsync("room", Second));
        if (restarts)
        {
            await client.LeaveAsync();
            await site.StopAsync(1);
            await site.StartAsync(1u);
            client = await site.JoinAsync(1);
        }

        await client.UpdateAsync(Deleting(1, 0, 3));
        await AnswerAsync(client, hasFirst ? First : Second, Deleting(1, 0, 3));
        await client.UpdateAsync(Deleting(1, 3, 1));
        await AssertRoomAsync(site, client, First, hasFirst ? Deleting(1, 0, 4) : [0, 0]);
    }

    [Fact]
    public async Task A_value_that_another_library_encodes_differently_can_still_be_deleted()
    {
        // The number 1, as a float and as an integer.
        byte[] stored = Updates.Hex("01 01 01 00 08 01 01 74 01 7C 3F800000 00");
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", stored);
        Client client = await site.JoinAsync(1);
        await client.UpdateAsync(Updates.Hex("01 01 01 00 08 01 01 74 01 7D 01 00"));
        await client.UpdateAsync(Deleting(1, 0, 1));
        await AssertRoomAsync(site, client, stored, Deleting(1, 0, 1));
    }

    /// <summary>Answers the server's latest state vector, as a page with this content does.</summary>
    private static async Task AnswerAsync(Client client, params byte[][] content)
    {
        await client.SyncAsync();
        byte[] request = client.Messages.Last(static message => message is [0, 0, ..])[2..];
        byte[] vector = new Lib0Reader(request).ReadBytes().ToArray();
        await client.SendAsync(Frame([0, 1], Updates.Since(Updates.Merge(content), vector)));
        await client.SyncAsync();
    }

    private static async Task AssertRoomAsync(Site site, Client client, params byte[][] expected)
    {
        await client.SyncAsync();
        Assert.Equal(Updates.Merge(expected).Encode(), await site.Engine(1).ReadYjsRoomAsync("room"));
    }
}
