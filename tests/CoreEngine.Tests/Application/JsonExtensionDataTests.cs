using System;
using System.Buffers;
using System.Collections.Generic;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using CoreEngine.Typed;
using CoreEngine.Typed.Json;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Reads another release's JSON as a stored value, a command, a reply and a state.</summary>
public sealed partial class JsonExtensionDataTests
{
    [Fact]
    public void A_positional_record_keeps_its_initializers()
    {
        AssertCarried<Settable>();
        AssertCarried<Struct>();

        // System.Text.Json can read a JsonObject as extension data, but not write it.
        Nodes nodes = Whole<Nodes>().Deserialize("""{"Name":"a","Later":7}"""u8);
        Assert.Equal((10, 7), (nodes.Quota, (int)nodes.Rest["Later"]!));
    }

    [Fact]
    public void Extension_data_needs_no_public_setter()
    {
        AssertCarried<GetOnly>();
        AssertCarried<PrivateSet>();
        AssertCarried<GetOnlyRecord>();
    }

    [Fact]
    public void Extension_data_keeps_its_comparer() => Assert.Contains(
        "LATER", Whole<GetOnlyRecord>().Deserialize("""{"Name":"a","Later":7}"""u8).Rest);

    [Fact]
    public void A_missing_member_does_not_get_a_new_ID() =>
        Assert.Equal(Guid.Empty, Whole<Identified>().Deserialize("""{"Name":"a"}"""u8).Id);

    private static ISerializer<T> Whole<T>() => Serializers.Whole(Serializers.Json<T>(OpenJson.Default));

    private static void AssertCarried<T>()
    {
        var format = new JsonFormat<T>(OpenJson.Default);
        foreach (string unknown in new[] { "", ""","Later":7,"Last":[null]""" })
        {
            byte[] json = Encoding.UTF8.GetBytes($$"""{"Name":"a"{{unknown}}}""");
            T[] copies =
            [
                Whole<T>().Deserialize(json),
                format.Strict(CommandReaders.Any).Deserialize(json),
                format.ForReplies(() => new(true, 0, false)).Deserialize(json),
                (T)new StateJson(format.Type, null).Restore(json, Shape.Any.ToBytes(), [])!,
            ];
            Assert.All(copies, copy =>
            {
                var written = new ArrayBufferWriter<byte>();
                Whole<T>().Serialize(copy, written);
                Assert.Equal($$"""{"Name":"a","Quota":10{{unknown}}}""", Encoding.UTF8.GetString(written.WrittenSpan));
            });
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
        public IDictionary<string, object> Rest { get; set; } = new Dictionary<string, object>();
    }

    internal sealed record Nodes(string Name)
    {
        public int Quota { get; init; } = 10;

        [JsonExtensionData]
        public JsonObject Rest { get; set; } = [];
    }

    internal sealed record GetOnlyRecord(string Name)
    {
        public int Quota { get; init; } = 10;

        [JsonExtensionData]
        public Dictionary<string, JsonElement> Rest { get; } = new(StringComparer.OrdinalIgnoreCase);
    }

    internal sealed class GetOnly
    {
        public string? Name { get; set; }

        public int Quota { get; set; } = 10;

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
    [JsonSerializable(typeof(GetOnlyRecord))]
    [JsonSerializable(typeof(GetOnly))]
    [JsonSerializable(typeof(PrivateSet))]
    [JsonSerializable(typeof(Identified))]
    private sealed partial class OpenJson : JsonSerializerContext;
}
