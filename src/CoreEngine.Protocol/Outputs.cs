using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Protocol;

/// <summary>The kind of a write to the log.</summary>
internal enum PersistKind : byte
{
    /// <summary>Term, vote and commit index.</summary>
    HardState,

    /// <summary>Entries <c>First..Last</c>, to be taken from the log suffix.</summary>
    Entries,

    /// <summary>Discards the entries after <c>Last</c>.</summary>
    Truncate,

    /// <summary>The group's first configuration, which has no log entry.</summary>
    Bootstrap,

    /// <summary>Copies of the lost entries <c>First..Last</c>: <see cref="Log.LogSuffix.Copies"/>.</summary>
    Copies,

    /// <summary>Marks the end of possible state loss.</summary>
    Settled,

    /// <summary>Discards the whole log, which continues after index <c>Last</c> of term <c>Term</c>.</summary>
    Snapshot,

    /// <summary>Allows deleting the entries up to index <c>Last</c>, whose term is <c>Term</c>.</summary>
    Trim,

    /// <summary>A record that the group's driver encodes. The driver defines the item's other fields.</summary>
    Record,

    /// <summary>Marks the start of possible state loss. <c>Last</c> is the <see cref="Log.StateLoss"/>.</summary>
    StateLoss,
}

/// <summary>
/// One log write. After its fsync, the loop passes the ticket to <see cref="IProtocolCore.Persisted"/>.
/// </summary>
internal readonly record struct PersistItem(
    PersistKind Kind, ulong Ticket, ulong Term, uint Vote, ulong Commit, ulong First, ulong Last);

/// <summary>The result of a read request.</summary>
/// <param name="Index">The read may run once this index is applied.</param>
/// <param name="Proof">Default if the read was refused.</param>
/// <param name="LimboLast">
/// If not 0, the entries after <paramref name="Index"/> up to this one may or may not be committed, and the result is
/// valid only for keys that they do not touch.
/// </param>
internal readonly record struct ReadOutcome(
    ulong ReadId, ulong Index, ReadCertificate Proof, Refusal Refusal, ulong LimboLast = 0);

/// <summary>The result of a leadership transfer that was requested on this replica.</summary>
/// <param name="Leader">The current leader; 0 if unknown.</param>
/// <param name="Refusal">Why the transfer failed; default if it succeeded.</param>
internal readonly record struct TransferOutcome(ulong TransferId, uint Leader, ulong Term, Refusal Refusal);

/// <summary>Asks the loop to read from disk, for one peer, entries that are no longer in memory.</summary>
internal readonly record struct LoadRequest(uint Peer, ulong First, ulong Last, int BytesMax);

/// <summary>The actions that a core requests in one turn (etcd's <c>Ready</c>).</summary>
/// <remarks>
/// The loop must stage <see cref="Persist"/> in order, send <see cref="SendNow"/> without waiting for fsync, hold
/// <see cref="SendAfterDurable"/> until its tickets are fsynced, apply up to <see cref="CommitProof"/>, and then handle
/// <see cref="Reads"/>, <see cref="Loads"/> and <see cref="Transfers"/>.
/// Not thread-safe. The arrays are reused every turn and never shrink; the core's windows bound them.
/// </remarks>
internal sealed class Outputs
{
    // Each array is valid up to its count below, in the order of the requests. Writes are in ticket order.
    private PersistItem[] _persist = new PersistItem[16];

    // Messages that do not wait for fsync. Only these may refer to entries.
    private OutboundMessage[] _now = new OutboundMessage[16];

    // Messages that wait for fsync, and at the same position the ticket that releases each.
    private OutboundMessage[] _after = new OutboundMessage[4];
    private ulong[] _afterTickets = new ulong[4];

    // Completed reads, disk reads to start, and completed transfers.
    private ReadOutcome[] _reads = new ReadOutcome[8];
    private LoadRequest[] _loads = new LoadRequest[2];
    private TransferOutcome[] _transfers = [];

    // The used lengths, all 0 after Clear.
    private int _transferCount;
    private int _persistCount;
    private int _nowCount;
    private int _afterCount;
    private int _readCount;
    private int _loadCount;

    internal ReadOnlySpan<PersistItem> Persist => _persist.AsSpan(0, _persistCount);

    internal ReadOnlySpan<OutboundMessage> SendNow => _now.AsSpan(0, _nowCount);

    internal ReadOnlySpan<OutboundMessage> SendAfterDurable => _after.AsSpan(0, _afterCount);

    /// <summary>The ticket that releases the message at the same position in <see cref="SendAfterDurable"/>.</summary>
    internal ReadOnlySpan<ulong> SendAfterDurableTickets => _afterTickets.AsSpan(0, _afterCount);

