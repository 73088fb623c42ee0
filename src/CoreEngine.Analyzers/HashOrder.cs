using System.Collections.Generic;
using System.Linq;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Follows the items of a hash table to a use that depends on their order.</summary>
internal sealed class HashOrder(CommandCode code)
{
    private static readonly HashSet<string> KeepOrder =
    [
        "Keys", "Values", "Where", "Select", "SelectMany", "Cast", "OfType", "Distinct", "Concat", "Except",
        "Intersect", "Union", "GroupBy", "Reverse", "AsEnumerable", "ToList", "ToArray", "ToImmutableArray",
        "ToImmutableList",
    ];

    private static readonly HashSet<string> UsePosition =
    [
        "First", "FirstOrDefault", "Last", "LastOrDefault", "ElementAt", "ElementAtOrDefault", "Take", "TakeLast",
        "TakeWhile", "Skip", "SkipLast", "SkipWhile", "Chunk", "Zip", "Index", "SequenceEqual", "DistinctBy",
    ];

    private static readonly HashSet<string> Sequences =
        ["List", "Queue", "Stack", "LinkedList", "StringBuilder", "ImmutableList", "ImmutableArray", "ImmutableQueue"];

    /// <summary>The names of numbers that usually differ for each item.</summary>
    private static readonly Regex UniqueName = new("(Id|ID|Key|Index|Number|No|Seq|Sequence|Position|Order|Version)$");

    private readonly HashSet<IOperation> _seen = [];

    internal static bool Matters(IOperation step, ISymbol owner, CommandCode code) =>
        step.Symbol() is not null && IsUnordered(step, owner, code) && new HashOrder(code).Matters(step);

    private static bool IsUnordered(IOperation table, ISymbol owner, CommandCode code) => table.Type?.Name switch
    {
        // Their order follows from their history, and only the state has a history that differs.
        "Dictionary" or "HashSet" => code.IsState(code.Origins.Of(table), owner),
        "ImmutableDictionary" or "ImmutableHashSet" or "FrozenDictionary" or "FrozenSet" or "ConcurrentDictionary" =>
            table.Type is INamedTypeSymbol { Arity: > 0 } type && !type.TypeArguments[0].HasStableHash(),
        _ => false,
    };

    private static bool IsSequence(ITypeSymbol? type) =>
        type is IArrayTypeSymbol || Sequences.Contains(type?.Name ?? "");

    /// <summary>A search for an equal value usually has one match, such as a user with a given address.</summary>
    private static bool IsLookup(IOperation? condition) => condition?.DescendantsAndSelf().Any(each =>
        (each is IBinaryOperation { OperatorKind: BinaryOperatorKind.Equals } || each.Symbol()?.Name is "Equals")
        && !each.ChildOperations.Any(static side => side.WithoutConversions()!.ConstantValue.HasValue)
        && !each.Ancestors().Any(outer => outer is IUnaryOperation { OperatorKind: UnaryOperatorKind.Not }
            && condition.Syntax.Span.Contains(outer.Syntax.Span))) is true;

    /// <summary>The member that a call such as <c>OrderBy(item => item.Score)</c> selects.</summary>
    private static IMemberReferenceOperation? SelectedBy(IOperation call) =>
        call.Argument(1)?.Returns().FirstOrDefault().WithoutConversions() as IMemberReferenceOperation;

    /// <summary>Items with an equal amount or time stay in hash order, which is harmless if only that value is used.
    /// </summary>
    private static bool LeavesTies(IOperation sort) => SelectedBy(sort) is { } key
        && key.Type.HasStableHash() && key.Type.WithoutNullable()?.Name is not "Guid"
        && !UniqueName.IsMatch(key.Member.Name)
        && !sort.Ancestors().Any(use => key.Member.Is(use switch
        {
            IInvocationOperation { TargetMethod.Name: "Select" or "Sum" or "Average" } => SelectedBy(use)?.Member,
            IConditionalAccessOperation access => access.WhenNotNull.Symbol(),
            _ => use.Symbol(),
        }));

    /// <summary>Whether the order of this expression's items can affect the command.</summary>
    private bool Matters(IOperation items) => code.Contains(items) && _seen.Add(items) && items.Parent switch
    {
        IConversionOperation or ISpreadOperation => Matters(items.Parent),
        ICollectionExpressionOperation copy => items is ISpreadOperation && IsSequence(copy.Type) && Matters(copy),
        IPropertyReferenceOperation { Property.IsIndexer: true } or IArrayElementReferenceOperation
            or IImplicitIndexerReferenceOperation => IsSequence(items.Type) && !IsInLoop(items),
        IPropertyReferenceOperation part => KeepOrder.Contains(part.Property.Name) && Matters(part),
        IArgumentOperation { Parent: { } call } argument when code.Project.CodeOf(call) is { } helper =>
            helper.UsesOf(argument.Parameter).All(use => !code.Contains(use) || IsCopy(use))
            && MattersInLocal(argument.Parameter!, helper),
        IArgumentOperation { Parent: { } call } => MattersInCall(items, call),
        IForEachLoopOperation loop =>
            loop.Body.DescendantsAndSelf().Any(each =>
                MattersInLoop(each, loop) || UsesRunningTotal(each, loop) || Draws(each, loop)),
        IReturnOperation when !items.Ancestors().Any(Operations.IsFunction) =>
            code.CallersOf(code.OwnerOf(items)).Any(call => IsCopy(call) && Matters(call)),
        _ when items.StoredIn() is { } local => IsCopy(items) && MattersInLocal(local, items),
        IAssignmentOperation assignment =>
            IsSequence(items.Type) && assignment.Value == items && IsState(assignment.Target),
        _ => false,
    };

