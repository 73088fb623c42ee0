using System;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine;

/// <summary>What a counter allows.</summary>
public enum DocumentCounterKind
{
    /// <summary>Adds and takes (PN-counter).</summary>
    UpAndDown = ObjectKind.Counter,

    /// <summary>Only adds (G-counter): to take is refused.</summary>
    OnlyUp = ObjectKind.GrowCounter,
}

/// <summary>What becomes of an element that is added and removed at once.</summary>
public enum DocumentSetKind
{
    /// <summary>It stays (OR-set).</summary>
    AdditionWins = ObjectKind.Set,

    /// <summary>It goes.</summary>
    RemovalWins = ObjectKind.RemoveWinsSet,

    /// <summary>It goes, and never comes back (2P-set).</summary>
    RemovedForGood = ObjectKind.TwoPhaseSet,
}

/// <summary>What a register keeps of values that were written at once.</summary>
public enum DocumentRegisterKind
{
    /// <summary>The latest, by hybrid clock.</summary>
    Latest = ObjectKind.LwwRegister,

    /// <summary>All of them, until somebody who has seen them writes (MV-register).</summary>
    All = ObjectKind.MvRegister,

    /// <summary>The greatest ever written, by its bytes.</summary>
    Greatest = ObjectKind.MaxRegister,

    /// <summary>The least ever written, by its bytes.</summary>
    Least = ObjectKind.MinRegister,
}

/// <summary>What a flag is that was switched on and off at once.</summary>
public enum DocumentFlagKind
{
    /// <summary>On.</summary>
    OnWins = ObjectKind.EnableWinsFlag,

    /// <summary>Off.</summary>
    OffWins = ObjectKind.DisableWinsFlag,
}

/// <summary>What a map keeps of a key that is removed and changed at once.</summary>
public enum DocumentMapKind
{
    /// <summary>Only the change.</summary>
    KeepsChange = ObjectKind.Map,

    /// <summary>All that was under it: the removal had no effect.</summary>
    KeepsKey = ObjectKind.UpdateWinsMap,
}

/// <summary>Kinds as the host names them, and as they stand in paths.</summary>
internal static class DocumentKinds
{
    /// <summary>Every kind under which a document or a map may have an object of a name.</summary>
    internal static ReadOnlySpan<ObjectKind> Named =>
    [
        ObjectKind.GrowCounter, ObjectKind.Counter, ObjectKind.BoundedCounter, ObjectKind.EnableWinsFlag,
        ObjectKind.DisableWinsFlag, ObjectKind.GrowSet, ObjectKind.TwoPhaseSet, ObjectKind.Set,
        ObjectKind.RemoveWinsSet, ObjectKind.LwwRegister, ObjectKind.MvRegister, ObjectKind.MaxRegister,
        ObjectKind.MinRegister, ObjectKind.LwwMap, ObjectKind.Map, ObjectKind.UpdateWinsMap,
    ];

    /// <summary>The method that leads to an object of a kind, with what it is to be given where that is not the
    /// default.</summary>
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

    /// <summary>The kind that a host has named.</summary>
    /// <exception cref="ArgumentOutOfRangeException">There is none of that number.</exception>
    internal static ObjectKind Of<T>(T kind)
        where T : struct, Enum =>
        Enum.IsDefined(kind)
            ? (ObjectKind)Convert.ToByte(kind, System.Globalization.CultureInfo.InvariantCulture)
            : throw new ArgumentOutOfRangeException(nameof(kind), kind, "Unknown kind of object.");
}
