using System;
using System.Collections.Generic;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Sessions;

/// <summary>The fields of a log entry that the session table needs.</summary>
/// <param name="Checksum">CRC-32C of its command.</param>
/// <param name="Signer">The member that signed it in a HotStuff group; otherwise 0.</param>
/// <param name="Fingerprint">With a signer, this and the checksum are 96 bits of the command's SHA-256.</param>
internal readonly record struct SessionEntry(
    ulong Index, ulong Term, ulong Stamp, EntryIdentity Identity, uint Checksum, uint Signer = 0, ulong Fingerprint = 0)
{
    /// <summary>The leader took it for a repeat, so it must not count as new.</summary>
    internal bool IsUnexecuted { get; init; }

    /// <summary>A faulty member could match a CRC, and its command would pass for a retry of another one.</summary>
    internal SessionEntry SignedBy(uint signer, ReadOnlySpan<byte> command)
    {
        var digest = Digest.Of(command);
        return this with { Signer = signer, Fingerprint = digest.First, Checksum = (uint)(digest.Second >> 32) };
    }
}

/// <summary>
/// Deduplicates commands by session sequence number or idempotency key (Raft thesis, 6.3). The table is replicated
/// state next to the application's state machine, and only committed entries change it.
/// </summary>
/// <remarks>
/// The same log gives the same table, byte for byte, on every replica. Sessions expire by log entries and their
/// timestamps, never by a local clock. Not thread-safe.
/// A batch is first classified (<see cref="Take"/>), then its fresh entries are applied and their replies recorded
/// (<see cref="RecordReply"/>), each in log order. Classification does not depend on replies, and a control entry ends
/// a batch, so batch boundaries do not affect the result.
/// </remarks>
internal sealed class SessionTable
{
    /// <summary>The open sessions by ID; at most <see cref="Limits.SessionsMax"/>.</summary>
    private readonly Dictionary<ulong, ClientSession> _sessions = [];

    /// <summary>The same sessions in ascending ID order, which is their order in a snapshot.</summary>
    private readonly List<ClientSession> _ordered = [];

    /// <summary>The number of open sessions per signer.</summary>
    private readonly SignerQuota _quota = new();

    /// <summary>The sum of the hashes of all session headers and used window slots, updated on each change.</summary>
    private TableDigest _digest;

    /// <summary>Whether the table has seen a signed entry, and so belongs to a HotStuff group.</summary>
    internal bool IsSigned { get; set; }

    /// <summary>When the keys of a signed or enlarged table were last swept, in Unix seconds.</summary>
    internal uint SweptAt { get; set; }

    internal KeyClock Clock { get; set; }

    /// <summary>The index of the latest <see cref="SessionControl.Erase"/>; 0 if there was none.</summary>
    internal ulong ErasedAt { get; set; }

    /// <summary>The number of open sessions.</summary>
    internal int Count => _ordered.Count;

    /// <summary>The idempotency keys, which belong to no session and have their own digest.</summary>
    internal IdempotencyKeys Keys { get; } = new();

    /// <summary>A digest of the whole table; equal tables have equal digests.</summary>
    internal ulong Digest => unchecked(
        (_digest + Keys.Digest).Whole
        + StateHash.Of(Keys.Replies.Tail, (ulong)Keys.Scale, (ulong)Keys.ReplyScale, 0, 0));

    /// <summary>A digest that is equal for tables that differ only in their replies.</summary>
    internal ulong DigestWithoutReplies =>
        unchecked((_digest + Keys.Digest).WithoutReplies + StateHash.Of(0, (ulong)Keys.Scale, 0, 0, 0));

    /// <summary>The sessions in ascending ID order.</summary>
    internal ClientSession this[int position] => _ordered[position];

