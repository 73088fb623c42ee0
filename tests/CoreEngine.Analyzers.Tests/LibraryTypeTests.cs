// Goal: a library's type is stored as it would be in the project, or the build fails. Method: compile a library and an
// application, and run the generated serializer.
using System;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Analyzers.Tests;

public sealed class LibraryTypeTests
{
    private const string Domain = """
        public abstract class Entity<TId>(TId id) { public TId Id => id; private protected int _version = 3; }
        public sealed class Account(int id, string owner) : Entity<int>(id)
        {
            private readonly List<Payment> _payments = [new Card("visa", 5), new Cash(7)];
            [System.Text.Json.Serialization.JsonPropertyName("holder")]
            public string Owner { get; private set; } = owner;
            public Page<Money> Limits { get; init; } = new([new(9)]);
            public List<string> Tags => field ??= [];
            internal Day Opened = new(20);
        }
        public abstract record Payment(long Cents);
        public sealed record Card(string Brand, long Cents) : Payment(Cents);
        public sealed record Cash(long Cents) : Payment(Cents);
        public sealed record Page<T>(T[] Items);
        public readonly struct Money(long cents) { private readonly long _cents = cents; }
        public readonly struct Day(int number) { private readonly Packed _packed = new(number); }
        internal readonly struct Packed(int bits) { private readonly int _bits = bits; }
        """;

    [Fact]
    public void Moving_types_to_a_library_changes_no_byte()
    {
        string root = Root("Account", """new(1, "ann")""");
        using Release inside = new("", root + Domain), outside = new(Domain, root);

        Assert.Equal(
            """
            {"It":{"Payments":[{"$type":"Card","Brand":"visa","Cents":5},{"$type":"Cash","Cents":7}],"holder":"ann",
            "Limits":{"Items":[{"Cents":9}]},"Tags":null,"Opened":{"Packed":{"Bits":20}},"Id":1,"Version":3}}
            """.ReplaceLineEndings(""),
            outside.WriteSample());
        Assert.Equal(inside.WriteSample(), outside.WriteSample());
    }

    [Theory]
    [InlineData("public record A(int Old, int New = 5);", "5")]
    [InlineData("public record A(int Old, string? New = null);", "null")]
    [InlineData("public record A(int Old) { public long New { get; init; } = -500; }", "-500")]
    [InlineData("public record A(int Old) { public bool New { get; init; } = true; }", "true")]
    [InlineData("public record A(int Old) { public int New { get; init; } }", "0")]
    [InlineData("public record A(int Old) { private readonly List<int> _new = []; }", "[]")]
    [InlineData("public class A { public int Old; string _new = \"x\"; public A() { } A(int a) { } }", "\"x\"")]
    [InlineData("[CoreEngine.Replicated] public partial record A(int Old) { public decimal New = 1.5m; }", "1.5")]
    [InlineData("public class A { public int Old; public string New = string.Empty; }", "\"\"")]
    [InlineData("public class A { public int Old; public decimal New = -1.50m; }", "-1.50")]
    [InlineData("public class A { public int Old; public decimal? New = 20; }", "20")]
    [InlineData("public class A { public int Old; public decimal New = 1; }", "1")]
    [InlineData("public class A { public int Old; public double? New = 5; }", "5")]
    [InlineData("public class A { public int Old; public long? New = 5; }", "5")]
    [InlineData("public class A { public int Old; public string[] New = []; }", "[]")]
    [InlineData("public class A { public int Old; public IReadOnlyList<string> New = []; }", "[]")]
    [InlineData("public class A { public int Old; public ICollection<string> New = new List<string>(); }", "[]")]
    [InlineData("public class A { public int Old; System.Collections.Immutable.ImmutableList<int> _new = []; }", "[]")]
    [InlineData("public class A { public int Old; System.Collections.Immutable.ImmutableArray<int> _new = []; }", "[]")]
    [InlineData("public class A { public int Old, New = 5; public A() { } public A(int a) : this() => Old = a; }", "5")]
    [InlineData("public class A { public int Old, New; A(int @new = 5) => New = @new; A() : this(7) { } }", null)]
    [InlineData("public class A { public int Old; public ICollection<string> New = new HashSet<string>(); }", null)]
    [InlineData("public class A { public int Old; string _new = Empty; static readonly string Empty = \"x\"; }", null)]
    [InlineData("public record A(int Old, int New);", null)]
    [InlineData("public record A(int Old = 1) { public int New { get; init; } = Old; }", null)]
    [InlineData("public record A(int Old, int New = 5) { public int New { get; } = New * 2; }", null)]
    [InlineData("public record A(int Old) { public int New { get; } = Old > 0 ? 1 : 2; }", null)]
    [InlineData("public class A { public int Old, New; public A() => Fill(); void Fill() => New = 4; }", null)]
    [InlineData("public class A { public int Old, New; public A() { } public A(int a) => New = 4; }", null)]
    [InlineData("public struct A { public int Old; int _new; public static A Of() => new() { _new = 4 }; }", null)]
    public void A_new_member_has_its_initial_value_or_is_required(string library, string? expected)
    {
        using Release release = new(library, Root("A", "default!"));
        string Read() => release.Rewrite("""{"It":{"Old":1}}""");

        if (expected is null)
        {
            Assert.Matches(@"A\.(N|_n)ew is missing", Assert.Throws<JsonException>(Read).Message);
        }
        else
        {
            Assert.Equal($$$"""{"It":{"Old":1,"New":{{{expected}}}}}""", Read());
        }
    }

