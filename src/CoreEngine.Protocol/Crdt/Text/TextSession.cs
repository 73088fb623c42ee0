using System.Collections.Concurrent;
using System.Collections.Generic;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Keeps a <see cref="SharedText"/> equal to a document's entries plus its editor's unstored edits.</summary>
/// <remarks><see cref="Pending"/> and <see cref="Acknowledge"/> do not touch the text, so another thread may use them
/// during edits and <see cref="Seal"/>, but not between reading <see cref="Position"/> and the pull.</remarks>
/// <param name="editor">An editor ID that was never used before.</param>
internal sealed class TextSession(ulong editor)
{
    /// <summary>Well below the limit of a value.</summary>
    internal const int BatchBytes = 128 * 1024;

    private readonly ConcurrentQueue<TextEntry> _pending = new();
    private TextPosition _position = new(null, 0, editor);
    private ulong _time;
    private HashSet<ulong>? _keys;

    internal SharedText Text { get; } = new(editor) { IsInDocument = true };

    /// <summary>What to pass to <see cref="TextFeed.Read"/> for the next pull.</summary>
    internal TextPosition Position => _position with { MissedAt = Text.Sequence.MissedAt };

    /// <summary>The batches to store with <see cref="OperationCode.Add"/>, oldest first.</summary>
    internal IReadOnlyCollection<TextEntry> Pending => _pending;

    /// <summary>Turns the local edits into pending batches.</summary>
    internal void Seal()
    {
        while (Text.HasUpdate)
        {
            _pending.Enqueue(new(TextKey.OfBatch(++_time, editor), [.. Text.Encode(BatchBytes)]));
        }
    }

    /// <summary>Records that the oldest pending batch is stored in the document.</summary>
    internal void Acknowledge()
    {
        if (_pending.TryDequeue(out _))
        {
            _position = _position with { Written = _position.Written + 1 };
        }
    }

    /// <summary>Reads the next feed by keys, because a client's pending entries have no dots yet.</summary>
    internal TextFeed ReadAtClient(DocumentState state, int row)
    {
        var feed = TextFeed.Read(state, row, Position, _keys);
        _keys = feed.IsComplete ? [] : _keys;
        feed.Entries.ForEach(entry => _keys!.Add(StateHash.Of(entry.Key)));
        return feed;
    }

    /// <summary>Brings the text up to date.</summary>
    /// <param name="feed">Read at <see cref="Position"/>. It is consumed.</param>
    /// <param name="patches">Receives the visible changes.</param>
    internal void Pull(TextFeed feed, ICollection<TextPatch>? patches)
    {
        _position = feed.Position;
        if (!feed.IsComplete)
        {
            _time = ulong.Max(_time, feed.Merge(Text.Sequence, static _ => true, patches));
            return;
        }

        feed.Entries.AddRange(_pending);
        TextSequence rebuilt = feed.Build(Text.Sequence.Editors, out ulong time);

        // The unsent edits become the latest batches, so every reader merges them last, as here.
        _time = ulong.Max(_time, time);
        feed.Entries.Clear();
        if (Text.ReanchorUnsent(rebuilt))
        {
            Seal();
            feed.Entries.AddRange(_pending);
        }
        else if (Text.HasUpdate)
        {
            // They stay unsent, so that a snapshot does not change what a later removal does to them.
            feed.Entries.Add(new(TextKey.OfBatch(_time + 1, editor), Text.PeekUpdate()));
        }

        _ = feed.Merge(rebuilt, batch => TextKey.TimeOf(batch.Key) > time, null);
        if (patches is not null)
        {
            TextDiff.Compare(Text.Tree, rebuilt.Tree, patches);
        }

        Text.Rebuild(rebuilt);
    }
}
