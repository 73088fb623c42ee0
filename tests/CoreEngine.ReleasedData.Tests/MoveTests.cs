// Goal: a replicated class replays a log of 0.2.0 as that release did, or stops and changes nothing.
// Method: classes with right and wrong stored names open a group that has no snapshot. Its log has commands that 0.2.0
// rejected as unreadable, and commands of which it ignored a part.
using System;
using System.Collections.Generic;
using System.Formats.Tar;
using System.IO;
using System.IO.Compression;
using System.Linq;
using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.ReleasedData.Tests.Samples;
using Xunit;

namespace CoreEngine.ReleasedData.Tests;

public sealed partial class MoveTests : IDisposable
{
    private const string Whole =
        "tea 21, größe 41, milk 0, unknown member 10, missing member 0, other case 0, repeated member 4";

    private readonly string _root = Directory.CreateTempSubdirectory("coreengine-move-").FullName;

    public MoveTests()
    {
        string archive = Path.Combine(AppContext.BaseDirectory, "d157cc7b-typed.tar.gz");
        using var tar = new GZipStream(File.OpenRead(archive), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(tar, _root, overwriteFiles: true);
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task Unknown_members_are_removed_by_the_class_and_only_rejected_JSON_needs_skipping()
    {
        List<string> skipped = [];
        string outcome;
        while (Token().Match(outcome = await OpenAsync(new Shop(), [.. skipped])) is { Success: true } pause)
        {
            Assert.DoesNotContain(pause.Groups[1].Value, skipped);
            skipped.Add(pause.Groups[1].Value);
        }

        // Each half of the log has a wrong type, an unknown kind and a missing kind.
        Assert.Equal((Whole, 6), (outcome, skipped.Count));
    }

    [Theory]
    [InlineData(typeof(WrongMember), "has no member 'Amount'")]
    [InlineData(typeof(ForgottenMember), "has no member 'Amount'")]
    [InlineData(typeof(WrongCommand), "has no 'stock'")]
    [InlineData(typeof(WrongFormat), "is not JSON")]
    [InlineData(typeof(WithoutJsonFormat), "has no member 'Amount'")]
    public async Task A_class_that_misreads_the_log_stops_and_changes_nothing(Type type, string cause)
    {
        string pause = await OpenAsync((IStateMachine)Activator.CreateInstance(type)!, []);

        Assert.Matches(Token(), pause);
        Assert.Contains(cause, pause, StringComparison.Ordinal);
        string state = await OpenAsync(new MemoryShop(), []);
        string[] released = await File.ReadAllLinesAsync(Path.Combine(AppContext.BaseDirectory, "d157cc7b-typed.txt"));
        Assert.Contains($"memory-log: {state}", released);
    }

    [GeneratedRegex("""add "(\d+-\w+)" to \S*SkipCommands""")]
    private static partial Regex Token();

    /// <returns>The state, or the reason why the replica paused.</returns>
    private async Task<string> OpenAsync(IStateMachine machine, string[] skipped)
    {
        string? pause = null;
        await using Engine engine = await Engine.OpenAsync(new EngineOptions
        {
            Replica = 1,
            Directory = Path.Combine(_root, "replica-1"),
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            SegmentBytes = 1 << 20,
            Log = line => pause = Token().IsMatch(line) ? line : pause,
        });
        Group group = await engine.OpenGroupAsync(
            "memory-log", machine, new GroupOptions { Group = 3, DigestEvery = 16, SkipCommands = skipped });
        await SampleDirectory.UntilAsync(
            async () => pause is not null || (await group.ReadAsync(Read.Linearizable)).IsGranted);
        return pause ?? await SampleCluster.QueryAsync(group.As<IShop>(), static it => it.Describe());
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true, ReadsWith = nameof(FromStored))]
    internal sealed partial class Shop : IShop
    {
        private readonly Dictionary<string, int> _stock = [];

        public string Describe() => string.Join(", ", _stock.Select(static it => $"{it.Key} {it.Value}"));

        [Command, StoredAs("stock")]
        public void Stock(string item, int amount = 0)
        {
            amount += _stock.GetValueOrDefault(item);
            _stock[item] = amount >= 0 ? amount : throw new CommandRejectedException("not enough");
        }

        [Command, StoredAs("audit")]
        public int Audit() => _stock.Count;

        [Command, StoredAs("basket")]
        public int Basket(List<string> items, int discount) => _stock.Count + items.Count + discount;

        /// <summary>An unknown member looks like a wrong stored name or a forgotten parameter.</summary>
        private static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type _) =>
            stored.EndsWith("\"amount\":5}"u8) ? """{"$type":"stock","Item":"other case"}"""u8
            : stored.EndsWith(",\"Colour\":\"red\"}"u8)
                ? (byte[])[.. stored[..stored.LastIndexOf((byte)',')], (byte)'}']
            : stored;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class WrongMember
    {
        private int _total;

        [Command, StoredAs("stock")]
        public int Stock(string item, int count = 0) => _total += item.Length * count;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class ForgottenMember
    {
        private int _total;

        [Command, StoredAs("stock")]
        public int Stock(string item) => _total += item.Length;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class WrongCommand
    {
        private int _total;

        [Command]
        public int Stock(string item, int amount) => _total += item.Length * amount;
    }

    /// <summary>It sees the log as if a wrapper had written it.</summary>
    [Replicated(Deterministic = true, KeepsJsonFormat = true, ReadsWith = nameof(FromStored))]
    internal sealed partial class WrongFormat
    {
        private int _total;

        [Command, StoredAs("stock")]
        public int Stock(string item, int amount) => _total += item.Length * amount;

        private static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type _) =>
            Encoding.UTF8.GetBytes($"~{Convert.ToBase64String(stored)}");
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class WithoutJsonFormat
    {
        private int _total;

        [Command, StoredAs("stock")]
        public int Stock(string item) => _total += item.Length;
    }
}
