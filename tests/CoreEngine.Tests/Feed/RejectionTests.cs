using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Tests.Feed;

// Goal: a feed never passes a rejected command off as applied. Method: typed state machines reject negative numbers,
// and their feeds are printed: "!" marks a rejection, "?" an unknown outcome and "S" a snapshot.
public sealed class RejectionTests : IDisposable
{
    private static readonly GroupOptions Retained = new() { Snapshots = new() { RetainFor = TimeSpan.FromHours(1) } };

    private readonly ScratchDirectory _scratch = new();

    private string Data => _scratch.Sub("data");

    private string Database => $"Data Source={_scratch.Sub("stock.db")};Pooling=false";

    public void Dispose() => _scratch.Dispose();

    [SimulatedFact]
    public async Task A_follower_omits_or_marks_what_was_rejected_or_unreadable()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        IReadOnlyDictionary<uint, Group> groups = await cluster.OpenGroupAsync("stock", static () => new Stock());
        Task<string> live = PrintAsync(groups[3].ReadFeedAsync().Take(3));
        await WriteAsync(groups[1], 5, -8, -9, 6);
        Assert.Equal(Outcome.Committed, (await groups[1].ProposeAsync("{"u8)).Outcome);
        await WriteAsync(groups[1], 7, -1);

        Assert.Equal("5 6 7", await live);
        Assert.Equal("5 6 7", await ReadAsync(groups[2]));
        Assert.Matches(@"^5 !-8 !-9 6 !.+ 7 !-1$", await ReadAsync(groups[2], includeRejected: true));
    }

    [SimulatedFact]
    public async Task A_consumer_cannot_take_a_snapshot_for_another_command()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Group group = (await cluster.OpenGroupAsync("stock", static () => new Stock()))[1];
        await WriteAsync(group, 5, 6);
        _ = (await group.SnapshotAsync()).EnsureSuccess();
        await Ambient.Delay(60_000);

        await using IAsyncEnumerator<FeedItem> feed = group.ReadFeedAsync().GetAsyncEnumerator();
        Assert.True(await feed.MoveNextAsync());
        _ = Assert.Throws<InvalidOperationException>(() => feed.Current.Command);
        Assert.NotNull(feed.Current.Snapshot);
        Assert.True(feed.Current.Command.IsEmpty);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Outcomes_before_and_after_a_snapshot_survive_a_restart(bool isSqlite)
    {
        await WriteAroundSnapshotAsync(isSqlite);

        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("stock", Machine(isSqlite), Retained);
        Assert.Equal("1 3 5", await ReadAsync(group));
        Assert.Equal("1 !-2 3 !-4 5", await ReadAsync(group, includeRejected: true));
    }

    [SimulatedFact]
    public async Task A_command_that_an_operator_skipped_counts_as_rejected()
    {
        HostProcess.Format(Data);
        var skipping = new GroupOptions();
        await using (Engine first = await OpenAsync())
        {
            Group stopped = await first.OpenGroupAsync("stock", new Stock(), skipping);
            await WriteAsync(stopped, 1);
            _ = await stopped.ProposeAsync("0"u8);
            string token = Assert.Single(
                (await stopped.Stopped)!.Reason.Split('"'), static part => part is [>= '0' and <= '9', ..]);
            skipping = skipping with { SkipCommands = [token] };
        }

        await using Engine second = await OpenAsync();
        Group group = await second.OpenGroupAsync("stock", new Stock(), skipping);
        await WriteAsync(group, 2);
        Assert.Equal("1 2", await ReadAsync(group));
        Assert.Equal("1 !0 2", await ReadAsync(group, includeRejected: true));
    }

    [Fact]
    public async Task A_hotstuff_group_keeps_its_outcomes_without_retention()
    {
        await using var cluster = new SignedCluster { Machine = static () => new Stock() };
        await cluster.StartAsync(1, 2, 3, 4);
        foreach (long amount in (long[])[1, -2, 3])
        {
            byte[] command = Encoding.UTF8.GetBytes($"{amount}");
            _ = await Projection.CommitAsync(cluster[1], command, (ulong)Math.Abs(amount));
        }

        _ = await cluster.RetryAsync(() => cluster[1].SnapshotAsync(), static result => result.IsTaken);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        Assert.Equal("1 3", await ReadAsync(cluster[1]));
        Assert.Equal("1 !-2 3", await ReadAsync(cluster[1], includeRejected: true));
    }

    [SimulatedFact]
    public async Task A_replica_that_installed_a_snapshot_knows_the_outcomes_after_it()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        var options = new GroupOptions { Snapshots = new() { KeptLogBytes = 0 } };
        var groups = await cluster.OpenGroupAsync("stock", static () => new Stock(), options);
        Group leader = groups[groups[1].Status.Leader];
        Group lagging = groups[(leader.Replica % 3) + 1];
        cluster.Partition(lagging.Replica);
        await WriteAsync(leader, 1, -2);
        Assert.True((await leader.SnapshotAsync()).IsTaken);
        await WriteAsync(leader, -3, 4);
        cluster.Heal();

        Assert.Equal("S 4", await ReadAsync(lagging));
        Assert.Equal("S !-3 4", await ReadAsync(lagging, includeRejected: true));
    }

    [SimulatedFact]
    public async Task Outcomes_that_an_earlier_release_did_not_store_are_unknown_or_replaced_by_a_snapshot()
    {
        await WriteAroundSnapshotAsync(isSqlite: true);
        await DropRejectionsFromTrailerAsync();
        await using (Engine first = await OpenAsync())
        {
            Group group = await first.OpenGroupAsync("stock", Machine(isSqlite: true), Retained);
            Assert.Equal("?1 ?-2 3 !-4 5", await ReadAsync(group, includeRejected: true));
            Assert.Equal("S 3 5", await ReadAsync(group));
        }

        UnmarkProgressRecords();
        await using Engine second = await OpenAsync();
        Group reopened = await second.OpenGroupAsync("stock", Machine(isSqlite: true), Retained);
        await WriteAsync(reopened, -6, 7);
        Assert.Equal("?1 ?-2 ?3 ?-4 ?5 !-6 7", await ReadAsync(reopened, includeRejected: true));
        Assert.Equal("S S", await ReadAsync(reopened));
    }

    private static async Task WriteAsync(Group group, params long[] amounts)
    {
        foreach (long amount in amounts)
        {
            Receipt receipt = await group.ProposeAsync(Encoding.UTF8.GetBytes($"{amount}"));
            Assert.Equal(Outcome.Committed, receipt.Outcome);
        }
    }

    private static async Task<string> ReadAsync(Group group, bool includeRejected = false)
    {
        await UntilAsync(async () => (await group.ReadAsync(Read.Linearizable)).IsGranted);
        return await PrintAsync(group.ReadFeedAsync(default, follow: false, includeRejected));
    }

    private static async Task<string> PrintAsync(IAsyncEnumerable<FeedItem> feed) => string.Join(
        ' ',
        await feed.Select(static item => item.Snapshot is not null ? "S"
            : item.Status switch { CommandStatus.Applied => "", CommandStatus.Rejected => "!", _ => "?" }
                + Encoding.Latin1.GetString(item.Command.Span)).ToListAsync());

    private IStateMachine Machine(bool isSqlite) => isSqlite ? new SqlStock(Database) : new Stock();

    private async Task WriteAroundSnapshotAsync(bool isSqlite)
    {
        HostProcess.Format(Data);
        await using Engine engine = await OpenAsync();
        Group group = await engine.OpenGroupAsync("stock", Machine(isSqlite), Retained);
        await WriteAsync(group, 1, -2);
        Assert.True((await group.SnapshotAsync()).IsTaken);
        await WriteAsync(group, 3, -4, 5);
    }

    /// <summary>Gives the trailer the layout of 0.6.0. The one run of rejections takes its last four bytes.</summary>
    private async Task DropRejectionsFromTrailerAsync()
    {
        string path = Directory.GetFiles(Data, "snap-*").Single();
        byte[] file = (await File.ReadAllBytesAsync(path))[..^4];
        Assert.True(SnapshotManifest.TryRead(file, out SnapshotManifest manifest));
        SnapshotTrailer.Write(file, file.AsSpan((int)manifest.FileBytes));
        await File.WriteAllBytesAsync(path, file);
    }

    /// <summary>0.6.0 leaves the eighth byte of a record zero.</summary>
    private void UnmarkProgressRecords()
    {
        using var connection = new SqliteConnection(Database);
        connection.Open();
        connection.CreateFunction("unmarked", static (byte[] record) =>
        {
            record[7] = 0;
            BinaryPrimitives.WriteUInt32LittleEndian(record, Crc32C.Compute(record.AsSpan(4)));
            Assert.False(ProgressRecord.Decode(record)!.MarksRejections);
            return record;
        });
        using var update = new SqliteCommand("UPDATE coreengine_progress SET record = unmarked(record)", connection);
        Assert.NotEqual(0, update.ExecuteNonQuery());
    }

    private ValueTask<Engine> OpenAsync() => Engine.OpenAsync(HostProcess.Options(Data));

    private sealed class Stock() : PlainMachine<long[], long, long>([0])
    {
        protected override long Apply(long command, CommandContext context) => command switch
        {
            > 0 => State[0] += command,
            < 0 => throw new CommandRejectedException("negative"),
            0 => throw new InvalidOperationException("a bug"),
        };
    }

    private sealed class SqlStock(string database)
        : SqliteStateMachine<long, long>(
            () => new SqliteConnection(database), new PlainJson<long>(), new PlainJson<long>())
    {
        protected override string Schema => "CREATE TABLE stock (amount INTEGER CHECK (amount >= 0))";

        protected override long Apply(long command, CommandContext context) =>
            Execute("INSERT INTO stock VALUES ($1)", command);
    }
}
