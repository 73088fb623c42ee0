using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Custom;

/// <summary>The pen with which a host's type changes one object. It reaches nothing else, and what it writes is kept or
/// taken back with the whole transaction.</summary>
/// <remarks>Valid during the call. Allocates nothing in steady state.</remarks>
public readonly ref struct ObjectPen
{
    private readonly Mutation _mutation;

    internal ObjectPen(Mutation mutation)
    {
        _mutation = mutation;
    }

    /// <summary>The actor that writes: one replica's number in the document.</summary>
    public int Actor => _mutation.Actor;

    /// <summary>The transaction's hybrid clock: later than every stamp that this replica has seen.</summary>
    public ulong Stamp
    {
        get
        {
            // It may go into an entry: others must know how late it is.
            _mutation.UsedStamp = _mutation.Stamp;
            return _mutation.Stamp;
        }
    }

    /// <summary>All entries of the object, by dot. Changes made meanwhile do not show in it.</summary>
    public ObjectEntries Entries => ObjectEntries.Of(_mutation.Store, _mutation.Object, _mutation.Entries);

    /// <summary>The entries of one element, by dot: several when they were written at the same time.</summary>
    /// <param name="element">As it was added.</param>
    public ObjectEntries Find(ReadOnlySpan<byte> element) =>
        ObjectEntries.Of(_mutation.Store, _mutation.Object, element, _mutation.Entries);

    /// <summary>Removes an entry.</summary>
    /// <param name="entry">Of this object.</param>
    /// <returns>False when it is not there any more.</returns>
    public bool Remove(in ObjectEntry entry)
    {
        int slot = _mutation.Store.Find(entry.Dot.Value);
        if (slot < 0 || _mutation.Store[slot].Object != _mutation.Object)
        {
            return false;
        }

        _mutation.Remove(slot);
        return true;
    }

    /// <summary>Adds an entry. Where an older one is to be replaced, remove that first: the two are one event then.
    /// </summary>
    /// <param name="element">At most 32 KiB; copied.</param>
    /// <param name="value">At most 256 KiB; copied. Beyond the limits the transaction is refused.</param>
    public void Add(ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        if (element.Length > CrdtLimits.ElementBytesMax || value.Length > CrdtLimits.ValueBytesMax)
        {
            _mutation.IsOverLimit = true;
            return;
        }

        _mutation.Add(_mutation.Object, element, value);
    }
}

/// <summary>One entry of an object, as an event added it.</summary>
public readonly ref struct ObjectEntry
{
    internal ObjectEntry(Dot dot, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        Dot = dot;
        Element = element;
        Value = value;
    }

    /// <summary>The event that added it.</summary>
    public Dot Dot { get; }

    /// <summary>What it is about. Valid during the call of the type.</summary>
    public ReadOnlySpan<byte> Element { get; }

    /// <summary>What it says. Valid during the call of the type.</summary>
    public ReadOnlySpan<byte> Value { get; }
}
