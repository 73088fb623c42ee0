// Goal: an operator gets the same rows from a running replica, a backup and a stopped directory, or a clear error.
// Method: the tool runs as a process, which lacks the class, against a web host in this one and against its files.
using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Administration;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Inspection;
using CoreEngine.Cli.Tests.Admin;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Tests;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;
using CoreEngine.Typed.Rows;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Cli.Tests.Inspection;

[Trait("Category", "Slow")]
public sealed class RowsToolTests : IAsyncLifetime
{
    private const string Token = "0123456789abcdef";
    private const string Odd = "@é\u001b[2J\u009b\u202e\n\"\\u0041";

    private HostCluster _hosts = Create(1);

    private IGroup<Depot> Depot => _hosts.Group<Depot>();

    private Engine Engine => _hosts[1].GetRequiredService<Engine>();

    private string Data => _hosts.DirectoryOf(1);

    private string Url => _hosts.UrlOf(1).ToString();

    public ValueTask InitializeAsync() => new(_hosts.StartAllAsync());

    public async ValueTask DisposeAsync() => await _hosts.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_source_has_the_same_rows(bool hasSnapshot)
    {
        _ = (await Depot.NoteAsync("ann", "old")).EnsureSuccess();
        Assert.True(!hasSnapshot || (await Depot.Group.SnapshotAsync()).IsTaken);
        _ = (await Depot.NoteAsync("ann", "new")).EnsureSuccess();
        _ = (await Depot.NoteAsync(Odd, Odd)).EnsureSuccess();

        // This transaction needs several entries.
        _ = (await Depot.FillAsync(-5, 40_000)).EnsureSuccess();
        string live = await ReadAllAsync(Live);
        const string Quoted = """ "@é\u001b[2J\u009b\u202e\u000a\"\\u0041" """;
        Assert.Contains($"{{\"key\":{Quoted.Trim()},\"row\":\"@é\\u001b", live, StringComparison.Ordinal);
        Assert.Contains("""{"key":"ann","row":"new"}""" + "\n{\"key\":\"First\"", live, StringComparison.Ordinal);
        Assert.Contains("""{"table":"Numbers","rows":40000,""", live, StringComparison.Ordinal);
        Assert.Contains("""{"table":"Unused","rows":0,"bytes":0,"keyFormat":"Guid"}""", live, StringComparison.Ordinal);
        Assert.Contains("""{"fields":{"Writes":3}}""", live, StringComparison.Ordinal);

        await Engine.CloseGroupAsync(Depot.Group.Number);
        string logged = await BackUpAsync("logged");
        await _hosts.StopAsync(1);
        string[] files = HashFiles();
        Assert.Equal(live, await ReadAllAsync(At(Data)));
        Assert.Matches(@"^group 'depot' at index \d+, from the directory of replica 1\n$", await NoteOfAsync(At(Data)));
        Assert.Equal(files, HashFiles());
        await FailsAsync(1, "may not be committed.*--uncommitted", At(logged)("list"));
        Assert.Equal(live, await ReadAllAsync(Whole(logged)));

        await _hosts.StartAllAsync();
        Assert.Equal(live, await ReadAllAsync(At(await BackUpAsync("plain"))));
    }

    [Fact]
    public async Task Keys_of_every_kind_are_typed_as_they_are_exported()
    {
        _ = (await Depot.AddKeysAsync()).EnsureSuccess();
        _ = (await Depot.NoteAsync(Odd, Odd)).EnsureSuccess();
        _ = (await Depot.FillAsync(-2, 5)).EnsureSuccess();
        foreach (string table in (string[])["Moments", "Grades", "Notes"])
        {
            string[] lines = (await OutputAsync(Live("export", table))).Split('\n')[..^1];
            Assert.Equal(2, lines.Length);
            foreach (string line in lines)
            {
                string key = JsonElement.Parse(line).GetProperty("key").ToString();
                Assert.Equal($"{line}\n", await OutputAsync(Live("get", table, "--", key)));
            }
        }

        Assert.Equal("{\"key\":\"First\",\"row\":\"initial\"}\n", await OutputAsync(Live("get", "Notes", "FIRST")));
        Assert.Equal("3", await RowsOfAsync("get", "Orders", """["ab", 300]"""));
        Assert.Equal("2 3", await RowsOfAsync("export", "Orders", "--from", """["ab"]""", "--to", """["ab"]"""));
        Assert.Equal("3 4", await RowsOfAsync("export", "Orders", "--from", """["ab", 0]"""));
        Assert.Equal("-1 0 1", await RowsOfAsync("export", "Numbers", "--from", "-1", "--to", "1", "--allow-stale"));
        Assert.Equal(Odd, await RowsOfAsync("export", "Notes", "--from=@z", "--to", "a"));
        await FailsAsync(2, "not a key.*Item1: String, Item2: Integer", Live("get", "Orders", """["ab"]"""));
        await FailsAsync(2, "not a key", Live("get", "Orders", """{"Item2":1,"Other":"a"}"""));
        await FailsAsync(2, @"not a key.*High\|Low", Live("get", "Grades", "Middle"));
    }

