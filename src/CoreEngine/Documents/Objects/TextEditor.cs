using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine;

/// <summary>One editor's working copy of a <see cref="DocumentText"/>. Edit <see cref="Text"/> synchronously, flush to
/// store and replicate the edits, and pull to receive those of others.</summary>
/// <remarks>Not thread-safe. The text may be edited while a flush is in flight. A pull changes the text when it
/// resumes, on the caller's synchronization context; without one, do not use the text until the pull has completed.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "the semaphore's wait handle is never created")]
public sealed class TextEditor
{
    /// <summary>The least number of small batches between two checks whether compaction is due.</summary>
    private const int CheckEvery = 32;

    private readonly DocumentText _target;
    private readonly TextSession _session;

    /// <summary>A pull during a flush could find a batch neither pending nor in the entries that it read.</summary>
    private readonly SemaphoreSlim _gate = new(1);
    private readonly DocumentChange _change = new();
    private DocumentReceipt? _stored;
    private int _untilCheck;

    internal TextEditor(DocumentText target, TextSession session) => (_target, _session) = (target, session);

    /// <summary>The text as of the last pull, with all local edits.</summary>
    public SharedText Text => _session.Text;

    /// <summary>Whether some local edits are not yet known to be on this replica's disk.</summary>
    public bool HasUnflushedEdits => Text.HasUpdate || _session.Pending.Count > 0;

    private Document Document => _target.Handle.Document;

    /// <summary>Stores the edits made before this call. Up to 128 KiB of them become visible atomically.</summary>
    /// <remarks>If the flush is refused, cancelled or has an unknown outcome, the next one includes its edits. They
    /// never apply twice. After LocalOnly they are stored, and a later acknowledged flush covers them.</remarks>
    /// <param name="copies">How many replicas must have the edits on disk; by default a majority.</param>
    /// <param name="cancellationToken">Cancels the wait. The edits may still be stored.</param>
    /// <exception cref="ArgumentOutOfRangeException">The number of copies is negative or exceeds the number of
    /// members.</exception>
    public async ValueTask<DocumentReceipt> FlushAsync(
        int? copies = null, CancellationToken cancellationToken = default)
    {
        int required = Document.Resolve(copies);
        _session.Seal();
        DocumentReceipt receipt;
        await _gate.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            receipt = await StoreAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _ = _gate.Release();
        }

        if (required < 2 || receipt.Outcome != Outcome.Acknowledged)
        {
            return receipt;
        }

        // Outside the gate, so that waiting for an unreachable replica does not hold up pulls and other flushes.
        return await Document.CopyAsync(receipt, required, CopyWait.Late, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Merges what this replica has received since the last pull. Unflushed edits stay.</summary>
    /// <returns>The changes to <see cref="Text"/>, in order. A refused pull changes nothing.</returns>
    public async ValueTask<Reading<IReadOnlyList<TextPatch>>> PullAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default)
    {
        // Waits for the read level outside the gate, so that an unreachable replica does not hold up flushes.
        Reading<bool> reached = read == default
            ? new(false, default, default, default)
            : await Document.ReadAsync(_target.Handle.Path, static (_, _) => true, read, cancellationToken)
                .ConfigureAwait(true);
        if (!reached.IsGranted)
        {
            return new(null, default, reached.Guarantee, reached.Refusal);
        }

        await _gate.WaitAsync(cancellationToken).ConfigureAwait(true);
        try
        {
            using HeapBudget.Reservation memory = _target.NewReservation();
            Reading<TextFeed> feed =
                await _target.FeedAsync(_session.Position, memory, default, cancellationToken).ConfigureAwait(true);
            feed = reached.Value && feed.IsGranted ? feed with { Guarantee = reached.Guarantee } : feed;
            List<TextPatch>? patches = null;
            if (feed.IsGranted)
            {
                _session.Pull(feed.Value!, patches = []);
            }

            return DocumentText.With<IReadOnlyList<TextPatch>>(feed, patches);
        }
        finally
        {
            _ = _gate.Release();
        }
    }

    /// <summary>Pulls whenever the text changes in the document, and yields the patches of each pull that changed
    /// <see cref="Text"/>. The sequence ends when the document stops.</summary>
    /// <remarks>The text changes only while the next element is awaited. A slow consumer loses nothing.</remarks>
    /// <exception cref="InsufficientMemoryException">A pull was refused with MemoryFull.</exception>
    public async IAsyncEnumerable<IReadOnlyList<TextPatch>> WatchAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        IAsyncEnumerator<DocumentNotice> notices =
            Document.WatchAsync(_target, cancellationToken).GetAsyncEnumerator(cancellationToken);
        await using (notices.ConfigureAwait(true))
        {
            do
            {
                var pull = await PullAsync(default, cancellationToken).ConfigureAwait(true);
                if (pull.Refusal.Code == RefusalCode.MemoryFull)
                {
                    throw new InsufficientMemoryException($"Cannot pull the text: {pull.Refusal}");
                }

                if (pull.IsGranted && pull.Value is { Count: > 0 } patches)
                {
                    yield return patches;
                }
            }
            while (await notices.MoveNextAsync().ConfigureAwait(true));
        }
    }

    private async ValueTask<DocumentReceipt> StoreAsync(CancellationToken cancellationToken)
    {
        // Compacting first means that whatever is concurrent with the compaction is concurrent with an edit too.
        if (_session.Pending.Count > 0 && _untilCheck <= 0)
        {
            await CompactAsync(cancellationToken).ConfigureAwait(false);
        }

        int edits = _session.Pending.Count;
        for (int left = edits; left > 0 || _stored is null; left -= _change.Count)
        {
            long deleted = FillChange();
            DocumentReceipt receipt = await Document.CommitAsync(_change, 1, cancellationToken).ConfigureAwait(false);
            if (receipt.Outcome != Outcome.Acknowledged)
            {
                return receipt;
            }

            for (int i = 0; i < _change.Count; i++)
            {
                _session.Acknowledge();
            }

            _stored = receipt with { IsSplit = left < edits };
            Document.CompactLater(_target.Handle.Path, deleted, receipt.Token);
            _untilCheck -= _change.Count + (_change.Operations.Length / 256);
        }

        return _stored.Value;
    }

    /// <returns>The number of characters that the change deletes.</returns>
    private long FillChange()
    {
        long deleted = 0;
        _ = _change.Clear();
        foreach (TextEntry batch in _session.Pending)
        {
            _ = _change.Write(OperationCode.Add, _target.Handle.Path, batch.Key, batch.Value);
            deleted += TextRule.DeletedBy(batch.Value);
            if (_change.Operations.Length >= TextSession.BatchBytes)
            {
                break;
            }
        }

        return deleted;
    }

    /// <summary>A compaction that is refused changes no text, and the flush that follows reports the cause.</summary>
    private async ValueTask CompactAsync(CancellationToken cancellationToken)
    {
        Document document = Document;
        Reading<(bool IsDue, int Entries)> state = await document.ReadAsync(
            _target.Handle.Path,
            (store, row) => (TextCompaction.IsDue(document.State, row), row < 0 ? 0 : store.Objects[row].Entries),
            default,
            cancellationToken).ConfigureAwait(false);
        (bool isDue, int entries) = state.IsGranted ? state.Value : default;
        _untilCheck = int.Max(CheckEvery, entries / 8);
        if (isDue)
        {
            _ = await _target.CompactCoreAsync(cancellationToken).ConfigureAwait(false);
        }
    }
}
