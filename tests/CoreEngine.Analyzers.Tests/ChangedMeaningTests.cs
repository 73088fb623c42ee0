// Goal: JSON that a later release could read as another value is refused with the member's name. Method: compile two
// releases, and pass one value through a snapshot, the log, and the proposer's check during a deployment.
using System;
using System.IO;
using System.IO.Pipelines;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using Xunit;

namespace CoreEngine.Analyzers.Tests;

public sealed class ChangedMeaningTests
{
    private const string Rights = "[Flags] enum E { Read = 1, Write = Read | 2, Admin = Write | 4, All = 7 }";
    private const string Inserted = "[Flags] enum E { Read = 1, Comment = 3, Write = 7, Admin = 15, All = 15 }";
    private const string Appended = "[Flags] enum E { Read = 1, Write = 3, Admin = 7, Audit = 8, All = 15 }";
    private const string Pets = "record Animal(int Age); record Dog(int Age) : Animal(Age); record Pup() : Dog(0);";
    private const string Exact = "record A { public HashSet<string> X { get; init; } = new(); }";
    private const string Loose = "record A { public HashSet<string> X = new(StringComparer.OrdinalIgnoreCase); }";

    [Theory]
    [InlineData("E", Rights, "E.Write", "E", Inserted)]
    [InlineData("Dictionary<E, int>", Rights, "new() { [E.Write] = 1 }", "Dictionary<E, int>", Inserted)]
    [InlineData("E", "enum E { A, B }", "(E)2", "E", "enum E { A, C, B }")]
    [InlineData("E", "enum E { A, B = 5 }", "(E)2", "E", "enum E { A, B = 2 }")]
    [InlineData("(int Min, int Max)", "", "(1, 9)", "(int Max, int Min)", "")]
    [InlineData("List<(int Min, int)>", "", "[(1, 9)]", "List<(int Other, int Min)>", "")]
    [InlineData("Dog", Pets, "new(3)", "Animal", Pets)]
    [InlineData("Animal", Pets, "new(3)", "Dog", Pets)]
    [InlineData("List<decimal>", "", "[1.0m, 1.00m]", "SortedSet<decimal>", "")]
    [InlineData("DateTimeOffset[]", "", "[default, new(1, 1, 1, 1, 0, 0, new(1, 0, 0))]",
        "HashSet<DateTimeOffset>", "")]
    public async Task A_value_that_would_change_is_refused(
        string type, string types, string value, string nextType, string nextTypes)
    {
        using Release old = ReleaseOf(type, types, value), next = ReleaseOf(nextType, nextTypes, "default!");

        Exception refusal = await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(old, next));
        Assert.Matches(@"\$\.It|Shop._it", refusal.Message);
        Assert.Matches(@"\$\.It", Assert.ThrowsAny<Exception>(() => Replay(old, next)).Message);
        Assert.Matches("'It'", Assert.Throws<CommandRefusedException>(() => Propose(old, next)).Message);
    }

    [Theory]
    [InlineData("E", Rights, "E.Write", "E", Appended)]
    [InlineData("E", Rights, "E.Admin", "E", Appended)]
    [InlineData("E", Rights, "E.Read", "E", Inserted)]
    [InlineData("E", "enum E { A, B }", "(E)9", "E", "enum E { A, C, B }")]
    [InlineData("(int Min, int Max)", "", "(1, 9)", "(int Low, int Max)", "")]
    [InlineData("(int Min, int Max)", "", "(4, 4)", "(int Max, int Min)", "")]
    [InlineData("Dog", Pets, "new(3)", "Hound", "record Pet(int Age); record Hound(int Age) : Pet(Age);")]
    [InlineData("Dog", Pets, "new Pup()", "Animal", Pets)]
    [InlineData("Animal", "record Animal(int Age);", "new(3)", "Animal", Pets)]
    [InlineData("List<int>", "", "[1, 2]", "HashSet<int>", "")]
    public async Task A_value_that_keeps_its_meaning_is_read(
        string type, string types, string value, string nextType, string nextTypes)
    {
        using Release old = ReleaseOf(type, types, value), next = ReleaseOf(nextType, nextTypes, "default!");

        await RestoreAsync(old, next);
        Assert.Equal(CommandOf(old), Replay(old, next));
        Assert.Equal(CommandOf(old), Propose(old, next));
    }

    [Fact]
    public void A_new_comparer_merges_no_items_of_a_logged_command()
    {
        using Release old = ReleaseOf("A", Exact, """new() { X = ["a", "A"] }""");
        using Release next = ReleaseOf("A", Loose, "new()");

        Assert.Matches(@"\$\.It\.X .*now equal", Assert.ThrowsAny<Exception>(() => Replay(old, next)).Message);
    }

    [Fact]
    public void Items_that_an_earlier_engine_merged_are_merged_again()
    {
        using Release old = ReleaseOf("(A, int)", Loose, "default"), next = ReleaseOf("(A, long)", Loose, "default");
        byte[] former = Shape.Parse(FormatOf(old).Shape)!.ToBytes(hasComparers: false);
        Invocation call = FormatOf(next).Strict(CommandReaders.Any with { Writer = former })
            .Deserialize("""{"$type":"Put","It":{"Item1":{"X":["a","A"]},"Item2":1}}"""u8);

        Assert.Contains("""["a"]""", Release.Write(FormatOf(next), call), StringComparison.Ordinal);
    }

    [Fact]
    public void A_group_that_began_with_an_earlier_engine_needs_no_fitting()
    {
        const string Type = "(E Rights, Dog Owner, A Other)", Types = $"{Rights} {Pets} class A {{ public";
        using Release old = ReleaseOf(Type, $"{Types} int X; }}", "default");
        using Release next = ReleaseOf(Type, $"{Types} required int X; }}", "default");
        CodecFormat<Invocation> format = FormatOf(next);
        byte[] former = FormatOf(old).Structure.ToBytes(hasComparers: false);

        Assert.NotEqual(former, FormatOf(old).Shape);
        Assert.Null(CommandFitter.FindOthers(
            format.Structure, format.FormerStructure, new(former, [(1, former), (2, format.Shape)])).Baseline);
    }

    private static Release ReleaseOf(string type, string types, string value) => new(
        "",
        $"{LibraryTypeTests.Root(type, value)} {types} [Replicated(Deterministic = true)] partial class Shop {{ "
        + $"List<{type}> _it = Root.Sample.It is {{ }} it ? [it] : []; [Command] public void Put({type} it) {{ }} }}");

    private static CodecFormat<Invocation> FormatOf(Release release) =>
        (CodecFormat<Invocation>)ReplicatedModel.Of(release.NewShop())!.Commands;

    private static string CommandOf(Release release) => $$"""{"$type":"Put",{{release.WriteSample()[1..]}}""";

    private static async Task RestoreAsync(Release old, Release next)
    {
        IStateMachine source = old.NewShop();
        ((IReleasedMachine)source).Rules = new() { IsStrict = true, Secret = new byte[32] };
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        await source.Capture()!.WriteAsync(pipe.Writer, default);
        await pipe.Writer.CompleteAsync();
        await next.NewShop().RestoreAsync(pipe.Reader, default);
    }

    private static string Replay(Release old, Release next)
    {
        ISerializer<Invocation> log = FormatOf(next).Strict(CommandReaders.Any with { Writer = FormatOf(old).Shape });
        return Release.Write(log, log.Deserialize(Encoding.UTF8.GetBytes(CommandOf(old))));
    }

    private static string Propose(Release old, Release next)
    {
        ISerializer<Invocation> proposer = FormatOf(old).Strict(new([], [(2, FormatOf(next).Shape)]));
        return Release.Write(proposer, proposer.Deserialize(Encoding.UTF8.GetBytes(CommandOf(old))));
    }
}
