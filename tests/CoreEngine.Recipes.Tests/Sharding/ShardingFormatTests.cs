using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Stored and sent bytes, malformed input, limits and options.</summary>
public sealed class ShardingFormatTests
{
    private static readonly Placement Source = new(11, [1, 2, 3]);
    private static readonly Placement Target = new(12, [4]);
    private static readonly KeyRange Upper = new("m", null);

    private static readonly ReadOnlyMemory<byte>[] MapLog =
    [
        MapCommands.Create([(default, Source.Replicas)]),
        MapCommands.Advance(1, null),
        MapCommands.Begin(7, 2, Upper, Target with { Group = 0 }),
        MapCommands.Advance(3, new KeyRange("m", "p")),
        MapCommands.Stop(7, StoreRefusalCode.Cancelled),
        MapCommands.Observe(4),
    ];

    private static readonly ReadOnlyMemory<byte>[] DataLog =
    [
        DataCommands.Create(KeyRange.All),
        DataCommands.Fence(2),
        DataCommands.Prepare(3),
        DataCommands.Freeze(4, Upper, Target, 1024),
        DataCommands.Drop(4),
    ];

    [Fact]
    public void The_map_has_a_fixed_format()
    {
        MapMachine machine = Replay(new MapMachine(10), MapLog);
        Assert.Equal(
            "01010100000301020301030100010200000000000000000700000000000000" + "02016D00000104"
            + "01030301016D010170" + "010400000000000000000700000000000000" + "0A010504",
            Hex(MapLog));
        Assert.Equal(
            "0104000D03000B016D0C01700B020B030102030C0104" + "0100000000000000000700000000000000" + "0170000B0C0A00",
            Convert.ToHexString(TestGroup.Save(machine)));
    }

    [Fact]
    public void A_data_group_has_a_fixed_format()
    {
        string snapshot = Convert.ToHexString(TestGroup.Save(Replay(new DataMachine(Source), DataLog)));
        Assert.Equal("0102010000" + "010502" + "010303" + "010404016D000C01048008" + "010704", Hex(DataLog));
        Assert.Equal("010604016D00010101020103", Hex(DataCommands.Import(4, Upper, [1], [2], [3])));
        Assert.EndsWith("0B03010203" + "02000B016D00" + "0405016D000C010400", snapshot, StringComparison.Ordinal);
        Assert.StartsWith("01", snapshot, StringComparison.Ordinal);
    }

    [Fact]
    public void Calls_and_group_names_have_a_fixed_format()
    {
        var reply = new GroupReply(GroupOutcome.Refused)
        {
            Coordinate = new(11, 1, 2, 3),
            Stamp = 4,
            Leader = 5,
            Refusal = new(RefusalCode.QueueFull, 6, 7),
        };
        Assert.Equal("01010B0509", Hex(CallCodec.Encode(new GroupCall(CallKind.Propose, 11, new byte[] { 9 }, 5))));
        Assert.Equal("01030B010203040000000000000005030607", Hex(CallCodec.Encode(reply)));
        Assert.Equal(reply, CallCodec.DecodeReply(CallCodec.Encode(reply)) with { Payload = default });
        Assert.Equal(GroupOutcome.Unknown, CallCodec.DecodeReply(CallCodec.Encode(reply)[..^1]).Outcome);
        Assert.Equal("store@1,2,3#11", Source.NameIn("store"));
        Assert.Null(Placement.FromName("store", new StoredGroup(12, "store@1,2,3#11", false)));
        Assert.Equal(3844079616u, new StoreSettings("store", new(), [1]).MapGroup);
    }

    [Fact]
    public void A_malformed_request_never_throws_and_a_refused_one_changes_nothing()
    {
        Mutate(static () => new MapMachine(10), MapLog);
        Mutate(static () => new DataMachine(Source), DataLog);

        static void Mutate(Func<IStoreMachine> create, ReadOnlyMemory<byte>[] log)
        {
            for (int step = 0; step < log.Length; step++)
            {
                foreach (byte[] request in Mutations(log[step].ToArray()))
                {
                    IStoreMachine machine = Replay(create(), log[..step]);
                    ulong digest = machine.StateDigest;
                    _ = machine.Query(request, new ArrayBufferWriter<byte>());
                    GroupOutcome outcome = machine.Execute(request, default, new ArrayBufferWriter<byte>());
                    Assert.True(outcome == GroupOutcome.Applied || digest == machine.StateDigest);

                    IStoreMachine restored = create();
                    TestGroup.Load(restored, TestGroup.Save(machine));
                    Assert.Equal(machine.StateDigest, restored.StateDigest);
                }
            }
        }
    }

