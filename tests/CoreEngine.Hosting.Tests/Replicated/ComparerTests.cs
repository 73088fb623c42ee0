using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Globalization;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Generated;
using CoreEngine.Model;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using Xunit;
using static CoreEngine.Hosting.Tests.Replicated.RoundTripTests;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: a collection comes back with its comparer, also in another release. Method: pass values between
/// classes that stand for releases. A shape without comparers stands for 0.6.0.</summary>
public sealed partial class ComparerTests
{
    private const string Marked = """{"$comparer":"OrdinalIgnoreCase","$items":["a"]}""";

    private static readonly StringComparer AnyCase = StringComparer.OrdinalIgnoreCase;
    private static readonly IComparer<int> Falling = Comparer<int>.Create(static (a, b) => b.CompareTo(a));

    [Fact]
    public async Task Each_instance_keeps_its_comparer_in_every_use()
    {
        var culture = StringComparer.Create(CultureInfo.InvariantCulture, CompareOptions.IgnoreCase);
        var bag = new Bag(
            [["a", "A"], new(AnyCase) { "a" }, new(culture) { "a" }, new(new ByLength()) { "a" }],
            new(Falling) { 1, 2 },
            ImmutableDictionary.Create<string, string>(null, AnyCase).Add("$comparer", "x").Add("$items", "y"),
            new Dictionary<string, int[]>(AnyCase) { ["$comparer"] = [1] });
        (Keeper keeper, Keeper restored) = (new(), new());
        _ = keeper.Keep(bag);
        await RestoreAsync(keeper, restored);
        Bag[] copies =
        [
            Copy(Keeper.Methods.Keep.Arguments, new(bag)).Bag, Copy(Bag.Serializer, bag), restored.Kept()!,
            Keeper.Methods.Kept.Query(keeper, default)!, Copy(Keeper.Methods.Keep.Result, bag),
        ];

        Assert.All(copies, copy =>
        {
            Assert.Equal(bag.Sets.Take(3).Select(it => it.Comparer), copy.Sets.Take(3).Select(it => it.Comparer));
            _ = Assert.IsType<ByLength>(copy.Sets[3].Comparer);
            Assert.Equal([2, 1], copy.Ranks);
            Assert.Same(AnyCase, copy.Texts.ValueComparer);
            Assert.Equal("y", copy.Texts["$items"]);
            Assert.Equal([1], copy.Lookup["$COMPARER"]);
        });
    }

    [Fact]
    public void A_read_only_view_keeps_the_comparer_of_its_collection()
    {
        var views = new Views(
            new HashSet<string>(AnyCase) { "a" }.AsReadOnly(),
            new Dictionary<string, int>(AnyCase) { ["a"] = 1 }.AsReadOnly());

        Views copy = Copy(Views.Serializer, views);

        Assert.True(copy.Set.Contains("A"));
        Assert.Equal(1, copy.Map["A"]);
    }

    [Fact]
    public void A_comparer_without_a_name_is_refused()
    {
        var unnamed = new HashSet<string>(EqualityComparer<string>.Create(string.Equals, static it => it.Length));

        Assert.Matches("Ballot.Voters .* static field", Assert.Throws<ArgumentException>(() =>
            Copy(Polls.Methods.Import.Arguments, new(new(unnamed)))).Message);
        Assert.All(["Gone", "Falling", "Culture:x"], name => Assert.Matches(
            "Ballot.Voters .* no comparer",
            Assert.Throws<JsonException>(() => Polls.Methods.Import.Arguments.Deserialize(
                Import(Marked.Replace("OrdinalIgnoreCase", name, StringComparison.Ordinal)))).Message));
    }

    [Fact]
    public async Task Inner_sets_keep_their_comparer_when_the_source_suggests_another()
    {
        (Polls first, MixedPolls second, Polls third, PlainPolls plain) = (new(), new(), new(), new());
        first.Vote(1, "ann");
        await RestoreAsync(first, second);
        Assert.Equal(HashOf(first), HashOf(second));
        second.Vote(2, "bob");
        await RestoreAsync(second, third);
        await RestoreAsync(third, plain);

        Assert.Equal([true, false], [third.Has(1, "ANN"), third.Has(2, "BOB")]);
        Assert.Equal([true, false], [plain.Has(1, "ANN"), plain.Has(2, "BOB")]);
    }

