using System;
using System.Buffers;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Hosting.Tests.Caching;

/// <summary>The cache's state machine, on log times that the tests choose.</summary>
public class CacheMachineTests
{
    private const string GoldenCommand = "01" + "01" + "00" + "0200" + "0700000000000000" + "0100000000000000"
        + "0000010000000000" + "0090000000000000" + "0080000000000000" + "E803000000000000" + "6B0000D8" + "AABB";

    private const string GoldenSnapshot = "01" + "0001000000000000" + "01000000" + "01000000"
        + "0700000000000000" + "0100000000000000" + "0001000000000000"
        + "00" + "0200" + "02000000" + "0081000000000000" + "E803000000000000" + "4C05000000000000" + "6B0000D8AABB";

    private readonly CacheMachine _machine = new();
    private ulong _sequence;

    [SimulatedFact]
    public async Task A_deadline_keeps_a_write_out_of_the_log_but_does_not_change_how_it_applies()
    {
        Apply(Set("a"), 9000);
        CacheMachine leader = await RestoreAsync(await BytesOfAsync(_machine.Capture()));
        CacheCommand late = Set("b") with { Sequence = CacheCommand.SequenceAt(8000) };
        Assert.True(leader.IsOverdue(Encode(late, [])));
        Assert.True(leader.IsOverdue(Encode(late with { Operation = CacheOperation.Remove }, [])));
        Assert.False(leader.IsOverdue(Encode(late with { Operation = CacheOperation.Tick }, [])));
        Assert.False(leader.IsOverdue(Encode(late with { Sequence = CacheCommand.SequenceAt(9_000_000) }, [])));
        Assert.False(leader.IsOverdue(Encode(Set("b"), [])));
        Apply(late, 9000);
        Assert.True(Has("b"));
    }

    [SimulatedFact]
    public async Task Version_1_of_commands_and_snapshots_has_these_bytes()
    {
        CacheCommand command = Set("k\ud800") with
        {
            SizeLimit = 0x10000,
            Absolute = 0x9000,
            Relative = 0x8000,
            Sliding = 1000,
        };
        Assert.Equal(GoldenCommand, Convert.ToHexString(Encode(command, [0xAA, 0xBB])));
        Assert.Equal(
            "02" + GoldenCommand[2..],
            Convert.ToHexString(Encode(command with { SparesSessions = true }, [0xAA, 0xBB])));
        Assert.True(_machine.TryApply(Convert.FromHexString(GoldenCommand), 0x100));
        Assert.Equal(GoldenSnapshot, Convert.ToHexString(await BytesOfAsync(_machine.Capture())));

        CacheMachine restored = await RestoreAsync(Convert.FromHexString(GoldenSnapshot));
        Assert.Equal([0xAA, 0xBB], restored.Find(new("k\ud800"))!.Value);
        Assert.Equal(256 + 4 + 2, restored.Table.Size);
        Assert.Equal((1029739374UL, 1029739374UL), (_machine.StateDigest, restored.StateDigest));
        await Assert.ThrowsAsync<InvalidDataException>(
            () => RestoreAsync(Convert.FromHexString("02" + GoldenSnapshot[2..])));
        await Assert.ThrowsAsync<EndOfStreamException>(() => RestoreAsync(Convert.FromHexString(GoldenSnapshot[..^2])));
    }

    [Fact]
    public void Corrupt_commands_never_throw_and_unreadable_ones_change_nothing()
    {
        byte[] valid = Convert.FromHexString(GoldenCommand);
        Assert.DoesNotContain(Enumerable.Range(0, valid.Length - 2), n => _machine.TryApply(valid.AsSpan(0, n), 1));
        Assert.False(_machine.TryApply([3, .. valid[1..]], 1));
        Assert.Equal(0UL, _machine.StateDigest);
        foreach (byte corrupt in new byte[] { 0, 4, 0x7F, 0xFF })
        {
            for (int i = 0; i < valid.Length; i++)
            {
                var machine = new CacheMachine();
                bool isRead = machine.TryApply([.. valid[..i], corrupt, .. valid[(i + 1)..]], 1);
                Assert.Equal(isRead, machine.StateDigest != 0);
            }
        }
    }

