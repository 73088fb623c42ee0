// Goal: an outbox replays each command under the rules of what applied it, or pauses and names the remedy.
// Method: classes that assign before they reject open the archives of a JSON context, and replay their own logs.
using System;
using System.Formats.Tar;
using System.IO;
using System.IO.Compression;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using CoreEngine.ReleasedData.Tests.Samples;
using Xunit;

namespace CoreEngine.ReleasedData.Tests;

#pragma warning disable CE1009 // These classes assign before they reject.
public sealed partial class OutboxMoveTests : IDisposable
{
    private const string Remedy = "UndoesAssignments = true";

    private readonly string _root = Directory.CreateTempSubdirectory("coreengine-outbox-").FullName;

    internal interface ICounter : IStateMachine
    {
        long Count { get; }
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("d157cc7b-recipes")]
    [InlineData("78b49cf7-recipes")]
    public async Task A_log_of_a_JSON_context_replays_only_if_the_class_says_which_rule_it_follows(string archive)
    {
        string path = Path.Combine(AppContext.BaseDirectory, archive);
        await using (var tar = new GZipStream(File.OpenRead($"{path}.tar.gz"), CompressionMode.Decompress))
        {
            await TarFile.ExtractToDirectoryAsync(tar, _root, overwriteFiles: true);
        }

        Assert.Contains(Remedy, await RunAsync(new SilentTill()), StringComparison.Ordinal);
        Assert.Contains(Remedy, await RunAsync(new BareTill()), StringComparison.Ordinal);
        string count = await RunAsync(new UndoingTill());
        Assert.Contains($"outbox: {count} invoices", await File.ReadAllLinesAsync($"{path}.txt"));
        Assert.Contains("gave another result", await RunAsync(new KeepingTill()), StringComparison.Ordinal);
        File.Delete(Path.Combine(_root, "replica-1", "state-1.hash"));
        Assert.Equal($"{Convert.ToInt64(count, null) + 1}", await RunAsync(new KeepingTill()));
    }

    [Fact]
    public async Task A_class_that_had_moved_under_0_6_0_undoes_nothing_and_gets_no_overflow()
    {
        Assert.Equal("17", await RunAsync(new Moved(), async group =>
        {
            Assert.Equal(CommandStatus.Rejected, (await group.SellAsync(null, 0)).Status);
            for (int sale = 0; sale < 16; sale++)
            {
                _ = (await group.SellAsync("ann", (4 << 20) - 100)).EnsureSuccess();
            }

            Assert.Equal(OutboxRefusal.BacklogFull, (await group.SellAsync("bob", 0)).GetOutboxRefusal());
        }));

        Assert.Equal("17", await RunAsync(new Moved()));
    }

    [Fact]
    public async Task An_overflow_of_a_JSON_context_is_not_replayed_as_a_rejection()
    {
        Assert.Equal("17", await RunAsync(new LikeContext(), async group =>
        {
            for (int sale = 0; sale < 16; sale++)
            {
                _ = (await group.SellAsync(new("ann", (4 << 20) - 100))).EnsureSuccess();
            }

            _ = (await group.SellAsync(new("bob", 0))).EnsureSuccess();
        }));

        Assert.Contains(Remedy, await RunAsync(new Moved()), StringComparison.Ordinal);
        Assert.Contains(Remedy, await RunAsync(new Split()), StringComparison.Ordinal);
        Assert.Equal("17", await RunAsync(new LikeContext()));
    }

    private static long Add(ref long invoices, ShopCommand command)
    {
        invoices += 1 + ((command as Basket)?.Discount ?? 0);
        return command is Stock { Amount: < 0 } ? throw new CommandRejectedException("negative") : invoices;
    }

    /// <returns>The count, or the reason why the replica paused. The stop takes no snapshot.</returns>
    private async Task<string> RunAsync<T>(T machine, Func<IGroup<T>, Task>? write = null)
        where T : class, ICounter
    {
        string? pause = null;
        string directory = Path.Combine(_root, "replica-1");
        if (!Directory.Exists(directory))
        {
            Engine.Format(directory, cluster: new(1, 1), 1);
        }

        await using Engine engine = await Engine.OpenAsync(new EngineOptions
        {
            Replica = 1,
            Directory = directory,
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            SegmentBytes = 1 << 20,
            Log = line => pause = line.Contains("has paused", StringComparison.Ordinal) ? line : pause,
        });
        Group group = await engine.OpenGroupAsync(
            "outbox", (IStateMachine)machine, new GroupOptions { Group = 1, Snapshots = new() { LogBytes = 0 } });
        await SampleDirectory.UntilAsync(
            async () => pause is not null || (await group.ReadAsync(Read.Linearizable)).IsGranted);
        await (write?.Invoke(group.As<T>()) ?? Task.CompletedTask);
        return pause ?? await SampleCluster.QueryAsync(group.As<ICounter>(), static it => $"{it.Count}");
    }

    internal sealed record Sale(string Customer, int Bytes);

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class Moved : ReplicatedOutbox, ICounter
    {
        [StoredAs("")]
        public long Count { get; private set; }

        [Command, StoredAs("")]
        public void Sell(string? customer, int bytes)
        {
            Count++;
            Emit(customer ?? throw new CommandRejectedException("nobody"), new byte[bytes]);
        }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Split : ReplicatedOutbox, ICounter
    {
        public long Count { get; private set; }

        [Command, StoredAs("")]
        public void Sell(string customer, int bytes)
        {
            Emit(customer, new byte[bytes]);
            Count++;
        }
    }

    /// <summary>It announces the commands that a JSON context would, and applies them alike.</summary>
    [Replicated(Deterministic = true, UndoesAssignments = true)]
    internal sealed partial class LikeContext : ReplicatedOutbox, ICounter
    {
        [StoredAs("")]
        public long Count { get; private set; }

        [Command, StoredAs("")]
        public void Sell([StoredAs("")] Sale? sale)
        {
            Count++;
            Emit(sale!.Customer, new byte[sale.Bytes]);
        }
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class SilentTill : ReplicatedOutbox, ICounter
    {
        [StoredAs("")]
        private long _invoices;

        public long Count => _invoices;

        [Command, StoredAs("")]
        public long Run([StoredAs("")] ShopCommand command)
        {
            Emit("till", "invoice");
            return Add(ref _invoices, MemoryShop.AsRead(command, RulesLevel));
        }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class BareTill : ReplicatedOutbox, ICounter
    {
        [StoredAs("")]
        private long _invoices;

        public long Count => _invoices;

        [Command, StoredAs("")]
        public long Run([StoredAs("")] ShopCommand command)
        {
            Emit("till", "invoice");
            return Add(ref _invoices, MemoryShop.AsRead(command, RulesLevel));
        }
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true, UndoesAssignments = true)]
    internal sealed partial class UndoingTill : ReplicatedOutbox, ICounter
    {
        [StoredAs("")]
        private long _invoices;

        public long Count => _invoices;

        [Command, StoredAs("")]
        public long Run([StoredAs("")] ShopCommand command)
        {
            Emit("till", "invoice");
            return Add(ref _invoices, MemoryShop.AsRead(command, RulesLevel));
        }
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true, UndoesAssignments = false)]
    internal sealed partial class KeepingTill : ReplicatedOutbox, ICounter
    {
        [StoredAs("")]
        private long _invoices;

        public long Count => _invoices;

        [Command, StoredAs("")]
        public long Run([StoredAs("")] ShopCommand command)
        {
            Emit("till", "invoice");
            return Add(ref _invoices, MemoryShop.AsRead(command, RulesLevel));
        }
    }
}
