using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.Data.Sqlite;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;
using Shop = CoreEngine.IGroup<CoreEngine.ReleasedData.Tests.Samples.IShop>;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>In-memory and SQLite state machines, each with a snapshot in the middle of its log. Both halves hold keys,
/// session commands, rejections, and entries that were skipped or read leniently. A single replica also has both state
/// machines without a snapshot.</summary>
internal sealed class TypedSample(int size, Func<Replica, GroupOptions> protocol) : ISample
{
    private static readonly string[] Names = ["memory-snapshot", "sqlite-snapshot", "memory-log", "sqlite-log"];
    private static readonly SessionOptions LongSession = new() { Timeout = TimeSpan.FromDays(7) };

    /// <summary>What another program, or another version of this one, might propose.</summary>
    private static readonly string[] ForeignEntries =
    [
        "\u0000\u0001\u0002 garbage",
        "\u00ff\u00fe garbage",
        "null",
        """{"$type":"stock","Item":"truncated","Amou""",
        """{"$type":"stock","Item":"wrong type","Amount":"many"}""",
        """{"$type":"refund","Item":"unknown kind","Amount":5}""",
        """{"Item":"no kind","Amount":5}""",
        """{"$type":"stock","Item":"unknown member","Amount":5,"Colour":"red"}""",
        """{"$type":"stock","Item":"missing member"}""",
        """{"$type":"stock","Item":"other case","amount":5}""",
        """{"$type":"stock","Item":"repeated member","Amount":1,"Amount":2}""",
    ];

    public int Replicas => size;