    [Fact]
    public void A_truncated_or_newer_snapshot_is_refused()
    {
        foreach (IStoreMachine machine in new IStoreMachine[] { new MapMachine(10), new DataMachine(Source) })
        {
            byte[] snapshot = TestGroup.Save(machine);
            _ = Assert.Throws<InvalidDataException>(() => TestGroup.Load(machine, [2, .. snapshot[1..]]));
            _ = Assert.Throws<InvalidDataException>(() => TestGroup.Load(machine, snapshot[..^1]));
            _ = Assert.Throws<InvalidDataException>(() => TestGroup.Load(machine, []));
        }
    }

    [Fact]
    public void A_group_that_has_frozen_a_slice_no_longer_owns_it()
    {
        DataMachine source = Replay(new DataMachine(Source), DataLog[..4]);
        Assert.True(source.Owns(new KeyRange(default, "m")));
        Assert.False(source.Owns(new StoreKey("m")));
        Assert.False(source.Owns(new KeyRange("a", "n")));
    }

    [Fact]
    public void A_full_map_refuses_a_split_and_accepts_a_merge()
    {
        (StoreKey Start, uint[])[] layout =
        [
            (default, [1]),
            .. Enumerable.Range(1, MapState.MaxRanges - 1).Select(static i => (new StoreKey($"{i:D4}"), new[] { 1u })),
        ];
        MapMachine machine = Replay(new MapMachine(10), [MapCommands.Create(layout), MapCommands.Advance(1, null)]);
        Assert.Equal(StoreRefusalCode.MapFull, Begin(Upper, new(0, [1])));
        Assert.Equal(StoreRefusalCode.None, Begin(new("0001", "0002"), new(11, [])));

        StoreRefusalCode Begin(KeyRange range, Placement target)
        {
            var reply = new ArrayBufferWriter<byte>();
            _ = machine.Execute(MapCommands.Begin(1, 2, range, target).Span, default, reply);
            return (StoreRefusalCode)reply.WrittenSpan[0];
        }
    }

    [Fact]
    public void Invalid_options_are_refused_with_their_cause()
    {
        Refused("overlaps", new() { InitialRanges = [new(new(default, "n")), new(Upper)] });
        Refused("overlaps", new() { InitialRanges = [new(KeyRange.All), new(Upper)] });
        Refused("gap before", new() { InitialRanges = [new(new(default, "a")), new(Upper)] });
        Refused("gap before", new() { InitialRanges = [new(Upper)] });
        Refused("gap after", new() { InitialRanges = [new(new(default, "a"))] });
        Refused("empty", new() { InitialRanges = [new(new("", "")), new(KeyRange.All)] });
        Refused("distinct replicas", new() { InitialRanges = [new(KeyRange.All, [1, 4])] });
        Refused("MapReplicas", new() { MapReplicas = [1, 1] });
        Refused("MapReplicas", new() { MapReplicas = [] });
        Refused("ReplicasPerGroup", new() { ReplicasPerGroup = 4 });
        Refused("MapGroup", new() { MapGroup = uint.MaxValue });
        Refused("SliceBytes", new() { SliceBytes = 0 });
        Refused("Timeout", new() { Timeout = TimeSpan.Zero });
        Refused("name", new(), "a@b");
        Refused("name", new(), new string('x', 33));

        static void Refused(string cause, ShardedStoreOptions options, string name = "store") => Assert.Contains(
            cause,
            Assert.Throws<ArgumentException>(() => new StoreSettings(name, options, [1, 2, 3])).Message,
            StringComparison.Ordinal);
    }

    private static string Hex(params ReadOnlyMemory<byte>[] parts) =>
        string.Concat(parts.Select(static part => Convert.ToHexString(part.Span)));

    private static T Replay<T>(T machine, ReadOnlyMemory<byte>[] log)
        where T : IStoreMachine
    {
        foreach (ReadOnlyMemory<byte> command in log)
        {
            Assert.Equal(GroupOutcome.Applied, machine.Execute(command.Span, default, new ArrayBufferWriter<byte>()));
        }

        return machine;
    }

    private static IEnumerable<byte[]> Mutations(byte[] bytes) => Enumerable.Range(0, bytes.Length).SelectMany(at =>
        new byte[] { 0, 1, 2, 6, 8, 0x7F, 0xFF }
            .Select<byte, byte[]>(value => [.. bytes[..at], value, .. bytes[(at + 1)..]]).Append(bytes[..at]));
}