    [Fact]
    public async Task What_cannot_be_read_has_a_clear_error()
    {
        _ = (await Depot.NoteAsync("ann", "one")).EnsureSuccess();
        string backup = await BackUpAsync("backup");
        await FailsAsync(1, "in use.*coreengine admin rows", At(Data)("list"));
        await FailsAsync(2, "token is missing", ["admin", "rows", "list", "--group", "depot", "--url", Url]);
        await FailsAsync(1, "incomplete", ["admin", "rows", "export", "T", "--url", $"{Url}cut"]);
        await FailsAsync(2, "needs --url", ["admin", "rows", "list", "--connect", _hosts.UrlOf(1).Authority]);
        await AssertUnknownAsync(Live);
        await _hosts.StopAsync(1);
        await AssertUnknownAsync(At(backup));
        await AssertUnknownAsync(At(Data));
        await FailsAsync(2, "neither a backup nor", At(PathOf("missing"))("list"));

        Flip(backup, new FileInfo(backup).Length - 8);
        await FailsAsync(1, "backup is corrupt", At(backup)("list"));
        await File.WriteAllTextAsync(backup, "age-encryption.org/v1\n-> X25519");
        await FailsAsync(1, "If it is encrypted", At(backup)("list"));

        static async Task AssertUnknownAsync(Source source)
        {
            string[] In(string group) => [.. source("list").Select(word => word == "depot" ? group : word)];
            await FailsAsync(2, @"no group 'x\\u001b'; the groups are: depot, sum", In("x\u001b"));
            await FailsAsync(2, "'sum' has no rows", In("sum"));
            await FailsAsync(2, "no table 'notes'; its tables are: .*Notes", source("export", "notes"));
            await FailsAsync(2, @"no key ""an"" at index \d+", source("get", "Notes", "an"));
        }
    }

    [Fact]
    public async Task A_log_is_applied_without_its_repeated_superseded_and_truncated_entries()
    {
        // A sole voter's whole log is committed.
        await _hosts.DisposeAsync();
        await (_hosts = Create(2)).StartAllAsync();
        var key = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromHours(1));
        ulong keyed = (await Depot.NoteAsync("a", "1", key)).EnsureSuccess().Receipt.Coordinate.Index;
        Assert.True((await Depot.Group.SnapshotAsync()).IsTaken);
        ulong plain = (await Depot.NoteAsync("b", "2")).EnsureSuccess().Receipt.Coordinate.Index;
        uint group = Depot.Group.Number;
        await _hosts.StopAsync(1);
        ulong position = (await new DirectoryRows(Data, new("depot"), false).ReadAsync()).Replay.Position;
        var entries = new Entries(group);
        using (PortableIoRing reader = PortableIoRing.OpenReadOnly(Data))
        {
            _ = LogWalk.Run(reader, entries, static _ => { });
        }

        ulong last = entries.Keys.Max();
        ulong term = RecordHeader.TermOf(entries[last]);
        byte[] truncation = new byte[RecordHeader.Bytes];
        RecordHeader.Seal(truncation, 0, RecordType.Truncate, 0, group, last, term + 1);
        Append(
            Like(entries[plain], last + 1, term, position, "\"truncated\""u8),
            truncation,
            Like(entries[keyed], last + 1, term + 1, position, "\"repeated\""u8),
            Like(entries[plain], last + 2, term + 1, position, "\"applied\""u8),
            Like(entries[plain], last + 3, term + 1, position, "\"superseded\""u8));

