using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Finds the comparer that one member's collections usually have, so that their JSON need not name it.
/// </summary>
/// <remarks>Data of 0.6.0 names none, so the answer must stay the one that 0.6.0 found in the same source.</remarks>
internal sealed class Comparers
{
    private readonly Unit _unit;
    private readonly Initializers _source;
    private readonly ITypeSymbol _type;
    private readonly ISymbol _member;
    private readonly ComparerNames _names;

    /// <summary>Those in the member's own values, or else the others in its class and in the replicated one.</summary>
    private readonly IOperation[] _creations;
    private readonly bool _areOwn;

    /// <param name="member">Holds the collection, or one that contains it.</param>
    internal Comparers(Unit unit, Initializers source, ITypeSymbol type, ISymbol member)
    {
        (_unit, _source, _type, _member, _names) = (unit, source, type, member, new(unit));
        IEnumerable<IOperation?> own = member is IMethodSymbol ? Returned(member) : ValuesOf(member);
        _creations = [.. own.SelectMany(static it => it.DescendantsAndSelf()).Where(Creates)];
        _areOwn = _creations.Length > 0;

        // A caller's hash table has the default comparer.
        _creations = _areOwn ? _creations :
        [
            .. Nearby.Where(Creates).Where(it => CollectionKind.IsSorted(type)
                || (member is not IParameterSymbol && it.Root() is IMethodBodyOperation)),
        ];
        (Keys, Values) = (Usual(KeysIn), Usual(ValuesIn));
    }

    /// <summary>An expression, or null for the default.</summary>
    internal string? Keys { get; }

    /// <summary>The same for the values of an immutable dictionary.</summary>
    internal string? Values { get; }

    /// <summary>The member's initializer or constructor gives it the comparer, and no code gives it another.</summary>
    internal bool IsDeclared
    {
        get
        {
            IOperation?[] values =
            [
                (_unit.Project.BodyOf(_member) as ISymbolInitializerOperation)?.Value,
                .. Nearby.OfType<IAssignmentOperation>().Where(it => _member.Is(it.Target.Symbol()))
                    .Select(static it => it.Value),
            ];
            IOperation[] fresh =
            [
                .. values.OfType<IOperation>().Where(it => !it.ConstantValue.HasValue && !it.UsesOf(_member).Any()),
            ];
            return Symbols.Comparer.Equals((_member as IFieldSymbol)?.Type ?? (_member as IPropertySymbol)?.Type, _type)
                && fresh.Any(static it => it.Root() is ISymbolInitializerOperation or IConstructorBodyOperation)
                && fresh.Select(static it => it.WithoutConversions()!).All(HasUsualComparer);
        }
    }

    /// <summary>A collection with another comparer may reach the member, so old data could have either.</summary>
    internal bool IsAmbiguous => !_areOwn && _member is IFieldSymbol or IPropertySymbol && _creations.Any(it =>
        MayBeStored(it) && (KeysIn(it) is null ? Keys is not null : (_names.Render(KeysIn(it)) ?? Keys) != Keys));

    private IEnumerable<IOperation> Nearby =>
        _source.OperationsIn(_member.ContainingType).Concat(_source.OperationsIn(_unit.Type));

    /// <summary>The application's comparers for these types, as pairs of a stored name and a function.</summary>
    internal string[] Named(params ITypeSymbol[] compared) => _names.For(
        compared,
        CollectionKind.IsSorted(_type),
        _creations.SelectMany(static it => new[] { KeysIn(it), ValuesIn(it) }));

    /// <summary>The second key of such a collection would throw, and stop the group.</summary>
    internal void RequireOrder(ITypeSymbol key)
    {
        if (CollectionKind.IsSorted(_type) && Keys is null && !HasOrder(key)
            && (IsDeclared || Named(key).Length == 0 || _creations.Any(it => KeysIn(it) is null && MayBeStored(it))))
        {
            _unit.Suspect(
                _member,
                $"'{key}' has no order. Implement IComparable<{key.Name}>, or pass a comparer from a static field.");
        }
    }

    private static IEnumerable<IArgumentOperation> ComparersIn(IOperation creation) =>
        creation.ChildOperations.OfType<IArgumentOperation>().Where(static it =>
            it is { ArgumentKind: ArgumentKind.Explicit, Parameter.Type.Name: "IComparer" or "IEqualityComparer" });

    private static IOperation? ComparerIn(IOperation creation, bool isOfValues) => ComparersIn(creation)
        .Where(it => (it.Parameter!.Name is "valueComparer") == isOfValues && !it.Value.ConstantValue.HasValue)
        .Select(static it => it.Value.WithoutConversions()).FirstOrDefault();

    private static IOperation? KeysIn(IOperation creation) => ComparerIn(creation, isOfValues: false);

