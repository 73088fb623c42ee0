// Goal: a store's value is carried whole or refused, also in an earlier format. Method: compare bytes and copies.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class StoredValueTests
{
    [Fact]
    public void Scalars_have_the_JSON_of_the_framework()
    {
        Check(long.MinValue);
        Check<int?>(null);
        Check<string?>(null);
        Check("größe <");
        Check(0.10m);
        Check(Guid.AllBitsSet);
        Check<DateTimeOffset?>(DateTimeOffset.UnixEpoch);
        Assert.Equal(double.NaN, Serializers.For<double>().Deserialize("\"NaN\""u8));
        _ = Assert.Throws<JsonException>(() => Serializers.For<int>().Deserialize("4294967296"u8));
        _ = Assert.Throws<NotSupportedException>(Serializers.For<Open>);

        static void Check<T>(T value)
        {
            Assert.Equal(JsonSerializer.Serialize(value), Write(Serializers.For<T>(), value));
            Assert.Equal(value, Serializers.For<T>().Deserialize(JsonSerializer.SerializeToUtf8Bytes(value)));
        }
    }

    [Fact]
    public void Extension_data_keeps_a_later_member_and_cannot_hide_a_known_one()
    {
        Open newer = Open.Serializer.Deserialize("""{"Limit":[5],"Balance":1}"""u8);

        Assert.Equal("""{"Balance":2,"Limit":[5]}""", Write(Open.Serializer, newer with { Balance = 2 }));
        newer.Others!["Balance"] = newer.Others["Limit"];
        _ = Assert.Throws<ArgumentException>(() => Write(Open.Serializer, newer));
        _ = Assert.Throws<JsonException>(() => Order.Serializer.Deserialize("""{"Buyer":null,"Limit":5}"""u8));
    }

    [Fact]
    public void A_struct_can_be_stored_as_its_only_field()
    {
        Assert.Equal("""{"Buyer":"ada"}""", Write(Order.Serializer, new(new("ada"))));
        Assert.Equal(new(new("ada")), Order.Serializer.Deserialize("""{"Buyer":"ada"}"""u8));
        Assert.Equal(new(Buyer: null), Order.Serializer.Deserialize("""{"Buyer":null}"""u8));
        _ = Assert.Throws<ArgumentException>(() => Write(Order.Serializer, new(default(UserId))));
    }

    [Fact]
    public void Preserved_references_become_copies_unless_they_form_a_cycle_or_explode()
    {
        string doubling = string.Concat(Enumerable.Range(1, 40).Select(static it =>
            $$""",{"$id":"{{it}}","$values":[{"$ref":"{{it - 1}}"},{"$ref":"{{it - 1}}"}]}"""));

        Assert.Equal(
            """{"A":[{"N":1}],"B":[{"N":1}],"C":{"N":1}}""",
            Copy("""{"$id":"1","A":{"$id":"2","$values":[{"$id":"3","N":1}]},"B":{"$ref":"2"},"C":{"$ref":"3"}}"""));
        Assert.Matches("cycle", Assert.Throws<JsonException>(() => Copy("""{"$id":"1","A":{"$ref":"1"}}""")).Message);
        Assert.Matches("large", Assert.Throws<JsonException>(() => Copy($$"""[{"$id":"0"}{{doubling}}]""")).Message);

        static string Copy(string json) =>
            Encoding.UTF8.GetString(Serializers.CopyReferences(Encoding.UTF8.GetBytes(json)));
    }

    private static string Write<T>(ISerializer<T> serializer, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    [Replicated]
    internal sealed partial record Open(int Balance)
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Others { get; set; }
    }

    internal readonly record struct UserId([property: StoredAs("")] string Name);

    [Replicated]
    internal sealed partial record Order(UserId? Buyer);
}
