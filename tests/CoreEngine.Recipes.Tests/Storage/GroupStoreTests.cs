using System;
using System.Buffers;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Storage;

/// <summary>One group's data, without a client.</summary>
public sealed class GroupStoreTests
{
    private const ulong Second = 1000UL << 16;

    private static readonly StoreLimits Tight = new() { OldBytesMax = 3000, DecisionsMax = 20 };

    [SimulatedFact]
    public async Task Commands_replies_and_snapshots_keep_their_bytes()
    {
        var owner = new LockOwner(new RequestId("a", 5, 6), 7);
        var commit = new StoreRequest(StoreOperation.Commit)
        {
            Owner = owner,
            Timestamp = 9,
            Range = new("x", "y"),
            Checks = [new(KeyRange.Of("a"), 4)],
            Writes = [new("a", [0xEE])],
            Prepares = [new(2, 3, 4)],
        };
        var host = new Host { Stamp = 0 };
        var reply = new ArrayBufferWriter<byte>();
        host.Apply(commit).WriteTo(reply, 10);
        host.Apply(new(StoreOperation.Prepare) { Owner = owner with { Hash = 8 }, Writes = [new("b", null)] });
        host.Apply(new(StoreOperation.Pin) { Owner = owner, Timestamp = 9, Limit = 1 });

        Assert.Equal(
            "010103016105060000000000000007000000000000000901780101790001016102040101610101EE01020304",
            Convert.ToHexString(commit.Encode(3).Span));
        Assert.Equal(
            "040A00000000000000000101610506000000000000000700000000000000000901010101020304010178010179",
            Convert.ToHexString(reply.WrittenSpan));
        Assert.Equal(
            "5C000000018080C03E0000010600000000000000098080C43E0101610101EE09030161050600000000000000080000000000"
            + "00000162028180A01F0100040161050600000000000000070000000000000000090101010102030401017801017900000000",
            Convert.ToHexString(await SaveAsync(host.Store.Capture())));
        Assert.Equal(0xC4906B23F4A05EBF, host.Store.Digest);
    }

    [SimulatedFact]
    public async Task A_restored_store_continues_with_equal_digests_whatever_bytes_it_gets()
    {
        var random = new Random(1);
        (Host original, Host restored) = (new(Tight), new(Tight));
        for (int i = 0; i < 4000; i++)
        {
            byte[] command = RandomRequest(random, original.Stamp).Encode().ToArray();
            command[random.Next(command.Length)] ^= (byte)(random.Next(4) == 0 ? random.Next(256) : 0);
            KeyRange? dropped = random.Next(200) == 0 ? RandomRange(random) : null;
            ISnapshot? captured = i % 50 == 0 ? restored.Store.Capture() : null;
            Array.ForEach([original, restored], host => host.Step(command, dropped));
            if (captured is not null)
            {
                // The snapshot is written after its store has changed.
                byte[] bytes = await SaveAsync(captured);
                await restored.Store.RestoreAsync(PipeReader.Create(new ReadOnlySequence<byte>(bytes)), default);
                (restored.Stamp, restored.Index) = (original.Stamp - Second, original.Index - 1);
                restored.Step(command, dropped);
            }

            Assert.Equal(original.Store.Digest, restored.Store.Digest);
            Assert.InRange(original.Store.State.Versions.OldBytes, 0, Tight.PinnedBytesMax);
            Assert.InRange(original.Store.State.Decisions.Count, 0, Tight.DecisionsMax);
        }

        Assert.True(original.Store.State.Versions.Horizon > 0 && original.Store.State.Decisions.Floor > 0);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(300)]
    [InlineData(100_000)]
    public void Moving_a_range_in_chunks_loses_and_leaves_nothing(int chunkBytes)
    {
        var random = new Random(2);
        (Host source, Host target) = (new(new() { VersionRetention = TimeSpan.FromHours(1) }), new());
        for (int i = 0; i < 300; i++)
        {
            source.Apply(RandomRequest(random, source.Stamp));
        }

        ulong digest = source.Store.Digest;
        Assert.NotEmpty(source.Store.State.Locks.All);
        Move(source, target, KeyRange.All, chunkBytes, static () => { });

        Assert.Equal(digest, target.Store.Digest);
        Assert.True(source.Store.Drop(KeyRange.All));
        StoreState left = source.Store.State;
        Assert.Equal((0UL, 0UL, 0UL), (left.Versions.Digest, left.Locks.Digest, left.Decisions.Digest));
        Assert.Equal((0L, 0L, 0L), (left.Versions.LiveBytes, left.Versions.OldBytes, left.Locks.Bytes));
    }

