using System;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers;

/// <summary>Checks the code that calls a replicated class. It binds only calls whose syntax is suspect.</summary>
internal static class CallRules
{
    internal static Diagnostic? Check(MemberAccessExpressionSyntax callee, SemanticModel model, Project project)
    {
        // A command that is called on IGroup.Machine bypasses the log.
        if (callee.Expression is MemberAccessExpressionSyntax { Name.Identifier.Text: "Machine" } machine
            && model.GetSymbolInfo(callee).Symbol is { } method && method.IsMarked("Command")
            && model.GetTypeInfo(machine.Expression).Type.Extends("CoreEngine.IGroup"))
        {
            return new Finding(Rules.DirectCall, callee.GetLocation(), method.Name)
                .ToDiagnostic(DiagnosticSeverity.Error);
        }

        bool isHidden = project.GeneratesEndpoints && callee.Ancestors().Any(IsUntypedEndpoint)
            && model.GetSymbolInfo(callee).Symbol is IMethodSymbol { ReceiverType.Name: "IGroup" } call
            && project.Declares(call) && call.ContainingType.Name.EndsWith("GroupExtensions", StringComparison.Ordinal);
        return isHidden ? Diagnostic.Create(Rules.UntypedEndpoint, callee.GetLocation(), callee.Name) : null;
    }

    private static bool IsUntypedEndpoint(SyntaxNode node) =>
        node is ParenthesizedLambdaExpressionSyntax { ReturnType: null, Parent.Parent.Parent: var outer }
        && outer is InvocationExpressionSyntax { Expression: MemberAccessExpressionSyntax map }
        && map.Name.Identifier.Text.StartsWith("Map", StringComparison.Ordinal);
}
