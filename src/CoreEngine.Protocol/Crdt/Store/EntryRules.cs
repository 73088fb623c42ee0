using System;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Validates entries from other replicas against the format of their object's kind.</summary>
internal static class EntryRules
{
    /// <summary>The highest valid timestamp, low enough that incrementing it cannot overflow.</summary>
    internal const ulong TimestampMax = ulong.MaxValue >> 2;

    /// <summary>
    /// Whether an event's entry is well formed and has no timestamp later than its interval declares.
    /// </summary>
    internal static bool IsValid(in EventView view, int actor, ulong maxTimestamp)
    {
        if ((view.Flags & EventFlags.Begins) != 0)
        {
            return view.Value.Length == sizeof(ulong) && (view.Flags & (EventFlags.Adds | EventFlags.Orders)) == 0;
        }

        return (view.Flags & EventFlags.Adds) == 0
            || IsValid(ObjectPath.KindOf(view.Path), actor, view.Mark, view.Element, view.Value, maxTimestamp);
    }

    /// <summary>Whether an entry is well formed for its kind and has no timestamp above the given one.</summary>
    /// <param name="actor">The actor of the entry's dot.</param>
    internal static bool IsValid(
        ObjectKind kind,
        int actor,
        byte mark,
        ReadOnlySpan<byte> element,
        ReadOnlySpan<byte> value,
        ulong maxTimestamp)
    {
        if (mark > (HasMarks(kind) ? 1 : 0))
        {
            return false;
        }

        switch (kind)
        {
            case ObjectKind.GrowCounter:
            case ObjectKind.Counter:
                return IsCount(actor, mark, element, value);
            case ObjectKind.BoundedCounter:
                return IsHolder(element, actor) && BoundedCounterRule.IsRow(value);
            case ObjectKind.LwwRegister:
            case ObjectKind.LwwMap:
                return HasTimestamp(value, maxTimestamp);
            case ObjectKind.List or ObjectKind.Tree:
                return HasTimestamp(value, maxTimestamp) && Sequences.SequenceEntries.IsValid(kind, element, value);
            case ObjectKind.UpdateWinsMap:
                return mark != 0 && UpdateWinsRule.IsRemoval(element, value);
            case ObjectKind.Text:
                return TextRule.IsValid(element, value);
            default:
                return kind is not (ObjectKind.Map or ObjectKind.Root);
        }
    }

    private static bool HasMarks(ObjectKind kind) => kind
        is ObjectKind.GrowCounter or ObjectKind.Counter or ObjectKind.DisableWinsFlag
        or ObjectKind.TwoPhaseSet or ObjectKind.RemoveWinsSet or ObjectKind.LwwMap or ObjectKind.UpdateWinsMap;

    /// <summary>A counter entry is four varints for its own actor; a reset entry is three per actor.</summary>
    private static bool IsCount(int actor, byte mark, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        int numbers = NumbersIn(value);
        return mark == 0
            ? numbers == 4 && IsActor(element, actor) && CounterRule.IsShare(value)
            : numbers > 0 && numbers % 3 == 0 && element.IsEmpty;
    }

    private static bool HasTimestamp(ReadOnlySpan<byte> value, ulong maxTimestamp) =>
        value.Length >= LwwRule.TimestampBytes && LwwRule.TimestampOf(value) <= maxTimestamp;

    private static bool IsActor(ReadOnlySpan<byte> element, int actor)
    {
        var reader = new ByteReader(element);
        return reader.TryVarint(out ulong number) && reader.IsAtEnd && number == (ulong)actor;
    }

    /// <summary>An actor writes only its own row, but the control group also writes those of retired actors.</summary>
    private static bool IsHolder(ReadOnlySpan<byte> element, int actor)
    {
        var reader = new ByteReader(element);
        return IsActor(element, actor)
            || (actor == 0 && reader.TryVarint(out ulong number) && reader.IsAtEnd && number <= CrdtLimits.ActorsMax);
    }

    /// <summary>The number of varints in a value; -1 if it is not a sequence of varints.</summary>
    private static int NumbersIn(ReadOnlySpan<byte> value)
    {
        var reader = new ByteReader(value);
        int numbers = 0;
        while (!reader.IsAtEnd)
        {
            if (!reader.TryVarint(out _))
            {
                return -1;
            }

            numbers++;
        }

        return numbers;
    }
}
