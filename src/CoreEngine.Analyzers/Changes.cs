using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Finds what an operation changes, as <see cref="Origins"/>. An instance is for one thread.</summary>
/// <param name="storesFields">Private fields are state too, so a getter that fills a cache changes it.</param>
/// <param name="onlyTables">Counts only the setting and removing of a table's rows.</param>
internal sealed class Changes(Project project, bool storesFields = false, bool onlyTables = false)
{
    private const int CallDepthMax = 32;

    private static readonly HashSet<string> Mutators =
    [
        "Add", "TryAdd", "AddRange", "AddFirst", "AddLast", "AddOrUpdate", "GetOrAdd", "Insert", "InsertRange",
        "Remove", "TryRemove", "RemoveAt", "RemoveAll", "RemoveRange", "RemoveWhere", "RemoveFirst", "RemoveLast",
        "Clear", "Enqueue", "Dequeue", "TryDequeue", "Push", "Pop", "TryPop", "Sort", "Reverse", "UnionWith",
        "ExceptWith", "IntersectWith", "Append", "AppendLine", "SymmetricExceptWith", "AddBefore", "AddAfter",
        "EnqueueRange", "EnqueueDequeue", "DequeueEnqueue", "PushRange", "TryUpdate", "TryTake", "SetAt",
    ];

    private readonly Origins _origins = new(project);
    private readonly Dictionary<IOperation, ISymbol[]> _summaries = [];
    private int _callDepth;

    /// <summary>The fields, properties and items that an operation assigns, or the collection that it changes.
    /// </summary>
    internal static IEnumerable<IOperation> TargetsOf(IOperation operation) => (operation switch
    {
        IDeconstructionAssignmentOperation { Target: ITupleOperation tuple } => tuple.Elements.Where(IsStorage),
        _ when operation.Operator() is { IsStatic: false } => [operation.Receiver()],

        // A lazily filled cache has the same content whenever it is filled.
        ICoalesceAssignmentOperation => [],
        IAssignmentOperation { Target: var target } when IsStorage(target) => [target],
        IIncrementOrDecrementOperation { Target: var target } when IsStorage(target) => [target],

        // Without its result, an interlocked operation only keeps a statistic.
        IInvocationOperation { TargetMethod: { ContainingType.Name: "Interlocked", Name: not "Read" } } =>
            operation.Parent is IExpressionStatementOperation ? [] : [operation.Argument(0)],
        IInvocationOperation call when IsMutator(call.TargetMethod) => [call.Receiver()],
        IInvocationOperation call when ChangesArray(call.TargetMethod) => [call.Argument(0)],
        _ => Enumerable.Empty<IOperation?>(),
    }).OfType<IOperation>();

    /// <summary>What an operation changes itself, or through the receiver and arguments that it passes.</summary>
    internal IEnumerable<ISymbol> Own(IOperation operation) => Changed(operation).Select(each => _origins.Of(each))
        .Concat(InCallee(operation).Where(static origin => !Origins.IsShared(origin))
            .Select(origin => _origins.AtCall(origin, operation)))
        .OfType<ISymbol>();

    /// <summary>Adds the state and static members that the called code changes.</summary>
    internal IEnumerable<ISymbol> All(IOperation operation) =>
        Own(operation).Concat(InCallee(operation).Where(Origins.IsShared));

    private static bool IsStorage(IOperation target) => target switch
    {
        ILocalReferenceOperation reference => reference.Local.IsRef,
        IParameterReferenceOperation { Parameter: var parameter } =>
            parameter.RefKind is not RefKind.None || parameter.ContainingSymbol.Name is ".ctor",
        _ => true,
    };

    /// <summary>A method that returns a sequence, as <c>SortedSet.Reverse</c> does, leaves its receiver alone.
    /// </summary>
    private static bool IsMutator(IMethodSymbol method) => Mutators.Contains(method.Name)
        && method.OriginalDefinition.ReturnType.ItemType() is null
        && (method.IsIn("System.Collections") || method.IsIn("System.Text.StringBuilder")
            || method.ContainingType.IsTable())
        && !method.IsIn("System.Collections.Immutable");

    private static bool ChangesArray(IMethodSymbol method) => method.Name is "Sort" or "Reverse" or "Clear" or "Fill"
        && method.ContainingType.FullName() is "System.Array" or "System.MemoryExtensions";

    private IEnumerable<IOperation> Changed(IOperation operation) =>
        onlyTables
            ? TargetsOf(operation).Where(it => (operation.IsInvocation() ? it.Type : it.Receiver()?.Type).IsTable())
        : !storesFields ? TargetsOf(operation)
        : (operation is ICoalesceAssignmentOperation { Target: var cache } ? [cache] : TargetsOf(operation))
            .Where(it => (operation.IsInvocation() || IsStorage(it)) && !it.Symbol().IsMarked("NotStored"));

    private ISymbol[] InCallee(IOperation call)
    {
        bool runsCode = call.IsInvocation() || ((storesFields || onlyTables) && call is IPropertyReferenceOperation);

        // A flag, as in Find(id, create: false), may turn the change off.
        bool hasFlag = onlyTables
            && call.ChildOperations.Any(static it => it is IArgumentOperation { Value.ConstantValue.Value: bool });
        if (!runsCode || hasFlag || _callDepth == CallDepthMax || project.CodeOf(call) is not { } code)
        {
            return [];
        }

        if (!_summaries.TryGetValue(code, out ISymbol[]? origins))
        {
            // A recursive call finds the empty entry.
            _summaries[code] = [];
            _callDepth++;
            _summaries[code] = origins = [.. code.Descendants().SelectMany(All).Distinct<ISymbol>(Symbols.Comparer)];
            _callDepth--;
        }

        return origins;
    }
}
