using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Checks that a query neither changes the state nor returns an object that commands change.</summary>
internal sealed class QueryRules
{
    private const int DepthMax = 8;

    /// <summary>Ends the search in a generic type that contains ever larger instances of itself.</summary>
    private const int TypesMax = 256;

    private readonly CommandCode _code;

    /// <summary>What commands change in place: members that hold a collection, and types of other objects.</summary>
    private readonly HashSet<ISymbol?> _changed = new(SymbolEqualityComparer.Default);

    private QueryRules(CommandCode code)
    {
        _code = code;
        _changed.UnionWith(
            from step in code.Steps
            from target in Changes.TargetsOf(step.Operation)
            where code.IsState(code.Origins.Of(target), step.Owner)
            let changed = step.Operation.IsInvocation() ? target : target.Receiver()
            select IsCollectionMember(changed) ? changed.Symbol() : changed?.Type);
    }

    internal static IEnumerable<Finding> Check(Project project, IInvocationOperation call)
    {
        IOperation? query = call.Arguments.FirstOrDefault(static each => each.Parameter?.Name is "query")?.Value
            .WithoutConversions();
        IOperation? body = query is IMethodReferenceOperation method ? project.BodyOf(method.Method) : query;
        return Machine.Of(call.TargetMethod.TypeArguments[0] as INamedTypeSymbol) switch
        {
            { IsTransactional: true } => TransactionRules.CheckQuery(project, body),
            { IsUndecided: false } machine when body is not null =>
                new QueryRules(project.CommandsOf(machine)).Check(body),
            _ => [],
        };
    }

    /// <summary>The caller of a replicated class's query gets a copy, so only changes are mistakes.</summary>
    internal static IEnumerable<Finding> Check(Project project, Machine machine)
    {
        var changes = new Changes(project, storesFields: true);
        return
            from step in machine.Queries.SelectMany(query => project.BodyOf(query).DescendantsAndSelf())
            let changed = changes.All(step).FirstOrDefault(Machine.IsStateProperty)
            where changed is not null
            select new Finding(Rules.QueryChanges, step.Syntax.GetLocation(), changed.Label());
    }

    /// <summary>Other collections of the same type may never change.</summary>
    private static bool IsCollectionMember(IOperation? value) => value?.Type.ItemType() is not null
        && value.Symbol() is IFieldSymbol or IPropertySymbol { IsIndexer: false };

    private IEnumerable<Finding> Check(IOperation query)
    {
        var changes = new Changes(_code.Project);
        foreach (IOperation step in query.Descendants())
        {
            // A raw state machine's fields may also be caches and buffers.
            if (changes.All(step).FirstOrDefault(Machine.IsStateProperty) is { } changed)
            {
                yield return new(Rules.QueryChanges, step.Syntax.GetLocation(), changed.Label());
            }
        }

        foreach (IOperation result in query.Returns())
        {
            if (Exposed(result, IsState, 0) is { } exposed)
            {
                yield return new(Rules.QueryExposes, result.Syntax.GetLocation(), exposed.Text());
            }
        }
    }

    private bool IsState(ISymbol? origin) =>
        origin is not null && Origins.IsShared(origin) && _code.IsState(origin, origin);

    /// <summary>The part of a result that is shared with the state and can change.</summary>
    private IOperation? Exposed(IOperation? value, Func<ISymbol?, bool> isState, int depth)
    {
        if (value is null || depth > DepthMax)
        {
            return null;
        }

        if (_code.Project.CodeOf(value)?.Returns().ToList() is { Count: > 0 } results)
        {
            return results
                .Select(result => Exposed(result, origin => isState(_code.Origins.AtCall(origin, value)), depth + 1))
                .FirstOrDefault(static found => found is not null);
        }

        // A copy of a collection still shares its items.
        bool isCopy = value.Symbol()?.Name is "ToList" or "ToArray" or "ToDictionary" or "ToImmutableArray"
            && value.Argument(1) is null;
        bool isShared = isCopy
            ? isState(_code.Origins.Of(value.Receiver())) && CanChange(value.Type.ItemType(), [])
            : isState(_code.Origins.Of(value)) && (IsChanged(value) || CanChange(value.Type, []));
        return isShared
            ? value
            : PartsOf(value).Select(part => Exposed(part, isState, depth)).FirstOrDefault(static it => it is not null);
    }

    /// <summary>The expressions whose objects a value keeps, or reads later.</summary>
    private IEnumerable<IOperation?> PartsOf(IOperation value) => value switch
    {
        IConditionalOperation choice => [choice.WhenTrue, choice.WhenFalse],
        IConversionOperation or ICoalesceOperation or ITupleOperation or IAnonymousObjectCreationOperation
            or IArgumentOperation or IObjectOrCollectionInitializerOperation => value.ChildOperations,
        ISimpleAssignmentOperation member => [member.Value],
        IObjectCreationOperation { Type.IsRecord: true } => value.ChildOperations,
        IObjectCreationOperation creation => [creation.Initializer],
        IPropertyReferenceOperation { Property.Name: "Keys" or "Values" } when IsChanged(value.Receiver()) =>
            [value.Receiver()],
        IInvocationOperation { Type.Name: "IEnumerable" or "IOrderedEnumerable" or "ReadOnlyCollection" }
            when value.Symbol().IsIn("System") => [value.Receiver()],
        _ => [],
    };

    private bool IsChanged(IOperation? value) => IsCollectionMember(value) && _changed.Contains(value.Symbol());

    private bool CanChange(ITypeSymbol? type, List<ITypeSymbol> seen)
    {
        if (type is null || seen.Count > TypesMax || seen.Contains(type, Symbols.Comparer))
        {
            return false;
        }

        seen.Add(type);
        IFieldSymbol[] fields =
        [
            .. type.SelfAndBases().Where(_code.Project.Declares).SelectMany(static each => each.GetMembers())
                .OfType<IFieldSymbol>().Where(static field => !field.IsStatic),
        ];
        IEnumerable<ITypeSymbol?> parts = [type.ItemType(), .. (type as INamedTypeSymbol)?.TypeArguments ?? []];
        return (type.IsReferenceType && _changed.Contains(type)) || parts.Any(part => CanChange(part, seen))
            || fields.Any(field => _changed.Contains(field.AssociatedSymbol ?? field) || CanChange(field.Type, seen));
    }
}
