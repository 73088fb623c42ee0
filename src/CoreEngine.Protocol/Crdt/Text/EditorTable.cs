using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Gives each 64-bit editor ID a small local index, from 1. Indexes mean nothing to other replicas.</summary>
internal sealed class EditorTable
{
    private readonly List<ulong> _editors = [];
    private readonly Dictionary<ulong, int> _indexes = [];

    internal int Count => _editors.Count;

    internal ulong this[int index] => _editors[index - 1];

    /// <summary>The editor's index; 0 if it has none.</summary>
    internal int Find(ulong editor) => _indexes.TryGetValue(editor, out int index) ? index : 0;

    /// <summary>The editor's index, which is assigned if necessary.</summary>
    internal int Add(ulong editor)
    {
        if (!_indexes.TryGetValue(editor, out int index))
        {
            Invariant.Holds(Count < CharId.EditorsMax);
            _editors.Add(editor);
            _indexes[editor] = index = Count;
        }

        return index;
    }

    internal void Clear()
    {
        _editors.Clear();
        _indexes.Clear();
    }

    /// <summary>Orders character IDs alike on every replica: by editor ID, then by counter.</summary>
    internal bool Precedes(ulong id, ulong other) => CharId.EditorOf(id) == CharId.EditorOf(other)
        ? id < other
        : this[CharId.EditorOf(id)] < this[CharId.EditorOf(other)];
}
