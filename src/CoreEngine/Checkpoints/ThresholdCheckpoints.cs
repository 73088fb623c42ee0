using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;

namespace CoreEngine.Checkpoints;

/// <summary>Adds a threshold signature to each certified checkpoint.</summary>
/// <remarks>The leader coordinates. So does a replica that needs the signature, in case the leader is faulty.</remarks>
internal sealed class ThresholdCheckpoints(GroupContext group, CheckpointOutbox outbox) : IThresholdHost
{
    private const int ApprovedMax = 4;

    private readonly List<CheckpointRound> _approved = [];
    private readonly HashSet<uint> _reported = [];
    private IThresholdShare? _share;
    private IThresholdSigner? _signer;
    private long _approvedNs;
    private long _coordinateAtNs;

    /// <summary>The newest checkpoint with a threshold signature, and the key followed by that signature.</summary>
    internal (CheckpointRound Round, byte[] Bytes)? Newest { get; private set; }

    /// <summary>This replica holds a share for the current signers.</summary>
    internal bool IsEnabled => _signer is not null;

    /// <summary>How long a signature is waited for.</summary>
    internal long TimeoutNs => long.Min(3 * group.Shard.LeaderlessTimeoutNs, group.Shard.ProposalTimeoutNs / 2);

    public void Send(uint replica, ReadOnlySpan<byte> message) =>
        outbox.TrySend(replica, MessageType.ThresholdSigning, message);

    public void Signed(ulong height, ReadOnlySpan<byte> signature)
    {
        if (height > (Newest?.Round.Own.Index ?? 0) && _approved.Find(round => round.Own.Index == height) is { } signed)
        {
            byte[] bytes = new byte[InclusionProof.ThresholdBytes];
            _share!.GroupKey.Write(bytes);
            signature.CopyTo(bytes.AsSpan(VerifyingKey.Bytes));
            Newest = (signed, bytes);
            group.Control.Signal();
            group.Shard.TurnAgain = true;
        }
    }

    public void Misbehaved(uint replica)
    {
        if (_reported.Add(replica))
        {
            outbox.Log(
                LogEvent.PeerMisbehaved,
                $"replica {replica} sent an invalid threshold signature share; check its key files");
        }
    }

    internal ReceiveResult Receive(uint from, ReadOnlySpan<byte> message) => _signer is null ? ReceiveResult.Stale
        : _signer.Receive(from, message) ? ReceiveResult.Accepted
        : ReceiveResult.Malformed;

    /// <summary>Follows the current signers and their newest certified checkpoint.</summary>
    internal void Follow(KeyRing ring, CheckpointRound? certified)
    {
        IThresholdShare? share = group.Options.Keys!.ShareFor(ring);
        if (share != _share || certified is null)
        {
            _signer = share == _share ? _signer : share?.Start(this);
            _share = share;
            _approved.Clear();
            Newest = null;
        }

        if (_signer is null || certified is null || _approved.Contains(certified))
        {
            return;
        }

        _approved.Add(certified);
        _approved.RemoveRange(0, int.Max(0, _approved.Count - ApprovedMax));
        _approvedNs = group.Shard.Now;
        _ = _signer.Approve(certified.Own.Index, certified.Certificate!.ThresholdMessage());
    }

    /// <param name="isNeeded">A proof at this replica is waiting for the signature.</param>
    internal void Coordinate(bool isNeeded)
    {
        long now = group.Shard.Now;
        if (_approved is not [.., CheckpointRound newest] || newest == Newest?.Round)
        {
            return;
        }

        bool isResponsible = group.Core.Status.Role == Role.Leader && now - _approvedNs < TimeoutNs;
        if ((isNeeded || isResponsible) && outbox.HasReached(_coordinateAtNs))
        {
            _coordinateAtNs = now + outbox.HeartbeatNs + long.Min(now - _approvedNs, TimeoutNs / 8);
            _ = outbox.HasReached(_coordinateAtNs);
            _signer!.Coordinate(newest.Own.Index);
        }
    }
}