    /// <summary>A variable that holds the table itself is checked at its own uses.</summary>
    private bool IsCopy(IOperation items) => !IsUnordered(items, code.OwnerOf(items), code);

    /// <summary>A counting loop usually visits every item.</summary>
    private static bool IsInLoop(IOperation items) => items.Ancestors().Any(static each => each is IForLoopOperation);

    private bool IsState(IOperation? value) =>
        value is not null && code.Contains(value) && code.IsState(code.Origins.Of(value), code.OwnerOf(value));

    private bool MattersInCall(IOperation items, IOperation call)
    {
        ISymbol? method = call.Symbol();
        if (method.IsIn("System.Linq") || method.IsIn("System.Collections.Immutable"))
        {
            return call.Receiver() == items.WithoutConversions() && MattersInQuery(method!.Name, call);
        }

        return method?.Name switch
        {
            "Join" or "Concat" => method.IsIn("System.String"),
            "AddRange" => MattersInSequence(call.Receiver()),
            ".ctor" => IsSequence(call.Type) && Matters(call),
            _ => false,
        };
    }

    private bool MattersInQuery(string name, IOperation call) => name switch
    {
        "Where" or "First" or "FirstOrDefault" when IsLookup(call.Argument(1)) => false,
        "MinBy" or "MaxBy" => LeavesTies(call),
        "OrderBy" or "OrderByDescending" or "ThenBy" or "ThenByDescending" => LeavesTies(call) && Matters(call),
        _ => UsePosition.Contains(name) || (KeepOrder.Contains(name) && Matters(call)),
    };

    private bool MattersInLocal(ISymbol local, IOperation scope)
    {
        List<IOperation> uses = [.. scope.Root().UsesOf(local)];
        return !uses.Any(static use => use.Ancestors().Take(3).Any(static each => each.Symbol()?.Name is "Sort"))
            && uses.Any(Matters);
    }

    private bool MattersInSequence(IOperation? target) => IsSequence(target?.Type)
        && (IsState(target) || (target is ILocalReferenceOperation { Local: var local }
            && (local.Type.Name is "StringBuilder" || MattersInLocal(local, target))));

    private bool MattersInLoop(IOperation step, IForEachLoopOperation loop) => code.Contains(step) && step switch
    {
        IBranchOperation { BranchKind: BranchKind.Break } exit when exit.Target.Is(loop.ExitLabel) =>
            !IsFound(step, loop) && loop.Body.Descendants().Any(static each =>
                each is IExpressionStatementOperation
                {
                    Operation: not ISimpleAssignmentOperation { Value.ConstantValue.HasValue: true },
                }),
        IReturnOperation { Kind: OperationKind.Return, ReturnedValue: { } value } =>
            !step.Ancestors().TakeWhile(each => each != loop).Any(Operations.IsFunction) && !IsFound(step, loop)
            && UsesItem(value, loop),
        IInvocationOperation { TargetMethod.Name: "Emit" } => !IsFound(step, loop),
        IInvocationOperation { TargetMethod.Name: "Add" or "Enqueue" or "Push" or "AddLast" or "Append" } =>
            step.Receiver() is { } target && !UsesItem(target, loop) && !IsFound(step, loop)
            && MattersInSequence(target),
        _ => false,
    };

    /// <summary>Whether an item gets a value from a counter or remainder that the items before it have changed.
    /// </summary>
    private bool UsesRunningTotal(IOperation step, IForEachLoopOperation loop) =>
        step is ILocalReferenceOperation { Local: var total } && IsUpdated(step) && !UsesItem(step, loop)
        && !IsFound(step, loop) && loop.Body.UsesOf(total).Where(code.Contains).Any(static use => IsUpdated(use)
            ? use.Parent!.Parent is not
                (IExpressionStatementOperation or IBinaryOperation or IArrayElementReferenceOperation)
            : use.Parent is IArgumentOperation or IVariableInitializerOperation or IAssignmentOperation
                && !use.IsAssigned());

    /// <summary>Whether an item gets the next ID or random value.</summary>
    private bool Draws(IOperation step, IForEachLoopOperation loop) => !IsFound(step, loop) && step switch
    {
        IInvocationOperation { TargetMethod: var method } =>
            method.IsIn("CoreEngine.CommandRandom") || method.FullName() is "CoreEngine.CommandContext.NewGuid",
        IIncrementOrDecrementOperation { Parent: not IExpressionStatementOperation, Target: var counter } =>
            IsState(counter) && !UsesItem(counter, loop),
        _ => false,
    };

    private static bool IsUpdated(IOperation use) =>
        use.Parent is IIncrementOrDecrementOperation || (use.Parent as ICompoundAssignmentOperation)?.Target == use;

    private static bool UsesItem(IOperation value, IForEachLoopOperation loop) => value.DescendantsAndSelf()
        .OfType<ILocalReferenceOperation>().Any(use => loop.Syntax.Span.Contains(use.Local.Locations[0].SourceSpan));

    private static bool IsFound(IOperation step, IForEachLoopOperation loop) => step.Ancestors()
        .TakeWhile(each => each != loop).OfType<IConditionalOperation>().Any(static test => IsLookup(test.Condition));
}
