using System;
using System.Collections.Immutable;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Fails the build if a result that may report a failure is dropped unread.</summary>
/// <remarks>The code fix reads the properties of each diagnostic.</remarks>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class DiscardAnalyzer : DiagnosticAnalyzer
{
    private static readonly DiagnosticDescriptor Rule = new(
        "CE1022",
        "A result is discarded",
        "This {0} is discarded, so a failure would pass for a success. Check it, {1}or discard it with {2}.",
        "CoreEngine",
        DiagnosticSeverity.Error,
        isEnabledByDefault: true);

    /// <inheritdoc/>
    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => [Rule];

    /// <inheritdoc/>
    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();

        // The code of Razor pages and components reaches the compiler as generated files, with #line directives.
        context.ConfigureGeneratedCodeAnalysis(
            GeneratedCodeAnalysisFlags.Analyze | GeneratedCodeAnalysisFlags.ReportDiagnostics);
        context.RegisterOperationAction(
            Check,
            OperationKind.ExpressionStatement,
            OperationKind.Conversion,
            OperationKind.Invocation,
            OperationKind.VariableDeclarator,
            OperationKind.SimpleAssignment);
    }

    private static void Check(OperationAnalysisContext context)
    {
        (IOperation? value, bool isPlainTask) = context.Operation switch
        {
            IExpressionStatementOperation statement => (statement.Operation, false),
            IConversionOperation { IsImplicit: true } it when Results.IsPlainTask(it.Type) => (it.Operand, true),
            IInvocationOperation { TargetMethod.Name: "Wait" } wait => (wait.Instance, true),
            _ => (NeverRead(context.Operation).WithoutConversions(), false),
        };
        if (Results.Of(value?.Type) is not { } result || !Results.IsUnread(value) || IsExpectedToThrow(value!)
            || (context.IsGeneratedCode && !value!.Syntax.GetLocation().GetMappedLineSpan().HasMappedPath))
        {
            return;
        }

        bool canCheck = result.Type.Name is not "TextApplyResult";
        var properties = ImmutableDictionary.CreateBuilder<string, string?>();
        properties["IsTask"] = result.IsTask ? "" : null;
        properties["IsArray"] = result.IsArray ? "" : null;
        properties["IsPlainTask"] = isPlainTask ? "" : null;
        properties["IsStored"] = NeverRead(context.Operation) is null ? null : "";
        properties["CanCheck"] = canCheck ? "" : null;
        context.ReportDiagnostic(Diagnostic.Create(
            Rule,
            value!.Syntax.GetLocation(),
            properties.ToImmutable(),
            result.Type.Name,
            canCheck ? "call EnsureSuccess() on it, " : "",
            isPlainTask ? "'_ = await' or a cast to Task" : "'_ ='"));
    }

    /// <summary>The value that an operation stores in a variable that nothing reads, or null.</summary>
    private static IOperation? NeverRead(IOperation store) => store switch
    {
        IVariableDeclaratorOperation it when Results.IsNeverRead(it.Symbol, it) => it.Initializer?.Value,
        ISimpleAssignmentOperation { Target: ILocalReferenceOperation target } it
            when Results.IsNeverRead(target.Local, it) => it.Value,
        _ => null,
    };

    /// <summary>A test's lambda, as in <c>Assert.ThrowsAsync</c>, never gets as far as a result.</summary>
    private static bool IsExpectedToThrow(IOperation value) =>
        value.Ancestors().OfType<IAnonymousFunctionOperation>().FirstOrDefault()?.Parent?.Parent
            is IArgumentOperation { Parent: IInvocationOperation { TargetMethod.Name: var name } }
        && (name.StartsWith("Throw", StringComparison.Ordinal) || name is "Exception" or "ExceptionAsync");
}