    [Theory]
    [InlineData("public List<int> New { get; } = new(); public A() => New.Add(1);")]
    [InlineData("readonly List<int> _new = []; List<int> All => _new; public A() => All.Add(1);")]
    [InlineData("public List<int> New = []; public A() => Fill(this); static void Fill(A it) => it.New.Add(1);")]
    [InlineData("public required int New { get; init; }")]
    [InlineData("public Id New { get; set; }")]
    [InlineData("public (int, Id) New { get; set; }")]
    public void A_new_member_that_never_starts_empty_is_required(string member)
    {
        string type = $"public class A {{ public int Old; {member} }} "
            + "[System.CodeDom.Compiler.GeneratedCode(null, null)] public partial struct Id;";
        using Release inside = new("", Root("A", "default!") + type), outside = new(type, Root("A", "default!"));

        Assert.All([inside, outside], release => Assert.Matches(
            @"A\.(N|_n)ew is missing",
            Assert.Throws<JsonException>(() => release.Rewrite("""{"It":{"Old":1}}""")).Message));
    }

    [Fact]
    public void A_new_member_may_start_as_a_new_object_of_a_library()
    {
        using Release release = new(
            "public class B { public int? Limit = 5; }", Root("A", "new()") + "class A { public B New = new(); }");

        Assert.Equal("""{"It":{"New":{"Limit":5}}}""", release.Rewrite("""{"It":{}}"""));
    }

    [Theory]
    [InlineData("public static A Of(string s) => new() { _label = s == \"\" ? null : s };")]
    [InlineData("public static A Of(string s) => new() { _label = s != \"\" ? s : null };")]
    [InlineData("public static A Of(string s) { A a = new(); Set(out a._label); return a; void Set(out string? to) "
        + "=> to = s; }")]
    [InlineData("public static A Of(string s) => B.Of(s); class B { public static A Of(string s) "
        + "=> new() { _label = s }; }")]
    public void A_field_that_other_code_also_fills_is_no_cache(string factory)
    {
        using Release release = new(
            $"public class A {{ string? _label; public override string ToString() => _label ??= \"#\"; {factory} }}",
            Root("A", "A.Of(\"urgent\")"));

        Assert.Equal("""{"It":{"Label":"urgent"}}""", release.WriteSample());
    }

    [Theory]
    [InlineData("public class A { B _b = new(); List<B> _all = []; } class B { }")]
    [InlineData("public abstract class A { class B : A { } class C : A { } }")]
    public async Task A_hidden_type_is_one_error_at_the_member_of_the_application(string library)
    {
        using Release release = new(library, Root("A", "default!"));

        Assert.Matches("^CE1020 'Root.It' .*record of your own", Assert.Single(await release.ErrorsAsync()));
        release.RequireCompiles();
    }

    [Fact]
    public async Task A_new_private_field_is_not_taken_from_the_initial_state()
    {
        const string Shop =
            "[Replicated(Deterministic = true)] partial class Shop { A _a = new(1); [Command] public void Add() { } }";
        using Release old = new("public struct A(int n) { int _days = n; }", Shop);
        using Release next = new("public struct A(int n) { int _days = n, _hours = n * 24; }", Shop);

        Assert.Matches(
            "A._hours", (await Assert.ThrowsAsync<InvalidDataException>(() => next.RestoreFromAsync(old))).Message);
    }

