using System.Linq;
using System.Runtime.CompilerServices;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Completes each partial type that has the attribute Replicated.</summary>
[Generator(LanguageNames.CSharp)]
public sealed class ReplicatedGenerator : IIncrementalGenerator
{
    private static readonly ConditionalWeakTable<Compilation, Compilation> Widened = new();

    /// <inheritdoc/>
    public void Initialize(IncrementalGeneratorInitializationContext context)
    {
        var results = context.SyntaxProvider.ForAttributeWithMetadataName(
            "CoreEngine.ReplicatedAttribute",
            static (node, _) => node is TypeDeclarationSyntax,
            static (found, token) =>
            {
                // By default, the compiler does not load the private fields of other assemblies.
                Compilation all = Widened.GetValue(
                    found.SemanticModel.Compilation,
                    static it => it.WithOptions(it.Options.WithMetadataImportOptions(MetadataImportOptions.All)));
                var declaration = (TypeDeclarationSyntax)found.TargetNode;
                var unit = new Unit(
                    all.GetSemanticModel(declaration.SyntaxTree).GetDeclaredSymbol(declaration, token)!, all);
                string source = new ClassWriter(unit).Write();
                return (Name: unit.Type.FullName(), Source: source, Errors: unit.Errors.Distinct().ToArray());
            });

        // Only text passes this step, so an edit that changes no declaration leaves the compiled output in place.
        context.RegisterSourceOutput(
            results.Select(static (it, _) => (it.Name, it.Source)),
            static (output, it) => output.AddSource($"{it.Name}.g.cs", it.Source));
        context.RegisterSourceOutput(
            results.SelectMany(static (it, _) => it.Errors), static (output, error) => output.ReportDiagnostic(error));
    }
}
