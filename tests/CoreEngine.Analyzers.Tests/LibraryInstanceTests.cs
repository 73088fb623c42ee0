// Goal: only a static instance comes back as one, also after an edit. Method: compile releases, and pass JSON on.
using System;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Typed;
using Xunit;

namespace CoreEngine.Analyzers.Tests;

public sealed class LibraryInstanceTests
{
    private const string Library = """
        namespace Ardalis.SmartEnum
        {
            public abstract class SmartEnum<T>(string name)
            {
                public string Name { get; } = name;
                public override bool Equals(object other) => other is SmartEnum<T> it && it.Name == Name;
                public override int GetHashCode() => 0;
            }
        }
        public sealed class One : Ardalis.SmartEnum.SmartEnum<One>
        {
            public static readonly One Only = new();
            private One() : base("1") { }
            public One Next() => this;
        }
        public sealed class User
        {
            public static User Root { get; } = new(1, "root");
            public static User Guest { get; } = new(2, "guest");
            private User(int id, string name) => (Id, Name) = (id, name);
            public int Id { get; }
            public string Name { get; }
            public static User FromId(int id) => id == 1 ? Root : Guest;
            public static bool TryCreate(int id, string name, out User user) => (user = new(id, name)) != null;
        }
        public sealed class Money
        {
            public static readonly Money Zero = new(0, "EUR"), One = new(1, "EUR");
            private Money(int value, string unit) => (Value, Unit) = (value, unit);
            public int Value { get; }
            public string Unit { get; }
            public static Money[] Create(int value, string unit) => [new(value, unit)];
            public override bool Equals(object other) => other is Money it && (it.Value, it.Unit) == (Value, Unit);
            public override int GetHashCode() => Value;
        }
        public sealed class Cart { public static readonly Cart Empty = new(); public List<int> Items { get; } = []; }
        """;

    private const string Plans = """Free = new(1, "free"), Silver = new(2, "silver")""";

    [Theory]
    [InlineData("User", "User.FromId(2)", "\"Guest\"")]
    [InlineData("User", """User.TryCreate(77, "root", out var it) ? it : null""", """{"Id":77,"Name":"root"}""")]
    [InlineData("User", """User.TryCreate(1, "root", out var it) ? it : null""", """["Root",{"Id":1,"Name":"root"}]""")]
    [InlineData("Money", """Money.Create(0, "USD")[0]""", """{"Value":0,"Unit":"USD"}""")]
    [InlineData("Money", "Money.Zero", """{"Value":0,"Unit":"EUR"}""")]
    [InlineData("Cart", "Cart.Empty", """{"Items":[]}""")]
    [InlineData("One", "One.Only", "\"Only\"")]
    public void A_value_of_a_library_comes_back_as_it_was(string type, string value, string json)
    {
        using var release = new Release(Library, RootOf(type, value));

        Assert.Equal($$"""{"It":{{json}}}""", release.WriteSample());
    }

    [Theory]
    [InlineData("""Free = new(1, "free"), Silver = new(2, "basic"), Gold = new(3, "silver")""", "")]
    [InlineData(Plans, "public Func<int> Price { get; } = () => 1;")]
    [InlineData(Plans, "public int Price { get; private set; } = 9;")]
    [InlineData(Plans, """public static Plan Make() => new(2, "silver");""")]
    [InlineData(Plans, """public static Plan Make() => new(3, ""); public override bool Equals(object it) => true;""")]
    public void A_name_is_read_after_an_edit(string instances, string members)
    {
        using var edited = new Release("", PlanOf(instances, members));

        Assert.Equal(edited.WriteSample(), edited.Rewrite("""{"It":"Silver"}"""));
    }

    [Theory]
    [InlineData("", "\"Bronze\"", "Root.It .* no static instance 'Bronze'")]
    [InlineData("", """{"Id":2,"Name":"bronze"}""", "Root.It .* do not identify")]
    [InlineData("public List<int> Uses { get; } = [];", "\"Silver\"", "Root.It .* keep the class immutable")]
    [InlineData("int _uses; public void Use() => _uses++;", "\"Silver\"", "Root.It .* keep the class immutable")]
    public void What_is_no_instance_of_this_release_is_refused(string members, string json, string message)
    {
        using var edited = new Release("", PlanOf(Plans, members));

        Assert.Matches(message, Assert.Throws<JsonException>(() => edited.Rewrite($$"""{"It":{{json}}}""")).Message);
    }

    [Fact]
    public async Task A_corrected_label_changes_no_hash()
    {
        const string Shop = """
            [Replicated(Deterministic = true)]
            partial class Shop { Plan _plan = Plan.Silver; [Command] public void Set() => _plan = null; }
            """;
        using Release first = new("", PlanOf(Plans, "") + Shop),
            second = new("", PlanOf(Plans.Replace("silver", "shiny", StringComparison.Ordinal), "") + Shop);
        IStateMachine[] shops = [first.NewShop(), second.NewShop()];
        Array.ForEach(shops, static it => ((IReleasedMachine)it).Rules = new() { Secret = new byte[32] });

        Assert.Equal(
            ((IReleasedMachine)shops[0]).CaptureComparable()!.Hash(default),
            ((IReleasedMachine)shops[1]).CaptureComparable()!.Hash(default));
        Assert.Empty(await second.ErrorsAsync());
    }

    private static string RootOf(string type, string value) =>
        $"[Replicated] partial record Root({type} It) {{ public static Root Sample => new({value}); }}";

    private static string PlanOf(string instances, string members) => RootOf("Plan", "Plan.Silver") + $$"""
        sealed class Plan
        {
            public static readonly Plan {{instances}};
            Plan(int id, string name) => (Id, Name) = (id, name);
            public int Id { get; }
            public string Name { get; }
            {{members}}
        }
        """;
}
