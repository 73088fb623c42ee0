// Goal: each kind of malformed update is refused with its cause. Method: updates written byte by byte.
using System;
using System.Linq;
using CoreEngine.Yjs.Format;
using Xunit;
using static CoreEngine.Yjs.Tests.Format.Updates;

namespace CoreEngine.Yjs.Tests.Format;

public sealed class ValidationTests
{
    /// <summary>One struct of client 1, at clock 0.</summary>
    private const string One = "01 01 01 00";

    /// <summary>The parent is the root "t".</summary>
    private const string Root = "01 01 74";

    /// <summary>Updates on which a client throws.</summary>
    internal static readonly (string Hex, string Error)[] Fatal =
    [
        ("", "ends early"),
        ($"{One} 04 {Root} 05 61", "ends early"),
        ("ff ff ff ff 0f", "ends early"),
        ($"{One} 04 {Root} 02 c3 28 00", "not UTF-8"),
        ($"{One} 04 {Root} 03 ed a0 80 00", "not UTF-8"),
        ($"{One} 05 {Root} 01 7b 00", "not JSON"),
        ($"{One} 05 {Root} 00 00", "not JSON"),
        ($"{One} 05 {Root} 04 ef bb bf 31 00", "not JSON"),
        ($"{One} 06 {Root} 01 62 03 31 20 32 00", "not JSON"),
        ($"{One} 02 {Root} 01 02 30 31 00", "not JSON"),
        ($"{One} 07 {Root} 07 00", "out of range"),
        ($"{One} 08 {Root} 01 73 00", "type is unknown"),
        ($"{One} 0b {Root} 7e 00", "kind is unknown"),
        ($"{One} 09 {Root} 01 67 7e 00", "not an object"),
        ($"{One} 09 {Root} 01 67 76 01 04 67756964 7e 00", "reserved option"),
        ($"{One} 08 {Root} 01 76 01 09 5f5f70726f746f5f5f 74 00 00", "prototype"),
        ($"{One} 08 {Root} 01 {string.Concat(Enumerable.Repeat("7501", 100_000))} 7e 00", "too deeply"),
        ($"{One} 84 01 00 01 61 00", "future"),
        ($"{One} 44 01 05 01 61 00", "future"),
        ($"{One} 04 00 01 00 01 61 00", "future"),
        ("00 01 01 01 00 00", "length is zero"),
        ("01 01 ff ff ff ff ff ff ff ff ff 01 00 00 01 00", "out of range"),
    ];

    /// <summary>Updates that Yjs never writes, and reads loosely or in more than one way.</summary>
    private static readonly (string Hex, string Error)[] Irregular =
    [
        ("00 00 00", "follow the end"),
        ($"{One} 04 {Root} 00 00", "length is zero"),
        ($"{One} 00 00 00", "length is zero"),
        ($"{One} 0a 00 00", "length is zero"),
        ($"{One} 08 {Root} 00 00", "length is zero"),
        ($"{One} 8a 01 00", "flags"),
        ($"{One} 04 02 02 00 01 61 00", "out of range"),
        ("01 01 01 ff ff ff ff 07 00 01 00", "clock is out of range"),
        ("00 01 01 01 01 ff ff ff ff 07", "clock is out of range"),
        ("02 01 01 00 00 01 01 01 01 00 01 00", "structs are listed twice"),
        ("00 02 01 01 00 01 01 01 05 01", "deletions are listed twice"),
        ("00 01 01 02 05 01 00 01", "out of order"),
    ];

    [Fact]
    public void A_malformed_update_is_refused_with_its_cause() => Assert.All(Fatal.Concat(Irregular), static one =>
    {
        Assert.False(YjsUpdate.TryValidate(Hex(one.Hex), out string? error));
        Assert.Contains(one.Error, error, StringComparison.Ordinal);
        var set = new UpdateSet();
        Assert.Throws<ArgumentException>(() => set.Add(Hex(one.Hex)));
        Assert.Equal([0, 0], set.Encode());
    });

    [Fact]
    public void A_client_may_send_a_million_parts()
    {
        static byte[] Collected(string count, int structs) =>
            Hex($"01 {count} 01 00 {string.Concat(Enumerable.Repeat("0001", structs))} 00");

        Assert.True(YjsUpdate.TryAccept(Collected("bf 84 3d", 999_999), out string? error), error);
        Assert.False(YjsUpdate.TryAccept(Collected("c0 84 3d", 1_000_000), out error));
        Assert.Contains("more than 1,000,000", error, StringComparison.Ordinal);
        Assert.True(YjsUpdate.TryValidate(Collected("c0 84 3d", 1_000_000), out error), error);
    }

    [Theory]
    [InlineData("00 00")]
    [InlineData($"{One} 05 {Root} 08 22 5c 75 64 38 33 64 22 00")] // Half a surrogate pair, escaped in JSON.
    [InlineData($"{One} 08 {Root} 01 76 01 09 5f5f70726f746f5f5f 76 00 00")] // A harmless "__proto__".
    [InlineData("01 01 ff ff ff ff ff ff ff 0f 00 00 ff ff ff ff 07 00")] // The largest client and clock.
    public void An_unusual_update_is_accepted(string hex) =>
        Assert.True(YjsUpdate.TryValidate(Hex(hex), out string? error), error);

    [Theory]
    [InlineData("")]
    [InlineData("01 01")]
    [InlineData("00 00")]
    [InlineData("ff ff ff ff 0f 01 01")]
    public void A_malformed_state_vector_is_refused(string hex) =>
        Assert.False(Merge(Insertion(0, "a")).TryEncodeSince(Hex(hex), out _));
}