    /// <summary>Classifies and records the next entry with an identity. Call it in log order.</summary>
    /// <param name="startsClock">The log shows that every member supports the <see cref="KeyClock"/>.</param>
    internal SessionDecision Take(in SessionEntry entry, bool startsClock = false)
    {
        bool isKey = entry.Identity.Kind == EntryFlags.Key;
        if ((isKey || entry.Identity == KeyClock.Entry)
            && (Clock.IsRunning || startsClock || (!isKey && entry.Signer == 0)))
        {
            AdvanceClock(entry);
        }

        return entry.Identity.Kind switch
        {
            _ when entry.Signer != 0 && RejectSigned(entry) is { } verdict => Verdict(verdict, entry),
            EntryFlags.Session => TakeSequence(entry),
            EntryFlags.SessionControl => TakeControl(entry),
            _ => TakeKey(entry),
        };
    }

    /// <summary>Whether a command would be new and find room, if so many others come before it.</summary>
    internal bool WouldTake(in EntryIdentity identity, int before) => identity.Kind == EntryFlags.Key
        ? !Keys.TryFind(identity.First, identity.Second, out _)
            && Keys.Count + before < KeyCapacity.Of(int.Max(Keys.Scale, identity.KeyScale))
        : _sessions.TryGetValue(identity.Session, out ClientSession? session)
            && !session.IsForgotten(identity.Sequence) && session.At(identity.Sequence).Sequence != identity.Sequence;

    /// <summary>Caches the state machine's reply to a fresh entry.</summary>
    internal void RecordReply(in SessionEntry entry, ReadOnlySpan<byte> reply)
    {
        EntryIdentity identity = entry.Identity;
        if (identity.Kind == EntryFlags.Key)
        {
            Keys.GrowReplies(identity.KeyScale);
            Keys.RecordReply(identity.First, identity.Second, entry.Index, reply);
            return;
        }

        if (!_sessions.TryGetValue(identity.Session, out ClientSession? session))
        {
            return;
        }

        Subtract(session);
        ulong position = session.Replies.Add(reply);
        Add(session);
        ref TakenSequence taken = ref session.At(identity.Sequence);
        if (taken.Index == entry.Index)
        {
            _digest -= taken.Hash(session.Id);
            taken = taken with
            {
                ReplyLength = reply.Length,
                ReplyPosition = position,
                ReplyChecksum = Crc32C.Compute(reply),
            };
            _digest += taken.Hash(session.Id);
        }
    }

    /// <summary>Finds the cached reply for a duplicate entry, unless it was evicted.</summary>
    internal bool TryFindReply(in EntryIdentity identity, out ReplyRing ring, out ulong position, out int length)
    {
        TakenSequence taken = default;
        ring = Keys.Replies;
        if (identity.Kind == EntryFlags.Key)
        {
            taken = Keys.TryFind(identity.First, identity.Second, out TakenKey key) ? key.Taken : default;
        }
        else if (_sessions.TryGetValue(identity.Session, out ClientSession? session))
        {
            ring = session.Replies;
            taken = session.At(identity.Sequence);
            taken = taken.Sequence == identity.Sequence ? taken : default;
        }

        position = taken.ReplyPosition;
        length = taken.ReplyLength;
        return taken.Sequence != 0 && !taken.IsVoid && ring.Holds(position);
    }

    internal ulong NumberOf(ulong id) =>
        _sessions.TryGetValue(id, out ClientSession? session) ? SessionNumber.Of(session) : 0;

    /// <summary>The log time, in Unix milliseconds, from which the session may expire.</summary>
    internal static ulong IdleAt(ClientSession session) =>
        HybridClock.MillisecondsOf(session.LastStamp) + session.TimeoutMs;

    /// <summary>Adds a session from a snapshot. Returns false if its ID is not above the previous one.</summary>
    internal bool Restore(ClientSession session)
    {
        if (_ordered.Count > 0 && _ordered[^1].Id >= session.Id)
        {
            return false;
        }

        _sessions.Add(session.Id, session);
        _ordered.Add(session);
        _quota.Add(session.Signer, 1);
        Add(session);
        foreach (ref readonly TakenSequence taken in session.Window)
        {
            _digest += taken.Sequence == 0 ? default : taken.Hash(session.Id);
        }

        return true;
    }

