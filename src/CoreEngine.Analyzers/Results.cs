using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Questions about the engine's results, whose failure is only a value.</summary>
internal static class Results
{
    /// <summary>The result that a type holds, also as a task, an array or a task of an array.</summary>
    internal static (ITypeSymbol Type, bool IsTask, bool IsArray)? Of(ITypeSymbol? type)
    {
        ITypeSymbol? awaited = Awaited(type.WithoutNullable());
        ITypeSymbol? item = ((awaited ?? type) as IArrayTypeSymbol)?.ElementType;
        ITypeSymbol? result = (item ?? awaited ?? type).WithoutNullable();
        return IsResult(result) ? (result!, awaited is not null, item is not null) : null;
    }

    internal static bool IsPlainTask(ITypeSymbol? type) =>
        type is INamedTypeSymbol { Name: "Task", Arity: 0 } && type.IsIn("System.Threading.Tasks");

    /// <summary>Whether no other code can read the result that an expression holds. In doubt, it can.</summary>
    internal static bool IsUnread(IOperation? value) => value.WithoutConversions() switch
    {
        IAwaitOperation wait => IsUnread(wait.Operation),
        IConditionalAccessOperation access => IsUnread(access.WhenNotNull),
        IConditionalOperation choice => IsUnread(choice.WhenTrue) || IsUnread(choice.WhenFalse),
        ISwitchExpressionOperation choice => choice.Arms.Any(static it => IsUnread(it.Value)),
        IArrayCreationOperation { Initializer: { } items } => items.ElementValues.Any(IsUnread),
        ICollectionExpressionOperation items => items.Elements.Any(IsUnread),
        ISpreadOperation spread => IsUnread(spread.Operand),
        IAnonymousFunctionOperation function => function.Body.Returns().Any(IsUnread),
        ITranslatedQueryOperation query => IsUnread(query.Operation),
        IMethodReferenceOperation => true,
        IInvocationOperation call => IsUnreadCall(call),

        // A ValueTask gives its result once, and a Task keeps it.
        ILocalReferenceOperation or IParameterReferenceOperation or IMemberReferenceOperation
            when value!.Type?.Name is "ValueTask" => true,
        ILocalReferenceOperation local => IsOnlyUse(local),
        _ => false,
    };

    /// <summary>Whether a variable for results is at most assigned. One that is named <c>_</c> is a discard.</summary>
    internal static bool IsNeverRead(ILocalSymbol local, IOperation store) =>
        local is { IsRef: false, Name: not "_" } && Of(local.Type) is not null
        && store.Root().UsesOf(local)
            .All(static it => it.IsAssigned() && it.Parent!.Parent is IExpressionStatementOperation);

    private static bool IsResult(ITypeSymbol? type) => type is INamedTypeSymbol
        && (type.Name is "LockRefusal" or "OutboxRefusal" or "TextApplyResult"
            || !type.OriginalDefinition.GetMembers("EnsureSuccess").IsEmpty)
        && type.IsIn("CoreEngine");

    private static ITypeSymbol? Awaited(ITypeSymbol? type) => type is INamedTypeSymbol
    {
        Name: "Task" or "ValueTask" or "ConfiguredTaskAwaitable" or "ConfiguredValueTaskAwaitable",
        TypeArguments: { Length: 1 } arguments,
    } ? arguments[0] : null;

    private static bool Mentions(ITypeSymbol? type) => type switch
    {
        IArrayTypeSymbol array => Mentions(array.ElementType),
        INamedTypeSymbol { TypeKind: not TypeKind.Delegate } named =>
            IsResult(named) || named.TypeArguments.Any(Mentions),
        _ => false,
    };

    private static bool IsUnreadCall(IInvocationOperation call)
    {
        IMethodSymbol method = call.TargetMethod;
        bool isLibrary = method.IsIn("System");
        return method.Name switch
        {
            "AsTask" or "ConfigureAwait" or "WaitAsync" or "GetAwaiter" or "GetResult" or "ToArray" or "ToList"
                when isLibrary => IsUnread(call.Receiver()),
            "WhenAll" when isLibrary => IsUnread(call.Argument(0)),
            "Select" or "SelectMany" or "Zip" or "Join" or "GroupJoin" when isLibrary =>
                IsUnread(call.Arguments.LastOrDefault(static it => it.Value is IDelegateCreationOperation)?.Value),
            "Observe" when method.IsIn("CoreEngine") => call.Arguments.Any(static it =>
                Mentions(it.Value.Type) && it.Value is IAwaitOperation or IInvocationOperation && IsUnread(it.Value)),

            // Code that is given a result may check it, or only pass it on, as a collection or an assertion does.
            _ => !Mentions(call.Instance?.Type)
                && !call.Arguments.Any(static it => it.Parameter?.RefKind != RefKind.Out && Mentions(it.Value.Type))
                && (method.OriginalDefinition.ReturnType is not ITypeParameterSymbol
                    || method.MethodKind is MethodKind.DelegateInvoke
                    || call.Arguments.Any(static it => it.Value is IDelegateCreationOperation)),
        };
    }

    /// <summary>Whether a variable gets only new tasks, and is read nowhere else.</summary>
    private static bool IsOnlyUse(ILocalReferenceOperation use)
    {
        IOperation? initial = use.Root().Descendants().OfType<IVariableDeclaratorOperation>()
            .FirstOrDefault(it => it.Symbol.Is(use.Local))?.Initializer?.Value.WithoutConversions();
        IOperation[] others = [.. use.Root().UsesOf(use.Local).Where(it => it != use)];
        bool isEmpty = initial is IObjectCreationOperation { Initializer: null }
            or IArrayCreationOperation { Initializer: null }
            or ICollectionExpressionOperation { Elements.IsEmpty: true };
        return others.All(static it => IsUnread(StoredThrough(it)))
            && (isEmpty ? others.Length > 0 : initial?.Syntax.Span.End < use.Syntax.SpanStart && IsUnread(initial));
    }

    /// <summary>The value that a use of a collection adds to it, or null for any other use.</summary>
    private static IOperation? StoredThrough(IOperation use) => use.Parent switch
    {
        IInvocationOperation { TargetMethod.Name: "Add" or "AddRange" } call => call.Argument(0),
        IArrayElementReferenceOperation { Parent: ISimpleAssignmentOperation it } item when it.Target == item =>
            it.Value,
        _ => null,
    } is IInvocationOperation stored ? stored : null;
}
