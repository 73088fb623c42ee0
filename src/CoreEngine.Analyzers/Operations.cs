using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Questions about bound code.</summary>
internal static class Operations
{
    internal static IEnumerable<IOperation> Ancestors(this IOperation operation)
    {
        for (IOperation? each = operation.Parent; each is not null; each = each.Parent)
        {
            yield return each;
        }
    }

    internal static IOperation Root(this IOperation operation) => operation.Ancestors().LastOrDefault() ?? operation;

    internal static IOperation? WithoutConversions(this IOperation? operation) => operation switch
    {
        IConversionOperation conversion => conversion.Operand.WithoutConversions(),
        IDelegateCreationOperation creation => creation.Target,
        _ => operation,
    };

    /// <summary>The member, parameter or local that an operation calls or names.</summary>
    internal static ISymbol? Symbol(this IOperation? operation) => operation switch
    {
        IInvocationOperation call => call.TargetMethod,
        IObjectCreationOperation creation => creation.Constructor,
        IMemberReferenceOperation reference => reference.Member,
        IParameterReferenceOperation reference => reference.Parameter,
        ILocalReferenceOperation reference => reference.Local,
        _ => operation.Operator() is { IsStatic: false } inPlace ? inPlace : null,
    };

    /// <summary>The user-defined operator that an operation runs.</summary>
    internal static IMethodSymbol? Operator(this IOperation? operation) => operation switch
    {
        ICompoundAssignmentOperation it => it.OperatorMethod,
        IIncrementOrDecrementOperation it => it.OperatorMethod,
        IBinaryOperation it => it.OperatorMethod,
        IUnaryOperation it => it.OperatorMethod,
        IConversionOperation it => it.OperatorMethod,
        _ => null,
    };

    /// <summary>An instance operator such as <c>+=</c> is a call on its left side, and assigns nothing.</summary>
    internal static bool IsInvocation(this IOperation operation) =>
        operation is IInvocationOperation || operation.Operator() is { IsStatic: false };

    /// <summary>The expression before the dot, also for an extension method.</summary>
    internal static IOperation? Receiver(this IOperation? operation) => (operation switch
    {
        IInvocationOperation { TargetMethod.IsExtensionMethod: true, Instance: null } call => call.Argument(0),
        IInvocationOperation call => call.Instance,
        IMemberReferenceOperation reference => reference.Instance,
        IArrayElementReferenceOperation element => element.ArrayReference,
        IImplicitIndexerReferenceOperation element => element.Instance,
        ICompoundAssignmentOperation { OperatorMethod.IsStatic: false } call => call.Target,
        IIncrementOrDecrementOperation { OperatorMethod.IsStatic: false } call => call.Target,
        _ => null,
    }).WithoutConversions();

    internal static IOperation? Argument(this IOperation call, int ordinal) =>
        (call is ICompoundAssignmentOperation { OperatorMethod.IsStatic: false } compound
            ? compound.Value
            : call.ChildOperations.OfType<IArgumentOperation>()
                .FirstOrDefault(each => each.Parameter?.Ordinal == ordinal)?.Value).WithoutConversions();

    /// <summary>The values that a method or lambda returns, without those of the lambdas inside it.</summary>
    internal static IEnumerable<IOperation> Returns(this IOperation body) =>
        from exit in body.Descendants().OfType<IReturnOperation>()
        where exit.ReturnedValue is not null && !exit.Ancestors().TakeWhile(each => each != body).Any(IsFunction)
        select exit.ReturnedValue;

    internal static bool IsFunction(this IOperation operation) =>
        operation is IAnonymousFunctionOperation or ILocalFunctionOperation;

    /// <summary>The local variable that an expression's value is stored in.</summary>
    internal static ISymbol? StoredIn(this IOperation value) => value.Parent switch
    {
        IVariableInitializerOperation { Parent: IVariableDeclaratorOperation declarator } => declarator.Symbol,
        ISimpleAssignmentOperation { Target: ILocalReferenceOperation local } when local != value => local.Local,
        _ => null,
    };

    internal static IEnumerable<IOperation> UsesOf(this IOperation scope, ISymbol? symbol) =>
        scope.DescendantsAndSelf().Where(each => each.Symbol().Is(symbol));

    internal static bool IsAssigned(this IOperation operation) =>
        operation.Parent is ISimpleAssignmentOperation assignment && assignment.Target == operation;

    /// <summary>The code's text on one line, for a message.</summary>
    internal static string Text(this IOperation operation) =>
        string.Join(" ", operation.Syntax.ToString().Split('\n').Select(static line => line.Trim()));
}
