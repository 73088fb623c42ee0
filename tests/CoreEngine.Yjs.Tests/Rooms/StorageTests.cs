using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Tests.Support;
using CoreEngine.Yjs.Rooms;
using CoreEngine.Yjs.Tests.Format;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class StorageTests
{
    [Theory]
    [InlineData("Agenda", "Minutes")]
    [InlineData("Agenda: today", "Minutes today")]
    public async Task A_reused_client_id_does_not_rewrite_stored_text(string second, string expected)
    {
        await using Site site = await Site.StartAsync(1);
        Client client = await site.JoinAsync(1);
        await client.UpdateAsync(Typing("Minutes"));
        await client.SyncAsync();
        await client.UpdateAsync(Typing(second));
        await client.SyncAsync();
        Assert.Equal(Typing(expected), await site.Engine(1).ReadYjsRoomAsync("room"));
    }

    [Theory]
    [InlineData("Meeting notes", "My Agenda", false)]
    [InlineData("My \U0001F600", "My \uFFFD\uFFFD", true)]
    public void Deletions_in_a_second_version_spare_the_first(string first, string second, bool isSameText)
    {
        byte[] update = Updates.Merge(Typing(second), Deleting(1, 0, 3), Deleting(2, 0, 1)).Encode();
        Assert.Equal(
            Updates.Merge(Deleting(2, 0, 1), isSameText ? Deleting(1, 0, 3) : [0, 0]).Encode(),
            Updates.Merge(Typing(first)).WithoutRewrites(update));
    }

    /// <summary>Each version is a struct of client 1 under a key of the root "m": flags, key and content.</summary>
    [Theory]
    [InlineData("28 6b 01 7d 01", "28 6b 01 7d 02", false)]
    [InlineData("28 6b 01 7d 01", "28 6b 01 7d 41", false)]
    [InlineData("28 6b 01 7d 01", "28 6c 01 7d 01", false)]
    [InlineData("28 6b 01 7d 01", "27 6b 01", false)]
    [InlineData("28 6b 01 78", "28 6b 01 79", false)]
    [InlineData("28 6b 01 77 0161", "28 6b 01 74 0161", false)]
    [InlineData("28 6b 01 75 02 78 79", "28 6b 01 75 02 79 78", false)]
    [InlineData("28 6b 01 76 02 0161 78 0162 79", "28 6b 01 76 02 0161 79 0162 78", false)]
    [InlineData("28 6b 01 7a 1000000000000000", "28 6b 01 7a 1000000000000001", false)]
    [InlineData("28 6b 01 76 02 0161 78 0162 79", "28 6b 01 76 02 0162 79 0161 78", true)]
    [InlineData("28 6b 01 7d c101", "28 6b 01 7c c2820000", true)]
    [InlineData("28 6b 01 7d 01", "28 6b 01 7b 3ff0000000000000", true)]
    [InlineData("28 6b 01 7d 01", "28 6b 01 7a 0000000000000001", true)]
    [InlineData("25 6b 01 31", "25 6b 03 312e30", true)]
    [InlineData("25 6b 01 31", "25 6b 01 32", false)]
    [InlineData("25 6b 01 31", "25 6b 0d 31653939393939393939393939", false)]
    [InlineData("26 6b 0162 01 31", "26 6b 0169 01 31", false)]
    [InlineData("26 6b 0162 01 31", "26 6b 0162 02 2031", true)]
    [InlineData("23 6b 01 31", "23 6b 01 32", false)]
    [InlineData("29 6b 0161 76 00", "29 6b 0162 76 00", false)]
    [InlineData("29 6b 0161 76 00", "29 6b 0161 76 01 026763 78", true)]
    public void Another_value_is_a_reuse_and_another_encoding_is_not(string first, string second, bool isSame)
    {
        HashSet<long> reused = [];
        byte[] update = Updates.Merge(Entry(second), Deleting(1, 1, 1)).Encode();
        byte[]? rest = Updates.Merge(Entry(first), Typing("a", 1, 1)).WithoutRewrites(update, reused);

        Assert.Equal(isSame ? [] : [1L], reused);
        Assert.Equal(isSame ? Deleting(1, 1, 1) : [0, 0], rest);

        static byte[] Entry(string it) => Updates.Hex($"01 01 01 00 {it[..2]} 01 01 6d 01 {it[3..]} 00");
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Templates_sent_at_once_to_one_replica_do_not_mix(int second)
    {
        await using Site site = await Site.StartAsync(1);
        Client[] clients = [await site.JoinAsync(1), await site.JoinAsync(1)];
        for (int id = 1; id <= 20; id++)
        {
            await clients[0].UpdateAsync(Typing("az", id));
            await clients[second].UpdateAsync(Typing("za", id));
        }

        await Task.WhenAll(clients.Select(static client => client.SyncAsync()));
        string stored = Encoding.Latin1.GetString((await site.Engine(1).ReadYjsRoomAsync("room"))!);
        Assert.Equal(20, stored.AsSpan().Count("az") + stored.AsSpan().Count("za"));
    }

    [Theory]
    [InlineData("Meeting notes", "Agenda: today")]
    [InlineData("aa", "zz")]
    public async Task Replicas_that_stored_different_templates_agree_on_one(string left, string right)
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(2);
        RoomStore[] stores = await Task.WhenAll(new uint[] { 1, 2 }.Select(
            async id => new RoomStore(await cluster[id].Documents.OpenAsync("yjs/room"))));
        using var stop = new CancellationTokenSource();
        Task following = Task.WhenAll(stores.Select(store => store.FollowAsync(new(), static _ => { }, stop.Token)));
        cluster.Partition(1);
        await stores[0].AddAsync(Typing(left), new());
        await stores[1].AddAsync(Typing(right), new());
        cluster.Heal();

        byte[] ContentOf(int store) => stores[store].Read(static content => content.Encode());
        await UntilAsync(() => ContentOf(0).SequenceEqual(ContentOf(1)));
        byte[] agreed = ContentOf(0);
        Assert.Contains(agreed, (byte[][])[Typing(left), Typing(right)]);
        DocumentFields fields = (await cluster[2].Documents.OpenAsync("yjs/room")).Fields("updates");
        await UntilAsync(async () =>
        {
            await stores[0].CompactAsync(isLast: false);
            return (await fields.ReadAsync()).Value!.Keys.ToArray() is [['m', ..]];
        });
        Assert.Equal(agreed, await cluster[2].ReadYjsRoomAsync("room"));
        await stop.CancelAsync();
        await following.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }

    [Fact]
    public async Task A_name_with_an_encoded_slash_is_found_in_each_spelling()
    {
        await using Site site = await Site.StartAsync(1);
        Client client = await site.JoinAsync(1, "a%2Fb");
        await client.UpdateAsync(Typing("plan"));
        await client.SyncAsync();
        Assert.Equal(Typing("plan"), await site.Engine(1).ReadYjsRoomAsync("a/b"));
        Assert.Equal(Typing("plan"), await site.Engine(1).ReadYjsRoomAsync("a%2Fb"));
    }

    [Fact]
    public async Task A_name_with_the_escape_of_a_slash_opens_only_a_room_of_an_earlier_release()
    {
        await using Site site = await Site.StartAsync(1);
        Assert.Equal(4400, await (await site.ConnectAsync(1, "a%252Fb")).ReadUntilClosedAsync());
        Assert.Empty(await site.Engine(1).Documents.ListAsync());
        Client slash = await site.JoinAsync(1, "a%2Fb?note=%252F");
        await slash.UpdateAsync(Typing("plan"));
        await slash.SyncAsync();
        await site.Engine(1).ApplyYjsUpdateAsync("c%2fd", Typing("plan"));
        foreach (string name in new[] { "a%252Fb", "a%252Fb?note=%2F", "c%252fd" })
        {
            Assert.Equal(4400, await (await site.ConnectAsync(1, name)).ReadUntilClosedAsync());
        }

        Document stored = await site.Engine(1).Documents.OpenAsync("yjs/old%2Froom");
        await stored.Fields("updates").SetBytesAsync("u", Typing("kept"));
        Assert.True((await site.JoinAsync(1, "old%2Froom")).Has(Typing("kept")));
        Client literal = await site.JoinAsync(1, "old%252Froom");
        await literal.UpdateAsync(Typing("!", 1, 4));
        await literal.SyncAsync();
        Assert.Equal(Typing("kept!"), await site.Engine(1).ReadYjsRoomAsync("old%2Froom"));
    }

    [Fact]
    public async Task An_update_is_relayed_everywhere_and_stored_once()
    {
        await using Site site = await Site.StartAsync();
        Client[] clients = await Task.WhenAll(site.JoinAsync(1), site.JoinAsync(1), site.JoinAsync(3));
        Client elsewhere = await site.JoinAsync(1, "other");
        await clients[0].UpdateAsync(Typing("hello"));
        await UntilAsync(() => clients.All(static client => client.Has(Typing("hello"))));
        await clients[2].UpdateAsync(Typing("hell"));
        await clients[2].UpdateAsync([0, 0]);
        await clients[2].SyncAsync();
        Assert.Equal(Typing("hello"), Assert.Single(await site.EntriesAsync(3)).Value);
        Assert.Equal(Typing("hello"), await site.Engine(3).ReadYjsRoomAsync("room"));
        Assert.False(elsewhere.Has(Typing("h")));
        Assert.Null(await site.Engine(1).ReadYjsRoomAsync("none"));
        Assert.Equal(["yjs/other", "yjs/room"], await site.Engine(1).Documents.ListAsync());
    }

    [Fact]
    public async Task Updates_that_precede_a_close_survive_a_restart_and_a_restore()
    {
        await using Site site = await Site.StartAsync(1);
        (Client writer, Client reader) = (await site.JoinAsync(1), await site.JoinAsync(1));
        for (int clock = 0; clock < 3000; clock++)
        {
            await writer.UpdateAsync(Typing("x", 1, clock));
        }

        await writer.LeaveAsync();
        using var backup = new MemoryStream();
        await site.Engine(1).BackupAsync(backup);
        Task stopping = site.StopAsync(1);
        Assert.Equal(1012, await reader.ClosedAsync());
        reader.Dispose();
        await stopping;
        await site.StartAsync(1);
        Assert.True((await site.JoinAsync(1)).Has(Typing(new string('x', 3000))));

        await using var restored = new Site(1) { Options = static options => options with { Shards = 4 } };
        await restored.RestoreAsync(backup.ToArray());
        await restored.StartAsync(1);
        Assert.True((await restored.JoinAsync(1)).Has(Typing(new string('x', 3000))));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Offline_edits_that_fit_the_room_arrive_in_one_reply()
    {
        await using Site site = await Site.StartAsync(1);
        Client client = await site.JoinAsync(1);
        byte[] edits = Typing(new string('x', 18_000_000));
        await client.SendAsync(Frame([0, 1], edits));
        await client.SyncAsync();
        byte[]? stored = await site.Engine(1).ReadYjsRoomAsync("room");
        Assert.True(edits.AsSpan().SequenceEqual(stored));
    }

    [Fact]
    public async Task What_a_room_already_holds_does_not_count_twice_against_its_limit()
    {
        await using Site site = await Site.StartAsync(1, new() { MaxRoomBytes = 10_000 });
        Client client = await site.JoinAsync(1);
        await client.UpdateAsync(Typing(new string('x', 6000)));
        await client.SyncAsync();
        await client.UpdateAsync(Typing(new string('x', 9000)));
        await client.SyncAsync();
        Assert.True(client.Has(Typing(new string('x', 9000))));
    }

    [Fact]
    public async Task A_deleted_room_closes_its_connections_and_stays_deleted_until_the_server_creates_it()
    {
        await using Site site = await Site.StartAsync();
        Client client = await site.JoinAsync(2);
        await client.UpdateAsync(Typing("old"));
        await UntilAsync(async () => await site.Engine(1).ReadYjsRoomAsync("room") is { Length: > 2 });
        await site.Engine(1).Documents.DeleteAsync(YjsExtensions.DocumentPrefix + "room");
        Assert.Equal(4404, await client.ClosedAsync());
        Client returning = await site.ConnectAsync(2);
        Assert.Null(await site.Engine(2).Documents.FindAsync("yjs/room"));
        Assert.Equal(4404, await returning.ReadUntilClosedAsync());
        await site.Engine(2).ApplyYjsUpdateAsync("room", Typing("new", 2));
        Client fresh = await site.JoinAsync(2);
        Assert.Equal((false, true), (fresh.Has(Typing("old")), fresh.Has(Typing("new", 2))));
    }

    [Fact]
    public async Task A_replica_that_missed_a_rooms_whole_life_does_not_bring_it_back()
    {
        await using Site site = await Site.StartAsync(timeouts: Site.Patient with { CatchUp = Site.Patient.Peer });
        await Task.WhenAll(site.Replicas.Select(id => site.Engine(id).Documents.ListAsync().AsTask()));
        await site.StopAsync(3);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("old"));
        Assert.Equal(1, (await site.Engine(1).Documents.DeleteAsync("yjs/room", copies: 2)).Result);
        await site.StartAsync(3);
        Client returning = await site.ConnectAsync(3);
        Assert.True(await site.Engine(3).Documents.IsDeletedAsync("yjs/room"));
        Assert.Equal(4404, await returning.ReadUntilClosedAsync());
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_room_that_missed_notices_reads_everything_again()
    {
        await using Site site = await Site.StartAsync(1);
        Client client = await site.JoinAsync(1);
        (DocumentFields fields, var change) = (await site.FieldsAsync(1), new DocumentChange());
        Enumerable.Range(0, 5000).ToList().ForEach(clock => change.Set(fields, $"u{clock}", Typing("x", 1, clock)));
        await (await site.Engine(1).Documents.OpenAsync("yjs/room")).CommitAsync(change);
        await UntilAsync(() => client.Has(Typing(new string('x', 5000))));
        await UntilAsync(async () => (await site.EntriesAsync(1)).Count == 1);
    }

    [Fact]
    public async Task A_small_deletion_and_the_items_of_a_deleted_type_leave_the_stored_room()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Document document = await cluster[1].Documents.OpenAsync("yjs/room");
        var store = new RoomStore(document);
        await store.AddAsync(Typing("secret" + new string('x', 9000)), new());

        // Client 2 creates a nested text and types in it. Client 3 appends to it.
        await store.AddAsync([1, 2, 2, 0, 7, 1, 1, 97, 2, 4, 0, 2, 0, 6, .. "secret"u8, 0], new());
        await store.AddAsync([1, 1, 3, 0, 0x84, 2, 6, 6, .. "secret"u8, 0], new());
        Assert.Equal(3, await CompactAndCountAsync());
        await store.AddAsync(Deleting(1, 0, 6), new());
        Assert.Equal(2, await CompactAndCountAsync());
        await store.AddAsync(Deleting(2, 0, 1), new());
        Assert.Equal(0, await CompactAndCountAsync());

        async Task<int> CompactAndCountAsync()
        {
            await store.CompactAsync(isLast: true);
            return (await document.Fields("updates").ReadAsync()).Value!.Values
                .Sum(static entry => entry.AsSpan().Count("secret"u8));
        }
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_returning_replica_answers_with_what_its_peers_have()
    {
        await using Site site = await Site.StartAsync(timeouts: Site.Patient with { CatchUp = Site.Patient.Peer });
        await Task.WhenAll(site.Replicas.Select(site.FieldsAsync));
        await site.StopAsync(3);
        await site.Engine(1).Documents.DeleteAsync("yjs/room");
        await site.FieldsAsync(1);
        Client author = await site.JoinAsync(1);
        byte[] work = Typing(new string('x', 8_000_000));
        await author.UpdateAsync(work);
        Client witness = await site.JoinAsync(2);
        await UntilAsync(() => witness.Has(Typing("x")));
        await site.StartAsync(3);
        Client late = await site.JoinAsync(3);
        Assert.True(late.Messages.Single(static message => message is [0, 1, ..]).Length > work.Length);
    }

    [Fact]
    public async Task Deleted_content_is_freed_when_the_last_client_leaves()
    {
        await using Site site = await Site.StartAsync(1);
        Client client = await site.JoinAsync(1);
        await client.UpdateAsync(Typing(new string('x', 2_000_000)));
        await client.SyncAsync();
        await client.UpdateAsync(Deleting(1, 1, 1_999_999));
        await client.LeaveAsync();
        await UntilAsync(async () => (await site.EntriesAsync(1)).Values.Sum(static value => value.Length) < 100);
        Assert.True((await site.JoinAsync(1)).Has(Typing("x")));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)]
    public async Task Partitioned_replicas_compact_at_once_and_lose_nothing(int length)
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        RoomStore[] stores = await Task.WhenAll(new uint[] { 1, 2, 3 }.Select(
            async id => new RoomStore(await cluster[id].Documents.OpenAsync("yjs/room"))));
        List<byte[]> typed = [];
        for (uint round = 1; round <= 3; round++)
        {
            cluster.Partition(round);
            foreach (RoomStore store in stores)
            {
                // Each writes its text six times over, longer each time, so that compaction is worth it.
                string text = new('x', length);
                for (int part = 1; part <= 6; part++)
                {
                    await store.AddAsync(Typing(text + new string('y', part), typed.Count + 1), new());
                }

                typed.Add(Typing(text + "yyyyyy", typed.Count + 1));
            }

            await CompactAsync();
            cluster.Heal();
        }

        await UntilAsync(async () =>
        {
            await CompactAsync();
            return stores.All(store => store.Read(content => typed.All(it => content.Contains(it))));
        });
        for (uint id = 1; id <= 3; id++)
        {
            DocumentFields fields = (await cluster[id].Documents.OpenAsync("yjs/room")).Fields("updates");
            byte[] expected = stores[0].Read(static content => content.Encode());
            await UntilAsync(async () =>
            {
                var fresh = new RoomStore(await cluster[id].Documents.OpenAsync("yjs/room"));
                await fresh.LoadAsync(default, default);
                await fresh.CompactAsync(isLast: true);
                return (await fields.ReadAsync()).Value!.Values.Sum(static it => it.Length) < 2 * expected.Length;
            });
            Assert.Equal(expected, await cluster[id].ReadYjsRoomAsync("room"));
        }

        Task CompactAsync() => Task.WhenAll(stores.Select(static store => Task.Run(async () =>
        {
            await store.LoadAsync(default, default);
            await store.CompactAsync(isLast: true);
        })));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Parts_that_a_crash_left_are_ignored_and_later_removed()
    {
        await using Site site = await Site.StartAsync();
        string recent = $"ub.{DateTimeOffset.UtcNow.ToUnixTimeSeconds()}.2/0000";
        DocumentFields fields = (await Task.WhenAll(site.Replicas.Select(site.FieldsAsync)))[0];
        await fields.SetBytesAsync("ua.1000.2/0000", Typing("abandoned").AsSpan(0, 9));
        await fields.SetBytesAsync(recent, Typing("late").AsSpan(0, 9));
        Client client = await site.JoinAsync(1);
        Assert.Equal([0, 0], await site.Engine(1).ReadYjsRoomAsync("room"));
        await UntilAsync(async () => (await site.EntriesAsync(1)).Keys.SequenceEqual([recent]));
        await fields.SetBytesAsync(recent[..^1] + "1", Typing("late").AsSpan(9));
        await UntilAsync(() => client.Has(Typing("late")));
    }

    [Fact]
    public async Task An_entry_that_is_no_update_fails_the_room_and_is_kept()
    {
        await using Site site = await Site.StartAsync(1);
        await (await site.FieldsAsync(1)).SetAsync("note", "written by the application");
        Client client = await site.ConnectAsync(1);
        client.StartReading();
        Assert.Equal(1011, await client.ClosedAsync());
        Assert.Contains(site.Lines, static line => line.StartsWith("Error 5203", StringComparison.Ordinal));
        IOException error = await Assert.ThrowsAsync<IOException>(() => site.Engine(1).ReadYjsRoomAsync("room"));
        Assert.Contains("'note'", error.Message, StringComparison.Ordinal);
        Assert.Single(await site.EntriesAsync(1));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task An_author_is_disconnected_if_too_few_replicas_store_its_edit()
    {
        await using var site = new Site(3, new() { Copies = 3 });
        await Task.WhenAll(site.Replicas.Select(site.StartAsync));
        await Task.WhenAll(site.Replicas.Select(site.FieldsAsync));

        // The timeout is short only once the replicas have joined, which may take any time.
        await site.StopAsync(1);
        site.Options = static options => options with { ProposalTimeout = TimeSpan.FromSeconds(2) };
        await site.StartAsync(1);
        Client client = null!;
        await UntilAsync(async () =>
        {
            client = await site.ConnectAsync(1);
            return client.Status == 101;
        });
        client.StartReading();
        await site.StopAsync(3);
        await client.UpdateAsync(Typing("two copies"));
        Assert.Equal(1013, await client.ClosedAsync());
        Client reader = await site.JoinAsync(2);
        await UntilAsync(() => reader.Has(Typing("two copies")));

        Client returned = await site.JoinAsync(1);
        await returned.UpdateAsync([0, 0]);
        Assert.Equal(1013, await returned.ClosedAsync());
    }

    [NeedsFact(Need.Mount)]
    [Trait("Category", "Slow")]
    public async Task A_full_disk_disconnects_the_author_and_its_resent_edit_is_stored_later()
    {
        await using var site = new Site(1);
        using var volume = new MountedVolume(site.Directory(1), "tmpfs", "size=32m");
        await site.StartAsync(1);
        (Client writer, Client reader) = (await site.JoinAsync(1), await site.JoinAsync(1));
        volume.Fill();
        List<byte[]> pastes = [];
        byte[] paste = [];
        for (int client = 1; !writer.IsClosed; client++)
        {
            // Repetitive text would never fill the disk: its snapshots compress to almost nothing and free the log.
            Assert.InRange(client, 1, 40);
            paste = Typing(Convert.ToBase64String(RandomNumberGenerator.GetBytes(750_000)), client);
            pastes.Add(paste);
            await writer.UpdateAsync(paste);
            await UntilAsync(() => writer.IsClosed || reader.Has(paste));
        }

        Assert.Equal(1013, await writer.ClosedAsync());
        await reader.SyncAsync();
        Assert.False(reader.Has(paste));

        volume.Remount("size=128m");
        await UntilAsync(async () => (await (await site.Engine(1).Documents.OpenAsync("yjs/room"))
            .Counter("probe").AddAsync(1)).Outcome == Model.Outcome.Acknowledged);
        await (await site.JoinAsync(1)).UpdateAsync(paste);
        await UntilAsync(() => reader.Has(paste));

        await site.StopAsync(1);
        await site.StartAsync(1);
        Client late = await site.JoinAsync(1);
        Assert.All(pastes, stored => Assert.True(late.Has(stored)));
    }
}
