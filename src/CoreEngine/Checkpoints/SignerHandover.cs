using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Checkpoints;

/// <summary>Makes the checkpoint signers follow the group's committed membership.</summary>
internal sealed class SignerHandover(
    GroupContext group, CheckpointLedger ledger, CheckpointOutbox outbox, IByzantineDriver? byzantine)
{
    private const int WaitersMax = 64;

    private readonly GroupKeys _keys = group.Options.Keys!;
    private readonly Queue<(Action Start, Action<Refusal> Refuse, long DeadlineNs)> _waiters = new();
    private (Configuration? Members, long Revision) _basis;
    private List<MemberKey> _voterKeys = [];
    private KeyRing? _voters;
    private bool _lacksKey;
    private int _remaining;

    /// <summary>HotStuff only: until then this replica votes for a new chain.</summary>
    private long _restartUntilNs;

    /// <summary>HotStuff only: when a pending handover is logged as overdue, or 0 if none is pending.</summary>
    private long _overdueAtNs;

    internal KeyRing Current => ledger.Signers.Ring;

    /// <summary>Delays a membership change until the previous one is endorsed, since it may remove the endorsers.
    /// </summary>
    internal void Defer(Action start, Action<Refusal> refuse)
    {
        if (_waiters.Count == WaitersMax)
        {
            refuse(new Refusal(RefusalCode.QueueFull, WaitersMax));
            return;
        }

        _waiters.Enqueue((start, refuse, group.Shard.Now + (group.Shard.ProposalTimeoutNs / 2)));
    }

    /// <summary>HotStuff only: votes to make the members the signers without the previous signers' endorsement.
    /// </summary>
    internal void Restart(Action settled, Action<Refusal> unsettled)
    {
        _restartUntilNs = Target().Digest == Current.Digest ? 0 : group.Shard.Now + group.Shard.ProposalTimeoutNs;
        Defer(settled, unsettled);
    }

    internal void ReleaseWaiters()
    {
        if (ledger.HasRestartedChain)
        {
            group.Shard.Log.RequireFeature(LogFormat.RestartedSigners);
        }

        while (_waiters.TryPeek(out var waiter))
        {
            bool isSettled = Target().Digest == Current.Digest && !_lacksKey;
            if (!isSettled && !outbox.HasReached(waiter.DeadlineNs))
            {
                return;
            }

            // Raft can start a new chain, and its repair must not depend on keys. HotStuff needs the chain.
            _ = _waiters.Dequeue();
            if (isSettled || byzantine is null)
            {
                waiter.Start();
            }
            else
            {
                waiter.Refuse(new Refusal(RefusalCode.NoCheckpointQuorum, group.Frontiers.Applied));
            }

            group.Control.Signal();
            group.Shard.TurnAgain = true;
        }
    }

    internal void Stop(Refusal refusal)
    {
        while (_waiters.TryDequeue(out var waiter))
        {
            waiter.Refuse(refusal);
        }
    }

    internal void Propose()
    {
        uint self = _keys.Replica;
        if (byzantine is null && ledger.Signers.KeyOf(self) != _keys.Member && outbox.IsDue(OutboxSlot.Announce, 0))
        {
            outbox.Propose(OutboxSlot.Announce, CheckpointEntries.Announce(_keys.Member));
        }

        KeyRing target = Target();
        if (target.Digest == Current.Digest)
        {
            (_restartUntilNs, _overdueAtNs) = (0, 0);
            return;
        }

        ulong key = target.Digest.First ^ Current.Epoch;
        if (byzantine is not null)
        {
            WatchPendingHandover(key);
        }

        if (byzantine is null && _remaining < SignerChain.EndorsementsNeeded(Current, isByzantine: false))
        {
            if (outbox.IsDue(OutboxSlot.Handover, key))
            {
                outbox.Log(
                    LogEvent.CheckpointSignersLost,
                    "too few checkpoint signers remain to endorse the new members; "
                    + "verify later proofs with the keys of the current voters");
                outbox.Propose(OutboxSlot.Handover, CheckpointEntries.Encode(
                    CheckpointAction.ReplaceSigners, self, Current.Epoch, SignerChain.Encode(target)));
            }
        }
        else if (_keys.SignerFor(Current) is { } signer
            && ledger.Signers.MayEndorse(Current.IndexOf(self), target.Digest)
            && outbox.IsDue(OutboxSlot.Handover, key))
        {
            outbox.Propose(
                OutboxSlot.Handover, CheckpointEntries.Endorse(self, signer, Current, target, ledger.IsByzantine));
        }
    }

    private void WatchPendingHandover(ulong key)
    {
        _overdueAtNs = _overdueAtNs == 0 ? group.Shard.Now + group.Shard.ProposalTimeoutNs : _overdueAtNs;
        if (outbox.HasReached(_overdueAtNs))
        {
            _overdueAtNs = long.MaxValue;
            outbox.Log(
                LogEvent.CheckpointSignersLost,
                "too few previous members have endorsed the current ones, so there are no proofs or snapshots. Run "
                + "the members with their previous keys too or, if those are lost, call Group.RestartSignersAsync "
                + "('coreengine admin restart-signers') on every member");
        }

        if (group.Shard.Now < _restartUntilNs && group.Shard.Log.TryUseFeatures(LogFormat.RestartedSigners)
            && outbox.IsDue(OutboxSlot.Reset, key))
        {
            outbox.Propose(
                OutboxSlot.Reset,
                CheckpointEntries.Encode(CheckpointAction.ReplaceSigners, _keys.Replica, Current.Epoch));
        }
    }

    private KeyRing Target()
    {
        if (byzantine is not null)
        {
            return byzantine.Ring;
        }

        Configuration members = group.Suffix.Configurations.At(group.Frontiers.Committed);
        if (_basis != (members, ledger.Revision))
        {
            _basis = (members, ledger.Revision);
            CollectVoters(members);
        }

        return _voters ?? Current;
    }

    private void CollectVoters(Configuration members)
    {
        List<MemberKey> keys = [];
        _lacksKey = false;
        _remaining = 0;
        foreach (ConfigurationMember member in members.Members)
        {
            bool holdsData = member.MayLead || member.Kind == MemberKind.Learner;
            _remaining += holdsData && Current.IndexOf(member.Replica) >= 0 ? 1 : 0;
            MemberKey? key = ledger.Signers.KeyOf(member.Replica);
            _lacksKey |= member.Kind == MemberKind.Voter && key is null;
            if (member.Kind == MemberKind.Voter && key is not null)
            {
                keys.Add(key);
            }
        }

        if (!keys.SequenceEqual(_voterKeys)
            && !KeyRing.TryCreate(Current.Scheme, default, keys, out _voters, out string? error))
        {
            outbox.Log(LogEvent.CheckpointSignersLost, $"the checkpoint signers cannot follow the membership: {error}");
        }

        _voterKeys = keys;
    }
}
