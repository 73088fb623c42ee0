using System;
using System.Collections.Generic;
using System.Text.Json.Serialization;
using CoreEngine.Typed;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

/// <summary>Compares the bytes that an older release signed with claims in a later release's types.</summary>
public sealed partial class ProvenValuesTests
{
    [Fact]
    public void A_reply_cannot_claim_a_member_that_its_context_omits()
    {
        Assert.False(ProvenValues.IsReply("{}"u8, new() { Fee = 0 }, Serializers.Json<Charge>(ChargeJson.Default)));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(999, false)]
    public void An_omitted_argument_can_be_claimed_only_as_it_is_read(int paid, bool matches)
    {
        ISerializer<Payment> json = Serializers.Json<Payment>(LaterJson.Default);

        Assert.Equal(matches, ProvenValues.IsReply("{}"u8, new(paid), json));
        Assert.Equal(matches, ProvenValues.IsCommand("{}"u8, new(paid), json));
    }

    [Fact]
    public void An_unsorted_reply_matches() => Assert.True(ProvenValues.IsReply(
        """{"b":1,"a":2}"""u8,
        new() { ['b'] = 1, ['a'] = 2 },
        Serializers.Json<Dictionary<char, long>>(ListerJson.Default)));

    [Fact]
    public void A_command_that_its_constructor_refuses_matches_nothing() => Assert.False(
        ProvenValues.IsCommand("""{"Count":-1}"""u8, new(1), Serializers.Json<Order>(LaterJson.Default)));

    internal sealed class Payment(int paid)
    {
        public int Paid { get; } = paid;
    }

    internal sealed record Order(int Count)
    {
        public int Count { get; init; } = Count >= 0 ? Count : throw new InvalidOperationException("negative");
    }

    [JsonSourceGenerationOptions(IgnoreReadOnlyProperties = true)]
    [JsonSerializable(typeof(Payment))]
    [JsonSerializable(typeof(Order))]
    private sealed partial class LaterJson : JsonSerializerContext;
}