    /// <summary>The turn's latest commit certificate; default if the commit index did not change.</summary>
    internal CommitCertificate CommitProof { get; private set; }

    internal ReadOnlySpan<ReadOutcome> Reads => _reads.AsSpan(0, _readCount);

    internal ReadOnlySpan<LoadRequest> Loads => _loads.AsSpan(0, _loadCount);

    internal bool IsEmpty =>
        _persistCount + _nowCount + _afterCount + _readCount + _loadCount + _transferCount == 0
        && !CommitProof.IsValid;

    internal ReadOnlySpan<TransferOutcome> Transfers => _transfers.AsSpan(0, _transferCount);

    internal void Write(in PersistItem item)
    {
        Grow(ref _persist, _persistCount);
        _persist[_persistCount++] = item;
    }

    /// <summary>Extends the last write if it ends just before these entries, so that they share its ticket.</summary>
    internal bool TryExtendEntries(ulong first, ulong last)
    {
        if (_persistCount == 0)
        {
            return false;
        }

        ref PersistItem item = ref _persist[_persistCount - 1];
        if (item.Kind != PersistKind.Entries || item.Last + 1 != first)
        {
            return false;
        }

        item = item with { Last = last };
        return true;
    }

    /// <summary>
    /// Removes the entries after <paramref name="index"/> from this turn's writes, keeping the tickets. Call it before
    /// truncating: the loop copies entries at the end of the turn, when these indexes may hold other entries.
    /// </summary>
    internal void VoidEntries(ulong index)
    {
        for (int i = 0; i < _persistCount; i++)
        {
            ref PersistItem item = ref _persist[i];
            if (item.Kind == PersistKind.Entries && item.Last > index)
            {
                item = item.First > index
                    ? item with { Kind = PersistKind.Truncate, First = 0, Last = index }
                    : item with { Last = index };
            }
        }
    }

    /// <summary>
    /// Cancels this turn's appends and truncations, keeping the tickets. A snapshot replaces the log.
    /// </summary>
    internal void VoidLog()
    {
        for (int i = 0; i < _persistCount; i++)
        {
            ref PersistItem item = ref _persist[i];
            if (item.Kind is PersistKind.Entries or PersistKind.Truncate)
            {
                item = item with { Kind = PersistKind.Entries, First = 1, Last = 0 };
            }
        }
    }

    /// <summary>Adds a message to be sent at once, and returns it for the caller to fill in.</summary>
    internal ref OutboundMessage Send()
    {
        Grow(ref _now, _nowCount);
        ref OutboundMessage message = ref _now[_nowCount++];
        message = default;
        return ref message;
    }

    /// <summary>Like <see cref="Send"/>, but holds the message until <paramref name="ticket"/> is fsynced.</summary>
    internal ref OutboundMessage SendAfter(ulong ticket)
    {
        Grow(ref _after, _afterCount);
        Grow(ref _afterTickets, _afterCount);
        _afterTickets[_afterCount] = ticket;
        ref OutboundMessage message = ref _after[_afterCount++];
        message = default;
        return ref message;
    }

    internal void Committed(in CommitCertificate proof)
    {
        Invariant.Holds(proof.IsValid);
        CommitProof = proof;
    }

    internal void CompleteRead(in ReadOutcome outcome)
    {
        Grow(ref _reads, _readCount);
        _reads[_readCount++] = outcome;
    }

    internal void CompleteTransfer(in TransferOutcome outcome)
    {
        if (_transfers.Length == 0)
        {
            _transfers = new TransferOutcome[1];
        }

        Grow(ref _transfers, _transferCount);
        _transfers[_transferCount++] = outcome;
    }

    internal void Load(in LoadRequest request)
    {
        Grow(ref _loads, _loadCount);
        _loads[_loadCount++] = request;
    }

    /// <summary>
    /// Drops this turn's messages that refer to entries. A leader that steps down must call it before truncating, or
    /// the loop would send other entries under those indexes.
    /// </summary>
    internal void CancelEntries()
    {
        int kept = 0;
        for (int i = 0; i < _nowCount; i++)
        {
            if (_now[i].Source == EntrySource.None)
            {
                _now[kept++] = _now[i];
            }
        }

        _nowCount = kept;
    }

    internal void ClearPersist() => _persistCount = 0;

    internal void Clear()
    {
        _persistCount = 0;
        _nowCount = 0;
        _afterCount = 0;
        _readCount = 0;
        _loadCount = 0;
        _transferCount = 0;
        CommitProof = default;
    }

    private static void Grow<T>(ref T[] items, int count)
    {
        if (count == items.Length)
        {
            Array.Resize(ref items, items.Length * 2);
        }
    }
}
