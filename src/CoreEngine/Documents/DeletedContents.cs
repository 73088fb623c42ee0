using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>Removes the retained events that wrote deleted documents, once every member has them.</summary>
/// <remarks>A snapshot includes the retained events, so only a later one is free of the contents. Belongs to the thread
/// that has the state.</remarks>
internal sealed class DeletedContents
{
    /// <summary>The events that may hold deleted contents; valid while <see cref="_isWaiting"/>.</summary>
    private readonly VersionVector _written = new();
    private bool _isWaiting;

    /// <summary>A deletion came after <see cref="_written"/>. Waiting for the latest one might never end.</summary>
    private bool _hasMore;
    private bool _haveLeft;

    /// <summary>Records that a document's entries have been dropped.</summary>
    internal void Add() => _hasMore = true;

    /// <summary>Call after the state has changed.</summary>
    internal void Update(DocumentState state)
    {
        while (_isWaiting || _hasMore)
        {
            if (!_isWaiting)
            {
                _written.CopyFrom(state.Vector);
                _isWaiting = true;
                _hasMore = false;
            }

            if (!AreStable(state))
            {
                return;
            }

            state.Events.DropExactly(state.Stable);
            _isWaiting = false;
            _haveLeft = true;
        }
    }

    /// <summary>Whether deleted contents have left the state since the last call.</summary>
    internal bool TakeLeft()
    {
        bool haveLeft = _haveLeft;
        _haveLeft = false;
        return haveLeft;
    }

    private bool AreStable(DocumentState state)
    {
        // Actor 0 announces the cuts, so its last event is never stable.
        for (int actor = 1; actor < _written.Length; actor++)
        {
            // A retired actor's last events may have been withdrawn. Reapplying them repeats the deletion.
            if (state.Stable[actor] < ulong.Min(_written[actor], state.Vector[actor]))
            {
                return false;
            }
        }

        // The changes of an unconfirmed boot are kept although they are stable.
        return !state.Edits.TryPeek(out ulong last, out _) || !_written.Covers(last);
    }
}
