// Goal: a field from another source generator is stored, or the build fails. Method: add code after the generator ran.
using System;
using System.IO;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Analyzers.Tests;

public sealed class GeneratedFieldTests
{
    private const string Shop =
        "[Replicated(Deterministic = true)] partial class Shop { [Command] public void Add() { } ";

    [Theory]
    [InlineData("")]
    [InlineData("readonly StackTrace _trace = new();")]
    public async Task An_ID_has_the_same_bytes_in_each_build_and_in_a_library(string debug)
    {
        string members =
            $"{debug} public int Value {{ get; }} = 7; readonly string? _realm = \"eu\"; public Id() {{ }}";
        string root = LibraryTypeTests.Root("Id", "new()");
        using Release own = new("", $"{root} partial struct Id;", $"partial struct Id {{ {members} }}");
        using Release moved = new($"using System.Diagnostics; public struct Id {{ {members} }}", root);

        Assert.Empty(await own.ErrorsAsync());
        Assert.Equal("""{"It":{"Value":7,"Realm":"eu"}}""", own.WriteSample());
        Assert.Equal(own.WriteSample(), moved.WriteSample());
    }

    [Fact]
    public async Task A_generated_property_of_the_class_is_state_and_a_marked_one_is_not()
    {
        using Release with = new(
            "",
            "[Replicated(Deterministic = true)] partial class Shop([NotStored] ILogger? log) "
            + "{ public Shop() : this(null) { } [Command] "
            + "public void Add() { } partial int Count { get; } [NotStored] partial object Cache { get; } }",
            "partial class Shop { partial int Count { get => field; } partial object Cache { get => field; } "
            + "long _sum = 5; object? Log => log; }");
        using Release without = new("", $"{Shop} int _count; long _sum; }}");

        Assert.Empty(await with.ErrorsAsync());
        await with.RestoreFromAsync(without);
        await without.RestoreFromAsync(with);
        using Release other = new("", $"{Shop} int _count; string _sum = \"\"; }}");
        _ = await Assert.ThrowsAsync<InvalidDataException>(() => other.RestoreFromAsync(with));
    }

    [Theory]
    [InlineData("Id _last;")]
    [InlineData("List<Id> _last = [new()];")]
    public async Task An_ID_that_was_stored_without_its_value_is_refused(string member)
    {
        using Release old = new("", $"{Shop} {member} }} struct Id;");
        using Release next = new("", $"{Shop} {member} }} partial struct Id;", "partial struct Id { int _value; }");

        Assert.Matches(
            "Shop._last.*Id._value is missing",
            (await Assert.ThrowsAsync<InvalidDataException>(() => next.RestoreFromAsync(old))).Message);
    }

    [Theory]
    [InlineData("partial class Shop { List<int> _items = []; }", "Shop._items")]
    [InlineData("partial class Part { object? _any; }", "Part._any")]
    [InlineData("partial class Part { int size; }", "Part.size")]
    [InlineData("partial class Part { public event Action? Changed; }", "Part.Changed")]
    [InlineData("partial class Part : Base; class Base { int _more; }", "base class")]
    public async Task Any_other_addition_fails_the_build_and_also_the_start(string generated, string error)
    {
        using Release release = new("", $"{Shop} Part? _part; }} partial class Part {{ int _size; }}", generated);

        Assert.Matches($"^CE1020 .*{error}", Assert.Single(await release.ErrorsAsync()));
        Assert.Matches(error, Assert.ThrowsAny<Exception>(release.NewShop).GetBaseException().Message);
    }
}