    [Fact]
    public void A_key_whose_deletion_is_collected_between_two_chunks_stays_deleted()
    {
        (Host source, Host target) = (new(), new());
        Array.ForEach<byte[]?>([[1], [2], null], value => source.Put("a", value));
        Move(source, target, new("a", "b"), 1, () =>
        {
            source.Stamp += 60 * Second;
            source.Put("z", []);
        });

        Assert.Null(target.Store.State.Versions.Chains.Find("a"));
        Assert.True(target.Store.State.Versions.Horizon > 0);
    }

    [SimulatedFact]
    public async Task Reusing_the_arrays_of_collected_values_does_not_change_a_captured_snapshot()
    {
        var host = new Host(new() { OldBytesMax = 0 });
        var owner = new LockOwner(new("b", host.Stamp, 0), 1);
        host.Put("a", [1]);
        host.Apply(new(StoreOperation.Prepare) { Owner = owner, Writes = [new("b", [2])] });
        ISnapshot captured = host.Store.Capture();
        byte[] before = await SaveAsync(captured);
        host.Apply(new(StoreOperation.Resolve) { Owner = owner, Timestamp = host.Stamp });
        byte[]? resolved = host.Store.State.Versions.Chains.Find("b")?.Latest.Value;
        Array.ForEach(["a", "b", "c"], key => host.Put(key, [3]));

        Assert.Same(resolved, host.Store.State.Versions.Chains.Find("c")?.Latest.Value);
        Assert.Equal(before, await SaveAsync(captured));
    }

    [Fact]
    public void Slices_and_drops_are_bounded()
    {
        var host = new Host();
        for (int i = 0; i < 5000; i++)
        {
            host.Stamp = Second;
            host.Put($"{i:D4}", new byte[32]);
        }

        Assert.Equal((StoreKey)"0010", host.Store.FindSliceEnd(KeyRange.All, 1000));
        Assert.Equal((StoreKey)"0001", host.Store.FindSliceEnd(KeyRange.All, 0));
        Assert.Null(host.Store.FindSliceEnd(new("4995", null), 1000));
        Assert.False(host.Store.Drop(new("0001", null)));
        Assert.True(host.Store.Drop(new("0001", null)));
        Assert.Equal((1, 1), (host.Store.State.Versions.Chains.Count, host.Store.State.Decisions.Count));
    }

    [Fact]
    public void A_slice_ends_at_the_key_after_a_busy_one()
    {
        var host = new Host { Stamp = Second };
        host.Put("c", new byte[32]);
        for (int i = 0; i < 100; i++)
        {
            host.Put("a", new byte[32]);
        }

        Assert.Equal((StoreKey)"c", host.Store.FindSliceEnd(KeyRange.All, 1000));
        Assert.Null(host.Store.FindSliceEnd(KeyRange.Of("a"), 1000));
    }

    [Fact]
    public void Locks_and_unfinished_decisions_are_bounded()
    {
        var host = new Host(new() { LockBytesMax = 600, ReadLocksMax = 1, UnfinishedMax = 1 });
        StoreRequest read = new(StoreOperation.Prepare) { Checks = [new(new("r", "s"), 0)] };
        StoreRequest commit = new(StoreOperation.Commit) { Prepares = [default] };
        StoreRequest[] requests =
        [
            read, read, commit, commit,
            new(StoreOperation.Prepare) { Writes = [new("a", new byte[600])] },
            new(StoreOperation.Prepare) { Writes = [new("b", [])] },
        ];

        Assert.Equal(
            [StoreStatus.Ok, StoreStatus.Busy, StoreStatus.Decided, StoreStatus.Busy, StoreStatus.Ok, StoreStatus.Busy],
            requests.Select(request => host.Apply(request with { Owner = new(new("a", host.Stamp, 0), 1) }).Status));
    }

