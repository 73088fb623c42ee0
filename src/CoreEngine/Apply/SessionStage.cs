using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Apply;

/// <summary>
/// Deduplicates commands: the state machine sees each session sequence and idempotency key once, and repeats get their
/// reply from the session table.
/// </summary>
/// <remarks>
/// A batch without sessions costs at most a check of each entry's flags. Otherwise it is split into runs. A run is
/// classified, then applied, and then the replies of its fresh entries are stored. A session control that follows fresh
/// entries starts a new run. Used by the applying thread, one at a time.
/// </remarks>
internal sealed class SessionStage
{
    private const int ControlReplyBytes = 8;

    private ReplyBuffer? _kept;
    private SessionTable? _table;
    private SessionResult[] _results = [];
    private int _count;
    private int _runStart;

    /// <summary>The position of <see cref="Rows"/> after the entries that have been classified.</summary>
    private ulong _position;

    /// <summary>The position of the result that was looked up last.</summary>
    private int _found = -1;

    /// <summary>Whether each entry's origin is a member that signed it and may be malicious.</summary>
    internal bool HasSignedEntries { get; set; }

    /// <summary>Overrides the scale in signed entries, so that no member can make the others use more memory. Null if
    /// none is configured.</summary>
    internal int? SignedKeyScale { get; set; }

    /// <summary>Any thread: the scale above the default that this replica proposes, or 0. Applying never reads it.
    /// </summary>
    internal int GrownKeyScale { get; set; }

    /// <summary>Whether the group is in strict mode at the applied index, so that no member runs 0.2.0.</summary>
    internal bool IsStrict { get; set; }

    /// <summary>Whether the release ledger shows that every member supports the <see cref="KeyClock"/>.</summary>
    internal bool StartsKeyClock { get; set; }

    /// <summary>Snapshots leave out the replies of entries up to this index, which may differ between replicas.
    /// </summary>
    internal ulong RepliesKeptAfter { get; set; }

    /// <summary>The replicated session table. It may be replaced only while nothing is being applied.</summary>
    internal SessionTable Table
    {
        get => _table ??= new SessionTable();
        set => _table = value;
    }

    /// <summary>Set once, if the state machine is typed.</summary>
    internal RewrittenCommands? Rewritten { get; set; }

    /// <summary>Set once, if commands run only at the leader.</summary>
    internal IRowState? Rows { get; init; }

    /// <summary>The last batch had a transaction that did not apply.</summary>
    internal bool HasSuperseded { get; private set; }

    /// <summary>The commands that were hidden from the state machine. Unlike the rest, it belongs to the shard's
    /// thread.</summary>
    internal IndexRuns Suppressed => field ??= new();

    /// <summary>The table as a snapshot carries it; null while the group has never had a session.</summary>
    internal SessionSection? Capture() => _table is null ? null : new(_table, IsStrict ? RepliesKeptAfter : null);

    /// <summary>Replaces the table with a snapshot's, which is null if the group never had one.</summary>
    internal void Restore(SessionTable? table) => _table = table;

    /// <summary>Null while the group has never had a session or key.</summary>
    internal IdempotencyKeys? Keys => _table?.Keys;

    /// <inheritdoc cref="SessionTable.ErasedAt"/>
    internal ulong ErasedAt => _table?.ErasedAt ?? 0;

    /// <summary>The number of open sessions.</summary>
    internal int Open => _table?.Count ?? 0;

    /// <summary>The table's digest, equal on all replicas at equal index.</summary>
    internal ulong Digest => (_table ?? Empty).Digest;

    /// <summary>Equal also on replicas whose releases word their replies differently.</summary>
    internal ulong DigestWithoutReplies => (_table ?? Empty).DigestWithoutReplies;

    private static SessionTable Empty { get; } = new();

    /// <summary>Applies a batch, hiding its duplicates from the state machine.</summary>
    /// <param name="replies">An empty buffer for the state machine's replies.</param>
    /// <param name="wanted">A caller on this replica waits for replies.</param>
    /// <param name="plain">The entry count if all entries are commands without session or key; otherwise 0.</param>
    internal void Apply(
        IStateMachine machine,
        ReadOnlySpan<byte> records,
        BatchProgress progress,
        ReplyBuffer replies,
        bool wanted,
        int plain)
    {
        BeginBatch(progress);
        if (plain > 0 && Rows is null)
        {
            var all = new ReplyWriter(replies, wanted);
            machine.Apply(new CommittedBatch(records, RecordHeader.IndexOf(records), plain, progress), ref all);
            return;
        }

        while (!records.IsEmpty)
        {
            CommittedBatch run = BeginRun(records, progress, out int length, out bool needsReplies);
            var writer = new ReplyWriter(replies, wanted || needsReplies);
            machine.Apply(run, ref writer);
            EndRun(replies);
            records = records[length..];
        }
    }

    internal void BeginBatch(BatchProgress progress)
    {
        (_count, _found, HasSuperseded) = (0, -1, false);
        _kept?.Clear();
        progress.Stage = this;
    }