    [Fact]
    public async Task An_old_snapshot_takes_the_comparer_from_the_source_unless_that_is_ambiguous()
    {
        (Polls old, Polls same, MigratedPolls migrated) = (new(), new(), new());
        old.Vote(1, "ann");
        await RestoreOldAsync(old, same);
        await RestoreOldAsync(old, migrated);

        Assert.True(same.Has(1, "ANN"));
        Assert.True(migrated.Has(1, "BOB"));
        Assert.Matches(
            @"comparer of \$.Voters\[\].* migration",
            (await Assert.ThrowsAsync<InvalidDataException>(() => RestoreOldAsync(old, new MixedPolls()))).Message);
    }

    [Fact]
    public void A_reply_is_refused_if_its_items_would_merge() => Assert.Contains(
        "now equal",
        Assert.Throws<JsonException>(() => Loose.Methods.Names.Result.Deserialize("""["ann","Ann"]"""u8)).Message,
        StringComparison.Ordinal);

    [Fact]
    public async Task A_changed_initializer_converts_its_member_unless_items_would_merge()
    {
        (Exact exact, Loose loose) = (new(), new());
        _ = exact.Add("ann");
        await RestoreAsync(exact, loose);
        _ = exact.Add("Ann");

        Assert.False(loose.Add("ANN"));
        Assert.Matches(
            "Loose._names .* now equal",
            (await Assert.ThrowsAsync<InvalidDataException>(() => RestoreAsync(exact, new Loose()))).Message);
    }

    [Fact]
    public void A_command_names_a_guessed_comparer_except_for_a_replica_that_guesses_it_too()
    {
        ICommandFormat<Invocation> format = FormatOf(new Polls());
        ISerializer<Invocation> mixed = format.Strict(new([], [(2, OldShapeOf(format))]));
        static Invocation Call(IEqualityComparer<string>? by) => Polls.Methods.Import.Bind(new(new(new(by) { "a" })));

        Assert.Equal(Import(Marked), Write(format.Strict(CommandReaders.Any), Call(AnyCase)));
        Assert.Equal(Import("""["a"]"""), Write(mixed, Call(AnyCase)));
        Assert.Equal(
            new Refusal(RefusalCode.NotDeployed, 2),
            Assert.Throws<CommandRefusedException>(() => Write(mixed, Call(null))).Refusal);
    }

    [Fact]
    public void A_logged_command_keeps_the_comparer_that_its_release_meant()
    {
        ICommandFormat<Invocation> format = FormatOf(new Polls());
        bool IgnoresCase(byte[] writer) => Polls.Methods.Import.TryRead(
            format.Strict(CommandReaders.Any with { Writer = writer }).Deserialize(Import("""["a"]""")), out var read)
            && read.Ballot.Voters.Contains("A");

        Assert.False(IgnoresCase(FormatOf(new PlainPolls()).Shape));
        Assert.True(IgnoresCase(OldShapeOf(format)));
    }

    [Fact]
    public void A_command_names_the_default_for_a_release_that_would_guess_another() => Assert.Equal(
        Import("""{"$comparer":"Default","$items":["a"]}"""),
        Write(
            FormatOf(new PlainPolls()).Strict(new([], [(2, FormatOf(new Polls()).Shape)])),
            PlainPolls.Methods.Import.Bind(new(new(["a"])))));

    [Fact]
    public void A_cached_hash_code_is_neither_written_nor_read()
    {
        HashSet<Coupon> used = [new("a")];

        Assert.Equal("""{"Code":"a","Hash":null}"""u8.ToArray(), Write(Coupon.Serializer, used.Single()));
        Assert.Contains(Coupon.Serializer.Deserialize("""{"Code":"a","Hash":17}"""u8), used);
    }

    /// <summary>0.6.0 had one shape for both sets, and replicas compare only states with equal shapes.</summary>
    [Fact]
    public void Members_that_differ_only_in_their_initializers_share_a_stored_shape() => Assert.Single(
        Shape.Parse(((IJsonFormat<object>)ReplicatedModel.Of(new Exact())!.States).ForState().ShapeBytes(false))!
            .Reachable().Keys,
        static it => it.Kind == Shape.Set);

    [Fact]
    public void Only_hash_tables_whose_order_differs_between_processes_are_sorted_in_a_command()
    {
        string[] names = [.. "abcdefghijklmnop".Select(static it => $"{it}")];
        ImmutableHashSet<int> numbers = [10, 9, 100];
        JsonNode call = JsonNode.Parse(Write(
            Keeper.Methods.Tag.Arguments,
            new(names.ToImmutableDictionary(static it => it, static _ => 0), names.ToImmutableHashSet(), numbers)))!;

        Assert.Equal(names, call["Counts"]!.AsObject().Select(static it => it.Key));
        Assert.Equal(names, call["Names"]!.AsArray().Select(static it => (string)it!));
        Assert.Equal(numbers.ToArray(), call["Numbers"]!.AsArray().Select(static it => (int)it!));
    }