        await FailsAsync(1, @"1 transaction\(s\) after index.*--committed", At(Data)("list"));
        await FailsAsync(2, "only one of", Whole(Data)("list", "--committed"));
        string whole = await OutputAsync(Whole(Data)("list"));
        Assert.EndsWith("{\"fields\":\"applied\"}\n", whole, StringComparison.Ordinal);
        Assert.Matches($@"(?s)at index {last + 3},.*1 transaction\(s\) after index", await NoteOfAsync(Whole(Data)));
        string committed = await OutputAsync(At(Data)("list", "--committed"));
        Assert.EndsWith("{\"fields\":{\"Writes\":2}}\n", committed, StringComparison.Ordinal);

        // Skipping a corrupt entry would give rows that never existed.
        foreach (string file in Directory.GetFiles(Data))
        {
            if ((await File.ReadAllBytesAsync(file)).AsSpan().IndexOf("\"applied\""u8) is >= 0 and int offset)
            {
                Flip(file, offset);
            }
        }

        await FailsAsync(1, "cannot read group 'depot'.*coreengine verify", At(Data)("list"));
    }

    [Fact]
    public async Task A_million_rows_come_from_one_version_while_commands_continue()
    {
        const int Count = 1_000_000;
        for (int first = 0; first < Count; first += Count / 20)
        {
            _ = (await Depot.FillAsync(first, Count / 20)).EnsureSuccess();
        }

        string exported = await OutputAsync(Live("export", "Numbers"));
        Assert.Equal(Count, exported.AsSpan().Count('\n'));
        string backup = await BackUpAsync("backup");
        Assert.True(exported == await OutputAsync(At(backup)("export", "Numbers")));

        // The reply is larger than the sockets' buffers, so the replica is still sending it.
        using HttpClient http = _hosts.CreateClient(1);
        using var request = new HttpRequestMessage(HttpMethod.Post, "/coreengine/admin/rows");
        request.Content = JsonContent.Create((string[])["export", "depot", "Numbers"]);
        request.Headers.Authorization = new("Bearer", Token);
        using HttpResponseMessage response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        _ = (await Depot.FillAsync(Count, 1)).EnsureSuccess();
        _ = (await Depot.EmptyAsync()).EnsureSuccess();
        string reply = await response.Content.ReadAsStringAsync();
        Assert.True(reply.Contains($"\"}}\n{exported}{{\"result\":", StringComparison.Ordinal));
        Assert.Empty(await OutputAsync(Live("export", "Numbers")));
    }

    [Theory]
    [InlineData("""["\u00E9\u003C\u0022\u005C", "\\u0041\n"]""", """["é<\"\\", "\\u0041\n"]""")]
    [InlineData("{\n\"a\":\"\u007f\u2028\U0001F600\"}", """{ "a":"\u007f\u2028\ud83d\ude00"}""")]
    public void Only_what_is_invisible_is_escaped(string json, string readable)
    {
        Assert.Equal(readable, JsonText.Readable(json));
        Assert.Equal(readable, JsonText.Readable(readable));
        Assert.True(JsonElement.DeepEquals(JsonElement.Parse(json), JsonElement.Parse(readable)));
    }

    private static HostCluster Create(int size)
    {
        var hosts = new HostCluster(size, static it => it.AddGroup<Depot>("depot").AddGroup<Adder>("sum"))
        {
            Settings = { ["AdminTokenFile"] = "token" },
            Map = static app =>
            {
                app.MapCoreEngineAdmin();
                app.MapPost("/cut/rows", static () => Results.Text("{\"key\":1,\"row\":1}\n", "application/x-ndjson"));
            },
        };
        File.WriteAllText(Path.Combine(hosts.Root, "token"), Token);
        return hosts;
    }

    private static Source At(string path) => words => ["rows", words[0], "--group", "depot", path, .. words[1..]];

    private static Source Whole(string path) => words => At(path)([words[0], "--uncommitted", .. words[1..]]);

    private static async Task<string> ReadAllAsync(Source source) => await OutputAsync(source("list"))
        + await OutputAsync(source("export", "Notes")) + await OutputAsync(source("export", "Numbers"));

    private static async Task<string> OutputAsync(string[] arguments)
    {
        string output = (await AdminCalls.RunToolAsync(arguments)).RequireSuccess();
        Assert.False(output.AsSpan().ContainsAny("\u001b\u009b\u202e"));
        return output;
    }

    private static async Task<string> NoteOfAsync(Source source) =>
        (await AdminCalls.RunToolAsync(source("list"))).Errors;

    private static async Task FailsAsync(int code, string pattern, string[] arguments)
    {
        ChildResult result = await AdminCalls.RunToolAsync(arguments);
        Assert.True(code == result.ExitCode, result.ToString());
        Assert.Matches(pattern, result.Errors);
        Assert.DoesNotContain('\u001b', result.Errors);
    }

    private static void Flip(string path, long offset)
    {
        byte[] bytes = File.ReadAllBytes(path);
        bytes[offset] ^= 1;
        File.WriteAllBytes(path, bytes);
    }

    /// <summary>An entry with another's command and key, whose transaction sets the row of the fields.</summary>
    private static byte[] Like(byte[] model, ulong index, ulong term, ulong basis, ReadOnlySpan<byte> fields)
    {
        var result = new ByteBuffer();
        result.Byte((byte)ResultKind.Whole);
        result.Varint(basis);
        result.Bytes([0]);
        RowChanges.Put(result, RowVersion.FieldTree, [], [], fields);
        int resultBytes = result.Length;
        BinaryPrimitives.WriteInt32LittleEndian(result.Take(sizeof(int)), resultBytes);

        RecordHeader header = RecordHeader.Read(model);
        int kept = header.BodyLength - EntryCodec.ResultOf(model).Length - sizeof(int);
        byte[] record = new byte[RecordHeader.SizeOf(kept + result.Length)];
        model.AsSpan(RecordHeader.Bytes, kept).CopyTo(record.AsSpan(RecordHeader.Bytes));
        result.Written.CopyTo(record.AsSpan(RecordHeader.Bytes + kept));
        RecordHeader.Seal(record, kept + result.Length, RecordType.Entry, header.Flags, header.Group, index, term);
        return record;
    }

    private string[] Live(params string[] words) =>
        ["admin", "rows", words[0], "--group", "depot", "--url", Url, "--token-file", PathOf("token"), .. words[1..]];

    private string PathOf(string name) => Path.Combine(_hosts.Root, name);

    private async Task<string> RowsOfAsync(params string[] words) => string.Join(' ', (await OutputAsync(Live(words)))
        .Split('\n')[..^1].Select(static line => JsonElement.Parse(line).GetProperty("row").ToString()));

    private async Task<string> BackUpAsync(string name)
    {
        await using FileStream file = File.Create(PathOf(name));
        _ = await Engine.BackupAsync(file);
        return file.Name;
    }

    private string[] HashFiles() =>
    [
        .. Directory.GetFiles(Data).Order().Select(static file => $"{file} {File.GetLastWriteTimeUtc(file):O} "
            + Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))),
    ];

    private void Append(params byte[][] records)
    {
        using IIoRing ring = Ambient.OpenRing(Data);
        EngineOptions options = new()
        {
            Directory = Data,
            Replica = 1,
            SegmentBytes = 1 << 20,
            Listen = new(System.Net.IPAddress.Loopback, 0),
        };
        using SegmentedLog log = ShardStorage.OpenLog(ring, options, 0);
        Assert.All(records, record => Assert.True(log.TryAppend(record)));
        Assert.True(log.Seal());
    }

    /// <summary>Gives the tool's arguments for a subcommand and its own arguments.</summary>
    private delegate string[] Source(params string[] words);

    private sealed class Entries(uint group) : Dictionary<ulong, byte[]>, ILogScanObserver
    {
        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn)
        {
            if (header.Type == RecordType.Entry && header.Group == group)
            {
                this[header.Index] = record.ToArray();
            }
        }
    }
}