    private static IOperation? ValuesIn(IOperation creation) => ComparerIn(creation, isOfValues: true);

    private static bool IsCreation(IOperation step) =>
        step is IObjectCreationOperation or ICollectionExpressionOperation || ComparersIn(step).Any()
        || (step is IInvocationOperation { TargetMethod.Name: var name } && name == $"To{step.Type?.Name}");

    private static IOperation Outermost(IOperation value) =>
        value.Parent is IConversionOperation conversion ? Outermost(conversion) : value;

    /// <summary>The code only calls the value's methods, or loops over it.</summary>
    private static bool IsOnlyUsed(IOperation value) => Outermost(value).Parent switch
    {
        IForEachLoopOperation => true,
        IArgumentOperation { Parent: IInvocationOperation call } => call.TargetMethod.IsIn("System.Linq")
            && call.Receiver() == value,
        var parent => parent.Receiver() == value && !Symbols.Comparer.Equals(parent!.Type, value.Type),
    };

    private bool Creates(IOperation step) =>
        step.Type is INamedTypeSymbol made && IsCreation(step) && made.AllInterfaces.Add(made).Any(it =>
            _member.ContainingType is { IsGenericType: true } ? it.Is(_type) : Symbols.Comparer.Equals(it, _type));

    private string? Usual(Func<IOperation, IOperation?> comparerIn)
    {
        if (!_areOwn)
        {
            string?[] used = [.. _creations.Select(it => _names.RenderStatic(comparerIn(it))).Distinct()];
            return used.Length == 1 ? used[0] : null;
        }

        // A comparer from a variable is named at run time.
        IOperation? comparer = _creations.Select(comparerIn).FirstOrDefault(static it => it is not null);
        string? usual = _names.Render(comparer);
        if (usual is null && comparer?.Type?.Name is not nameof(StringComparer)
            && (comparer is IObjectCreationOperation || comparer.Symbol() is { IsStatic: true }))
        {
            _ = _unit.CannotStore(
                _member,
                "its comparer cannot be created again. Keep it in a static field that the replicated class can use.");
        }

        return usual;
    }

    private bool HasUsualComparer(IOperation value) => KeysIn(value) is { } comparer
        ? Keys is not null && _names.Render(comparer) == Keys
        : Keys is null
            && (IsCreation(value) || (value.Symbol() is { IsStatic: true } it && it.IsIn("System.Collections")));

    /// <summary>False for what a query makes, what another member gets, and what never leaves its method.</summary>
    private bool MayBeStored(IOperation creation)
    {
        IOperation value = Outermost(creation);
        ISymbol? target = value.Parent switch
        {
            IFieldInitializerOperation field => field.InitializedFields[0],
            IPropertyInitializerOperation property => property.InitializedProperties[0],
            IAssignmentOperation { Target: IMemberReferenceOperation held } => held.Member,
            _ => null,
        };
        if (target is IFieldSymbol or IPropertySymbol { IsIndexer: false })
        {
            return target.Is(_member);
        }

        return !IsOnlyUsed(creation) && !IsOfQuery(creation, depth: 0) && !(value.StoredIn() is { } local
            && creation.Root().UsesOf(local).All(static it => it.IsAssigned() || IsOnlyUsed(it)));
    }

    private bool IsOfQuery(IOperation step, int depth)
    {
        ISymbol? method = _unit.Type.GetMembers().OfType<IMethodSymbol>()
            .FirstOrDefault(it => _unit.Project.BodyOf(it) == step.Root());
        IOperation[] calls = [.. Nearby.Where(it => it.Symbol().Is(method))];
        return method.IsMarked("Query")
            || (depth < 4 && !method.IsMarked("Command") && calls.Length > 0
                && calls.All(it => IsOfQuery(it, depth + 1)));
    }

    private bool HasOrder(ITypeSymbol type) => type.WithoutNullable() switch
    {
        INamedTypeSymbol { IsTupleType: true } tuple => tuple.TupleElements.All(it => HasOrder(it.Type)),
        { TypeKind: TypeKind.Enum or TypeKind.Error } => true,
        { } key when ReflectionWriter.MayBeCompleted(key) => true,
        var key => key.Extends("System.IComparable") || (!key!.IsSealed && _unit.Project.Types.Any(it =>
            it.Extends(key.FullName()) && it.Extends("System.IComparable"))),
    };

    /// <summary>A method's results, where a field stands for the values that it is given.</summary>
    private IEnumerable<IOperation?> Returned(ISymbol method) => (_unit.Project.BodyOf(method)?.Returns() ?? [])
        .SelectMany(it => it.WithoutConversions() is IMemberReferenceOperation held ? ValuesOf(held.Member) : [it]);

    private IEnumerable<IOperation?> ValuesOf(ISymbol member) =>
        [_unit.Project.BodyOf(member), .. _source.AssignedTo(member)];
}