    [Fact]
    public void A_package_may_use_the_namespace_System_and_an_explicit_layout()
    {
        using Release release = new(
            "using System.Runtime.InteropServices; namespace System; [StructLayout(LayoutKind.Explicit, Size = 2)] "
            + "public struct Id() { [FieldOffset(0)] byte _low = 1; [FieldOffset(1)] byte _high = 2; }",
            Root("Id", "new()"));

        Assert.Equal("""{"It":{"Low":1,"High":2}}""", release.WriteSample());
    }

    [Fact]
    public void A_cached_hash_code_is_left_out()
    {
        using Release release = new(
            "public class A { string _name = \"a\"; int? _hash; public void Rename() => (_name, _hash) = (\"b\", null);"
            + "public override int GetHashCode() => _hash ??= _name.GetHashCode(); }",
            Root("A", "new()"));

        Assert.Equal("""{"It":{"Name":"a"}}""", release.WriteSample());
    }

    [Theory]
    [InlineData("public class A { int _secret; }", "reference assembly", true)]
    [InlineData("public unsafe struct A { fixed byte _bytes[4]; }", "A._bytes")]
    [InlineData("public unsafe struct A { byte* _first; }", "A._first")]
    [InlineData("[System.Runtime.CompilerServices.InlineArray(4)] public struct A { int _first; }", "not a supported")]
    [InlineData("using System.Runtime.InteropServices; [StructLayout((short)0, Size = 9)] public struct A;", "size")]
    [InlineData("public class A { object? _a, _b; Action? _c; }", "A._a")]
    [InlineData("public class A { string? _text; public string Text => _text ??= \"a\"; }", "a getter fills it")]
    [InlineData("public class A(string s) { readonly int _hash = s.GetHashCode(); }", "hash code")]
    [InlineData("public class A { [CoreEngine.NotStored] int _limit = 5; }", "first use")]
    public async Task What_cannot_be_stored_whole_is_one_error(string library, string error, bool isReference = false)
    {
        using Release release = new(library, Root("A", "default!"), isReference: isReference);

        Assert.Contains(error, Assert.Single(await release.ErrorsAsync()), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("public class A { List<int> _items = []; }", "A? _a", "CE1023")]
    [InlineData("public class A { List<int> _items = []; }", "readonly Table<int, A> _a = new()", "")]
    [InlineData("public class A { string? _text; public string Text => _text ??= \"a\"; }", "A? _a", "")]
    [InlineData("public struct A { byte _high, _low; }", "readonly Table<A, int> _a = new()", "")]
    [InlineData("public struct A { double _value; }", "readonly Table<A, int> _a = new()", "CE1021")]
    public async Task The_rules_of_a_transactional_class_see_private_fields(string library, string field, string id)
    {
        using Release release =
            new(library, $"[Replicated] partial class Shop {{ {field}; [Command] public void Add() {{ }} }}");

        Assert.Equal(id, string.Concat((await release.ErrorsAsync()).Select(static it => it.Split(' ')[0])));
    }

    [Fact]
    public async Task A_private_field_does_not_take_over_from_a_JSON_context()
    {
        using Release release = new(
            "public class A { readonly List<int> _items = []; public IReadOnlyList<int> Lines => _items; }",
            "[Replicated(KeepsJsonFormat = true)] partial record Root(A It);");

        Assert.Matches("A._items.*did not read", Assert.Single(await release.ErrorsAsync()));
    }

    [Theory]
    [InlineData("public class A { int _count, _added; }", "A._added")]
    [InlineData("public class A { long _count; }", "A._count")]
    [InlineData("public class A { }", "A._count")]
    [InlineData("public class A : B { int _count; } public class B { int _more; }", "base class B")]
    public void A_library_that_was_replaced_without_a_build_is_refused(string library, string error)
    {
        using Release release = new(
            "public class A { int _count; }",
            "[Replicated(Deterministic = true)] partial class Shop { [Command] public void Add(A a) { } }");
        release.ReplaceLibrary(library);

        Assert.Contains(
            error, Assert.ThrowsAny<Exception>(release.NewShop).GetBaseException().Message, StringComparison.Ordinal);
    }

    internal static string Root(string type, string sample) =>
        $"[Replicated] partial record Root({type} It) {{ public static Root Sample => new(It: {sample}); }}";
}
