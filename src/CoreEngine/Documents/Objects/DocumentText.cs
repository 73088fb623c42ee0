using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine;

/// <summary>A text in a document. Concurrent insertions all remain and do not interleave. Thread-safe.</summary>
public readonly record struct DocumentText : IDocumentObject, IHasHandle
{
    // The heap that each stored byte takes while the text is decoded or compacted.
    private const int DecodingFactor = 10;
    private const int CompactionFactor = 16;

    internal DocumentText(Document? document, byte[] path) => Handle = new ObjectHandle(document, path);

    ReadOnlyMemory<byte> IDocumentObject.Path => Handle.Path;

    ObjectHandle IHasHandle.Handle => Handle;

    internal ObjectHandle Handle { get; }

    /// <summary>Reads the whole text. To follow changes, open an editor instead of reading repeatedly.</summary>
    public async ValueTask<Reading<string>> ReadAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        using HeapBudget.Reservation memory = NewReservation();
        DecodedText? earlier = Handle.Document.RecentTexts.Take(Handle.Path);
        Reading<TextFeed> feed =
            await FeedAsync(earlier?.Position ?? default, memory, read, cancellationToken).ConfigureAwait(false);
        return With(feed, feed.IsGranted ? Decode(feed.Value!, earlier?.Text) : null);
    }

    /// <summary>Opens an editor with its own copy of the text. It holds no resources in the document.</summary>
    public ValueTask<Reading<TextEditor>> OpenAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        OpenAsAsync(Ambient.NextRandom(), read, cancellationToken);

    /// <summary>Replaces the edits that all members have with a snapshot, which drops deleted content and changes
    /// no later merge. Flushes do this automatically when it pays off.</summary>
    /// <remarks>For a concurrent removal of the text's key, this counts as a change.</remarks>
    /// <returns>A receipt whose result is 1 if a snapshot was written or that of a removed text was freed, and 0 if
    /// there is nothing to compact yet.</returns>
    public async ValueTask<DocumentReceipt> CompactAsync(CancellationToken cancellationToken = default) =>
        await CompactCoreAsync(cancellationToken).ConfigureAwait(false)
        ?? await Handle.Document.CommitAsync(new DocumentChange(), 1, cancellationToken).ConfigureAwait(false);

    internal static Reading<T> With<T>(Reading<TextFeed> feed, T? value) =>
        new(value, feed.Token, feed.Guarantee, feed.Refusal);

    /// <param name="editor">An ID that has never been used for this text.</param>
    internal async ValueTask<Reading<TextEditor>> OpenAsAsync(
        ulong editor, DocumentRead read, CancellationToken cancellationToken)
    {
        var session = new TextSession(editor);
        using HeapBudget.Reservation memory = NewReservation();
        Reading<TextFeed> feed =
            await FeedAsync(session.Position, memory, read, cancellationToken).ConfigureAwait(false);
        if (feed.IsGranted)
        {
            session.Pull(feed.Value!, null);
        }

        return With(feed, feed.IsGranted ? new TextEditor(this, session) : null);
    }

    internal HeapBudget.Reservation NewReservation() => new(Handle.Document.Replication.Loop.Shard.Options.Budget);

    /// <summary>Refuses a complete feed unless it can reserve the memory to decode it.</summary>
    internal async ValueTask<Reading<TextFeed>> FeedAsync(
        TextPosition since,
        HeapBudget.Reservation memory,
        DocumentRead read,
        CancellationToken token,
        int factor = DecodingFactor)
    {
        Document document = Handle.Document;
        Reading<TextFeed> feed = await document
            .ReadAsync(Handle.Path, (store, row) => Added(row) ?? All(store, row)!, read, token).ConfigureAwait(false);
        var full = new Refusal(RefusalCode.MemoryFull, document.Control.Replica, (ulong)memory.Percent);
        return feed is { IsGranted: true, Value: null } ? new(null, default, Guarantee.Bottom, full) : feed;

        TextFeed? Added(int row) => since.Vector is null ? null : TextFeed.TryRead(document.State, row, since);

        TextFeed? All(DotStore store, int row) => memory.TryTake(factor * TextFeed.BytesOf(store, row))
            ? TextFeed.Read(document.State, row, since with { Vector = null })
            : null;
    }

    /// <returns>Null if there is nothing to compact.</returns>
    internal async ValueTask<DocumentReceipt?> CompactCoreAsync(CancellationToken cancellationToken)
    {
        using HeapBudget.Reservation memory = NewReservation();
        Reading<TextFeed> feed =
            await FeedAsync(default, memory, default, cancellationToken, CompactionFactor).ConfigureAwait(false);
        if (!feed.IsGranted)
        {
            return new DocumentReceipt { Outcome = Outcome.Refused, Refusal = feed.Refusal };
        }

        DocumentReceipt? last = null;
        foreach ((OperationCode code, byte[] key, byte[] value) in TextCompaction.Plan(feed.Value!))
        {
            DocumentChange change = new DocumentChange { FreesMemory = true }.Write(code, Handle.Path, key, value);
            DocumentReceipt receipt = await Handle.Document.CommitAsync(change, 1, cancellationToken)
                .ConfigureAwait(false);
            if (receipt.Outcome != Outcome.Acknowledged)
            {
                return receipt;
            }

            last = receipt with { Result = 1, IsSplit = last is not null };
        }

        return last;
    }

    /// <param name="text">What the feed continues, unless it is complete.</param>
    private string Decode(TextFeed feed, TextSequence? text)
    {
        if (feed.IsComplete)
        {
            text = feed.Build(new EditorTable(), out _);
        }
        else
        {
            _ = feed.Merge(text!, static _ => true, null);
        }

        string content = text!.ToString();
        Handle.Document.RecentTexts.Put(new(Handle.Path, text, feed.Position with { MissedAt = text.MissedAt }));
        return content;
    }
}