    [Theory]
    [InlineData(5000, 0, 0, 5000)]
    [InlineData(0, 5000, 0, 6000)]
    [InlineData(5000, 3000, 0, 4000)]
    [InlineData(3000, 3000, 0, 3000)]
    [InlineData(0, 0, 1000, 2100)]
    [InlineData(0, 0, 1, 1051)]
    [InlineData(0, 500, 1000, 1500)]
    public void An_entry_expires_at_its_earliest_deadline(long absolute, long relative, long sliding, long deadline)
    {
        Apply(Set("a") with { Absolute = absolute, Relative = relative, Sliding = sliding }, 1000);
        Apply(Command(CacheOperation.Tick), deadline - 1);
        Assert.True(Has("a"));
        Apply(Command(CacheOperation.Renew, "other"), deadline);
        Assert.Equal((false, 0), (Has("a"), _machine.Table.Size));
    }

    [Fact]
    public void Renewals_end_at_the_absolute_expiration_and_revive_nothing()
    {
        Apply(Set("a") with { Absolute = 3500, Sliding = 1000 }, 0);
        Assert.Equal(101, _machine.Find(new("a"))!.ToHit().RenewAt);
        foreach (long time in new[] { 1000, 2000, 3000 })
        {
            Apply(Command(CacheOperation.Renew, "a"), time);
        }

        Assert.Equal(3500, _machine.Find(new("a"))!.ToHit().RenewAt);
        Apply(Command(CacheOperation.Renew, "a"), 3500);
        Assert.False(Has("a"));
    }

    [Fact]
    public void The_next_to_expire_is_the_earliest_after_any_writes()
    {
        var random = new Prng(7);
        var table = new CacheTable();
        for (int step = 0; step < 20_000; step++)
        {
            var key = new CacheKey($"{random.Between(0, 200)}");
            long deadline = random.Chance(1, 10) ? CacheEntry.Never : random.Between(1, 50);
            if (random.Chance(2, 3))
            {
                table.Put(key, [], deadline, sliding: 0, deadline);
            }
            else
            {
                table.Remove(random.Chance(1, 2) ? key : table.NextToExpire?.Key ?? key);
            }

            Assert.Same(
                table.Capture().Where(static entry => entry.Deadline != CacheEntry.Never)
                    .MinBy(static entry => (entry.Deadline, entry.Order)),
                table.NextToExpire);
        }
    }

    [Fact]
    public void A_mass_expiry_is_invisible_at_once_and_freed_in_steps()
    {
        string[] keys = [.. Enumerable.Range(0, 2000).Select(static i => $"{i}")];
        Array.ForEach(keys, key => Apply(Set(key) with { Absolute = 10 }, 0));
        Apply(Command(CacheOperation.Renew, keys[^1]), 10);
        Assert.DoesNotContain(keys, Has);
        Assert.Equal(2000 - 1024, _machine.Table.Capture().Length);
        Apply(Command(CacheOperation.Tick), 10);
        Assert.Equal((0, 0UL), (_machine.Table.Size, _machine.Table.Digest));
    }

    [Fact]
    public void A_repeated_command_does_not_overwrite_a_later_write_or_removal()
    {
        CacheCommand first = Set("a");
        CacheCommand abandoned = Set("a");
        Apply(first, 599_999, [1]);
        Apply(Set("a") with { Writer = 8 }, 599_999, [2]);
        Apply(first, 600_001, [1]);
        Assert.Equal([2], _machine.Find(new("a"))!.Value);

        Apply(Command(CacheOperation.Remove, "a"), 600_002);
        Apply(abandoned, 1_200_001, [3]);
        Assert.False(Has("a"));
    }

    [SimulatedFact]
    public async Task Idle_writers_are_forgotten()
    {
        for (ulong writer = 100; writer < 200; writer++)
        {
            Apply(Command(CacheOperation.Tick) with { Writer = writer }, 1);
        }

        Apply(Command(CacheOperation.Tick), 1_200_000);
        Assert.Equal(17 + 24, (await BytesOfAsync(_machine.Capture())).Length);
    }

