using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Analyzers.Generation;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Diagnostics;
using Xunit;

// Goal: each mistake gives its warning on its line, and correct code gives none.
// Method: each file under Cases is compiled with the analyzer. A line that must warn ends in "// ID text", where the
// text is a part of the message. Other lines must not warn.

namespace CoreEngine.Analyzers.Tests;

public class AnalyzerTests
{
    private const string Referenced = @"^(System|CoreEngine|DistributedLock|Microsoft\.(Extensions|AspNetCore\.Http))";

    internal static readonly CSharpCompilation Prelude = CSharpCompilation.Create(
        "Cases",
        [CSharpSyntaxTree.ParseText(Read("Prelude.txt"))],
        ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator)
            .Where(static path => Regex.IsMatch(Path.GetFileName(path), Referenced))
            .Select(static path => MetadataReference.CreateFromFile(path)),
        new(OutputKind.DynamicallyLinkedLibrary, nullableContextOptions: NullableContextOptions.Enable));

    [Theory]
    [InlineData("Inputs")]
    [InlineData("Services")]
    [InlineData("Kinds")]
    [InlineData("Changes")]
    [InlineData("Order")]
    [InlineData("Queries")]
    [InlineData("Endpoints", "EnableRequestDelegateGenerator")]
    [InlineData("Replicated")]
    [InlineData("RowAlarms")]
    [InlineData("Indirect")]
    [InlineData("Keys")]
    [InlineData("Unstorable")]
    [InlineData("JsonFormat")]
    [InlineData("Rejects")]
    [InlineData("Discards")]
    [InlineData("Transactions")]
    [InlineData("Tables")]
    [InlineData("Responses")]
    public async Task Only_the_marked_lines_warn(string name, string setting = "")
    {
        string source = Read($"{name}.txt");
        ILookup<int, Diagnostic> found = (await AnalyzeAsync(source, setting))
            .ToLookup(static each => each.Location.GetLineSpan().StartLinePosition.Line);
        string[] lines = source.Split('\n');
        IEnumerable<string> wrong =
            from number in Enumerable.Range(0, lines.Length)
            let mark = Regex.Match(lines[number], @"// (CE\d+) ?(.*)")
            let warnings = found[number].Select(each => $"{each.Id} {each.GetMessage(CultureInfo.InvariantCulture)}")
            where warnings.Count() != (mark.Success ? 1 : 0)
                || !warnings.All(text => Regex.IsMatch(text, $"^{mark.Groups[1]}.*{Regex.Escape($"{mark.Groups[2]}")}"))
            select $"{number + 1}: {lines[number].Trim()}\n    gave [{string.Join(", ", warnings)}]";
        Assert.NotEmpty(found);
        Assert.True(!wrong.Any(), string.Join('\n', wrong));
    }

    [Fact]
    public async Task Invariant_globalization_silences_only_the_culture_rule()
    {
        Diagnostic[] found = await AnalyzeAsync(Read("Inputs.txt"), "InvariantGlobalization");
        Assert.Equal(["CE1001", "CE1002", "CE1003", "CE1004", "CE1005"], found.Select(it => it.Id).Distinct().Order());
    }

    [Fact]
    public async Task A_project_that_configures_its_json_may_return_fields_and_subclasses()
    {
        const string Settings = "enum Settings { IncludeFields, PolymorphismOptions, Converters }";
        Diagnostic left = Assert.Single(await AnalyzeAsync(Read("Responses.txt") + Settings, ""));
        Assert.Contains("Page.Total", left.GetMessage(CultureInfo.InvariantCulture), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Migrations_in_an_initializer_are_no_state() => Assert.Empty(await AnalyzeAsync(
        """
        using System.Text.Json.Nodes;
        [Replicated] partial class Till
        {
            protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations { get; } = [Keep];
            [Command] public void Pay() { }
            static JsonNode? Keep(JsonNode? old) => old;
        }
        """,
        ""));

    /// <summary>An editor runs the analyzer on code that is being typed.</summary>
    [Theory]
    [InlineData("Changes")]
    [InlineData("Order")]
    [InlineData("Queries")]
    [InlineData("Replicated")]
    [InlineData("RowAlarms")]
    [InlineData("Indirect")]
    [InlineData("Keys")]
    [InlineData("Unstorable")]
    [InlineData("JsonFormat")]
    [InlineData("Discards")]
    [InlineData("Transactions")]
    [InlineData("Tables")]
    [InlineData("Responses")]
    public async Task Code_that_does_not_compile_fails_no_check(string name)
    {
        var random = new Random(1);
        string broken = Regex.Replace(Read($"{name}.txt"), @"\w+", word => random.Next(25) == 0 ? "" : word.Value);
        Assert.DoesNotContain(
            await AnalyzeAsync(broken, "", compiles: false), it => it.Id is "CE1000" or "AD0001");
    }

    [Fact]
    public void Every_rule_is_in_the_manual_and_is_kept_from_failing_a_build()
    {
        IEnumerable<string> ids = new StateMachineAnalyzer().SupportedDiagnostics.Select(static rule => rule.Id);
        string manual = Read("docs/reference/warnings.md");
        Assert.Equal(
            [.. ids, "CE1020", "CE1021", "CE1022", "CE1023", "CE1024"],
            Regex.Matches(manual, @"(?<=\n## )CE\d+").Select(static id => id.Value).Order());
        Assert.Equal(ids, Regex.Matches(Read("CoreEngine.targets"), @"CE\d+").Select(static id => id.Value));
    }

    [Fact]
    public async Task Every_finding_in_a_deterministic_class_is_an_error() => Assert.Equal(
        [DiagnosticSeverity.Error],
        (await AnalyzeAsync(Read("Replicated.txt"), "")).Select(it => it.Severity).Distinct());

    [Fact]
    public async Task A_finding_in_a_transactional_class_is_an_error_only_if_the_code_must_fail()
    {
        string source = Read("Transactions.txt");
        int wrong = source.IndexOf("partial class Wrong", StringComparison.Ordinal);

        Assert.All(await AnalyzeAsync(source, ""), it => Assert.Equal(
            it.Location.SourceSpan.Start > wrong ? DiagnosticSeverity.Error : DiagnosticSeverity.Warning, it.Severity));
    }

    [Theory]
    [InlineData("Growth.txt")]
    [InlineData("TableGrowth.txt")]
    public void Only_commands_that_cannot_enlarge_the_state_pass_a_full_memory_budget(string name)
    {
        Compilation shop =
            Generate(Prelude.AddSyntaxTrees(CSharpSyntaxTree.ParseText(Read(name))), out var refused);
        Assert.Empty(refused);
        Assert.DoesNotContain(shop.GetDiagnostics(), static it => it.Severity == DiagnosticSeverity.Error);
        Assert.Equal(
            Regex.Matches(Read(name), @"Frees\w+(?=\()").Select(static it => it.Value),
            Regex.Matches($"{shop.SyntaxTrees.Last()}", @"@(\w+) \{ get; \}.*FreesMemory = true")
                .Select(static it => it.Groups[1].Value));
    }

    [Fact]
    public async Task A_nullable_number_can_have_a_default() => Assert.Empty(await AnalyzeAsync(
        """
        [Replicated(Deterministic = true)] partial class Till
        {
            [Command] public void Pay(double? rate = 0.5, float? least = float.NaN, decimal? fee = 1m) { }
        }
        """,
        ""));

    [Fact]
    public void An_edit_inside_a_method_keeps_the_generated_file()
    {
        GeneratorDriver driver = CSharpGeneratorDriver.Create(new ReplicatedGenerator());
        object After(string body) => (driver = driver.RunGenerators(Prelude.AddSyntaxTrees(
            CSharpSyntaxTree.ParseText(
                $"[Replicated(Deterministic = true)] partial class A {{ [Command] public {body}; }}"))))
            .GetRunResult().Results[0].GeneratedSources[0].SourceText;

        Assert.Same(After("int B() => 1"), After("int B() => 2"));
        Assert.NotSame(After("int B() => 2"), After("long B() => 2"));
    }

    internal static async Task<Diagnostic[]> AnalyzeAsync(string source, string setting, bool compiles = true)
    {
        Compilation compilation = Generate(Prelude.AddSyntaxTrees(CSharpSyntaxTree.ParseText(source)), out var refused);
        var all = await compilation
            .WithAnalyzers(
                [
                    new StateMachineAnalyzer(), new DiscardAnalyzer(), new StoredTypeAnalyzer(),
                    new CollectionAnalyzer(), new ResponseAnalyzer(),
                ],
                new AnalyzerOptions([], new Settings(setting)))
            .GetAllDiagnosticsAsync();
        string errors =
            string.Join('\n', all.Where(static it => it is { Severity: DiagnosticSeverity.Error, Id: [_, 'S', ..] }));
        Assert.True(!compiles || refused.Length > 0 || errors.Length == 0, errors);
        return [.. refused, .. all.Where(static each => !each.Id.StartsWith("CS", StringComparison.Ordinal))];
    }

    internal static Compilation Generate(Compilation source, out ImmutableArray<Diagnostic> refused)
    {
        GeneratorDriver driver = CSharpGeneratorDriver.Create(new ReplicatedGenerator())
            .RunGeneratorsAndUpdateCompilation(source, out Compilation whole, out refused);
        Assert.Null(driver.GetRunResult().Results[0].Exception);
        return whole;
    }

    internal static string Read(string name)
    {
        using var reader = new StreamReader(typeof(AnalyzerTests).Assembly.GetManifestResourceStream(name)!);
        return reader.ReadToEnd();
    }

    private sealed class Settings(string enabled) : AnalyzerConfigOptionsProvider
    {
        public override AnalyzerConfigOptions GlobalOptions { get; } = new Properties(enabled);

        public override AnalyzerConfigOptions GetOptions(SyntaxTree tree) => GlobalOptions;

        public override AnalyzerConfigOptions GetOptions(AdditionalText textFile) => GlobalOptions;
    }

    private sealed class Properties(string enabled) : AnalyzerConfigOptions
    {
        public override bool TryGetValue(string key, [NotNullWhen(true)] out string? value) =>
            (value = key == $"build_property.{enabled}" ? "true" : null) is not null;
    }
}
