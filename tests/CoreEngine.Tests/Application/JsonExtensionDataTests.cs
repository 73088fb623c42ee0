using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using CoreEngine.Typed;
using CoreEngine.Typed.Json;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Reads another release's JSON into types that have extension data.</summary>
public sealed partial class JsonExtensionDataTests
{
    [Fact]
    public void A_stored_record_keeps_its_initializers_and_unknown_members()
    {
        AssertCarried<Settable>();
        AssertCarried<Struct>();

        // System.Text.Json can read a JsonObject as extension data, but not write it.
        Nodes nodes = Whole<Nodes>().Deserialize("""{"Name":"a","Later":7}"""u8);
        Assert.Equal((10, 7), (nodes.Quota, (int)nodes.Rest["Later"]!));
    }

    [Fact]
    public void Extension_data_keeps_its_comparer() =>
        Assert.True(Whole<Struct>().Deserialize("""{"Name":"a","Later":7}"""u8).Rest.ContainsKey("LATER"));

    [Fact]
    public void A_log_and_a_snapshot_are_read_as_in_earlier_releases()
    {
        Assert.Equal(0, Commands<Settable>().Deserialize("""{"Name":"a"}"""u8).Quota);
        Assert.Equal(0, Restore<Settable, GetOnly>("""{"Name":"a"}"""u8).Quota);
        Assert.Empty(Commands<GetOnly>().Deserialize("""{"Later":7}"""u8).Rest);
    }

    [Fact]
    public void Extension_data_without_a_public_setter_is_refused_instead_of_lost()
    {
        var bytes = new ArrayBufferWriter<byte>();
        var command = new GetOnly();
        Commands<GetOnly>().Serialize(command, bytes);
        command.Rest["Later"] = JsonElement.Parse("7");

        _ = Assert.Throws<CommandRefusedException>(() => Commands<GetOnly>().Serialize(command, bytes));
        _ = Assert.Throws<ArgumentException>(Whole<GetOnly>);
        _ = Assert.Throws<ArgumentException>(Whole<PrivateSet>);
        _ = Assert.Throws<InvalidDataException>(() => Restore<GetOnly, Settable>("""{"Name":"a","Quota":3}"""u8));
        Assert.Equal("a", Restore<GetOnly, Settable>("""{"Name":"a","Quota":10}"""u8).Name);
    }

    [Fact]
    public void A_missing_member_does_not_get_a_new_ID()
    {
        byte[] named = Encoding.UTF8.GetBytes($$"""{"Id":"{{Guid.AllBitsSet}}","Name":"a"}""");

        Assert.All([Whole<Identified>(), Commands<Identified>()], json =>
        {
            Assert.Equal(Guid.Empty, json.Deserialize("""{"Name":"a"}"""u8).Id);
            Assert.Equal(Guid.AllBitsSet, json.Deserialize(named).Id);
        });
    }

    private static ISerializer<T> Whole<T>() => Serializers.Whole(Serializers.Json<T>(OpenJson.Default));

    private static ISerializer<T> Commands<T>() => new JsonFormat<T>(OpenJson.Default).Strict(CommandReaders.Any);

    private static StateJson State<T>() => new(new JsonFormat<T>(OpenJson.Default).Type, null);

    private static T Restore<T, TWriter>(ReadOnlySpan<byte> json) =>
        (T)State<T>().Restore(json, State<TWriter>().ShapeBytes, [])!;

    private static void AssertCarried<T>()
    {
        foreach (string unknown in new[] { "", ""","Later":7,"Last":[null]""" })
        {
            T copy = Whole<T>().Deserialize(Encoding.UTF8.GetBytes($$"""{"Name":"a"{{unknown}}}"""));
            var written = new ArrayBufferWriter<byte>();
            Whole<T>().Serialize(copy, written);
            Assert.Equal($$"""{"Name":"a","Quota":10{{unknown}}}""", Encoding.UTF8.GetString(written.WrittenSpan));
        }
    }

    internal sealed record Settable(string Name)
    {
        public int Quota { get; init; } = 10;

        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; set; }
    }

    [method: JsonConstructor]
    internal record struct Struct(string Name)
    {
        public int Quota { get; init; } = 10;

        [JsonExtensionData]
        public IDictionary<string, object> Rest { get; set; } =
            new Dictionary<string, object>(StringComparer.OrdinalIgnoreCase);
    }

    internal sealed record Nodes(string Name)
    {
        public int Quota { get; init; } = 10;

        [JsonExtensionData]
        public JsonObject Rest { get; set; } = [];
    }

    internal sealed class GetOnly
    {
        public string? Name { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JsonElement> Rest { get; } = [];
    }

    internal sealed record PrivateSet(string Name, int Quota = 10)
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; private set; }
    }

    internal sealed record Identified(string Name)
    {
        public Guid Id { get; set; } = Guid.NewGuid();

        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; set; }
    }

    [JsonSerializable(typeof(Settable))]
    [JsonSerializable(typeof(Struct))]
    [JsonSerializable(typeof(Nodes))]
    [JsonSerializable(typeof(GetOnly))]
    [JsonSerializable(typeof(PrivateSet))]
    [JsonSerializable(typeof(Identified))]
    private sealed partial class OpenJson : JsonSerializerContext;
}
