using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>The size limits of documents.</summary>
internal static class CrdtLimits
{
    /// <summary>The highest actor ID that a dot can hold.</summary>
    internal const int ActorsMax = ushort.MaxValue;

    /// <summary>The nesting depth of objects.</summary>
    internal const int DepthMax = 16;

    internal const int NameBytesMax = 1024;

    /// <summary>Bytes of an element: a set's member, a map's key.</summary>
    internal const int ElementBytesMax = 32 * 1024;

    internal const int ValueBytesMax = 256 * 1024;

    /// <summary>Bytes of a value in an entry, including the timestamp that a register prepends.</summary>
    internal const int StoredValueBytesMax = ValueBytesMax + Types.LwwRule.TimestampBytes;

    /// <summary>Dots that one event removes. A larger removal becomes several events of one transaction.</summary>
    internal const int RemovedDotsMax = 4096;

    /// <summary>Bytes of one event. Any event within the limits above fits.</summary>
    internal const int EventBytesMax = 320 * 1024;

    /// <summary>Bytes of the events of one transaction.</summary>
    internal const int TransactionBytesMax = 448 * 1024;

    /// <summary>Bytes of an interval on the wire and in the log: a transaction always fits.</summary>
    internal const int IntervalBytesMax = Limits.EntryBytesMax - 64;

    /// <summary>Asserts the relations between the limits. Called when an engine opens.</summary>
    internal static void Verify()
    {
        Invariant.Holds(ElementBytesMax + StoredValueBytesMax + (DepthMax * (NameBytesMax + 4)) < EventBytesMax);
        Invariant.Holds(EventBytesMax <= TransactionBytesMax);
        Invariant.Holds(TransactionBytesMax + 4096 <= IntervalBytesMax);
    }
}
