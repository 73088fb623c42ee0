using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Warns of code that can make replicas differ, or that a transaction cannot undo.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
public sealed class StateMachineAnalyzer : DiagnosticAnalyzer
{
    /// <inheritdoc/>
    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics => Rules.All;

    /// <inheritdoc/>
    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.None);
        context.RegisterCompilationStartAction(static start =>
        {
            var run = new Run(new Project(start.Compilation, start.Options.AnalyzerConfigOptionsProvider));
            start.RegisterSymbolAction(run.CheckType, SymbolKind.NamedType);
            start.RegisterSyntaxNodeAction(run.CheckCall, SyntaxKind.InvocationExpression);
        });
    }

    /// <summary>Binds nothing until it meets a state machine or a query.</summary>
    private sealed class Run(Project project)
    {
        private readonly ConcurrentDictionary<(DiagnosticDescriptor, Location, string), bool> _reported = new();

        internal void CheckType(SymbolAnalysisContext context)
        {
            if (Machine.Of(context.Symbol as INamedTypeSymbol) is { IsUndecided: false } machine)
            {
                Report(
                    context.ReportDiagnostic,
                    machine.Type.Name,
                    machine.Type.Locations[0],
                    () => Check(project.CommandsOf(machine)),
                    machine is { IsGenerated: true, IsTransactional: false }
                        ? DiagnosticSeverity.Error
                        : DiagnosticSeverity.Warning);
            }
        }

        internal void CheckCall(SyntaxNodeAnalysisContext context)
        {
            ExpressionSyntax callee = ((InvocationExpressionSyntax)context.Node).Expression;
            string? name = ((callee as MemberAccessExpressionSyntax)?.Name ?? callee as SimpleNameSyntax)?
                .Identifier.Text;
            if (callee is MemberAccessExpressionSyntax access
                && CallRules.Check(access, context.SemanticModel, project) is { } misuse)
            {
                context.ReportDiagnostic(misuse);
            }

            if (name is "QueryAsync"
                && context.SemanticModel.GetOperation(context.Node, context.CancellationToken)
                    is IInvocationOperation call
                && call.TargetMethod.ContainingType.FullName() is "CoreEngine.Group" or "CoreEngine.TypedGroup")
            {
                Report(context.ReportDiagnostic, name, callee.GetLocation(), () => QueryRules.Check(project, call));
            }
        }

        private IEnumerable<Finding> Check(CommandCode code) => code.Machine.IsTransactional
            ? TransactionRules.Check(code)
            : CommandRules.Check(code).Concat(QueryRules.Check(project, code.Machine))
                .Concat(IdentityRules.Check(code));

        private void Report(
            Action<Diagnostic> report,
            string name,
            Location at,
            Func<IEnumerable<Finding>> check,
            DiagnosticSeverity severity = DiagnosticSeverity.Warning)
        {
            try
            {
                foreach (Finding finding in check().Where(finding => _reported.TryAdd(finding.Key, true)))
                {
                    report(finding.ToDiagnostic(severity));
                }
            }
            catch (Exception error) when (error is not OperationCanceledException)
            {
                // The compiler's own report, AD0001, would fail a build that treats warnings as errors.
                report(Diagnostic.Create(Rules.Failure, at, name, error.ToString()));
            }
        }
    }
}
