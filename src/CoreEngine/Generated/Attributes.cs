using System;

namespace CoreEngine;

/// <summary>Makes a partial class a state machine. Every field is its state, and each method with
/// <see cref="CommandAttribute"/> or <see cref="QueryAttribute"/> gets a typed call on <see cref="IGroup{TMachine}"/>.
/// </summary>
/// <remarks>A partial type without such methods gets a static <c>Serializer</c>, for a store's values. The replicated
/// classes of other projects then store it with the same code.</remarks>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Struct, Inherited = false)]
public sealed class ReplicatedAttribute : Attribute
{
    /// <summary>Logs commands instead of their changes, and runs each on every replica. HotStuff and proofs need it.
    /// The default is false.</summary>
    /// <remarks>A command must then depend only on the state and its arguments. An exception other than a rejection
    /// stops the group.</remarks>
    public bool Deterministic { get; set; }

    /// <summary>Set it if the class takes over a group that used a JSON context. Enums then stay numbers, and commands
    /// keep their computed properties. The default is false.</summary>
    public bool KeepsJsonFormat { get; set; }

    /// <summary>With <see cref="KeepsJsonFormat"/>, true also follows a conditional <c>[JsonIgnore]</c> and an enum
    /// converter on a member, as a JSON context did. False is for a replicated class that ran with 0.6.0, which
    /// followed neither. The build asks for a value where the two differ.</summary>
    public bool FollowsJsonAttributes { get; set; }

    /// <summary>The name of a method that turns stored bytes into this release's JSON:
    /// <c>static ReadOnlySpan&lt;byte&gt; M(ReadOnlySpan&lt;byte&gt; stored, Type type)</c>.</summary>
    /// <remarks>It gets every command, reply and state, on any thread, and returns current JSON unchanged. The type is
    /// <see cref="Generated.Invocation"/> for a command, the return type for a reply, and otherwise this one.</remarks>
    public string? ReadsWith { get; set; }

    /// <summary>The name of a method that turns a command's JSON into the bytes of an earlier format:
    /// <c>static ReadOnlySpan&lt;byte&gt; M(ReadOnlySpan&lt;byte&gt; json)</c>.</summary>
    /// <remarks>A retry then matches a command in that format. <see cref="ReadsWith"/> must undo it.</remarks>
    public string? WritesCommandsWith { get; set; }

    /// <summary>Accepts a JSON context's snapshot in which members share an array or a JSON node. Each member then gets
    /// its own copy. The default is false.</summary>
    public bool RestoresCopies { get; set; }

    /// <summary>Set it if an outbox takes over from an <c>OutboxStateMachine</c>, with its state in one field that has
    /// an empty stored name. A rejection then still undoes an assignment to that field.</summary>
    /// <remarks>It changes how the log replays. Unless it is given, an outbox undoes nothing, and pauses where that
    /// matters to a command that a JSON context may have applied.</remarks>
    public bool UndoesAssignments { get; set; }
}

/// <summary>Marks a method that changes the state. It runs at the leader, and takes effect whole or not at all.
/// </summary>
/// <remarks>It may take a <see cref="CommandContext"/>. An exception fails only its call. In a class with
/// <see cref="ReplicatedAttribute.Deterministic"/> it runs on every replica instead, and must throw only
/// <see cref="CommandRejectedException"/>, before any change.</remarks>
[AttributeUsage(AttributeTargets.Method)]
public sealed class CommandAttribute : Attribute
{
    /// <summary>Lets the command run while a replica's memory budget is used up. Unless it is set, that holds for a
    /// command whose code only removes items or changes values of a fixed size.</summary>
    public bool FreesMemory { get; set; }
}

/// <summary>Marks a method that only reads the state. The caller gets a copy of its result.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class QueryAttribute : Attribute;

/// <summary>Marks a command that the group runs by itself once a time in its state has passed.</summary>
/// <param name="due">The name of a property or field of type <c>DateTimeOffset?</c>, which is null while nothing is
/// due. The method must change the state so that this time moves on.</param>
[AttributeUsage(AttributeTargets.Method)]
public sealed class AlarmAttribute(string due) : Attribute
{
    /// <summary>The member that holds the next time.</summary>
    public string Due => due;

    /// <summary>The name of a table. Each of its rows then has the alarm, <see cref="Due"/> is a member of the row, and
    /// the method takes the key and the row.</summary>
    public string? Table { get; set; }
}

/// <summary>Keeps a field, a property or a constructor parameter out of the state, such as a logger.</summary>
[AttributeUsage(AttributeTargets.Field | AttributeTargets.Property | AttributeTargets.Parameter)]
public sealed class NotStoredAttribute : Attribute;

/// <summary>Keeps the stored name of a member, a parameter, an enum value or a subclass through a rename.</summary>
/// <param name="name">The name in logs and snapshots. An empty one stores an only field or parameter without an object
/// around it, or a command without a name, as some JSON contexts do.</param>
[AttributeUsage(
    AttributeTargets.Field | AttributeTargets.Property | AttributeTargets.Parameter | AttributeTargets.Method
    | AttributeTargets.Class | AttributeTargets.Struct,
    Inherited = false)]
public sealed class StoredAsAttribute(string name) : Attribute
{
    /// <summary>The stored name.</summary>
    public string Name => name;
}
