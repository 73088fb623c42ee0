using System;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine;

/// <summary>The operations that a counter allows.</summary>
public enum DocumentCounterKind
{
    /// <summary>Increments and decrements (PN-counter).</summary>
    UpAndDown = ObjectKind.Counter,

    /// <summary>Increments only (G-counter). A negative amount is refused.</summary>
    OnlyUp = ObjectKind.GrowCounter,
}

/// <summary>What happens to an element that is added and removed concurrently.</summary>
public enum DocumentSetKind
{
    /// <summary>The element stays (OR-set).</summary>
    AdditionWins = ObjectKind.Set,

    /// <summary>The element is removed, even if the remover had not seen it. A later addition restores it.</summary>
    RemovalWins = ObjectKind.RemoveWinsSet,

    /// <summary>The element is removed and cannot be added again until the set is reset (2P-set); further operations on
    /// it have the result -1. Removing an element that the replica has not seen does nothing.</summary>
    RemovedForGood = ObjectKind.TwoPhaseSet,
}

/// <summary>Which concurrently written values a register keeps.</summary>
public enum DocumentRegisterKind
{
    /// <summary>The value with the latest timestamp. A write always replaces the values that its replica has
    /// seen.</summary>
    Latest = ObjectKind.LwwRegister,

    /// <summary>All values, until a replica that has seen them writes (multi-value register).</summary>
    All = ObjectKind.MvRegister,

    /// <summary>The greatest value since the last reset, compared as bytes.</summary>
    Greatest = ObjectKind.MaxRegister,

    /// <summary>The least value since the last reset, compared as bytes.</summary>
    Least = ObjectKind.MinRegister,
}

/// <summary>The state of a flag that is turned on and off concurrently.</summary>
public enum DocumentFlagKind
{
    /// <summary>On.</summary>
    OnWins = ObjectKind.EnableWinsFlag,

    /// <summary>Off.</summary>
    OffWins = ObjectKind.DisableWinsFlag,
}

/// <summary>What remains of a key that is removed and changed concurrently.</summary>
public enum DocumentMapKind
{
    /// <summary>Only the concurrent change.</summary>
    KeepsChange = ObjectKind.Map,

    /// <summary>Everything under the key: the removal has no effect.</summary>
    KeepsKey = ObjectKind.UpdateWinsMap,
}

/// <summary>Maps between the public kind enums and the <see cref="ObjectKind"/> stored in paths.</summary>
internal static class DocumentKinds
{
    /// <summary>Every built-in kind that an object can have.</summary>
    internal static ReadOnlySpan<ObjectKind> Named =>
    [
        ObjectKind.GrowCounter, ObjectKind.Counter, ObjectKind.BoundedCounter, ObjectKind.EnableWinsFlag,
        ObjectKind.DisableWinsFlag, ObjectKind.GrowSet, ObjectKind.TwoPhaseSet, ObjectKind.Set,
        ObjectKind.RemoveWinsSet, ObjectKind.LwwRegister, ObjectKind.MvRegister, ObjectKind.MaxRegister,
        ObjectKind.MinRegister, ObjectKind.LwwMap, ObjectKind.Map, ObjectKind.UpdateWinsMap, ObjectKind.Text,
        ObjectKind.List, ObjectKind.Tree,
    ];

    /// <summary>
    /// The name of a kind's accessor method, followed by its kind argument unless that is the default.
    /// </summary>
    internal static string NameOf(ObjectKind kind) => kind switch
    {
        ObjectKind.LwwMap => nameof(Document.Fields),
        ObjectKind.BoundedCounter => nameof(Document.BoundedCounter),
        ObjectKind.GrowSet => nameof(Document.GrowingSet),
        >= ObjectKind.Custom => $"{nameof(Document.Object)}.{(byte)kind}",
        _ => NameOf<DocumentCounterKind>(kind, nameof(Document.Counter), ObjectKind.Counter)
            ?? NameOf<DocumentSetKind>(kind, nameof(Document.Set), ObjectKind.Set)
            ?? NameOf<DocumentRegisterKind>(kind, nameof(Document.Register), ObjectKind.LwwRegister)
            ?? NameOf<DocumentFlagKind>(kind, nameof(Document.Flag), ObjectKind.EnableWinsFlag)
            ?? NameOf<DocumentMapKind>(kind, nameof(Document.Map), ObjectKind.Map)
            ?? kind.ToString(),
    };

    private static string? NameOf<T>(ObjectKind kind, string method, ObjectKind standard)
        where T : struct, Enum
    {
        if (kind == standard)
        {
            return method;
        }

        string? name = Enum.GetName(typeof(T), (int)kind);
        return name is null ? null : $"{method}.{name}";
    }

    /// <summary>Converts a public kind.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The value is not defined.</exception>
    internal static ObjectKind Of(DocumentCounterKind kind) => Of(kind, (int)kind);

    internal static ObjectKind Of(DocumentSetKind kind) => Of(kind, (int)kind);

    internal static ObjectKind Of(DocumentRegisterKind kind) => Of(kind, (int)kind);

    internal static ObjectKind Of(DocumentFlagKind kind) => Of(kind, (int)kind);

    internal static ObjectKind Of(DocumentMapKind kind) => Of(kind, (int)kind);

    /// <summary>Takes the value too, because converting a generic enum would box it.</summary>
    private static ObjectKind Of<T>(T kind, int value)
        where T : struct, Enum =>
        Enum.IsDefined(kind)
            ? (ObjectKind)value
            : throw new ArgumentOutOfRangeException(nameof(kind), kind, "Unknown kind of object.");
}