    private static byte[] Import(string voters) =>
        Encoding.UTF8.GetBytes($$$"""{"$type":"Import","Ballot":{"Voters":{{{voters}}}}}""");

    private static ICommandFormat<Invocation> FormatOf(IStateMachine machine) =>
        (ICommandFormat<Invocation>)ReplicatedModel.Of(machine)!.Commands;

    private static byte[] OldShapeOf(ICommandFormat<Invocation> format) =>
        Shape.Parse(format.Shape)!.ToBytes(hasComparers: false);

    /// <summary>A group without a secret writes the snapshots of 0.6.0.</summary>
    private static async Task RestoreOldAsync(IStateMachine source, IStateMachine target)
    {
        ((IReleasedMachine)source).Rules = new() { IsStrict = true };
        var pipe = new Pipe(new(pauseWriterThreshold: 0));
        await source.Capture()!.WriteAsync(pipe.Writer, default);
        await pipe.Writer.CompleteAsync();
        await target.RestoreAsync(pipe.Reader, default);
    }

    internal sealed class ByLength : IEqualityComparer<string>
    {
        public bool Equals(string? x, string? y) => x?.Length == y?.Length;

        public int GetHashCode(string obj) => obj.Length;
    }

    [Replicated]
    internal sealed partial record Bag(
        List<HashSet<string>> Sets,
        SortedSet<int> Ranks,
        ImmutableDictionary<string, string> Texts,
        IReadOnlyDictionary<string, int[]> Lookup);

    [Replicated]
    internal sealed partial class Coupon(string code)
    {
        private readonly string _code = code;
        private int? _hash;

        public override bool Equals(object? obj) => (obj as Coupon)?._code == _code;

        public override int GetHashCode() => _hash ??= HashCode.Combine(_code);
    }

    [Replicated]
    internal sealed partial record Views(IReadOnlySet<string> Set, IReadOnlyDictionary<string, int> Map);

    internal sealed record Ballot(HashSet<string> Voters);

    [Replicated(Deterministic = true)]
    internal sealed partial class Keeper
    {
        private Bag? _bag;
        private int _tags;

        [Command]
        public Bag Keep(Bag bag) => _bag = bag;

        [Command]
        public void Tag(
            ImmutableDictionary<string, int> counts, IEnumerable<string> names, IReadOnlySet<int> numbers) =>
            _tags = counts.Count + names.Count() + numbers.Count;

        [Query]
        public Bag? Kept() => _tags == 0 ? _bag : null;
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Polls
    {
        private readonly Dictionary<int, HashSet<string>> _voters = [];

        [Command]
        public void Vote(int poll, string name) => _voters[poll] = new(StringComparer.OrdinalIgnoreCase) { name };

        [Command]
        public void Import(Ballot ballot) => _voters[0] = ballot.Voters;

        [Query]
        public bool Has(int poll, string name) => _voters[poll].Contains(name);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class PlainPolls
    {
        private readonly Dictionary<int, HashSet<string>> _voters = [];

        [Command]
        public void Import(Ballot ballot) => _voters[0] = ballot.Voters;

        [Query]
        public bool Has(int poll, string name) => _voters[poll].Contains(name);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class MixedPolls
    {
        private readonly Dictionary<int, HashSet<string>> _voters = [];

        [Command]
        public void Vote(int poll, string name) =>
            _voters[poll] = poll == 1 ? new HashSet<string>(StringComparer.OrdinalIgnoreCase) { name } : [name];
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class MigratedPolls
    {
        private readonly Dictionary<int, HashSet<string>> _voters = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
        [
            MigrateEach("Voters", old => new JsonObject { ["$comparer"] = "OrdinalIgnoreCase", ["$items"] = old }),
            MigrateEach("Voters.1", static old => (string)old! == "ann" ? "bob" : old),
        ];

        [Command]
        public void Vote(int poll, string name) =>
            _voters[poll] = poll == 1 ? new HashSet<string>(StringComparer.OrdinalIgnoreCase) { name } : [name];

        [Query]
        public bool Has(int poll, string name) => _voters[poll].Contains(name);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Exact
    {
        private readonly HashSet<string> _names = [];

        internal HashSet<string>? Others { get; set; }

        [Command]
        public bool Add(string name) => _names.Add(name);
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Loose
    {
        private readonly HashSet<string> _names =
            new(StringComparer.FromComparison(StringComparison.OrdinalIgnoreCase));

        [Command]
        public bool Add(string name) => _names.Add(name);

        [Query]
        public HashSet<string> Names() => _names;
    }
}
