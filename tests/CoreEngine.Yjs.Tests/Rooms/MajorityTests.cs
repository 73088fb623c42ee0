// Goal: whatever tells an author that an edit is safe waits for a majority, and editing together does not.
// Method: real sockets to a replica whose peers are stopped.
using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class MajorityTests
{
    private const byte Saved = 102;

    [Fact]
    public async Task A_cut_off_replica_relays_edits_and_confirms_them_only_once_another_has_them()
    {
        await using Site site = await Site.StartAsync();
        (Client author, Client reader) = (await site.JoinAsync(1), await site.JoinAsync(1));
        await Task.WhenAll(site.Replicas.Select(site.FieldsAsync));
        await site.StopAsync(2, 3);
        await author.UpdateAsync(Typing("page"));
        await author.SendAsync([Saved]);
        await author.UpdateAsync(Typing("more", 1, 4));
        await UntilAsync(() => reader.Has(Typing("pagemore")));

        // The repetition finds the update in the room, which does not make it safe.
        for (int call = 0; call < 2; call++)
        {
            IOException error = await Assert.ThrowsAnyAsync<IOException>(
                () => site.Engine(1).ApplyYjsUpdateAsync("room", Typing("server", 2)));
            Assert.Contains("LocalOnly", error.Message, StringComparison.Ordinal);
        }

        await UntilAsync(() => reader.Has(Typing("server", 2)));
        await author.SyncAsync();
        Assert.Equal(0, author.Count(Saved));

        await site.StartAsync(2);
        await UntilAsync(() => author.Count(Saved) == 1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("last", 3));
        await site.StopAsync(1);
        string stored = System.Text.Encoding.Latin1.GetString((await site.Engine(2).ReadYjsRoomAsync("room"))!);
        Assert.All(["page", "server", "last"], text => Assert.Contains(text, stored, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_replica_that_missed_a_rooms_creation_deletes_it()
    {
        await using Site site = await Site.StartAsync();
        await Task.WhenAll(site.Replicas.Select(id => site.Engine(id).Documents.ListAsync().AsTask()));
        await site.StopAsync(3);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("old"));
        Client author = await site.JoinAsync(1);
        await site.StartAsync(3);
        DocumentReceipt receipt = default;
        await UntilAsync(async () => (receipt = await site.Engine(3).Documents.DeleteAsync("yjs/room")).Outcome
            != Model.Outcome.Refused);
        Assert.Equal(1, receipt.Result);
        Assert.Equal(4404, await author.ClosedAsync());
    }

    [Fact]
    public async Task A_second_request_before_the_confirmation_is_refused()
    {
        await using Site site = await Site.StartAsync(2);
        Client author = await site.JoinAsync(1);
        await site.StopAsync(2);
        await author.UpdateAsync(Typing("page"));
        await author.SendAsync([Saved]);
        await author.SendAsync([Saved]);
        Assert.Equal((1007, 0), (await author.ClosedAsync(), author.Count(Saved)));
    }

    [Fact]
    public async Task An_edit_that_was_not_stored_is_never_confirmed()
    {
        await using Site site = await Site.StartAsync(1, new() { MaxRoomBytes = 1024 });
        Client author = await site.JoinAsync(1);
        await author.UpdateAsync(Typing(new string('x', 600)));
        await author.SendAsync([Saved]);
        await UntilAsync(() => author.Count(Saved) == 1);
        await author.UpdateAsync(Typing(new string('x', 600), 2));
        await author.SendAsync([Saved]);
        Assert.Equal((4413, 1), (await author.ClosedAsync(), author.Count(Saved)));
    }
}
