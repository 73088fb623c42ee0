// Goal: a replicated class keeps what a state with a JSON context could do. Method: move snapshots between instances.
using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class FormerStateTests
{
    [SimulatedFact]
    public async Task Links_are_refused_unless_copies_are_accepted()
    {
        var source = new Frozen();
        _ = source.Add("ann");
        byte[] linked = [.. await BytesOf(((IStateMachine)source).Capture()!), .. "TSML"u8, 3, 0, 0, 0, .. "a b"u8];

        var error = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(new Frozen(), linked));
        Assert.Contains("RestoresCopies", error.Message, StringComparison.Ordinal);
        Assert.Equal([new("ann")], (await RestoreAsync(new Copying(), linked)).Users);
    }

    [SimulatedFact]
    public async Task A_state_is_serialized_later_only_if_commands_cannot_change_what_was_captured()
    {
        var frozen = new Frozen();
        _ = frozen.Add("ann");
        ISnapshot captured = ((IStateMachine)frozen).Capture()!;
        _ = frozen.Add("bob");

        Assert.Equal([new("ann")], (await RestoreAsync(new Frozen(), await BytesOf(captured))).Users);
        Assert.True(CanFreeze(frozen));
        Assert.DoesNotContain([new Copying(), new Blobs(), (ReplicatedClass)new Crowd()], CanFreeze);

        static bool CanFreeze(ReplicatedClass machine) =>
            ((IJsonFormat<object>)ReplicatedModel.Of(machine)!.States).ForState().Freeze(machine) is not null;
    }

    [Fact]
    public void A_reply_in_another_naming_policy_is_not_read_as_defaults()
    {
        Assert.Equal(new("a", 2), Frozen.Methods.Add.Result.Deserialize("""{"Name":"a","Rank":2,"New":1}"""u8));
        Assert.Equal(new("a"), Priced.Methods.Buyer.Result.Deserialize("""{"Name":"a","New":1}"""u8));
        _ = Assert.Throws<JsonException>(() => Priced.Methods.Buyer.Result.Deserialize("""{"Name":"a","rank":2}"""u8));
    }

    [SimulatedFact]
    public async Task A_dictionary_is_not_taken_for_an_object_without_data()
    {
        const string Json = """{"ann":"","bob":""}""";
        foreach (byte[] shape in new[] { new Shape(Shape.Map).ToBytes(), [] })
        {
            await AssertRefusedAsync(new NamedNotes(), Snapshot(Json, shape), "[StoredAs(\"\")]");
            Assert.Equal(["ann", "bob"], (await RestoreAsync(new Notes(), Snapshot(Json, shape))).All.Keys);
        }

        _ = Assert.Single((await RestoreAsync(new NamedNotes(), Snapshot("""{"Old":0,"All":{"a":""}}""", []))).All);
    }

    [SimulatedFact]
    public async Task A_reference_ID_is_not_taken_for_a_key()
    {
        const string Json = """{"$id":"1","a":"b"}""";
        foreach (byte[] shape in new[] { Shape.Any.ToBytes(), [] })
        {
            await AssertRefusedAsync(new Notes(), Snapshot(Json, shape), "Serializers.CopyReferences");
            Assert.Equal(["a"], (await RestoreAsync(new CopiedNotes(), Snapshot(Json, shape))).All.Keys);
        }

        byte[] plain = Snapshot(Json, new Shape(Shape.Map).ToBytes());
        Assert.Equal(["$id", "a"], (await RestoreAsync(new Notes(), plain)).All.Keys);
    }

    [SimulatedFact]
    public Task A_state_that_is_no_object_names_the_empty_stored_name() =>
        AssertRefusedAsync(new NamedNotes(), Snapshot("5", []), "at $: ", "[StoredAs(\"\")]");

    [SimulatedFact]
    public async Task A_property_that_is_now_computed_is_not_dropped_with_its_data()
    {
        await AssertRefusedAsync(new Priced(), Snapshot("""{"Price":{"Euros":5}}""", []), "Euros", "[StoredAs]");
        Assert.Equal(700, (await RestoreAsync(new Priced(), Snapshot("""{"Price":{"Cents":700,"Euros":7}}""", [])))
            .Price.Cents);
    }

    private static byte[] Snapshot(string json, byte[] shape) =>
    [
        .. "TSM2"u8, .. BitConverter.GetBytes(json.Length), .. new byte[12], .. BitConverter.GetBytes(shape.Length),
        .. shape, .. Encoding.UTF8.GetBytes(json),
    ];

    private static async Task AssertRefusedAsync(IStateMachine machine, byte[] snapshot, params string[] parts)
    {
        var error = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(machine, snapshot));
        Assert.All(parts, part => Assert.Contains(part, error.Message, StringComparison.Ordinal));
    }

    private static async Task<byte[]> BytesOf(ISnapshot snapshot)
    {
        using var bytes = new MemoryStream();
        var writer = PipeWriter.Create(bytes);
        await snapshot.WriteAsync(writer, default);
        await writer.CompleteAsync();
        return bytes.ToArray();
    }

    private static async Task<T> RestoreAsync<T>(T machine, byte[] snapshot)
        where T : IStateMachine
    {
        await machine.RestoreAsync(PipeReader.Create(new MemoryStream(snapshot)), default);
        return machine;
    }

    internal sealed record User(string Name, int Rank = 0);

    internal sealed record Price(long Cents)
    {
        public long Euros => Cents / 100;
    }

    [Replicated(Deterministic = true, KeepsJsonFormat = true)]
    internal sealed partial class Priced : ReplicatedClass
    {
        internal Price Price { get; } = new(100);

        [Query]
        public User Buyer() => new($"{Price.Cents}");
    }

    internal sealed record Person
    {
        public int Age { get; set; }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Frozen
    {
        internal ImmutableList<User> Users { get; private set; } = [];

        [Command]
        public User Add(string name) => (Users = Users.Add(new(name)))[^1];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Notes : ReplicatedClass
    {
        [StoredAs("")]
        internal Dictionary<string, string> All { get; } = [];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class NamedNotes : ReplicatedClass
    {
        internal Dictionary<string, string> All { get; } = [];
    }

    [Replicated(Deterministic = true, ReadsWith = nameof(FromStored))]
    internal sealed partial class CopiedNotes : ReplicatedClass
    {
        [StoredAs("")]
        internal Dictionary<string, string> All { get; } = [];

        private static ReadOnlySpan<byte> FromStored(ReadOnlySpan<byte> stored, Type _) =>
            Serializers.CopyReferences(stored);
    }

    [Replicated(Deterministic = true, RestoresCopies = true)]
    internal sealed partial class Copying : ReplicatedClass
    {
        internal List<User> Users { get; } = [];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Blobs : ReplicatedClass
    {
        internal ImmutableList<byte[]> All { get; } = [];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Crowd : ReplicatedClass
    {
        internal ImmutableDictionary<string, Person> People { get; } = ImmutableDictionary<string, Person>.Empty;
    }
}
