using System;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Whether what another replica wants to add can be read by the rule of its kind.</summary>
internal static class EntryRules
{
    /// <summary>No clock shows a later stamp: beyond it there would be no room for the next one.</summary>
    internal const ulong StampMax = ulong.MaxValue >> 2;

    /// <summary>The event's entry makes sense, and no clock in it is later than its interval admits.</summary>
    /// <param name="actor">Who wrote the event.</param>
    internal static bool IsSound(in EventView view, int actor, ulong latestStamp)
    {
        if ((view.Flags & EventFlags.Begins) != 0)
        {
            return view.Value.Length == sizeof(ulong) && (view.Flags & (EventFlags.Adds | EventFlags.Orders)) == 0;
        }

        return (view.Flags & EventFlags.Adds) == 0
            || IsSound(ObjectPath.KindOf(view.Path), actor, view.Mark, view.Element, view.Value, latestStamp);
    }

    /// <summary>An entry makes sense for its kind of object.</summary>
    /// <param name="actor">Of the entry's dot.</param>
    /// <param name="latestStamp">No clock in it may be later.</param>
    internal static bool IsSound(
        ObjectKind kind,
        int actor,
        byte mark,
        ReadOnlySpan<byte> element,
        ReadOnlySpan<byte> value,
        ulong latestStamp)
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
                return IsStamped(value, latestStamp);
            case ObjectKind.List or ObjectKind.Tree:
                return IsStamped(value, latestStamp) && Sequences.SequenceEntries.IsValid(kind, element, value);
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

    /// <summary>Four numbers of one actor; or of a reset three for each actor.</summary>
    private static bool IsCount(int actor, byte mark, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        int numbers = NumbersIn(value);
        return mark == 0
            ? numbers == 4 && IsActor(element, actor) && CounterRule.IsShare(value)
            : numbers > 0 && numbers % 3 == 0 && element.IsEmpty;
    }

    private static bool IsStamped(ReadOnlySpan<byte> value, ulong latestStamp) =>
        value.Length >= LwwRule.StampBytes && LwwRule.StampOf(value) <= latestStamp;

    private static bool IsActor(ReadOnlySpan<byte> element, int actor)
    {
        var reader = new ByteReader(element);
        return reader.TryVarint(out ulong number) && reader.IsAtEnd && number == (ulong)actor;
    }

    /// <summary>The control group writes the rows of retired actors too.</summary>
    private static bool IsHolder(ReadOnlySpan<byte> element, int actor)
    {
        var reader = new ByteReader(element);
        return IsActor(element, actor)
            || (actor == 0 && reader.TryVarint(out ulong number) && reader.IsAtEnd && number <= CrdtLimits.ActorsMax);
    }

    /// <summary>How many numbers the bytes are; -1: they are something else.</summary>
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
