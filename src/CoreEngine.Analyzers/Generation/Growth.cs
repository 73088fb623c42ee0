using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Decides whether a command can enlarge the state. In doubt, it can. An instance is for one command.
/// </summary>
/// <remarks>A new object does not count until it is stored, so a command may build its reply freely.</remarks>
internal sealed class Growth(Project project)
{
    /// <summary>How the names of the library's methods begin if they only read or shrink their receiver.</summary>
    private static readonly string[] Harmless =
    [
        "Remove", "TryRemove", "Clear", "Dequeue", "TryDequeue", "Pop", "TryPop", "ExceptWith", "IntersectWith", "Trim",
        "Peek", "TryPeek", "Contains", "TryGetValue", "GetValueOrDefault", "GetRange", "GetViewBetween", "Find",
        "Exists", "IndexOf", "LastIndexOf", "BinarySearch", "ForEach", "Sort", "Reverse", "ToArray", "ToString",
        "Equals", "Compare", "ThrowIf",
    ];

    private readonly HashSet<ISymbol> _followed = new(Symbols.Comparer);

    internal bool MayAdd(IMethodSymbol method) => _followed.Add(method.OriginalDefinition)
        && (project.BodyOf(method) is not { } body || body.Descendants().Any(MayAdd));

    private static bool IsHarmless(IMethodSymbol method) => method.IsIn("Microsoft.Extensions.Logging")
        || (method.IsIn("System") && Array.Exists(Harmless, it => method.Name.StartsWith(it, StringComparison.Ordinal)))
        || (method.ContainingType.IsTable() && method.Name is not ("Add" or "TryAdd"))
        || method.ContainingType is { IsValueType: true } or { SpecialType: SpecialType.System_String }
        || method.ContainingType.FullName() is "System.Linq.Enumerable" or "System.Math"
        || (method.IsIn("System.Collections.Immutable") && method.ContainingType.Name is not "Builder");

    /// <summary>Whether an expression names an object that the command has created, and so is not in the state.
    /// </summary>
    private static bool IsNew(IOperation? value) => value switch
    {
        IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ImplicitReceiver } =>
            !value.Ancestors().OfType<IMemberInitializerOperation>().Any(),
        IInstanceReferenceOperation => value.Root() is IConstructorBodyOperation,
        ILocalReferenceOperation { Local: var local } => !value.Root().UsesOf(local).Any(Operations.IsAssigned)
            && value.Root().Descendants().OfType<IVariableDeclaratorOperation>().Any(it => it.Symbol.Is(local)
                && it.Initializer?.Value.WithoutConversions()
                    is IObjectCreationOperation or ICollectionExpressionOperation),
        _ => false,
    };

    /// <summary>Whether storing a value in place of a member's present one cannot enlarge the state.</summary>
    private static bool IsNoLarger(IOperation? value, IOperation target) => value.WithoutConversions() switch
    {
        { ConstantValue.HasValue: true } or IDefaultValueOperation => true,
        ICollectionExpressionOperation { Elements.IsEmpty: true } => true,
        IObjectCreationOperation { Arguments.IsEmpty: true, Initializer: null } empty =>
            empty.Type.IsIn("System.Collections"),
        IMemberReferenceOperation { Member: { IsStatic: true, Name: "Empty" } } => true,
        IInvocationOperation { TargetMethod.Name: "Remove" or "RemoveAt" or "RemoveAll" or "RemoveRange" or "Clear" }
            call => call.TargetMethod.IsIn("System") && call.Receiver()?.Text() == target.Text(),
        _ => false,
    };

    private bool MayAdd(IOperation operation) => operation switch
    {
        IInvalidOperation or IDynamicInvocationOperation or IDynamicIndexerAccessOperation => true,
        _ when operation.Operator() is { IsStatic: false } inPlace => MayAddIn(inPlace, operation),
        IDeconstructionAssignmentOperation { Target: var tuple } => tuple.DescendantsAndSelf()
            .Any(it => it.Parent is ITupleOperation && it is not ITupleOperation && MayStore(it, null, isNewKey: true)),
        IAssignmentOperation it => MayStore(it.Target, it.Value, isNewKey: it is not ICompoundAssignmentOperation)
            || (it is ICompoundAssignmentOperation && MayStore(it.Target, null, isNewKey: false)),
        IIncrementOrDecrementOperation it => MayStore(it.Target, null, isNewKey: false),
        IInvocationOperation call => MayAddIn(call.TargetMethod, call),
        IMethodReferenceOperation reference => MayAddIn(reference.Method, reference),
        IPropertyReferenceOperation { Property.GetMethod: { } getter } => HasCode(getter) && MayAdd(getter),
        IObjectCreationOperation { Constructor: { } constructor } => HasCode(constructor) && MayAdd(constructor),
        _ => false,
    };

    /// <param name="isNewKey">Whether an indexer may insert. A compound assignment needs an existing item.</param>
    private bool MayStore(IOperation target, IOperation? value, bool isNewKey) => target switch
    {
        IDiscardOperation or IDeclarationExpressionOperation => false,
        ILocalReferenceOperation { Local.IsRef: false } => false,
        IParameterReferenceOperation { Parameter: { RefKind: RefKind.None, ContainingSymbol.Name: not ".ctor" } } =>
            false,
        _ when IsNew(target.Receiver()) => false,
        IPropertyReferenceOperation { Property.SetMethod: { } setter } when HasCode(setter) && MayAdd(setter) => true,
        IPropertyReferenceOperation { Property.IsIndexer: true } when isNewKey => true,
        _ => target.Type is not { IsUnmanagedType: true } && !IsNoLarger(value, target),
    };

    private bool MayAddIn(IMethodSymbol method, IOperation use) =>
        !project.Declares(method) ? !IsHarmless(method) && !IsNew(use.Receiver())
        : method.MethodKind is MethodKind.DelegateInvoke || method.IsAbstract || method.IsVirtual || method.IsOverride
            ? method.Name is not ("Equals" or "ToString")
        : HasCode(method) && MayAdd(method);

    private bool HasCode(IMethodSymbol method) => project.BodyOf(method)?.ChildOperations.Any() == true;
}
