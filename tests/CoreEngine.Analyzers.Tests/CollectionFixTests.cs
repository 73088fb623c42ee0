using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.CodeFixes;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CodeActions;
using Microsoft.CodeAnalysis.Diagnostics;
using Xunit;
using static CoreEngine.Analyzers.Tests.AnalyzerTests;

namespace CoreEngine.Analyzers.Tests;

/// <summary>Goal: each code fix for a collection compiles and removes the error, and a table is offered only if it has
/// the same keys and items.</summary>
public class CollectionFixTests
{
    [Theory]
    [InlineData("readonly Dictionary<string, int?> _a = [];", "readonly Table<string, int?> _a = new();")]
    [InlineData("private SortedDictionary<int, int> _a = new();", "private readonly Table<int, int> _a = new();")]
    [InlineData(
        "readonly Dictionary<string, int> _a = new(8, StringComparer.OrdinalIgnoreCase) { [\"a\"] = 1 };",
        "readonly Table<string, int> _a = new(StringComparer.OrdinalIgnoreCase) { [\"a\"] = 1 };")]
    [InlineData(
        "readonly IDictionary<int, int> _a = new Dictionary<int, int> { { 1, 2 } };",
        "readonly Table<int, int> _a = new() { { 1, 2 } };")]
    [InlineData(
        "System.Collections.Generic.Dictionary<string, int> A { get; } = new(StringComparer.Ordinal);",
        "Table<string, int> A { get; } = new();")]
    [InlineData(
        "class Table<K, V>; readonly Dictionary<int, int> _a = [];",
        "class Table<K, V>; readonly CoreEngine.Table<int, int> _a = new();")]
    [InlineData("readonly Dictionary<string, int> _a = new(StringComparer.InvariantCulture);", null)]
    [InlineData("readonly Dictionary<int, int> _a = new([new(1, 2)]);", null)]
    [InlineData("readonly Dictionary<double, int> _a = [];", null)]
    [InlineData("Dictionary<int, int> _a = []; void Reset() => _a = [];", null)]
    [InlineData("Dictionary<int, int> A { get; set; } = [];", null)]
    [InlineData("readonly HashSet<int> _a = [];", null)]
    public async Task A_table_is_offered_second_and_only_where_it_fits(string member, string? table)
    {
        string marked = Class("Replicated(Deterministic = true)", member);

        Assert.Equal(
            table is null ? [marked] : [marked, Class("Replicated", table)],
            await FixAsync(Class("Replicated", member)));
    }

    [Theory]
    [InlineData("Replicated()", "Replicated(Deterministic = true)")]
    [InlineData("Replicated(Deterministic = false)", "Replicated(Deterministic = true)")]
    [InlineData("Replicated(RestoresCopies = true)", "Replicated(Deterministic = true, RestoresCopies = true)")]
    public async Task The_other_settings_stay(string before, string after) =>
        Assert.Equal([Class(after, "List<int> _a = [];")], await FixAsync(Class(before, "List<int> _a = [];")));

    private static string Class(string attribute, string member) =>
        $"[{attribute}] partial class C : CoreEngine.Generated.ReplicatedClass {{ {member} }}";

    private static async Task<string[]> FixAsync(string source)
    {
        using var workspace = new AdhocWorkspace();
        Microsoft.CodeAnalysis.Document document = workspace.AddProject("Cases", LanguageNames.CSharp)
            .WithCompilationOptions(Prelude.Options).AddMetadataReferences(Prelude.References)
            .AddDocument("Prelude", Read("Prelude.txt")).Project.AddDocument("Case", source);
        Diagnostic found = Assert.Single(await (await document.Project.GetCompilationAsync())!
            .WithAnalyzers([new CollectionAnalyzer()]).GetAnalyzerDiagnosticsAsync());
        List<CodeAction> actions = [];
        await new CollectionFix().RegisterCodeFixesAsync(new(document, found, (it, _) => actions.Add(it), default));
        return await Task.WhenAll(actions.Select(async action =>
        {
            var edit = (ApplyChangesOperation)Assert.Single(await action.GetOperationsAsync(default));
            string changed = $"{await edit.ChangedSolution.GetDocument(document.Id)!.GetTextAsync()}";
            Assert.Empty(await AnalyzeAsync(changed, ""));
            return changed;
        }));
    }
}
