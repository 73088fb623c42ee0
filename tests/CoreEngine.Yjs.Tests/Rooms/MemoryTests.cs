using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Yjs.Tests.Format;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

/// <summary>Reservations take the whole heap of one engine, without allocating it.</summary>
public sealed class MemoryTests
{
    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1, 300_000)]
    [InlineData(3000, 1)]
    public async Task A_room_that_cannot_be_encoded_or_decoded_is_refused_until_memory_is_free(int clients, int length)
    {
        await using Site site = await Site.StartAsync(1);
        string text = new('x', length);
        byte[] content = Updates.Merge(Enumerable.Range(1, clients).Select(id => Typing(text, id))).Encode();
        await site.Engine(1).ApplyYjsUpdateAsync("room", content);
        IDisposable[] held = await ReserveAllAsync(site);

        Exception error = await Assert.ThrowsAnyAsync<IOException>(() => site.Engine(1).ReadYjsRoomAsync("room"));
        Assert.Contains("raise the heap limit", error.Message, StringComparison.Ordinal);
        Client client = await site.ConnectAsync(1);
        await client.SendAsync([0, 0, 1, 0]);
        Assert.Equal(1013, await client.ReadUntilClosedAsync());

        Array.ForEach(held, static it => it.Dispose());
        Assert.Equal(content, await site.Engine(1).ReadYjsRoomAsync("room"));
    }

    [Fact]
    public async Task A_room_that_cannot_be_sent_accepts_only_deletions()
    {
        await using Site site = await Site.StartAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing(new string('x', 300_000)));
        Client client = await site.JoinAsync(1);
        _ = await ReserveAllAsync(site);

        await client.UpdateAsync(Typing("more", 2));
        Assert.Equal(1013, await client.ClosedAsync());
        await site.Engine(1).ApplyYjsUpdateAsync("room", Deleting(1, 1, 299_999));
        Assert.True((await site.JoinAsync(1)).Has(Typing("x")));
    }

    private static async Task<IDisposable[]> ReserveAllAsync(Site site)
    {
        const int Granted = (1 << 20) - 1;
        Group group = (await site.Engine(1).Documents.OpenAsync("yjs/room")).Control;
        int count = (int)(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / Granted);
        return [.. Enumerable.Range(0, count).Select(_ => group.TryReserveMemory(Granted)!)];
    }
}