    private void AdvanceClock(in SessionEntry entry)
    {
        if (Clock.DoubtfulMsBefore(entry) is > 0 and var doubtfulMs)
        {
            Keys.Postpone(doubtfulMs);
        }

        Clock = KeyClock.At(entry);
    }

    /// <summary>Keeps one member from filling the table or using another's pinned session.</summary>
    private SessionVerdict? RejectSigned(in SessionEntry entry)
    {
        IsSigned = true;
        EntryIdentity identity = entry.Identity;
        if (identity.Kind == EntryFlags.Key)
        {
            return HasKeyQuota(entry) || Keys.TryFind(identity.First, identity.Second, out _)
                ? null
                : SessionVerdict.Full;
        }

        if (identity.Control == SessionControl.Open)
        {
            return _quota.IsExhausted(entry.Signer, Limits.SessionsMax - Count) ? SessionVerdict.Full : null;
        }

        bool isForeign = _sessions.TryGetValue(identity.Session, out ClientSession? session)
            && session.IsPinned && session.Signer != entry.Signer;
        return isForeign && identity.Control != SessionControl.Expire ? SessionVerdict.Pinned : null;
    }

    /// <summary>Sweeps at most once a second, so that a member cannot force a scan with every entry.</summary>
    private bool HasKeyQuota(in SessionEntry entry)
    {
        ulong nowMs = HybridClock.MillisecondsOf(entry.Stamp);
        uint second = unchecked((uint)(nowMs / 1000));
        Keys.Scale = int.Max(Keys.Scale, entry.Identity.KeyScale);
        Keys.Forget(entry.Index, nowMs);
        if (second != SweptAt && Keys.Quota.IsExhausted(entry.Signer, Keys.Free))
        {
            SweptAt = second;
            Keys.Sweep(entry.Index, nowMs);
        }

        return !Keys.Quota.IsExhausted(entry.Signer, Keys.Free);
    }

    private SessionDecision TakeSequence(in SessionEntry entry)
    {
        EntryIdentity identity = entry.Identity;
        if (!_sessions.TryGetValue(identity.Session, out ClientSession? session))
        {
            return Verdict(SessionVerdict.Expired, entry);
        }

        Subtract(session);
        SessionDecision decision = TakeSequence(session, entry);
        session.LastStamp = ulong.Max(session.LastStamp, entry.Stamp);
        Add(session);
        return decision;
    }

    private SessionDecision TakeSequence(ClientSession session, in SessionEntry entry)
    {
        ulong sequence = entry.Identity.Sequence;
        if (session.IsForgotten(sequence))
        {
            return Verdict(SessionVerdict.TooOld, entry, session);
        }

        TakenSequence taken = session.At(sequence);
        if (taken.Sequence == sequence)
        {
            SessionVerdict known = taken.IsVoid ? SessionVerdict.Voided
                : taken.Matches(entry) ? SessionVerdict.Repeat
                : SessionVerdict.Differs;
            return Verdict(known, entry, session) with { Index = taken.Index, Term = taken.Term };
        }

        if (entry.IsUnexecuted)
        {
            return Verdict(SessionVerdict.Superseded, entry, session);
        }

        Replace(session, new TakenSequence(
            sequence, entry.Index, entry.Term, entry.Checksum, 0, ReplyRing.NotKept, 0, entry.Fingerprint));
        return Verdict(SessionVerdict.Fresh, entry, session);
    }