    Task ISample.OpenAsync(IReadOnlyList<Replica> replicas) => OpenAsync(replicas);

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        foreach (Shop[] copies in await OpenAsync(replicas))
        {
            Shop shop = copies[0];
            Session session = await shop.Group.OpenSessionAsync(LongSession);
            await File.WriteAllTextAsync(replicas[0].PathOf($"{shop.Group.Name}.session"), $"{session.Number}");
            await WriteHalfAsync(shop, session, 0);
            if (shop.Group.Name.EndsWith("snapshot", StringComparison.Ordinal))
            {
                await Task.WhenAll(copies.Select(static copy => SnapshotAsync(copy.Group)));
            }

            Expect(CommandStatus.Applied, (await shop.SendAsync(new Audit())).Status);
            KeepOldDatabase(replicas[0], shop);
            await WriteHalfAsync(shop, session, 1);
            _ = session.Detach();
            _ = await DescribeAsync(copies);
        }
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        foreach (Shop[] copies in await OpenAsync(replicas))
        {
            Shop shop = copies[0];
            Console.WriteLine($"{shop.Group.Name}: {await DescribeAsync(copies)}");
            string id = await File.ReadAllTextAsync(replicas[0].PathOf($"{shop.Group.Name}.session"));
            await using Session session = await shop.Group.ResumeSessionAsync(
                ulong.Parse(id, CultureInfo.InvariantCulture), 5 + (ulong)restarts, LongSession);
            await RetryHalfAsync(shop, session, 0);
            await RetryHalfAsync(shop, session, 1);
            CommandResult<ShopReply> reused = await shop.SendAsync(Change("other", 1), Key(0, 0));
            Console.WriteLine($"  key with another command: {reused.Status} {reused.Receipt.Refusal.Code}");
            Print("new in the session", await shop.SendAsync(Change("tea", 100), session));
            Print("new key", await shop.SendAsync(Change("new", 1), Key(2, 0)));
            Print("new rejection", await shop.SendAsync(Change("tea", -9999)));
            _ = session.Detach();
            if (restarts == 1)
            {
                await Task.WhenAll(copies.Select(static copy => SnapshotAsync(copy.Group)));
            }

            _ = await DescribeAsync(copies);
        }
    }

    private static async Task WriteHalfAsync(Shop shop, Session session, int half)
    {
        await ExpectAsync(CommandStatus.Applied, shop.SendAsync(Change("tea", 10 + half), Key(half, 0)));
        await ExpectAsync(CommandStatus.Rejected, shop.SendAsync(Change("tea", -999), Key(half, 1)));
        await ExpectAsync(CommandStatus.Applied, shop.SendAsync(Change("größe", 20 + half), session));
        await ExpectAsync(CommandStatus.Rejected, shop.SendAsync(Change("größe", -999), session));
        await ExpectAsync(CommandStatus.Applied, shop.SendAsync(Change("milk", 3)));
        await ExpectAsync(CommandStatus.Applied, shop.SendAsync(Change("milk", -3)));
        await ExpectAsync(CommandStatus.Rejected, shop.SendAsync(Change("absent", -1)));
        await ExpectAsync(CommandStatus.Applied, shop.SendAsync(Basket.Of("tea", 15)));
        await ExpectAsync(CommandStatus.Applied, shop.SendAsync(new Audit()));
        if (shop.Machine is SqlShop)
        {
            // A violated constraint, and a change of the schema.
            await ExpectAsync(CommandStatus.Rejected, shop.SendAsync(Change("tea", 100000)));
            var alter = new Script { Sql = $"ALTER TABLE moves ADD COLUMN added{half} DEFAULT {half}" };
            await ExpectAsync(CommandStatus.Applied, shop.SendAsync(alter));
        }

        // Releases after 0.5.0 refuse the entries of which they would lose a member.
        await Task.WhenAll(ForeignEntries.Select(async entry =>
            Expect(true, await shop.Group.ProposeAsync(Encoding.Latin1.GetBytes(entry)) is var receipt
                && (receipt.Outcome == Outcome.Committed || $"{receipt.Refusal.Code}" == "NotSerializable"))));
        Expect(Outcome.Committed, (await shop.Group.ProposeAsync("garbage"u8, Key(half, 2))).Outcome);
    }

    private static async Task RetryHalfAsync(Shop shop, Session session, int half)
    {
        Print($"key {half}", await shop.SendAsync(Change("tea", 10 + half), Key(half, 0)));
        Print($"rejected key {half}", await shop.SendAsync(Change("tea", -999), Key(half, 1)));
        Expect(true, (await shop.Group.ProposeAsync("garbage"u8, Key(half, 2))).IsRepeat);
        ulong sequence = 2 * (ulong)half;
        foreach (int amount in new[] { 20 + half, -999 })
        {
            byte[] reply = new byte[256];
            byte[] command = JsonSerializer.SerializeToUtf8Bytes(Change("größe", amount), ShopJson.Default.ShopCommand);
            Receipt receipt = await session.RepeatAsync(++sequence, command, reply);
            Expect(true, receipt.IsRepeat, $"IsRepeat of {receipt}");
            string text = Encoding.UTF8.GetString(reply.AsSpan(1..receipt.ReplyLength));
            Console.WriteLine($"  sequence {sequence}: {(CommandStatus)reply[0]} {text}");
        }
    }

    /// <summary>Keeps a copy of the database that is behind the log, as a power loss would leave it.</summary>
    private static void KeepOldDatabase(Replica replica, Shop shop)
    {
        if (shop.Machine is SqlShop)
        {
            using var source = new SqliteConnection($"{replica.DatabaseOf(shop.Group.Name)};Pooling=False");
            using var target = new SqliteConnection($"{replica.DatabaseOf(shop.Group.Name)}.old;Pooling=False");
            source.Open();
            source.BackupDatabase(target);
        }
    }

    /// <summary>The state, which must be the same on all replicas.</summary>
    private static async Task<string> DescribeAsync(Shop[] copies)
    {
        string[] states = await Task.WhenAll(copies.Select(static copy =>
            QueryAsync(copy, static machine => machine.Describe())));
        Array.ForEach(states, state => Expect(states[0], state));
        return states[0];
    }

    private static async Task ExpectAsync(CommandStatus expected, ValueTask<CommandResult<ShopReply>> proposal)
    {
        CommandResult<ShopReply> result = await proposal;
        Expect(expected, result.Status, $"The status of {result}");
    }

    private static void Print(string what, CommandResult<ShopReply> result) =>
        Console.WriteLine($"  {what}: {result}{(result.Receipt.IsRepeat ? ", repeated" : null)}");

    private static Stock Change(string item, int amount) => new() { Item = item, Amount = amount };

    private static IdempotencyKey Key(int half, int number) =>
        new((ulong)half + 1, (ulong)number, TimeSpan.FromDays(7));

    /// <summary>For each group, its copy on each replica.</summary>
    private Task<Shop[][]> OpenAsync(IReadOnlyList<Replica> replicas) =>
        Task.WhenAll(Names.Take(size == 1 ? 4 : 2).Select(async (name, index) =>
        {
            Shop[] copies = await Task.WhenAll(replicas.Select(async Task<Shop> (replica) =>
            {
                GroupOptions options = protocol(replica) with { Group = (uint)index + 1, DigestEvery = 16 };
                return name.StartsWith("sqlite", StringComparison.Ordinal)
                    ? await replica.OpenAsync(name, new SqlShop(replica.DatabaseOf(name)), options)
                    : await replica.OpenAsync(name, new MemoryShop(), options);
            }));
            await Task.WhenAll(copies.Select(static copy => ReadyAsync(copy.Group)));
            return copies;
        }));
}
