using System;
using System.Collections.Generic;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>Operations on objects of one document that are done together or not at all, and show together everywhere.
/// </summary>
/// <remarks>Not thread-safe; may be filled again after <see cref="Clear"/>. Give it to
/// <see cref="Document.CommitAsync"/>.</remarks>
public sealed class DocumentChange
{
    private readonly ByteBuffer _operations = new(256);
    private readonly List<byte> _types = [];

    /// <summary>Operations so far.</summary>
    public int Count { get; private set; }

    internal ReadOnlySpan<byte> Operations => _operations.Written;

    /// <summary>Kinds of the hosts' types that it has operations of.</summary>
    internal IReadOnlyList<byte> Types => _types;

    /// <summary>The document that its objects belong to; null while it is empty.</summary>
    internal DocumentIdentity? Owner { get; private set; }

    /// <summary>Begins anew.</summary>
    public DocumentChange Clear()
    {
        _operations.Clear();
        _types.Clear();
        Count = 0;
        Owner = null;
        return this;
    }

    /// <summary>Adds an element to a set.</summary>
    public DocumentChange Add(DocumentSet set, ReadOnlySpan<byte> element) =>
        Write(OperationCode.Add, set.Handle, element, default);

    /// <inheritdoc cref="Add(DocumentSet, ReadOnlySpan{byte})"/>
    public DocumentChange Add(DocumentSet set, string element) => Add(set, StrictUtf8.GetBytes(element));

    /// <inheritdoc cref="Add(DocumentSet, ReadOnlySpan{byte})"/>
    public DocumentChange Add(DocumentGrowingSet set, ReadOnlySpan<byte> element) =>
        Write(OperationCode.Add, set.Handle, element, default);

    /// <inheritdoc cref="Add(DocumentSet, ReadOnlySpan{byte})"/>
    public DocumentChange Add(DocumentGrowingSet set, string element) => Add(set, StrictUtf8.GetBytes(element));

    /// <summary>Removes an element from a set.</summary>
    public DocumentChange Remove(DocumentSet set, ReadOnlySpan<byte> element) =>
        Write(OperationCode.Remove, set.Handle, element, default);

    /// <inheritdoc cref="Remove(DocumentSet, ReadOnlySpan{byte})"/>
    public DocumentChange Remove(DocumentSet set, string element) => Remove(set, StrictUtf8.GetBytes(element));

    /// <summary>Adds an amount to a counter, or takes it.</summary>
    public DocumentChange Add(DocumentCounter counter, long amount)
    {
        Span<byte> value = stackalloc byte[Varint.BytesMax];
        int length = Varint.Write(value, Varint.ZigZag(amount));
        return Write(OperationCode.Increment, counter.Handle, default, value[..length]);
    }

    /// <summary>Adds as much of an amount to a counter as it has room for, or takes it: at the ends of 64 bits it
    /// stands still, where <see cref="Add(DocumentCounter, long)"/> is refused.</summary>
    public DocumentChange AddWithin(DocumentCounter counter, long amount)
    {
        Span<byte> value = stackalloc byte[Varint.BytesMax];
        int length = Varint.Write(value, Varint.ZigZag(amount));
        return Write(OperationCode.IncrementWithin, counter.Handle, default, value[..length]);
    }

    /// <summary>Adds an amount to a bounded counter, or takes it. What this replica has no rights for is refused, and
    /// with it the change.</summary>
    public DocumentChange Add(DocumentBoundedCounter counter, long amount)
    {
        Span<byte> value = stackalloc byte[Varint.BytesMax];
        int length = Varint.Write(value, Varint.ZigZag(amount));
        return Write(OperationCode.Increment, counter.Handle, default, value[..length]);
    }

