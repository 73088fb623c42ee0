using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>A client session: the outcomes of its most recent sequence numbers and their cached replies.</summary>
internal sealed class ClientSession(ulong id, uint timeoutMs)
{
    /// <summary>Indexed by sequence modulo the length. Holds only sequences within the window.</summary>
    private readonly TakenSequence[] _window = new TakenSequence[Limits.SessionWindow];

    /// <summary>The session ID, which is the index of the entry that opened it.</summary>
    internal ulong Id => id;

    /// <summary>The session may expire after this long without an entry, measured by log timestamps.</summary>
    internal uint TimeoutMs => timeoutMs;

    /// <summary>The member that opened it in a HotStuff group; otherwise 0.</summary>
    internal uint Signer { get; init; }

    /// <summary>Only <see cref="Signer"/> may use it.</summary>
    internal bool IsPinned { get; init; }

    /// <summary>The timestamp of the session's newest entry.</summary>
    internal ulong LastStamp { get; set; }

    /// <summary>The highest sequence applied or voided. The window ends here.</summary>
    internal ulong Highest { get; private set; }

    internal ReplyRing Replies { get; } = new(Limits.SessionReplyBytesMax);

    internal ReadOnlySpan<TakenSequence> Window => _window;

    internal TableDigest HeaderHash() => new(
        StateHash.Of(Id, TimeoutMs, LastStamp, Highest, Replies.Tail),
        StateHash.Of(Id, TimeoutMs, LastStamp, Highest, 0));

    /// <summary>Whether the sequence is 0 or below the window.</summary>
    internal bool IsForgotten(ulong sequence) =>
        sequence == 0 || (sequence < Highest && Highest - sequence >= Limits.SessionWindow);

    /// <summary>The sequence's slot in the window, which may be empty or hold another sequence.</summary>
    internal ref TakenSequence At(ulong sequence) => ref _window[sequence & (Limits.SessionWindow - 1)];

    internal void Take(in TakenSequence taken)
    {
        Invariant.Holds(!IsForgotten(taken.Sequence));
        Invariant.Holds(At(taken.Sequence).Sequence == 0);
        At(taken.Sequence) = taken;
        Highest = ulong.Max(Highest, taken.Sequence);
    }

    /// <summary>Restores a slot from a snapshot.</summary>
    internal void Restore(in TakenSequence taken) => At(taken.Sequence) = taken;

    internal void Restore(ulong highest, ulong tail)
    {
        Highest = highest;
        Replies.Restore(tail);
    }
}

/// <summary>The recorded outcome of one sequence number.</summary>
/// <param name="Sequence">0 if the slot is free.</param>
/// <param name="Index">The index of the entry that first used it.</param>
/// <param name="Term">That entry's term; 0 if the sequence was voided.</param>
/// <param name="Checksum">CRC-32C of the command.</param>
/// <param name="ReplyPosition">The reply's position in the <see cref="ReplyRing"/>.</param>
/// <param name="ReplyChecksum">CRC-32C of the reply.</param>
internal readonly record struct TakenSequence(
    ulong Sequence,
    ulong Index,
    ulong Term,
    uint Checksum,
    int ReplyLength,
    ulong ReplyPosition,
    uint ReplyChecksum,
    ulong Fingerprint = 0)
{
    internal bool IsVoid => Term == 0;

    internal bool Matches(in SessionEntry entry) => Checksum == entry.Checksum && Fingerprint == entry.Fingerprint;

    internal TakenSequence WithoutReply() =>
        this with { ReplyPosition = ReplyRing.NotKept, ReplyLength = 0, ReplyChecksum = 0 };

    internal TableDigest Hash(ulong owner)
    {
        ulong command = StateHash.Of(owner, Sequence, Index, Term, Checksum);
        ulong reply = StateHash.Of(owner, Sequence, (ulong)ReplyLength, ReplyPosition, ReplyChecksum);
        return new TableDigest(unchecked(command + reply), command);
    }
}

/// <summary>Two sums of hashes: one that covers replies, and one that does not.</summary>
internal readonly record struct TableDigest(ulong Whole, ulong WithoutReplies)
{
    public static TableDigest operator +(TableDigest left, TableDigest right) =>
        unchecked(new(left.Whole + right.Whole, left.WithoutReplies + right.WithoutReplies));

    public static TableDigest operator -(TableDigest left, TableDigest right) =>
        unchecked(new(left.Whole - right.Whole, left.WithoutReplies - right.WithoutReplies));
}

/// <summary>Hashes that are summed into a digest, so that a removed item can be subtracted.</summary>
internal static class StateHash
{
    internal static ulong Of(ulong a, ulong b, ulong c, ulong d, ulong e) =>
        Mix(Mix(Mix(Mix(Mix(0x9E3779B97F4A7C15, a), b), c), d), e);

    private static ulong Mix(ulong hash, ulong value)
    {
        // One step of SplitMix64's finaliser.
        hash = unchecked((hash ^ value) * 0xBF58476D1CE4E5B9);
        return hash ^ (hash >> 29);
    }
}