    private SessionDecision TakeKey(in SessionEntry entry)
    {
        EntryIdentity identity = entry.Identity;
        ulong nowMs = HybridClock.MillisecondsOf(entry.Stamp);
        Keys.Scale = int.Max(Keys.Scale, entry.Identity.KeyScale);
        Keys.Forget(entry.Index, nowMs);
        SessionDecision fresh = Verdict(SessionVerdict.Fresh, entry) with
        {
            RetentionSeconds = identity.RetentionSeconds,
        };
        if (Keys.TryFind(identity.First, identity.Second, out TakenKey key))
        {
            bool isSame = key.Taken.Matches(entry);
            return fresh with
            {
                Verdict = isSame ? SessionVerdict.Repeat : SessionVerdict.Differs,
                Index = key.Taken.Index,
                Term = key.Taken.Term,

                // A repeat does not extend the key's retention, whatever it asks for.
                RetentionSeconds = (uint)((ulong.Max(key.ForgetMs, nowMs) - nowMs) / 1000),
            };
        }

        // Scanning an enlarged table is too slow to do for every key.
        uint second = unchecked((uint)(nowMs / 1000));
        bool hasDoubled = Keys.Count >= Limits.IdempotencyKeysMax && BitOperations.IsPow2(Keys.Count);
        if ((identity.SweepsEarly ? hasDoubled : identity.SweepsKeys && Keys.Free == 0)
            && (Keys.Scale == 0 || second != SweptAt))
        {
            SweptAt = Keys.Scale == 0 ? SweptAt : second;
            Keys.Sweep(entry.Index, nowMs);
        }

        if (entry.IsUnexecuted && Keys.Free > 0)
        {
            return fresh with { Verdict = SessionVerdict.Superseded };
        }

        bool added = Keys.TryAdd(new TakenKey(
            identity.First,
            identity.Second,
            entry.Index + identity.RetentionEntries,
            nowMs + (identity.RetentionSeconds * 1000UL),
            new TakenSequence(1, entry.Index, entry.Term, entry.Checksum, 0, ReplyRing.NotKept, 0, entry.Fingerprint),
            entry.Signer));
        return added ? fresh : fresh with { Verdict = SessionVerdict.Full };
    }

    private SessionDecision TakeControl(in SessionEntry entry)
    {
        EntryIdentity identity = entry.Identity;
        if (identity.Control == SessionControl.Open)
        {
            return Open(entry);
        }

        if (identity.Control == SessionControl.Erase && entry.Signer == 0)
        {
            DropReplies();
            ErasedAt = entry.Index;
            return Verdict(SessionVerdict.Done, entry);
        }

        if (!_sessions.TryGetValue(identity.Session, out ClientSession? session))
        {
            return Verdict(SessionVerdict.Expired, entry);
        }

        switch (identity.Control)
        {
            case SessionControl.KeepAlive:
                Subtract(session);
                session.LastStamp = ulong.Max(session.LastStamp, entry.Stamp);
                Add(session);
                return Verdict(SessionVerdict.Done, entry, session);
            case SessionControl.Close:
                Remove(session);
                return Verdict(SessionVerdict.Done, entry, session);
            case SessionControl.Expire:
                return Expire(session, entry);
            case SessionControl.Settle:
                return Settle(session, entry);
            default:
                return Verdict(SessionVerdict.Invalid, entry, session);
        }
    }

    /// <summary>The outcomes stay, so a retry still does not run again.</summary>
    private void DropReplies()
    {
        Keys.DropReplies();
        foreach (ClientSession session in _ordered)
        {
            for (ulong slot = 0; slot < Limits.SessionWindow; slot++)
            {
                ref TakenSequence taken = ref session.At(slot);
                if (taken.Sequence != 0)
                {
                    _digest += taken.WithoutReply().Hash(session.Id) - taken.Hash(session.Id);
                    taken = taken.WithoutReply();
                }
            }
        }
    }