    /// <summary>Hands rights of a bounded counter to another replica.</summary>
    /// <remarks>There is a reserve that belongs to nobody: what an ordered change adds, what is handed to it, and what
    /// removed replicas have left. <see cref="Document.CommitInOrderAsync"/> hands rights out of it.</remarks>
    /// <param name="counter">The counter.</param>
    /// <param name="actor">The number under which that replica writes: <see cref="DocumentStatus.Actor"/> there; 0 for
    /// the reserve.</param>
    /// <param name="amount">How much it may take from then on, and this one no longer.</param>
    public DocumentChange Grant(DocumentBoundedCounter counter, int actor, long amount)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(actor);
        ArgumentOutOfRangeException.ThrowIfNegative(amount);
        Span<byte> element = stackalloc byte[Varint.BytesMax];
        Span<byte> value = stackalloc byte[Varint.BytesMax];
        element = element[..Varint.Write(element, (ulong)actor)];
        return Write(OperationCode.Grant, counter.Handle, element, value[..Varint.Write(value, (ulong)amount)]);
    }

    /// <summary>Writes a field.</summary>
    public DocumentChange Set(DocumentFields fields, string field, ReadOnlySpan<byte> value) =>
        Write(OperationCode.Assign, fields.Handle, StrictUtf8.GetBytes(field), value);

    /// <inheritdoc cref="Set(DocumentFields, string, ReadOnlySpan{byte})"/>
    public DocumentChange Set(DocumentFields fields, string field, string value) =>
        Set(fields, field, StrictUtf8.GetBytes(value));

    /// <summary>Removes a field.</summary>
    public DocumentChange Remove(DocumentFields fields, string field) =>
        Write(OperationCode.Remove, fields.Handle, StrictUtf8.GetBytes(field), default);

    /// <summary>Writes a register.</summary>
    public DocumentChange Set(DocumentRegister register, ReadOnlySpan<byte> value) =>
        Write(OperationCode.Assign, register.Handle, default, value);

    /// <inheritdoc cref="Set(DocumentRegister, ReadOnlySpan{byte})"/>
    public DocumentChange Set(DocumentRegister register, string value) => Set(register, StrictUtf8.GetBytes(value));

    /// <summary>Switches a flag.</summary>
    public DocumentChange Set(DocumentFlag flag, bool isOn) =>
        Write(isOn ? OperationCode.Enable : OperationCode.Disable, flag.Handle, default, default);

    /// <summary>Removes a key of a map with everything that is seen under it.</summary>
    public DocumentChange Remove(DocumentMap map, string key) =>
        Write(OperationCode.Remove, map.Handle, StrictUtf8.GetBytes(key), default);

    /// <summary>Forgets all objects of a name, of whatever type, as far as they are seen. A bounded counter in which
    /// there is anything refuses that: others may be taking from it.</summary>
    public DocumentChange Remove(Document document, string name)
    {
        ArgumentNullException.ThrowIfNull(document);
        foreach (ObjectKind kind in DocumentKinds.Named)
        {
            var target = new ObjectHandle(document, DocumentMap.PathOf(default, kind, name));
            _ = Write(OperationCode.Reset, target, default, default);
        }

        foreach (IObjectType type in document.Types)
        {
            _ = Reset(document.Object(type, name));
        }

        return this;
    }

    /// <summary>Does an operation of a host's own type.</summary>
    /// <param name="target">The object.</param>
    /// <param name="operation">Its number, 0 to 191, as the type defines it.</param>
    /// <param name="argument">As the type reads it.</param>
    public DocumentChange Do(DocumentObject target, byte operation, ReadOnlySpan<byte> argument = default)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(operation, byte.MaxValue - (byte)OperationCode.Custom);
        DocumentChange change = Write(OperationCode.Custom + operation, target.Handle, default, argument);
        _types.Add((byte)ObjectPath.KindOf(target.Handle.Path));
        return change;
    }

    /// <summary>Forgets all that is seen of an object; what is written at the same time elsewhere stays.</summary>
    public DocumentChange Reset(IDocumentObject target)
    {
        ArgumentNullException.ThrowIfNull(target);
        return Write(OperationCode.Reset, ObjectHandle.Of(target), default, default);
    }

    internal DocumentChange Write(
        OperationCode code, ReadOnlySpan<byte> path, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        if (element.Length > CrdtLimits.ElementBytesMax || value.Length > CrdtLimits.ValueBytesMax)
        {
            throw new ArgumentException(
                $"An element can have at most {CrdtLimits.ElementBytesMax} bytes and a value "
                + $"{CrdtLimits.ValueBytesMax}; these have {element.Length} and {value.Length}. Split them or store "
                + "them elsewhere.");
        }

        Operation.Write(_operations, code, path, element, value);
        Count++;
        return this;
    }

    private DocumentChange Write(
        OperationCode code, ObjectHandle target, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        byte[] path = target.PathIn(Owner);
        bool removalWins = code is OperationCode.Remove or OperationCode.Disable
            && ObjectPath.KindOf(path) is ObjectKind.RemoveWinsSet or ObjectKind.DisableWinsFlag;
        _ = Write(code, path, element, removalWins ? Operation.EvenIfAbsent : value);
        Owner ??= target.Owner?.Identity;
        return this;
    }
}
