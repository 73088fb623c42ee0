using System.Threading.Tasks;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

/// <summary>Deletes a room, creates it again, and returns with a copy of the old one.</summary>
public sealed class RoomMarkTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_copy_from_before_a_deletion_neither_reads_nor_fills_the_new_room(int deletions)
    {
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("old"));
        (byte[] update, byte[] vector) = (await site.JoinAsync(1)).Save();
        for (int i = 0; i < deletions; i++)
        {
            await RecreateAsync(site, Typing("new", 2));
        }

        Assert.False((await RefusedAsync(site, Frame([0, 0], vector))).Has(Typing("new", 2)));
        _ = await RefusedAsync(site, Frame([0, 2], update));
        Assert.Equal(Typing("new", 2), await site.Engine(1).ReadYjsRoomAsync("room"));
        await ReturnAsync(site, await site.JoinAsync(1));
        Assert.Equal(Typing("new", 2), Assert.Single(await site.EntriesAsync(1)).Value);
    }

    [Fact]
    public async Task A_room_that_is_filled_from_an_old_copy_refuses_only_the_old_clients()
    {
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("old"));
        (byte[] update, byte[] vector) = (await site.JoinAsync(1)).Save();
        await RecreateAsync(site, update);
        _ = await RefusedAsync(site, Frame([0, 0], vector));
        await ReturnAsync(site, await site.JoinAsync(1));
    }

    [Fact]
    public async Task The_server_reads_all_that_a_snapshot_of_a_client_names()
    {
        await using Site site = await Site.StartAsync(1, new() { KeepDeleted = static _ => true });
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("text"));
        Assert.Equal((await site.JoinAsync(1)).Save().Update, await site.Engine(1).ReadYjsRoomAsync("room"));
    }

    private static async Task RecreateAsync(Site site, byte[] content)
    {
        await site.Engine(1).Documents.DeleteAsync("yjs/room");
        await site.Engine(1).ApplyYjsUpdateAsync("room", content);
    }

    private static async Task<Client> RefusedAsync(Site site, byte[] message)
    {
        Client client = await site.ConnectAsync(1);
        await client.SendAsync(message);
        Assert.Equal(4404, await client.ReadUntilClosedAsync());
        return client;
    }

    /// <summary>Connects again with a client's copy, which must be accepted.</summary>
    private static async Task ReturnAsync(Site site, Client earlier)
    {
        (byte[] update, byte[] vector) = earlier.Save();
        Client client = await site.JoinAsync(1);
        await client.SendAsync(Frame([0, 1], update));
        await client.SendAsync(Frame([0, 0], vector));
        await UntilAsync(() => client.Count(0, 1) == 2 || client.IsClosed);
        Assert.False(client.IsClosed, client.CloseText);
    }
}
