using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.CodeFixes;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CodeActions;
using Microsoft.CodeAnalysis.Text;
using Xunit;
using static CoreEngine.Analyzers.Tests.AnalyzerTests;

namespace CoreEngine.Analyzers.Tests;

/// <summary>Goal: each code fix for a discarded result compiles, and removes the error.</summary>
public class DiscardFixTests
{
    [Theory]
    [InlineData(
        "async Task M(Group g) { await g.SnapshotAsync(); }",
        "async Task M(Group g) { (await g.SnapshotAsync()).EnsureSuccess(); }",
        "async Task M(Group g) { _ = await g.SnapshotAsync(); }")]
    [InlineData(
        "Task M(Group g) => g.RemoveAsync(1);",
        "async Task M(Group g) => (await g.RemoveAsync(1)).EnsureSuccess();",
        "async Task M(Group g) => _ = await g.RemoveAsync(1);")]
    [InlineData(
        "async Task M(Group g) { var r = await g.SnapshotAsync(); }",
        "async Task M(Group g) { (await g.SnapshotAsync()).EnsureSuccess(); }",
        "async Task M(Group g) { _ = await g.SnapshotAsync(); }")]
    [InlineData("void M(Group g) { CoreEngine.Model.Refusal r; r = g.CheckMemory(1); }")]
    [InlineData("void M(Group g) { var r = g.CheckMemory(1); r = default; }")]
    [InlineData("void M(Group g) { g.SnapshotAsync(); }", "void M(Group g) { _ = g.SnapshotAsync(); }")]
    [InlineData(
        "Action<int> M(Group g) => _ => g.CheckMemory(1);",
        "Action<int> M(Group g) => _ => g.CheckMemory(1).EnsureSuccess();")]
    public async Task A_check_is_offered_first_and_only_where_it_fits(string member, params string[] expected)
    {
        string source = $"class C {{ {member} }}";
        TextChange[][] fixes = await FixAsync(source, Assert.Single(await AnalyzeAsync(source, "")));
        Assert.Equal(
            expected.Select(static it => $"class C {{ {it} }}"),
            fixes.Select(it => SourceText.From(source).WithChanges(it).ToString()));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Every_case_has_a_fix_that_compiles_and_leaves_no_error(bool prefersCheck)
    {
        string source = Read("Discards.txt");
        List<TextChange> changes = [];
        foreach (Diagnostic found in await AnalyzeAsync(source, ""))
        {
            TextChange[][] fixes = await FixAsync(source, found);
            changes.AddRange(prefersCheck ? fixes[0] : fixes[^1]);
        }

        Assert.NotEmpty(changes);
        Assert.Empty(await AnalyzeAsync($"{SourceText.From(source).WithChanges(changes.OrderBy(it => it.Span))}", ""));
    }

    private static async Task<TextChange[][]> FixAsync(string source, Diagnostic found)
    {
        using var workspace = new AdhocWorkspace();
        Microsoft.CodeAnalysis.Document document = workspace.AddProject("Cases", LanguageNames.CSharp)
            .WithCompilationOptions(Prelude.Options).AddMetadataReferences(Prelude.References)
            .AddDocument("Prelude", Read("Prelude.txt")).Project.AddDocument("Case", source);
        List<CodeAction> actions = [];
        await new DiscardFix().RegisterCodeFixesAsync(new(document, found, (it, _) => actions.Add(it), default));
        return await Task.WhenAll(actions.Select(async action =>
        {
            var edit = (ApplyChangesOperation)Assert.Single(await action.GetOperationsAsync(default));
            return (await edit.ChangedSolution.GetDocument(document.Id)!.GetTextChangesAsync(document)).ToArray();
        }));
    }
}
