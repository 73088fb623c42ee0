using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Custom;

/// <summary>The writer through which a custom type changes one object. Its writes commit or roll back with the whole
/// change.</summary>
/// <remarks>Valid only during the call.</remarks>
public readonly ref struct ObjectPen
{
    private readonly Mutation _mutation;

    internal ObjectPen(Mutation mutation)
    {
        _mutation = mutation;
    }

    /// <summary>The writer's actor ID; 0 in an ordered change.</summary>
    public int Actor => _mutation.Actor;

    /// <summary>The change's hybrid logical clock timestamp, later than every one that this replica has seen.</summary>
    /// <remarks>After a wall clock jump it can stay ahead of real time. While it does, ordered changes do not advance
    /// it.</remarks>
    public ulong Stamp
    {
        get
        {
            // The type may store the timestamp in an entry, so the interval must declare it.
            _mutation.UsedTimestamp = _mutation.Timestamp;
            return _mutation.Timestamp;
        }
    }

    /// <summary>All entries of the object, ordered by dot. Entries added afterwards are not included.</summary>
    public ObjectEntries Entries => ObjectEntries.Of(_mutation.Store, _mutation.Object, _mutation.Entries);

    /// <summary>The entries of one element, ordered by dot. Concurrent writes can leave several.</summary>
    /// <param name="element">The element.</param>
    public ObjectEntries Find(ReadOnlySpan<byte> element) =>
        ObjectEntries.Of(_mutation.Store, _mutation.Object, element, _mutation.Entries);

    /// <summary>Removes an entry.</summary>
    /// <param name="entry">An entry of this object.</param>
    /// <returns>False if it is already removed.</returns>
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

    /// <summary>Adds an entry. To replace one, remove it first; both then form one event.</summary>
    /// <param name="element">At most 32 KiB; copied.</param>
    /// <param name="value">At most 256 KiB; copied. The change is refused if a limit is exceeded.</param>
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

    /// <summary>The entry's key, valid during the call.</summary>
    public ReadOnlySpan<byte> Element { get; }

    /// <summary>The entry's value, valid during the call.</summary>
    public ReadOnlySpan<byte> Value { get; }
}
