using System;
using System.Buffers;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Releases;

/// <summary>Proposes a group's entries about releases, and tracks when it needs its next turn.</summary>
/// <remarks>Entries bypass the proposal queue, so an application cannot starve them. Callers offer an entry in every
/// turn until the ledger shows its effect. It is proposed again under a new leader, and otherwise with backoff.
/// </remarks>
internal sealed class ReleaseOutbox(GroupContext group, IGroupDriver driver)
{
    /// <summary>A correlation that matches no proposal slot.</summary>
    private const ulong NoCaller = int.MaxValue;
    private const long DelayNsMax = 60_000_000_000;

    private readonly ShardContext _shard = group.Shard;

    /// <summary>Reused, because a database confirms every batch.</summary>
    private readonly ByteBuffer _confirmation = new(0);
    private readonly (ulong? Key, ulong Term, long RetryAtNs, long DelayNs)[] _sent =
        new (ulong?, ulong, long, long)[(int)ReleaseAction.Testify + 1];

    private bool _mayAppend;

    internal long Deadline { get; private set; }

    /// <summary>Why the last entry could not be proposed, or default.</summary>
    internal Refusal Obstacle { get; private set; }

    /// <summary>An entry was proposed in this turn.</summary>
    internal bool HasProposed { get; private set; }

    internal void BeginTurn(bool mayAppend) => (Deadline, HasProposed, _mayAppend) = (long.MaxValue, false, mayAppend);

    /// <summary>Returns whether a deadline has passed, and otherwise schedules a turn for it.</summary>
    internal bool HasReached(long timeNs)
    {
        Deadline = timeNs > _shard.Now ? long.Min(Deadline, timeNs) : Deadline;
        return timeNs <= _shard.Now;
    }

    /// <summary>Returns whether the entry that a key identifies should be proposed now.</summary>
    internal bool IsDue(ReleaseAction action, ulong key)
    {
        ulong term = group.Options.Protocol.KeepsProposals ? 0 : group.Core.Status.Term;
        ref (ulong? Key, ulong Term, long RetryAtNs, long DelayNs) sent = ref _sent[(int)action];
        sent = (sent.Key, sent.Term) == (key, term) ? sent : (key, term, 0, _shard.LeaderlessTimeoutNs / 2);
        return HasReached(sent.RetryAtNs);
    }

    internal void Propose(ReleaseEntry entry)
    {
        ReadOnlySpan<byte> payload = entry.ToBytes(entry.Action == ReleaseAction.Confirm ? _confirmation : null);
        int size = ProposalReader.SizeOf(ReleaseEntry.Identity.Bytes + payload.Length);
        using IMemoryOwner<byte> rented = MemoryPool<byte>.Shared.Rent(size);
        Span<byte> batch = rented.Memory.Span[..size];
        batch.Clear();
        ProposalReader.Write(batch, new EntryOrigin(0, 0, NoCaller), ReleaseEntry.Identity, payload);
        var refusal = new Refusal(RefusalCode.LogFull);
        if (!_mayAppend || driver.Submit(batch, out refusal) == 0)
        {
            Obstacle = refusal;
            _ = HasReached(_shard.Now + ShardContext.Nanoseconds(_shard.Options.Heartbeat));
            return;
        }

        ref (ulong? Key, ulong Term, long RetryAtNs, long DelayNs) sent = ref _sent[(int)entry.Action];
        (sent.RetryAtNs, sent.DelayNs) = (_shard.Now + sent.DelayNs, long.Min(2 * sent.DelayNs, DelayNsMax));
        (Obstacle, HasProposed) = (default, true);
        _ = HasReached(sent.RetryAtNs);
    }
}
