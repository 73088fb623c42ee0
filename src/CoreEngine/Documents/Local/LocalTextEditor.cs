using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine;

/// <summary>One editor's working copy of a text in a <see cref="LocalDocument"/>. Edit <see cref="Text"/>, flush before
/// exporting the document, and pull after importing. Not thread-safe.</summary>
public sealed class LocalTextEditor
{
    private readonly LocalDocument _document;
    private readonly byte[] _path;
    private readonly TextSession _session;

    /// <summary>Whether the editor is in <see cref="LocalDocument.Unflushed"/>.</summary>
    private bool _isListed;

    /// <summary>Whether the caller has been told that the latest edits are not in the document.</summary>
    private bool _isReported;

    internal LocalTextEditor(LocalDocument document, byte[] path, ulong editor)
    {
        (_document, _path, _session) = (document, path, new TextSession(editor));
        Text.Editing = OnEditing;
        _ = Pull();
    }

    /// <summary>The text as of the last pull, with all edits of this editor.</summary>
    public SharedText Text => _session.Text;

    /// <summary>Turns the edits so far into pending changes of the document.</summary>
    /// <remarks>If it is refused, the remaining edits stay in this editor, but not in the saved document, and the next
    /// flush includes them.</remarks>
    /// <returns>TooManyPendingChanges if the document must first exchange deltas with a replica.</returns>
    public LocalResult Flush()
    {
        LocalResult result = Commit();
        _isReported = !result.IsApplied;
        return result;
    }

    /// <summary>Merges what the document has received since the last pull. Unflushed edits stay.</summary>
    /// <returns>The changes to <see cref="Text"/>, in order.</returns>
    public IReadOnlyList<TextPatch> Pull()
    {
        DocumentState state = _document.Client.State;
        var patches = new List<TextPatch>();
        _session.Pull(_session.ReadAtClient(state, DocumentView.RowOf(state.Store, _path)), patches);
        return patches;
    }

    internal void FlushToSave()
    {
        if (Commit() is { IsApplied: false } result && !_isReported)
        {
            throw new InvalidOperationException(
                $"Cannot save an editor's latest edits: {result.Refusal}. To save the document without them, call the "
                + "editor's Flush first, and handle its refusal.");
        }
    }

    private LocalResult Commit()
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
        }

        _ = _document.Unflushed.Remove(this);
        _isListed = false;
        return LocalResult.Applied;
    }

    private void OnEditing()
    {
        if (!_isListed)
        {
            _document.Unflushed.Add(this);
        }

        (_isListed, _isReported) = (true, false);
    }
}
