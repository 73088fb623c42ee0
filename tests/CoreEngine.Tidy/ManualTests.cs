using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Diagnostics;
using Mono.Cecil;
using Xunit;

namespace CoreEngine.Tidy;

/// <summary>Checks the Markdown pages against the code. The package tests also run the complete programs.</summary>
public class ManualTests
{
    /// <summary>The implicit usings of a web project, and the variables that an example may assume.</summary>
    private const string Prelude =
        """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Threading;
        global using System.Threading.Tasks;
        global using Microsoft.AspNetCore.Builder;
        global using Microsoft.AspNetCore.Http;
        global using Microsoft.Extensions.DependencyInjection;
        global using Microsoft.Extensions.Hosting;
        global using Microsoft.Extensions.Logging;
        public class Example
        {
            protected string[] args = [];
            protected CoreEngine.Engine engine = null!;
            protected CoreEngine.EngineOptions options = null!;
            protected CoreEngine.Group group = null!;
            protected CoreEngine.Document document = null!;
            protected WebApplicationBuilder builder = null!;
            protected WebApplication app = null!;
        }
        """;

    private static string AspNetDirectory =>
        Path.GetDirectoryName(typeof(Microsoft.AspNetCore.Builder.WebApplication).Assembly.Location)!;

    [Fact]
    public async Task Every_example_compiles_without_warnings()
    {
        SyntaxTree[] examples =
        [
            .. Repository.Pages.SelectMany(page =>
                Captures(Repository.Read(page), @"(?s)```csharp\n(.*?)```").Select(code => Wrap(page, code))),
        ];
        Assert.NotEmpty(examples);
        IEnumerable<string> assemblies = Repository.ProductProjects
            .Select(project => Repository.AssemblyOf(Path.GetFileNameWithoutExtension(project)))
            .Concat(Directory.GetFiles(RuntimeEnvironment.GetRuntimeDirectory(), "System.*.dll"))
            .Concat(Directory.GetFiles(RuntimeEnvironment.GetRuntimeDirectory(), "Microsoft.Extensions.*.dll"))
            .Concat(Directory.GetFiles(AspNetDirectory, "Microsoft.*.dll"))
            .Append(typeof(Medallion.Threading.IDistributedLock).Assembly.Location)
            .Append(typeof(Microsoft.Data.Sqlite.SqliteConnection).Assembly.Location);
        var compilation = CSharpCompilation.Create(
            "Manual",
            [CSharpSyntaxTree.ParseText(Prelude), .. examples],
            assemblies.Select(path => MetadataReference.CreateFromFile(path)),
            new(OutputKind.DynamicallyLinkedLibrary, nullableContextOptions: NullableContextOptions.Enable));

        // The SDK suppresses this too: the SQLite driver targets an older runtime.
        compilation = compilation.WithOptions(
            compilation.Options.WithSpecificDiagnosticOptions([new("CS1701", ReportDiagnostic.Suppress)]));
        _ = CSharpGeneratorDriver
            .Create(LoadJsonGenerator(), Load<IIncrementalGenerator>("Generation.ReplicatedGenerator"))
            .RunGeneratorsAndUpdateCompilation(compilation, out Compilation complete, out var reported);
        AssertNone(reported);
        var all = await complete.WithAnalyzers([Load<DiagnosticAnalyzer>("DiscardAnalyzer")]).GetAllDiagnosticsAsync();
        AssertNone(all.Where(found => found.Severity >= DiagnosticSeverity.Warning)
            .Select(found => $"{found}: {found.Location.SourceTree?.GetText().ToString(found.Location.SourceSpan)}"));
    }

    [Fact]
    public void Every_link_leads_to_a_file_and_heading() => AssertNone(
        from page in Repository.Pages
        from link in Links(page)
        where !Resolves(page, link)
        select $"{page}: {link}");

    [Fact]
    public void The_readme_is_short_and_its_index_links_to_every_page()
    {
        const string Index = "docs/README.md";
        Assert.InRange(Regex.Count(Repository.Read("README.md"), @"\S+"), 1, 900);
        Assert.Contains(Index, Links("README.md"));
        IEnumerable<string> indexed = Links(Index)
            .Select(link => link.StartsWith("../", StringComparison.Ordinal) ? link[3..] : $"docs/{link}");
        AssertNone(Repository.Pages.Except(["README.md", Index, .. indexed]));
    }