    private SessionDecision Open(in SessionEntry entry)
    {
        ulong timeoutMs = entry.Identity.Second;
        if (timeoutMs is < Limits.SessionTimeoutMsMin or > Limits.SessionTimeoutMsMax)
        {
            return Verdict(SessionVerdict.Invalid, entry);
        }

        if (_ordered.Count >= Limits.SessionsMax)
        {
            return Verdict(SessionVerdict.Full, entry);
        }

        var session = new ClientSession(entry.Index, (uint)timeoutMs)
        {
            LastStamp = entry.Stamp,
            Signer = entry.Signer,
            IsPinned = entry.Signer != 0 && (entry.Identity.First & ~SessionNumber.OpenFlag) != 0,
        };
        if ((entry.Identity.First & SessionNumber.OpenFlag) != 0)
        {
            session.Restore(0, SessionNumber.FirstReplyPosition(entry.Term));
        }

        Invariant.Holds(_ordered.Count == 0 || _ordered[^1].Id < entry.Index);
        _sessions.Add(session.Id, session);
        _ordered.Add(session);
        _quota.Add(session.Signer, 1);
        Add(session);
        return Verdict(SessionVerdict.Done, entry, session);
    }

    /// <summary>The leader proposes expiry, but timestamps decide: a newer entry keeps the session open.</summary>
    private SessionDecision Expire(ClientSession session, in SessionEntry entry)
    {
        if (HybridClock.MillisecondsOf(entry.Stamp) < IdleAt(session))
        {
            return Verdict(SessionVerdict.Invalid, entry, session);
        }

        Remove(session);
        return Verdict(SessionVerdict.Done, entry, session);
    }

    /// <summary>Reports a sequence's outcome, or voids an unused one so that a late copy has no effect.</summary>
    private SessionDecision Settle(ClientSession session, in SessionEntry entry)
    {
        ulong sequence = entry.Identity.Second;
        Subtract(session);
        session.LastStamp = ulong.Max(session.LastStamp, entry.Stamp);
        SessionDecision decision;
        if (session.IsForgotten(sequence))
        {
            decision = Verdict(SessionVerdict.TooOld, entry, session);
        }
        else if (session.At(sequence) is { } taken && taken.Sequence == sequence)
        {
            SessionVerdict known = taken.IsVoid ? SessionVerdict.Voided : SessionVerdict.Repeat;
            decision = Verdict(known, entry, session) with { Index = taken.Index, Term = taken.Term };
        }
        else
        {
            Replace(session, new TakenSequence(sequence, entry.Index, 0, 0, 0, ReplyRing.NotKept, 0));
            decision = Verdict(SessionVerdict.Voided, entry, session);
        }

        Add(session);
        return decision;
    }

    private void Replace(ClientSession session, in TakenSequence taken)
    {
        // Clear the slots that leave the window at once, so that the table matches its encoded form.
        ulong highest = session.Highest;
        ulong advance = taken.Sequence > highest ? taken.Sequence - highest : 0;
        for (ulong i = 1; i <= ulong.Min(advance, Limits.SessionWindow); i++)
        {
            ref TakenSequence passed = ref session.At(highest + i);
            _digest -= passed.Sequence == 0 ? default : passed.Hash(session.Id);
            passed = default;
        }

        session.Take(taken);
        _digest += taken.Hash(session.Id);
    }

    private void Remove(ClientSession session)
    {
        Subtract(session);
        foreach (ref readonly TakenSequence taken in session.Window)
        {
            _digest -= taken.Sequence == 0 ? default : taken.Hash(session.Id);
        }

        _quota.Add(session.Signer, -1);
        bool removed = _sessions.Remove(session.Id) && _ordered.Remove(session);
        Invariant.Holds(removed);
    }

    private void Add(ClientSession session) => _digest += session.HeaderHash();

    private void Subtract(ClientSession session) => _digest -= session.HeaderHash();

    private static SessionDecision Verdict(
        SessionVerdict verdict, in SessionEntry entry, ClientSession? session = null) => new(
        verdict,
        entry.Index,
        entry.Term,
        session?.Id ?? entry.Identity.Session,
        session?.Highest ?? 0,
        session?.TimeoutMs / 1000 ?? 0);
}
