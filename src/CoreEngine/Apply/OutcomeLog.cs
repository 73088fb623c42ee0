using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Apply;

/// <summary>The outcomes of the entries that this replica applied last, encoded as proofs carry them.</summary>
/// <remarks>Only groups with keys have one. Nothing is hashed until a proof needs it. Shard's thread only.</remarks>
internal sealed class OutcomeLog(GroupContext group, SessionStage sessions)
{
    /// <summary>When the newer of the two pages has this size, the older one is reused.</summary>
    internal const int PageBytesMax = 4 * 1024 * 1024;

    /// <summary>The pages are released when nothing has been added to them for this long.</summary>
    internal const long IdleNsMax = 300_000_000_000;

    private readonly bool _isTyped = group.Machine is ITypedMachine;
    private Page _older = new();
    private Page _newer = new();

    /// <summary>The known entries are those from <see cref="_first"/> up to, but not including, this one.</summary>
    private ulong _next;
    private ulong _first;

    internal long ReleaseAtNs { get; private set; } = long.MaxValue;

    internal int Bytes => _older.Size + _newer.Size;

    /// <summary>The outcome of a command that ran and has no reply. It takes no space in a page.</summary>
    private static ReadOnlySpan<byte> Plain => [(byte)CommandStatus.Applied, 0, 0, 0];

    /// <summary>Records a batch that the state machine has just executed, with its replies wanted.</summary>
    /// <param name="first">After the entries that a database already holds, because replaying those gives no replies.
    /// </param>
    internal void Add(ulong first, ulong last, ReplyBuffer replies)
    {
        if (first != _next)
        {
            // A restart or a snapshot has left a gap.
            Release();
            _first = first;
        }

        _next = last + 1;
        for (ulong index = first; index <= last; index++)
        {
            if (sessions.HasResults && sessions.TryFind(index, out SessionResult result)
                && result.Decision.Verdict != SessionVerdict.Fresh)
            {
                AddSuppressed(index, result);
            }
            else
            {
                AddReply(index, 0, replies.Take(index), replies.IsTooLarge(index));
            }
        }
    }

    /// <summary>Forgets all outcomes and frees their memory.</summary>
    internal void Release()
    {
        if (ReleaseAtNs != long.MaxValue)
        {
            (_older, _newer) = (new(), new());
            (_first, ReleaseAtNs) = (_next, long.MaxValue);
        }
    }

    /// <summary>Returns an entry's outcome, valid until the next batch, or nothing if it is not known.</summary>
    internal ReadOnlySpan<byte> Find(ulong index) => index < _first || index >= _next ? default
        : _newer.TryFind(index, out ReadOnlySpan<byte> outcome) || _older.TryFind(index, out outcome) ? outcome
        : Plain;

    /// <summary>Returns the newest known retry of a command, or null.</summary>
    internal LineCoordinate? FindRepeat(LineCoordinate original)
    {
        var repeat = _older.Repeats.Concat(_newer.Repeats)
            .LastOrDefault(it => it.Original == (original.LeaderEpoch, original.Index));
        return repeat.Index == 0 ? null : original with { LeaderEpoch = repeat.Term, Index = repeat.Index };
    }

    private void AddSuppressed(ulong index, in SessionResult result)
    {
        if (result.Decision.Verdict == SessionVerdict.Repeat)
        {
            AddReply(index, result.Decision.Index, sessions.ReplyOf(index), result.IsReplyEvicted);
            _newer.Repeats.Add(((result.Decision.Term, result.Decision.Index), result.Entry.Term, index));
        }
        else if (result.Entry.Identity.Kind != EntryFlags.SessionControl)
        {
            Append(index, CommandStatus.Refused, Receipts.Of(group, result, 0).Refusal.Code, 0, default);
        }
    }

    private void AddReply(ulong index, ulong original, ReadOnlySpan<byte> reply, bool isLost)
    {
        if (isLost)
        {
            Append(index, CommandStatus.ReplyLost, RefusalCode.None, original, default);
        }
        else if (_isTyped && !reply.IsEmpty)
        {
            // A quorum signs this, so it must not change when a release renames an exception.
            Append(index, (CommandStatus)reply[0], RefusalCode.None, original, ReplyBuffer.WithoutTypes(reply)[1..]);
        }
        else if (original != 0 || !reply.IsEmpty)
        {
            Append(index, CommandStatus.Applied, RefusalCode.None, original, reply);
        }
    }

    private void Append(
        ulong index, CommandStatus status, RefusalCode refusal, ulong original, ReadOnlySpan<byte> reply)
    {
        if (_newer.Size >= PageBytesMax)
        {
            (_older, _newer) = (_newer, _older);
            _newer.Clear();
            _first = _older.Indexes[0];
        }

        ReleaseAtNs = group.Shard.Now + IdleNsMax;
        _newer.Indexes.Add(index);
        _newer.Starts.Add(_newer.Bytes.Length);
        _newer.Bytes.Varint((ulong)status);
        _newer.Bytes.Varint((ulong)refusal);
        _newer.Bytes.Varint(original);
        _newer.Bytes.Bytes(reply);
    }

    private sealed class Page
    {
        /// <summary>Rising.</summary>
        internal List<ulong> Indexes { get; } = [];

        /// <summary>Where each index's outcome starts in <see cref="Bytes"/>.</summary>
        internal List<int> Starts { get; } = [];

        internal ByteBuffer Bytes { get; } = new();

        internal List<((ulong Term, ulong Index) Original, ulong Term, ulong Index)> Repeats { get; } = [];

        internal int Size =>
            Bytes.Length + (Indexes.Count * (sizeof(ulong) + sizeof(int))) + (Repeats.Count * 4 * sizeof(ulong));

        internal void Clear()
        {
            Indexes.Clear();
            Starts.Clear();
            Repeats.Clear();
            Bytes.Clear();
        }

        internal bool TryFind(ulong index, out ReadOnlySpan<byte> outcome)
        {
            int row = Indexes.BinarySearch(index);
            outcome = row < 0 ? default
                : Bytes.Written[Starts[row]..(row + 1 < Starts.Count ? Starts[row + 1] : Bytes.Length)];
            return row >= 0;
        }
    }
}
