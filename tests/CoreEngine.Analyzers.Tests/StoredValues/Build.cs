using System.Collections.Generic;
using System.Collections.Immutable;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Reflection;
using System.Runtime.Loader;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Emit;
using Xunit;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>One release in a namespace of its own, and what became of it.</summary>
internal sealed class Unit(string name, Edit edit, Instance[] samples)
{
    internal string Name => name;

    internal Edit Edit => edit;

    internal Release Release => edit.After;

    internal Instance[] Samples => samples;

    internal string Library { get; } = new Source(edit.After).Library;

    internal string Application { get; } = new Source(edit.After).Application(samples);

    /// <summary>The errors with which the generator refuses it.</summary>
    internal string Errors { get; set; } = "";

    /// <summary>Null if there are errors.</summary>
    internal IDriver? Driver { get; set; }

    public override string ToString() => $"{Library}\n{Application}";
}

/// <summary>Compiles many releases with the generator, as one application and two class libraries.</summary>
internal sealed class Build(Unit[] units)
{
    private const string Usings =
        "using System; using System.Collections.Generic; using System.Collections.Immutable; using System.Linq; "
        + "using System.Net; using System.Numerics;";

    /// <summary>Not collectible, because the JIT would then optimize every method at once.</summary>
    private readonly AssemblyLoadContext _assemblies = new(null);
    private readonly List<MetadataReference> _libraries = [];

    internal void Load()
    {
        _ = Compile(Home.PlainLibrary);
        _ = Compile(Home.MarkedLibrary);
        Assembly application = Compile(Home.Application);
        foreach (Unit unit in units.Where(static it => it.Errors is ""))
        {
            unit.Driver = (IDriver)application.CreateInstance($"{unit.Name}.Driver")!;
        }
    }

    private static SyntaxTree Parse(Unit unit, Home home) => CSharpSyntaxTree.ParseText(
        $"{Usings} {(home == Home.PlainLibrary ? "" : $"using CoreEngine; using {typeof(IProbe).Namespace};")}"
        + $"namespace {unit.Name}; {(home == Home.Application ? unit.Application : unit.Library)}",
        path: unit.Name);

    private Assembly Compile(Home home)
    {
        Compilation whole = AnalyzerTests.Generate(
            AnalyzerTests.Prelude.RemoveAllSyntaxTrees().WithAssemblyName($"{home}").AddReferences(_libraries)
                .AddSyntaxTrees(units.Where(it => home == Home.Application || it.Release.Home == home)
                    .Select(it => Parse(it, home))),
            out ImmutableArray<Diagnostic> refused);
        foreach (Diagnostic error in refused)
        {
            UnitOf(error).Errors += error.GetMessage(CultureInfo.InvariantCulture) + "\n";
        }

        using var image = new MemoryStream();
        EmitResult result = whole.Emit(image);
        if (result.Diagnostics.FirstOrDefault(static it => it.Severity == DiagnosticSeverity.Error) is { } broken)
        {
            Assert.Fail($"{broken}\n{UnitOf(broken)}");
        }

        _libraries.Add(MetadataReference.CreateFromImage(image.ToArray()));
        image.Position = 0;
        return _assemblies.LoadFromStream(image);
    }

    /// <summary>The name of a generated file begins with its namespace.</summary>
    private Unit UnitOf(Diagnostic error) =>
        units.Single(it => it.Name == Path.GetFileName(error.Location.SourceTree!.FilePath).Split('.')[0]);
}
