using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine;

/// <summary>One editor's working copy of a text in a <see cref="LocalDocument"/>. Edit <see cref="Text"/>, flush before
/// saving or exporting the document, and pull after importing. Not thread-safe.</summary>
public sealed class LocalTextEditor
{
    private readonly LocalDocument _document;
    private readonly byte[] _path;
    private readonly TextSession _session;

    /// <summary>The keys of the entries that the text reflects. Dots would not do: a pending entry has none yet.
    /// </summary>
    private HashSet<ulong> _merged = [];

    internal LocalTextEditor(LocalDocument document, byte[] path, ulong editor)
    {
        (_document, _path, _session) = (document, path, new TextSession(editor));
        _ = Pull();
    }

    /// <summary>The text as of the last pull, with all edits of this editor.</summary>
    public SharedText Text => _session.Text;

    /// <summary>Turns the edits so far into pending changes of the document.</summary>
    /// <remarks>If it is refused, the next flush includes the remaining edits.</remarks>
    public LocalResult Flush()
    {
        _session.Seal();
        foreach (TextEntry batch in _session.Pending)
        {
            LocalResult result =
                _document.Commit(new DocumentChange().Write(OperationCode.Add, _path, batch.Key, batch.Value));
            if (!result.IsApplied)
            {
                return result;
            }

            _session.Acknowledge();
            _ = _merged.Add(StateHash.Of(batch.Key));
        }

        return default;
    }

    /// <summary>Merges what the document has received since the last pull. Unflushed edits stay.</summary>
    /// <returns>The changes to <see cref="Text"/>, in order.</returns>
    public IReadOnlyList<TextPatch> Pull()
    {
        DocumentState state = _document.Client.State;
        DotStore store = state.Store;
        int row = DocumentView.RowOf(store, _path);
        (HashSet<ulong> present, List<TextEntry> added) = ([], []);
        for (int slot = row < 0 ? -1 : store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            ReadOnlySpan<byte> key = store.ElementOf(slot);
            if (!key.IsEmpty && present.Add(StateHash.Of(key)) && !_merged.Contains(StateHash.Of(key)))
            {
                added.Add(new TextEntry([.. key], [.. store.ValueOf(slot)]));
            }
        }

        TextPosition position = _session.Position with { Written = 0 };
        bool hasOnlyGrown = _merged.Count > 0 && present.Count == _merged.Count + added.Count
            && TextFeed.Continues(added, position);
        var patches = new List<TextPatch>();
        _session.Pull(hasOnlyGrown ? new TextFeed(added, false, position, 0) : TextFeed.Read(state, row), patches);
        _merged = present;
        return patches;
    }
}