    /// <summary>Deduplicates the leading records. Apply the result, then call <see cref="EndRun"/>.</summary>
    internal CommittedBatch BeginRun(
        ReadOnlySpan<byte> records, BatchProgress progress, out int length, out bool needsReplies)
    {
        (_runStart, _position) = (_count, Rows?.Position ?? 0);
        length = Classify(records, out int entries, out needsReplies);
        progress.Restored.Clear();
        return new CommittedBatch(records[..length], RecordHeader.IndexOf(records), entries, progress);
    }

    internal void EndRun(ReplyBuffer replies) => StoreReplies(_runStart, replies);

    /// <inheritdoc cref="SessionTable.WouldTake"/>
    internal bool WouldTake(in EntryIdentity identity, int before) => (_table ?? Empty).WouldTake(identity, before);

    /// <summary>Whether the state machine must not see an entry, such as a session control or a duplicate.</summary>
    internal bool Hides(EntryFlags flags, ulong index)
    {
        EntryFlags kind = flags & EntryFlags.Key;
        return kind == EntryFlags.SessionControl
            || (kind != EntryFlags.None && Find(index) is int position and >= 0
                && _results[position].Decision.Verdict != SessionVerdict.Fresh);
    }

    /// <summary>The shard's thread, after a batch: remembers which of its commands were hidden.</summary>
    internal void RecordSuppressed(ulong trimmed)
    {
        foreach (ref readonly SessionResult result in _results.AsSpan(0, _count))
        {
            if (result.Decision.Verdict != SessionVerdict.Fresh
                && result.Entry.Identity.Kind != EntryFlags.SessionControl)
            {
                Suppressed.Add(result.Entry.Index, trimmed);
            }
        }
    }

    /// <summary>The last batch had an entry with a session or key.</summary>
    internal bool HasResults => _count > 0;

    /// <summary>The decision on an entry of the last batch. False if it has no session or key.</summary>
    internal bool TryFind(ulong index, out SessionResult result)
    {
        int position = Find(index);
        result = position < 0 ? default : _results[position];
        return position >= 0;
    }

    /// <summary>The reply that the table gave for an entry of the last batch.</summary>
    internal ReadOnlySpan<byte> ReplyOf(ulong index) => _kept is null ? default : _kept.Take(index);

    /// <summary>Classifies entries up to a control that must wait for replies, or the decompression limit.</summary>
    /// <returns>The run's length in bytes.</returns>
    private int Classify(ReadOnlySpan<byte> records, out int entries, out bool needsReplies)
    {
        entries = 0;
        needsReplies = false;
        int length = 0;
        int restored = 0;
        int preloaded = 0;
        while (length < records.Length)
        {
            RecordHeader header = RecordHeader.Read(records[length..]);
            int size = RecordHeader.SizeOf(header.BodyLength);
            EntryFlags kind = (EntryFlags)header.Flags & EntryFlags.Key;
            restored += header.Codec == 0 ? 0 : RestoredBytes(header, records.Slice(length, size));

            // Votes lie among the commands. Each that ended a database's transaction would cause more of them.
            if ((kind == EntryFlags.SessionControl && needsReplies && !ReleaseEntry.IsIn(records[length..], out _))
                || (restored > DecompressedCommands.BytesMax && length > 0))
            {
                break;
            }

            if (kind == EntryFlags.Key && length >= preloaded)
            {
                preloaded = length + Preload(records[length..]);
            }

            needsReplies |= Classify(header, records.Slice(length, size)) && kind != EntryFlags.None;

            entries++;
            length += size;

            // A database prepares the erasure at the end of its transaction, which must be one place on all replicas.
            if (kind == EntryFlags.SessionControl && ErasedAt == header.Index)
            {
                break;
            }
        }

        return length;
    }

    /// <summary>In a large table each lookup misses the CPU's cache, so the next few are prepared together.</summary>
    /// <returns>The length of the records that were covered.</returns>
    private int Preload(ReadOnlySpan<byte> records)
    {
        Span<(ulong, ulong)> keys = stackalloc (ulong, ulong)[KeyQueue.ChainsMax];
        (int count, int length) = (0, 0);
        while (count < keys.Length && length < records.Length)
        {
            RecordHeader header = RecordHeader.Read(records[length..]);
            if (EntryCodec.TryRead(header, records[length..], out Entry entry) && entry.Identity.Kind == EntryFlags.Key)
            {
                keys[count++] = (entry.Identity.First, entry.Identity.Second);
            }

            length += RecordHeader.SizeOf(header.BodyLength);
        }

        Table.Keys.Preload(keys[..count]);
        return length;
    }

    private static int RestoredBytes(in RecordHeader header, ReadOnlySpan<byte> record) =>
        EntryCodec.TryRead(header, record, out Entry entry) && PackedHead.TryRead(entry.Payload, out PackedHead head)
            ? head.Length
            : 0;

