using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Completes each partial type that has the attribute Replicated.</summary>
[Generator(LanguageNames.CSharp)]
public sealed class ReplicatedGenerator : IIncrementalGenerator
{
    /// <inheritdoc/>
    public void Initialize(IncrementalGeneratorInitializationContext context)
    {
        var results = context.SyntaxProvider.ForAttributeWithMetadataName(
            "CoreEngine.ReplicatedAttribute",
            static (node, _) => node is TypeDeclarationSyntax,
            static (found, token) =>
            {
                Unit unit = Unit.Of(found.SemanticModel.Compilation, found.TargetNode, token);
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
