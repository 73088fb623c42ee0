using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using CoreEngine.Analyzers.Generation;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Reports what a serializer would lack, where the generator cannot see it.</summary>
/// <remarks>Generators do not see each other's output. Ours lists the fields that it saw in each partial type, and this
/// compares that list with the finished type.</remarks>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class StoredTypeAnalyzer : DiagnosticAnalyzer
{
    private const string Remedy = "Declare the type in a class library, or write this member yourself.";

    /// <inheritdoc/>
    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => [Unit.NotStorable];

    /// <inheritdoc/>
    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();
        context.ConfigureGeneratedCodeAnalysis(
            GeneratedCodeAnalysisFlags.Analyze | GeneratedCodeAnalysisFlags.ReportDiagnostics);
        context.RegisterSyntaxNodeAction(CheckCall, SyntaxKind.InvocationExpression);
    }

    private static void CheckCall(SyntaxNodeAnalysisContext context)
    {
        if (((InvocationExpressionSyntax)context.Node).Expression is not MemberAccessExpressionSyntax
            { Name.Identifier.Text: "For" or ReflectionWriter.AddGeneratedFields }
            || context.SemanticModel.GetOperation(context.Node, context.CancellationToken)
                is not IInvocationOperation call)
        {
            return;
        }

        string name = call.TargetMethod.FullName();
        if (name is "CoreEngine.Serializers.For" && call.TargetMethod.TypeArguments[0] is var type
            && type.WithoutNullable() is { TypeKind: not (TypeKind.TypeParameter or TypeKind.Error) }
            && !Scalars.IsBuiltIn(type))
        {
            context.ReportDiagnostic(Diagnostic.Create(
                Unit.NotStorable,
                context.Node.GetLocation(),
                type,
                "Serializers.For has only the framework's scalars. Hold it in a partial record with [Replicated], "
                + "and use that record's Serializer."));
        }
        else if (name is $"CoreEngine.Generated.ReplicatedModel.{ReflectionWriter.AddGeneratedFields}"
            && call.Argument(1) is ITypeOfOperation { TypeOperand: INamedTypeSymbol level })
        {
            foreach ((ISymbol member, string reason) in FindLosses(level, call))
            {
                context.ReportDiagnostic(
                    Diagnostic.Create(Unit.NotStorable, level.Locations[0], Code.LabelOf(member), reason));
            }
        }
    }

    private static IEnumerable<(ISymbol, string)> FindLosses(INamedTypeSymbol level, IInvocationOperation call)
    {
        HashSet<object?> known = [.. call.Arguments[3].Descendants().Select(static it => it.ConstantValue.Value)];
        ITypeSymbol? parent = (call.Argument(2) as ITypeOfOperation)?.TypeOperand;
        if (parent is not null && !parent.Is(level.BaseType))
        {
            yield return (level, $"another source generator gives it the base class '{level.BaseType}'. {Remedy}");
        }

        foreach (IEventSymbol handlers in level.GetMembers().OfType<IEventSymbol>().Where(it =>
            parent is not null && it is { IsStatic: false, IsAbstract: false } && !known.Contains(it.Name)))
        {
            yield return (handlers, "a copy would lose the handlers of this generated event. Use a plain class.");
        }

        StoredField[] all =
            [.. level.SelfAndBases().SelectMany(StoredField.DeclaredIn).Where(static it => it.IsStored)];
        foreach (StoredField field in all.Where(it =>
            level.Is(it.Field.ContainingType) && !known.Contains(it.Field.Name) && !it.IsStackTrace))
        {
            if (FindObstacle(field, all) is { } reason)
            {
                yield return (field.Declared, $"another source generator adds its field, and {reason}. {Remedy}");
            }
        }
    }

    private static string? FindObstacle(StoredField field, StoredField[] all) =>
        !Scalars.IsBuiltIn(field.Type) ? $"its type '{field.Type}' is no single value"
        : Code.GivenName(field.Field, field.Declared, field.Parameter) is { } given && given != field.Declared.Name
            ? "it has another stored name"
        : all.Any(it => it != field && (it.Name is "" || it.Name == field.Name)) ? "its stored name is taken"
        : null;
}
