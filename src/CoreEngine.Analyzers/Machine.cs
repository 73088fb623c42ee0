using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers;

/// <summary>Says where a state machine keeps its state, which decides the rules that apply.</summary>
internal enum MachineKind
{
    /// <summary>In its own fields, which it snapshots itself.</summary>
    Raw,

    /// <summary>In the State property, or in the fields of a replicated class.</summary>
    Typed,

    /// <summary>In the State property, whose assignment a rejection undoes.</summary>
    Outbox,

    /// <summary>In a database that the engine manages.</summary>
    Sqlite,

    /// <summary>In its own storage, so it may use I/O and tasks.</summary>
    Persistent,

    /// <summary>In a document. A custom object type has no state of its own.</summary>
    DocumentType,
}

/// <summary>An application's state machine or custom document type.</summary>
internal sealed class Machine(INamedTypeSymbol type, MachineKind kind, INamedTypeSymbol engineType)
{
    private static readonly Dictionary<string, MachineKind> Kinds = new()
    {
        ["CoreEngine.Generated.ReplicatedClass"] = MachineKind.Typed,
        ["CoreEngine.Recipes.Outbox.ReplicatedOutbox"] = MachineKind.Typed,
        ["CoreEngine.ReplicatedDatabase"] = MachineKind.Sqlite,
        ["CoreEngine.Recipes.Outbox.OutboxStateMachine"] = MachineKind.Outbox,
        ["CoreEngine.StateMachine"] = MachineKind.Typed,
        ["CoreEngine.SqliteStateMachine"] = MachineKind.Sqlite,
        ["CoreEngine.PersistentStateMachine"] = MachineKind.Persistent,
        ["CoreEngine.IPersistentStateMachine"] = MachineKind.Persistent,
        ["CoreEngine.IStateMachine"] = MachineKind.Raw,
        ["CoreEngine.Protocol.Crdt.Custom.IObjectType"] = MachineKind.DocumentType,
    };

    /// <summary>The members that must give the same result on every replica.</summary>
    private static readonly HashSet<string> Deterministic =
    [
        "Apply", "ApplyAsync", "OnVersionRaised", "MayEmit", "KeyOf", "StateMigrations", "StateDigest", "StateHash",
        "ApplicationHash", "TryExecute", "Read", "OrderOf",
    ];

    internal INamedTypeSymbol Type => type;

    internal MachineKind Kind => kind;

    internal bool UndoesAssignments =>
        kind is MachineKind.Outbox || type.Attribute("Replicated").Argument("UndoesAssignments").Value is true;

    /// <summary>It is a replicated class, which the source generator completes, or the base class of one.</summary>
    internal bool IsGenerated => engineType.Name.StartsWith("Replicated", System.StringComparison.Ordinal);

    internal bool IsTransactional => IsGenerated && type.IsTransactional();

    /// <summary>Only its subclasses say whether they are deterministic. Their checks cover its code.</summary>
    internal bool IsUndecided => IsGenerated && kind is MachineKind.Typed && !type.IsMarked("Replicated");

    /// <summary>What the engine calls for a command, and the members whose initializers make the first state.</summary>
    internal IEnumerable<ISymbol> EntryPoints => Overrides.Concat(DueTimes).Concat(Members.Where(it =>
        it.IsMarked("Command") || it.IsMarked("Alarm") || (!IsTransactional && IsStoredMember(it))));

    /// <summary>The methods of a replicated class that run on one replica only.</summary>
    internal IEnumerable<ISymbol> Queries => Members.Where(static it => it.IsMarked("Query")).Concat(DueTimes);

    private IEnumerable<ISymbol> Members => type.SelfAndBases().TakeWhile(it => IsGenerated && !IsEngineType(it))
        .SelectMany(static it => it.GetMembers());

    private IEnumerable<ISymbol> DueTimes =>
        from alarm in Members.Where(static it => it.IsMarked("Alarm"))
        from due in Members.OfType<IPropertySymbol>()
        where due.Name.Equals(alarm.Attribute("Alarm")!.ConstructorArguments.FirstOrDefault().Value)
        select due.GetMethod;

    private IEnumerable<ISymbol> Overrides =>
        from declaring in engineType.SelfAndBases().Concat(engineType.AllInterfaces)
        from member in declaring.GetMembers()
        where Deterministic.Contains(member.Name) && (member.IsAbstract || member.IsVirtual)
        let own = type.Implementation(member)
        where own is not null && !IsEngineType(own.ContainingType)
        select own is IPropertySymbol property ? property.GetMethod : own;

    internal static Machine? Of(INamedTypeSymbol? type)
    {
        if (type is not { TypeKind: TypeKind.Class or TypeKind.Struct } || IsEngineType(type))
        {
            return null;
        }

        // An interface comes before those that it extends.
        INamedTypeSymbol? engineType = type.SelfAndBases().Concat(type.AllInterfaces).FirstOrDefault(IsEngineType);
        return engineType is null ? null : new(type, Kinds[engineType.FullName()], engineType);
    }

    /// <summary>Whether this is the State property, or a member of a replicated class that takes its place.</summary>
    internal static bool IsStateProperty(ISymbol? symbol) =>
        (symbol is IPropertySymbol { Name: "State" } && IsEngineType(symbol.ContainingType)) || IsStoredMember(symbol);

    /// <summary>Whether this is an instance member of a state machine, or a constructor parameter that it captured.
    /// </summary>
    internal static bool IsMember(ISymbol? symbol) =>
        symbol is IFieldSymbol or IPropertySymbol or IParameterSymbol { ContainingSymbol.Name: ".ctor" }
        && !symbol.IsStatic && Of(symbol.ContainingType) is not null;

    private static bool IsStoredMember(ISymbol? symbol)
    {
        if (!IsMember(symbol) || Of(symbol!.ContainingType) is not { IsGenerated: true, Kind: MachineKind.Typed })
        {
            return false;
        }

        ISymbol? backing = symbol.ContainingType.GetMembers($"<{symbol.Name}>k__BackingField").FirstOrDefault();
        return !symbol.IsMarked("NotStored") && !backing.IsMarked("NotStored")
            && !((symbol as IFieldSymbol)?.AssociatedSymbol).IsMarked("NotStored")
            && (symbol is not IPropertySymbol { SetMethod: null } || backing is not null);
    }

    private static bool IsEngineType(INamedTypeSymbol type) =>
        (type.Name.EndsWith("StateMachine", System.StringComparison.Ordinal) || type.Name is "IObjectType"
            || type.Name.StartsWith("Replicated", System.StringComparison.Ordinal))
        && Kinds.ContainsKey(type.FullName());
}
