using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Tidy;

/// <summary>Code that the JIT of .NET 10.0.12 compiles wrongly.</summary>
internal static class JitRules
{
    /// <summary>
    /// No function ends by calling a delegate that it chose among several. The JIT puts such delegates on the stack,
    /// pops the frame for a tail call, and only then reads the target from it. A signal in between, such as the one
    /// that suspends a thread for the GC, overwrites the target, and the process dies without a message.
    /// </summary>
    internal static IEnumerable<Finding> ChosenDelegateTailCalls(SourceFile file) =>
        from call in file.Syntax.DescendantNodes().OfType<InvocationExpressionSyntax>()
        where IsTailCall(call) && CallsChosenLocal(call)
        select new Finding(
            "delegate-tail-call",
            file.Path,
            SourceFile.MemberAround(call),
            SourceFile.LineOf(call),
            $"the tail call of {call.Expression} can crash the process; make the call in each branch instead");

    private static bool IsTailCall(InvocationExpressionSyntax call) => call.Parent switch
    {
        ReturnStatementSyntax => true,
        ExpressionStatementSyntax statement => EndsFunction(statement),
        _ => false,
    };

    private static bool EndsFunction(SyntaxNode node) => node.Parent switch
    {
        BlockSyntax block => block.Statements.Last() == node && EndsFunction(block),
        IfStatementSyntax or ElseClauseSyntax => EndsFunction(node.Parent),
        LocalFunctionStatementSyntax => true,
        _ => node.Parent is not StatementSyntax,
    };

    private static bool CallsChosenLocal(InvocationExpressionSyntax call) =>
        call.Expression is IdentifierNameSyntax name
        && call.Ancestors().OfType<BlockSyntax>()
            .SelectMany(static block => block.Statements.OfType<LocalDeclarationStatementSyntax>())
            .SelectMany(static local => local.Declaration.Variables)
            .Any(variable => variable.Identifier.Text == name.Identifier.Text && IsChoice(variable.Initializer?.Value));

    /// <summary>A variable without an initial value is assigned in branches.</summary>
    private static bool IsChoice(ExpressionSyntax? value) =>
        value is null or ConditionalExpressionSyntax or SwitchExpressionSyntax
            or BinaryExpressionSyntax { OperatorToken.Text: "??", Right: not ThrowExpressionSyntax };
}