    [SimulatedFact]
    public async Task Truncated_chunks_and_snapshots_are_refused()
    {
        (Host source, Host target) = (new(), new());
        source.Put("a", [1, 2, 3]);
        byte[] snapshot = await SaveAsync(source.Store.Capture());
        ulong empty = target.Store.Digest;

        Assert.False(target.Store.Import(source.Store.Export(KeyRange.All, [], 1000)!.Value.Chunk.Span[..^1]));
        Assert.Equal(empty, target.Store.Digest);
        Assert.Null(source.Store.Export(KeyRange.All, [9], 1000));
        for (int length = 0; length < snapshot.Length; length++)
        {
            var reader = PipeReader.Create(new ReadOnlySequence<byte>(snapshot, 0, length));
            await Assert.ThrowsAsync<InvalidDataException>(() => target.Store.RestoreAsync(reader, default).AsTask());
        }
    }

    [Fact]
    public void A_prefix_range_ends_after_its_last_key()
    {
        Assert.Equal(new KeyRange("ab", "ac"), KeyRange.WithPrefix("ab"));
        Assert.Equal(new StoreKey([2]), KeyRange.WithPrefix(new StoreKey([1, 255])).End);
        Assert.Null(KeyRange.WithPrefix(new StoreKey([255])).End);
        Assert.Equal(KeyRange.All, KeyRange.WithPrefix(""));
    }

    private static void Move(Host source, Host target, KeyRange range, int chunkBytes, Action between)
    {
        for (byte[]? cursor = []; cursor is not null; between())
        {
            (ReadOnlyMemory<byte> chunk, cursor) = source.Store.Export(range, cursor, chunkBytes)!.Value;
            Assert.InRange(chunk.Length, 1, chunkBytes + 1000);
            Assert.True(target.Store.Import(chunk.Span));
        }
    }

    private static async Task<byte[]> SaveAsync(ISnapshot snapshot)
    {
        using var bytes = new MemoryStream();
        await snapshot.WriteAsync(PipeWriter.Create(bytes), CancellationToken.None);
        return bytes.ToArray();
    }

    private static StoreKey RandomKey(Random random) => $"{random.Next(60):D2}";

    private static KeyRange RandomRange(Random random) => KeyRange.WithPrefix($"{random.Next(6)}");

    private static StoreRequest RandomRequest(Random random, ulong now)
    {
        var operation = (StoreOperation)int.Max(1, random.Next(-6, 12));
        bool isLocker = operation is StoreOperation.Prepare or StoreOperation.Resolve;
        return new StoreRequest(operation)
        {
            Owner = new(isLocker ? new("a", 1, (ulong)random.Next(3)) : new(RandomKey(random), now, now), 1),
            Timestamp = random.Next(2) == 0 ? now : 0,
            Range = RandomRange(random),
            Limit = random.Next(3) * 5000,
            Checks = random.Next(3) == 0 ? [new(RandomRange(random), now - ((ulong)random.Next(9) * Second))] : [],
            Writes = [new(RandomKey(random), random.Next(3) == 0 ? null : new byte[random.Next(100)])],
        };
    }

    /// <summary>Owns every key, and applies one entry per second.</summary>
    private sealed class Host(StoreLimits? limits = null) : IKeyOwnership
    {
        internal GroupStore Store { get; } = new(limits);

        internal ulong Stamp { get; set; } = 1000 * Second;

        internal ulong Index { get; set; }

        public bool Owns(StoreKey key) => true;

        public bool Owns(KeyRange range) => true;

        internal StoreReply Apply(StoreRequest request) => Step(request.Encode().ToArray(), null);

        internal void Put(StoreKey key, byte[]? value) => Assert.Single(
            Apply(new(StoreOperation.Commit) { Owner = new(new(key, Stamp, 0), 1), Writes = [new(key, value)] })
                .Decisions);

        internal StoreReply Step(byte[] request, KeyRange? dropped)
        {
            var reply = new ArrayBufferWriter<byte>();
            Assert.True(Store.Query(request, this, new ArrayBufferWriter<byte>()));
            Assert.True(Store.Apply(request, new EntryCoordinate(1, 1, ++Index), Stamp, this, reply));
            Assert.True(dropped is not { } range || Store.Drop(range));
            Stamp += Second;
            return StoreReply.Decode(reply.WrittenSpan);
        }
    }
}
