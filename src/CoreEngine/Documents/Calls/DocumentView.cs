using System;
using System.Buffers;
using System.Text;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <summary>A precondition of an ordered change, such as that a name is unused.</summary>
/// <param name="view">The state on which the change is evaluated.</param>
/// <returns>False to refuse the change.</returns>
/// <remarks>It may run more than once. It must not block or wait for the engine: unless the document is large, it runs
/// on the shard thread, and the shard's other groups and documents pause until it returns.</remarks>
public delegate bool DocumentCondition(DocumentView view);

/// <summary>A read-only view of a document for a <see cref="DocumentCondition"/> or a <see cref="LocalDocument"/>. An
/// object of another document causes an <see cref="ArgumentException"/>.</summary>
public readonly ref partial struct DocumentView
{
    private readonly DocumentState _state;
    private readonly DocumentIdentity? _document;

    /// <param name="document">Null for a local document.</param>
    internal DocumentView(DocumentState state, DocumentIdentity? document) => (_state, _document) = (state, document);

    private DotStore Store => _state.Store;

    /// <summary>An object's row; -1 if the object is empty or lies under a removed key.</summary>
    internal static int RowOf(DotStore store, ReadOnlySpan<byte> path)
    {
        int row = store.Objects.Find(path);
        return row >= 0 && UpdateWinsRule.IsHidden(store, row) ? -1 : row;
    }

    /// <summary>Whether an element is in a set.</summary>
    public bool Contains(DocumentSet set, string element) =>
        TwoPhaseRule.Contains(Store, RowOf(set.Handle), StrictUtf8.GetBytes(element));

    /// <summary>Whether an element is in a set that only grows.</summary>
    public bool Contains(DocumentGrowingSet set, string element) =>
        TwoPhaseRule.Contains(Store, RowOf(set.Handle), StrictUtf8.GetBytes(element));

    /// <summary>The value of a field; null when it has none.</summary>
    public string? Read(DocumentFields fields, string field)
    {
        int slot = LwwRule.Latest(Store, RowOf(fields.Handle), StrictUtf8.GetBytes(field));
        return slot < 0 ? null : Encoding.UTF8.GetString(LwwRule.ValueOf(Store, slot));
    }

    /// <summary>The value of an object of a custom type.</summary>
    public byte[] Read(DocumentObject target)
    {
        var value = new ArrayBufferWriter<byte>();
        bool read = _state.Types.TryRead(Store, RowOf(target.Handle), ObjectPath.KindOf(target.Handle.Path), value);
        return read ? value.WrittenSpan.ToArray() : throw new ArgumentException(
            "The document was opened without the object's type. Add it to DocumentOptions.Types.", nameof(target));
    }

    /// <summary>Whether there is anything under a key of a map.</summary>
    public bool Contains(DocumentMap map, string key)
    {
        int row = RowOf(map.Handle);
        byte[] name = StrictUtf8.GetBytes(key);
        return row >= 0 && !UpdateWinsRule.IsHidden(Store, row, name) && MapRule.KindsAt(Store, row, name) > 0;
    }

    /// <summary>A counter's value.</summary>
    public long Read(DocumentCounter counter) => CounterRule.Value(Store, RowOf(counter.Handle));

    /// <summary>A bounded counter's remaining amount, as far as this replica knows.</summary>
    public long Read(DocumentBoundedCounter counter) =>
        BoundedCounterRule.Value(Store, RowOf(counter.Handle));

    /// <summary>A register's value; null when nothing was written.</summary>
    public string? Read(DocumentRegister register) =>
        DocumentRegister.TryRead(Store, RowOf(register.Handle), out ReadOnlySpan<byte> value)
            ? Encoding.UTF8.GetString(value)
            : null;

    /// <summary>Whether a flag is on.</summary>
    public bool Read(DocumentFlag flag) => FlagRule.IsOn(Store, RowOf(flag.Handle));

    private int RowOf(ObjectHandle target) => _document is null && target.Owner is not null
        ? throw ObjectHandle.NotLocal()
        : RowOf(Store, target.PathIn(_document));
}
