// Goal: a smart enum from a library comes back as its static instance. Method: compile both, and read JSON.
using Xunit;

namespace CoreEngine.Analyzers.Tests;

public sealed class LibraryInstanceTests
{
    private const string Library = """
        public abstract class SmartEnum<T>(string name) { public string Name { get; } = name; }
        public sealed class Plan
        {
            public static Plan Free { get; } = new("free", 0);
            public static Plan Paid { get; } = new("paid", 9);
            private Plan(string name, int price) => (Name, Price) = (name, price);
            public string Name { get; }
            public int Price { get; }
        }
        """;

    private const string Program = """
        abstract class Size(string name) : SmartEnum<Size>(name)
        {
            public static readonly Size Small = new Tiny(), Large = new Huge();
            sealed class Tiny() : Size("s");
            sealed class Huge() : Size("l");
        }
        [Replicated]
        partial record Root(Plan Plan, Size Size) { public static Root Sample => new(Plan.Paid, Size.Large); }
        """;

    [Fact]
    public void An_instance_is_found_by_its_name()
    {
        using var release = new Release(Library, Program);

        Assert.Equal("""{"Plan":{"Name":"paid","Price":9},"Size":"Large"}""", release.WriteSample());
        Assert.Equal(release.WriteSample(), release.Rewrite("""{"Plan":{"Name":"paid"},"Size":"Large"}"""));
    }
}
