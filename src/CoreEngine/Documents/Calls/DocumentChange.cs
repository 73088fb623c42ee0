using System;
using System.Collections.Generic;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>Operations on objects of one document, applied and replicated atomically.</summary>
/// <remarks>Pass it to <see cref="Document.CommitAsync"/>. It is not thread-safe and can be reused after
/// <see cref="Clear"/>. An object of a second document, an element above 32 KiB, a value above 256 KiB or an unpaired
/// surrogate causes an <see cref="ArgumentException"/> and leaves the change as it was.</remarks>
public sealed partial class DocumentChange
{
    private readonly ByteBuffer _operations = new(256);
    private readonly List<byte> _types = [];

    /// <summary>The number of operations.</summary>
    public int Count { get; private set; }

    /// <summary>Whether the change is accepted even if memory is full, because what it writes deletes or compacts data.
    /// Removals and resets do not need this. The default is false, also after <see cref="Clear"/>.</summary>
    public bool FreesMemory { get; set; }

    internal ReadOnlySpan<byte> Operations => _operations.Written;

    /// <summary>The kinds of the custom types that the operations use.</summary>
    internal IReadOnlyList<byte> Types => _types;

    /// <summary>The document that its objects belong to; null while it is empty.</summary>
    internal DocumentIdentity? Owner { get; private set; }

    /// <summary>The highest actor ID that it grants rights to.</summary>
    internal int HighestRecipient { get; private set; }

    /// <summary>Removes all operations, so that the change can be reused for any document.</summary>
    public DocumentChange Clear()
    {
        _operations.Clear();
        _types.Clear();
        Count = 0;
        FreesMemory = false;
        Owner = null;
        HighestRecipient = 0;
        return this;
    }

    /// <summary>Adds an element to a set.</summary>
    public DocumentChange Add(DocumentSet set, ReadOnlySpan<byte> element) =>
        Write(OperationCode.Add, set.Handle, element, default);

    /// <inheritdoc cref="Add(DocumentSet, ReadOnlySpan{byte})"/>
    public DocumentChange Add(DocumentSet set, string element)
    {
        using var utf8 = new PooledUtf8(element);
        return Add(set, utf8.Bytes);
    }

    /// <inheritdoc cref="Add(DocumentSet, ReadOnlySpan{byte})"/>
    public DocumentChange Add(DocumentGrowingSet set, ReadOnlySpan<byte> element) =>
        Write(OperationCode.Add, set.Handle, element, default);

    /// <inheritdoc cref="Add(DocumentSet, ReadOnlySpan{byte})"/>
    public DocumentChange Add(DocumentGrowingSet set, string element)
    {
        using var utf8 = new PooledUtf8(element);
        return Add(set, utf8.Bytes);
    }

    /// <summary>Removes an element from a set.</summary>
    public DocumentChange Remove(DocumentSet set, ReadOnlySpan<byte> element) =>
        Write(OperationCode.Remove, set.Handle, element, default);

    /// <inheritdoc cref="Remove(DocumentSet, ReadOnlySpan{byte})"/>
    public DocumentChange Remove(DocumentSet set, string element)
    {
        using var utf8 = new PooledUtf8(element);
        return Remove(set, utf8.Bytes);
    }

    /// <summary>Adds an amount, which may be negative, to a counter. The change is refused if the value would leave the
    /// range of 64 bits.</summary>
    public DocumentChange Add(DocumentCounter counter, long amount)
    {
        Span<byte> value = stackalloc byte[Varint.BytesMax];
        int length = Varint.Write(value, Varint.ZigZag(amount));
        return Write(OperationCode.Increment, counter.Handle, default, value[..length]);
    }

    /// <summary>Adds an amount to a counter, stopping at the limits of 64 bits instead of being refused.</summary>
    /// <remarks>One replica's lifetime additions to a counter, and its subtractions, must still each stay below
    /// 2^64.</remarks>
    public DocumentChange AddWithin(DocumentCounter counter, long amount)
    {
        Span<byte> value = stackalloc byte[Varint.BytesMax];
        int length = Varint.Write(value, Varint.ZigZag(amount));
        return Write(OperationCode.IncrementWithin, counter.Handle, default, value[..length]);
    }

    /// <summary>Adds an amount to a bounded counter, or takes a negative one. The change is refused if this replica has
    /// too few rights.</summary>
    public DocumentChange Add(DocumentBoundedCounter counter, long amount)
    {
        Span<byte> value = stackalloc byte[Varint.BytesMax];
        int length = Varint.Write(value, Varint.ZigZag(amount));
        return Write(OperationCode.Increment, counter.Handle, default, value[..length]);
    }