    /// <summary>A transaction is checked against the state before it can take its key.</summary>
    /// <returns>Whether the entry is a new command.</returns>
    private bool Classify(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        EntryFlags kind = (EntryFlags)header.Flags & (EntryFlags.Key | EntryFlags.OwnMask);
        if (Rows is null || kind is not (EntryFlags.None or EntryFlags.Session or EntryFlags.Key))
        {
            return (kind & EntryFlags.Key) != 0 && Take(header, record, default, follows: true) == SessionVerdict.Fresh;
        }

        var head = ResultHead.Read(EntryCodec.ResultOf(record), out _);
        bool follows = head.Follows(_position);
        bool isNew =
            (follows && kind == EntryFlags.None) || Take(header, record, head, follows) == SessionVerdict.Fresh;
        _position += isNew && head.IsTransaction ? 1UL : 0;
        HasSuperseded |= !isNew && head.IsTransaction;
        return isNew;
    }

    private SessionVerdict Take(in RecordHeader header, ReadOnlySpan<byte> record, ResultHead head, bool follows)
    {
        bool read = EntryCodec.TryRead(header, record, out Entry entry);
        Invariant.Holds(read);

        // One signer may fill only half of the table, so the default is twice that of Raft.
        int scale = SignedKeyScale ?? (IsStrict ? KeyCapacity.DefaultScale + 1 : 0);
        EntryIdentity identity = HasSignedEntries ? entry.Identity.WithKeyScale(scale, IsStrict) : entry.Identity;
        var seen = new SessionEntry(header.Index, header.Term, entry.Stamp, identity, entry.Checksum)
        {
            IsUnexecuted = head.Kind == ResultKind.Unexecuted,
        };
        seen = HasSignedEntries ? seen.SignedBy(entry.Origin.Replica, entry.Payload) : seen;
        SessionDecision decision = follows
            ? Table.Take(seen, StartsKeyClock)
            : new(SessionVerdict.Superseded, header.Index, header.Term, 0, 0, 0);
        if (decision.Verdict == SessionVerdict.Differs && Rewritten?.OriginalOf(seen, entry.Checksum) is { } original)
        {
            decision = Table.Take(original);
        }

        if (decision.Verdict == SessionVerdict.Differs && Rewritten?.Respelled(seen, entry) is { } respelled)
        {
            decision = Table.Take(respelled);
        }

        if (_count == _results.Length)
        {
            Array.Resize(ref _results, int.Max(64, _count * 2));
        }

        _results[_count++] = new SessionResult(seen, decision);
        return decision.Verdict;
    }

    /// <summary>Stores fresh replies first, because a repeat may refer to an entry of the same run.</summary>
    private void StoreReplies(int from, ReplyBuffer replies)
    {
        for (int i = from; i < _count; i++)
        {
            // The table reports a reply that it was never given as evicted.
            ref readonly SessionResult result = ref _results[i];
            if (result.Decision.Verdict == SessionVerdict.Fresh && !replies.IsTooLarge(result.Entry.Index))
            {
                Table.RecordReply(result.Entry, replies.Take(result.Entry.Index));
            }
            else if (result.Decision.Verdict == SessionVerdict.Fresh && IsStrict)
            {
                // The ring grows as it does on a replica whose release gives a shorter reply.
                Table.Keys.GrowReplies(result.Entry.Identity.KeyScale);
            }
        }

        for (int i = from; i < _count; i++)
        {
            Keep(ref _results[i]);
        }
    }

    private void Keep(ref SessionResult result)
    {
        _kept ??= new ReplyBuffer();
        ulong index = result.Entry.Index;
        if (result.Decision.Verdict == SessionVerdict.Done)
        {
            // A resuming client's keep-alive has an argument, and also learns the session's whole number.
            bool isResume = result.Entry.Identity is { Control: SessionControl.KeepAlive, Second: not 0 };
            Span<byte> reply = _kept.Reserve(index, (isResume ? 2 : 1) * ControlReplyBytes);
            BinaryPrimitives.WriteUInt64LittleEndian(reply, result.Decision.Highest);
            if (isResume)
            {
                ulong number = Table.NumberOf(result.Decision.Session);
                BinaryPrimitives.WriteUInt64LittleEndian(reply[ControlReplyBytes..], number);
            }
        }
        else if (result.Decision.Verdict == SessionVerdict.Repeat)
        {
            EntryIdentity requested = result.Entry.Identity;
            EntryIdentity identity = requested.Kind == EntryFlags.SessionControl
                ? EntryIdentity.OfSession(requested.Session, requested.Second)
                : requested;
            bool held = Table.TryFindReply(identity, out ReplyRing ring, out ulong position, out int length);
            result = result with { IsReplyEvicted = !held };
            if (held)
            {
                ring.CopyTo(position, _kept.Reserve(index, length));
            }
        }
    }

    private int Find(ulong index)
    {
        // Lookups mostly come in log order.
        int next = _found + 1;
        if (next < _count && _results[next].Entry.Index == index)
        {
            _found = next;
            return next;
        }

        int low = 0;
        int high = _count - 1;
        while (low <= high)
        {
            int middle = (low + high) / 2;
            ulong at = _results[middle].Entry.Index;
            if (at == index)
            {
                _found = middle;
                return middle;
            }

            low = at < index ? middle + 1 : low;
            high = at < index ? high : middle - 1;
        }

        return -1;
    }
}
