using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>All the source that a state machine's commands can run. It does not change after construction.</summary>
internal sealed class CommandCode
{
    /// <summary>The calls of each member that was reached. An entry point has none.</summary>
    private readonly Dictionary<ISymbol, List<IOperation>> _callers = new(SymbolEqualityComparer.Default);
    private readonly Dictionary<IOperation, ISymbol> _owners = [];
    private readonly Queue<(ISymbol Owner, IOperation Body)> _unvisited = new();

    internal CommandCode(Project project, Machine machine)
    {
        (Project, Machine, Origins) = (project, machine, new(project));
        foreach (ISymbol entry in machine.EntryPoints)
        {
            Reach(entry, null);
        }

        foreach (IOperation argument in project.BaseArguments(machine.Type))
        {
            if (argument is IArgumentOperation { Parameter.Name: "initial" })
            {
                _unvisited.Enqueue((machine.Type.InstanceConstructors[0], argument));
            }
        }

        while (_unvisited.Count > 0)
        {
            (ISymbol owner, IOperation body) = _unvisited.Dequeue();
            Visit(owner, body);
        }
    }

    internal Project Project { get; }

    internal Machine Machine { get; }

    internal Origins Origins { get; }

    /// <summary>Every operation with the member that holds it, in source order within a member.</summary>
    internal List<(ISymbol Owner, IOperation Operation)> Steps { get; } = [];

    internal bool Contains(IOperation operation) => _owners.ContainsKey(operation);

    internal ISymbol OwnerOf(IOperation step) => _owners[step];

    internal IEnumerable<IOperation> CallersOf(ISymbol member) =>
        _callers.TryGetValue(member.OriginalDefinition, out List<IOperation>? calls) ? calls : [];

    /// <summary>Whether an origin in a member is replicated state, or is given state by some caller.</summary>
    internal bool IsState(ISymbol? origin, ISymbol owner) => IsState(origin, owner, []);

    private bool IsState(ISymbol? origin, ISymbol owner, HashSet<(IOperation, ISymbol)> seen)
    {
        if (origin is null || Origins.IsShared(origin))
        {
            return Machine.IsStateProperty(origin) || (Machine.Kind is MachineKind.Raw && Machine.IsMember(origin));
        }

        return CallersOf(owner).Any(call => seen.Add((call, origin))
            && IsState(Origins.AtCall(origin, call), OwnerOf(call), seen));
    }

    private void Visit(ISymbol owner, IOperation body)
    {
        var pending = new Stack<IOperation>([body]);
        while (pending.Count > 0)
        {
            IOperation operation = pending.Pop();
            if (operation is INameOfOperation or IAttributeOperation || Telemetry.IsCall(operation))
            {
                continue;
            }

            Steps.Add((owner, operation));
            _owners[operation] = owner;
            foreach (ISymbol? target in TargetsOf(operation))
            {
                Reach(target, operation);
            }

            foreach (IOperation child in operation.ChildOperations.Reverse())
            {
                pending.Push(child);
            }
        }
    }

    private void Reach(ISymbol? member, IOperation? call)
    {
        // The initializer of a static or a state machine's member runs once, so a retry cannot repeat its effects.
        if (member is IMethodSymbol { MethodKind: MethodKind.LocalFunction }
            || (Machine.IsTransactional && member is IFieldSymbol or IPropertySymbol && Origins.IsShared(member))
            || (Project.BodyOf(member) ?? ConstructedValueOf(member)) is not { } body)
        {
            return;
        }

        member = member!.OriginalDefinition;
        if (!_callers.TryGetValue(member, out List<IOperation>? calls))
        {
            _callers[member] = calls = [];
            _unvisited.Enqueue((member, body));
        }

        calls.AddRange(call is null ? [] : [call]);
    }

    /// <summary>The value that a state machine's constructor assigns to one of its members.</summary>
    private IOperation? ConstructedValueOf(ISymbol? member) => !Machine.IsMember(member) ? null :
        (from constructor in member!.ContainingType.InstanceConstructors
         from use in Project.BodyOf(constructor)?.UsesOf(member) ?? []
         where use.IsAssigned()
         select ((IAssignmentOperation)use.Parent!).Value).FirstOrDefault();

    private IEnumerable<ISymbol?> TargetsOf(IOperation operation) => operation switch
    {
        IObjectCreationOperation creation => InitializersOf(creation).Append(creation.Constructor),
        IPropertyReferenceOperation { Property: var property } when operation.IsAssigned() => [property.SetMethod],
        IPropertyReferenceOperation { Property: var property } =>
            Implementations(property.GetMethod, operation).Append(Origins.IsShared(property) ? property : null),
        IFieldReferenceOperation { Field: var field } when Origins.IsShared(field) => [field],
        IInvocationOperation or IMethodReferenceOperation => Implementations(operation.Symbol(), operation),
        _ => Implementations(operation.Operator(), operation),
    };

    /// <summary>A member's initializer has no effect if the creation assigns that member.</summary>
    private IEnumerable<ISymbol?> InitializersOf(IObjectCreationOperation creation) =>
        from type in creation.Type.SelfAndBases().Where(Project.Declares)
        from member in type.GetMembers()
        where member is IFieldSymbol or IPropertySymbol && !member.IsStatic
        where creation.Initializer?.UsesOf(member).Any(Operations.IsAssigned) is not true
            && Project.BodyOf(creation.Constructor)?.UsesOf(member).Any(Operations.IsAssigned) is not true
        select member;

    private IEnumerable<ISymbol?> Implementations(ISymbol? method, IOperation call)
    {
        if (method is not ({ IsAbstract: true } or { IsVirtual: true } or { IsOverride: true })
            || call is IInvocationOperation { IsVirtual: false } || !Project.Declares(method))
        {
            return [method];
        }

        if (call.Receiver() is IInstanceReferenceOperation self && Machine.Type.SelfAndBases().Any(self.Type.Is))
        {
            return [Machine.Type.Implementation(method)];
        }

        INamedTypeSymbol[] types =
            [.. Project.Types.Where(it => it.SelfAndBases().Concat(it.AllInterfaces).Any(method.ContainingType.Is))];
        return IsUnknownService(call, types) ? [method] : types.Select(type => type.Implementation(method));
    }

    /// <summary>The source does not say which of several implementations is injected. A service whose result is not
    /// used may only observe the command.</summary>
    private bool IsUnknownService(IOperation call, INamedTypeSymbol[] types)
    {
        ISymbol? origin = Origins.Of(call.Receiver());
        return (origin is { IsStatic: true } || Machine.IsMember(origin))
            && (types.Count(static type => !type.IsAbstract) != 1 || call.Parent is IExpressionStatementOperation
                || call.Type?.SpecialType is SpecialType.System_Void);
    }
}
