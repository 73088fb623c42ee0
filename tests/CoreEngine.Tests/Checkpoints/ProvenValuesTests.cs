using CoreEngine.Typed;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

/// <summary>Compares the bytes that an older release signed with claims in a later release's types.</summary>
public sealed partial class ProvenValuesTests
{
    [Fact]
    public void A_reply_cannot_claim_a_member_that_its_proof_omits() =>
        Assert.False(ProvenValues.IsReply("{}"u8, new() { Fee = 0 }, OutcomeTests.Cashier.Methods.Pay.Result));

    [Theory]
    [InlineData(0, true)]
    [InlineData(999, false)]
    public void An_omitted_argument_can_be_claimed_only_as_it_is_read(int paid, bool matches) =>
        Assert.Equal(matches, ProvenValues.IsCommand("{}"u8, new(paid), Till.Methods.Pay.Arguments));

    [Fact]
    public void An_unsorted_reply_matches() => Assert.True(ProvenValues.IsReply(
        """{"b":1,"a":2}"""u8, new() { ['b'] = 1, ['a'] = 2 }, OutcomeTests.Lister.Methods.Spread.Result));

    [Fact]
    public void A_command_that_cannot_be_read_matches_nothing() =>
        Assert.False(ProvenValues.IsCommand("""{"Paid":"much"}"""u8, new(1), Till.Methods.Pay.Arguments));

    [Replicated(Deterministic = true)]
    internal sealed partial class Till
    {
        [Command, StoredAs("")]
        public int Pay(int paid = 0) => paid;
    }
}