    /// <summary>Transfers rights of a bounded counter to another replica.</summary>
    /// <remarks>The reserve holds what ordered changes add, what is granted to it and what removed replicas leave. In
    /// <see cref="Document.CommitInOrderAsync"/>, rights are granted from the reserve.</remarks>
    /// <param name="counter">The counter.</param>
    /// <param name="actor">The recipient's <see cref="DocumentStatus.Actor"/>, or 0 for the reserve.</param>
    /// <param name="amount">The rights to transfer.</param>
    public DocumentChange Grant(DocumentBoundedCounter counter, int actor, long amount)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(actor);
        ArgumentOutOfRangeException.ThrowIfNegative(amount);
        Span<byte> element = stackalloc byte[Varint.BytesMax];
        Span<byte> value = stackalloc byte[Varint.BytesMax];
        element = element[..Varint.Write(element, (ulong)actor)];
        _ = Write(OperationCode.Grant, counter.Handle, element, value[..Varint.Write(value, (ulong)amount)]);
        HighestRecipient = int.Max(HighestRecipient, actor);
        return this;
    }

    /// <summary>Writes a field.</summary>
    public DocumentChange Set(DocumentFields fields, string field, ReadOnlySpan<byte> value)
    {
        using var utf8 = new PooledUtf8(field);
        return Write(OperationCode.Assign, fields.Handle, utf8.Bytes, value);
    }

    /// <inheritdoc cref="Set(DocumentFields, string, ReadOnlySpan{byte})"/>
    public DocumentChange Set(DocumentFields fields, string field, string value)
    {
        using var utf8 = new PooledUtf8(value);
        return Set(fields, field, utf8.Bytes);
    }

    /// <summary>Removes a field.</summary>
    public DocumentChange Remove(DocumentFields fields, string field)
    {
        using var utf8 = new PooledUtf8(field);
        return Write(OperationCode.Remove, fields.Handle, utf8.Bytes, default);
    }

    /// <summary>Writes a register.</summary>
    public DocumentChange Set(DocumentRegister register, ReadOnlySpan<byte> value) =>
        Write(OperationCode.Assign, register.Handle, default, value);

    /// <inheritdoc cref="Set(DocumentRegister, ReadOnlySpan{byte})"/>
    public DocumentChange Set(DocumentRegister register, string value)
    {
        using var utf8 = new PooledUtf8(value);
        return Set(register, utf8.Bytes);
    }

    /// <summary>Turns a flag on or off.</summary>
    public DocumentChange Set(DocumentFlag flag, bool isOn) =>
        Write(isOn ? OperationCode.Enable : OperationCode.Disable, flag.Handle, default, default);

    /// <summary>Removes a key of a map, with everything that this replica has seen under it.</summary>
    public DocumentChange Remove(DocumentMap map, string key)
    {
        using var utf8 = new PooledUtf8(key);
        return Write(OperationCode.Remove, map.Handle, utf8.Bytes, default);
    }

    /// <summary>Resets the top-level objects with this name, of all built-in kinds and all
    /// <see cref="DocumentOptions.Types"/>. See <see cref="Reset"/>.</summary>
    public DocumentChange Remove(Document document, string name)
    {
        ArgumentNullException.ThrowIfNull(document);
        foreach (ObjectKind kind in DocumentKinds.Named)
        {
            var target = new ObjectHandle(document, DocumentMap.PathOf(document.Root, kind, name));
            _ = Write(OperationCode.Reset, target, default, default);
        }

        foreach (IObjectType type in document.Types)
        {
            _ = Reset(document.Object(type, name));
        }

        return this;
    }

    /// <summary>Performs an operation of a custom type.</summary>
    /// <param name="target">The object.</param>
    /// <param name="operation">The operation code defined by the type, from 0 to 191.</param>
    /// <param name="argument">Passed to the type.</param>
    public DocumentChange Do(DocumentObject target, byte operation, ReadOnlySpan<byte> argument = default)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(operation, byte.MaxValue - (byte)OperationCode.Custom);
        DocumentChange change = Write(OperationCode.Custom + operation, target.Handle, default, argument);
        _types.Add((byte)ObjectPath.KindOf(target.Handle.Path));
        return change;
    }

    /// <summary>Deletes everything that this replica has seen of an object. Concurrent writes remain.</summary>
    /// <remarks>This works for every kind, including grow-only and two-phase objects, which start again empty. A
    /// bounded counter that has been used can only be reset by <see cref="Document.CommitInOrderAsync"/>, after all
    /// rights have been granted to the reserve.</remarks>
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