    [Fact]
    public void The_api_page_has_one_row_for_every_refusal_code()
    {
        using ModuleDefinition module = ModuleDefinition.ReadModule(Repository.AssemblyOf("CoreEngine.Model"));
        IEnumerable<string> codes = module.GetType("CoreEngine.Model.RefusalCode").Fields
            .Where(field => field.HasConstant && field.Name != "None").Select(field => field.Name);
        IEnumerable<string> listed = Captures(Repository.Read("docs/reference/api.md"), @"(?m)^(.*)\| (?:Yes|No) \|")
            .SelectMany(cell => Captures(cell, @"`(\w+)`"));
        Assert.Equal(codes.Order(StringComparer.Ordinal), listed.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Source_files_mention_only_pages_that_exist() => AssertNone(
        from file in Repository.CSharp
        from page in Captures(string.Join('\n', file.Lines), @"(?<![\w/-])([\w/-]+\.md)\b")
        where !Repository.Pages.Contains(page)
        select $"{file.Path}: {page}");

    [Theory]
    [InlineData("EngineOptions")]
    [InlineData("GroupOptions")]
    [InlineData("HotStuffOptions")]
    [InlineData("SnapshotOptions")]
    [InlineData("DocumentOptions")]
    [InlineData("NamedDocumentOptions")]
    public void The_reference_lists_every_option(string type)
    {
        string section = Assert.Single(
            Captures(Repository.Read("docs/reference/configuration.md"), $@"(?s)## {type}\n(.*?)(?:\n## |\z)"));
        using ModuleDefinition module = ModuleDefinition.ReadModule(Repository.AssemblyOf("CoreEngine"));
        AssertNone(module.GetType("CoreEngine", type).Properties
            .Where(option => option.GetMethod.IsPublic)
            .Select(option => option.Name)
            .Except(Captures(section, @"`(\w+)`")));
    }

    private static IIncrementalGenerator LoadJsonGenerator() => (IIncrementalGenerator)System.Reflection.Assembly
        .LoadFrom(Path.Combine(AppContext.BaseDirectory, "System.Text.Json.SourceGeneration.dll"))
        .CreateInstance("System.Text.Json.SourceGeneration.JsonSourceGenerator")!;

    private static T Load<T>(string name) => (T)System.Reflection.Assembly
        .LoadFrom(Repository.AssemblyOf("CoreEngine.Analyzers"))
        .CreateInstance($"CoreEngine.Analyzers.{name}")!;

    [Fact]
    public void Every_log_line_has_an_event_that_the_manual_lists()
    {
        string[] levels = ["Debug", "Information", "Warning", "Error", "Critical"];
        using ModuleDefinition module = ModuleDefinition.ReadModule(Repository.AssemblyOf("CoreEngine.IO"));
        AssertNone(module.GetType("CoreEngine.IO.LogEvent").Fields.Where(field => field.HasConstant)
            .Select(field => $"| {levels[(int)field.Constant / 1000]} | {field.Constant} | `{field.Name}` |")
            .Except(Captures(Repository.Read("docs/operations/logging.md"), @"(\| \w+ \| \d+ \| `\w+` \|)")));
        AssertNone(
            from file in Repository.CSharp
            where file.Path.Split('/') is ["src", "CoreEngine", not "EngineLog.cs", ..]
            where file.Lines.Any(line => line.Contains("Log?.Invoke", StringComparison.Ordinal))
            select $"{file.Path}: log through EngineLog.Report");
    }

    /// <summary>Moves top-level statements into a class, so that all examples fit in one compilation.</summary>
    private static SyntaxTree Wrap(string page, string code)
    {
        CompilationUnitSyntax unit = SyntaxFactory.ParseCompilationUnit(code);
        int start = unit.Usings.FullSpan.End;
        int end = unit.Members.OfType<GlobalStatementSyntax>().LastOrDefault()?.FullSpan.End ?? start;
        string usings = start == 0 ? "using CoreEngine; using CoreEngine.Model;" : code[..start];
        string name = $"Example{Guid.NewGuid():N}";
        string body = $"Delegate Run() => async () => {{ await Task.Yield(); {code[start..end]} }};";
        return CSharpSyntaxTree.ParseText($"{usings} class {name} : Example {{ {body} }} {code[end..]}", path: page);
    }

    private static IEnumerable<string> Links(string page) =>
        Captures(Repository.Read(page), @"\]\((?!https?:)([^)\s]+)\)");

    private static bool Resolves(string page, string link)
    {
        string[] parts = link.Split('#');
        string target = parts[0].Length == 0 ? page : Path.Combine(Path.GetDirectoryName(page)!, parts[0]);
        return Path.Exists(Path.Combine(Repository.Root, target))
            && (parts.Length == 1 || Captures(Repository.Read(target), "(?m)^#+ (.*)$")
                .Select(heading => Regex.Replace(heading.Replace(' ', '-'), @"[^\w-]", string.Empty))
                .Contains(parts[1], StringComparer.OrdinalIgnoreCase));
    }

    private static IEnumerable<string> Captures(string text, string pattern) =>
        Regex.Matches(text, pattern).Select(match => match.Groups[1].Value);

    private static void AssertNone(IEnumerable<object> problems)
    {
        string report = string.Join('\n', problems);
        Assert.True(report.Length == 0, report);
    }
}