    [Fact]
    public void Eviction_takes_the_least_recently_written_or_renewed()
    {
        const int Three = 3 * (256 + 2);
        Array.ForEach(["a", "b", "c"], key => Apply(Set(key) with { SizeLimit = Three, Sliding = 1000 }, 0));
        Apply(Command(CacheOperation.Renew, "a") with { SizeLimit = 0 }, 1);
        Apply(Set("d") with { SizeLimit = Three }, 2);
        Assert.Equal("acd", string.Concat("abcd".Where(key => Has($"{key}"))));
    }

    [Fact]
    public void A_lower_limit_is_reached_in_steps()
    {
        Array.ForEach(["a", "b", "c"], key => Apply(Set(key), 0, new byte[300_000]));
        Apply(Set("d") with { SizeLimit = 65_536 }, 0);
        Assert.Equal("bcd", string.Concat("abcd".Where(key => Has($"{key}"))));
    }

    [Fact]
    public void A_large_value_appears_whole_and_one_that_lost_a_part_is_a_miss()
    {
        byte[] part = [.. Enumerable.Repeat((byte)1, CacheCommand.PartBytes)];
        Apply(Set("a"), 0, [9]);
        Apply(Command(CacheOperation.Part) with { Part = 1 }, 0, part);
        Assert.Equal([9], _machine.Find(new("a"))!.Value);
        Assert.False(Has("0000000000000007"));
        Apply(Set("a") with { Part = 1 }, 0, [2]);
        Assert.Equal([.. part, 2], _machine.Find(new("a"))!.Value);

        Apply(Command(CacheOperation.Part) with { Part = 2 }, 0, part);
        Apply(Set("a") with { Part = 2 }, 0, [2]);
        Assert.Equal((false, 0), (Has("a"), _machine.Table.Size));
    }

    [SimulatedFact]
    public async Task A_snapshot_ignores_later_commands_and_its_restore_continues_alike()
    {
        byte[][] commands = [.. Enumerable.Range(0, 2000).Select(i => Encode(
            Command((CacheOperation)(i * 7 % 11 % 4), $"{i * 31 % 101}") with
            {
                Writer = (ulong)(i % 5),
                SizeLimit = 4000 + (i % 3 * 1000),
                Relative = i % 2 * 90,
                Sliding = i % 3 * 20,
            },
            new byte[i % 50]))];
        void Run(CacheMachine machine, int first) =>
            Assert.All(Enumerable.Range(first, 1000), i => Assert.True(machine.TryApply(commands[i], i)));

        Run(_machine, 0);
        (ISnapshot snapshot, ulong digest) = (_machine.Capture(), _machine.StateDigest);
        Run(_machine, 1000);
        CacheMachine restored = await RestoreAsync(await BytesOfAsync(snapshot));
        Assert.Equal(digest, restored.StateDigest);
        Assert.True(restored.Table.Size > 2000);

        Run(restored, 1000);
        Assert.Equal(await BytesOfAsync(_machine.Capture()), await BytesOfAsync(restored.Capture()));
    }

    private static byte[] Encode(CacheCommand command, byte[] value)
    {
        byte[] bytes = new byte[command.ValueOffset + value.Length];
        command.Write(new ReadOnlySequence<byte>(value), bytes);
        return bytes;
    }

    private static async Task<byte[]> BytesOfAsync(ISnapshot snapshot)
    {
        using var stream = new MemoryStream();
        await snapshot.WriteAsync(PipeWriter.Create(stream), default);
        return stream.ToArray();
    }

    private static async Task<CacheMachine> RestoreAsync(byte[] snapshot)
    {
        var machine = new CacheMachine();
        await machine.RestoreAsync(PipeReader.Create(new ReadOnlySequence<byte>(snapshot)), default);
        return machine;
    }

    private CacheCommand Command(CacheOperation operation, string key = "") =>
        new(operation, key) { Writer = 7, Sequence = ++_sequence, SizeLimit = 1 << 30 };

    private CacheCommand Set(string key) => Command(CacheOperation.Set, key);

    private void Apply(CacheCommand command, long time, byte[]? value = null) =>
        Assert.True(_machine.TryApply(Encode(command, value ?? []), time));

    private bool Has(string key) => _machine.Find(new CacheKey(key)) is not null;
}
