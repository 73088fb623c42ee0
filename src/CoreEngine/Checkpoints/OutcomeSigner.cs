using System;
using System.Collections.Generic;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Checkpoints;

/// <summary>Signs the outcomes that this replica has recorded, for the members that ask.</summary>
internal sealed class OutcomeSigner(
    GroupContext group, CheckpointLedger ledger, CheckpointOutbox outbox, OutcomeLog log)
{
    /// <summary>How many outcomes a member asks for at a time.</summary>
    internal const int QueriesMax = 32;

    private const int BurstMax = 2 * QueriesMax;

    /// <summary>Hashing so many bytes counts as one more answer.</summary>
    private const long BytesPerInterval = 50_000;

    /// <summary>A member gets one answer per interval, so it cannot keep the shard busy signing. A Raft member is not
    /// hostile, and gets about a quarter of the shard's time.</summary>
    private readonly long _intervalNs = ledger.IsByzantine ? 1_000_000 : 100_000;

    /// <summary>Queries for entries that are in the log but not applied yet. At most a burst for each member.</summary>
    private readonly List<Query> _early = [];

    /// <summary>The time that each signer has used up. Slot 0 is shared by the members that are not signers.</summary>
    private readonly long[] _usedNs = new long[Limits.ReplicasMax + 1];

    /// <summary>The part of <see cref="CommandHashes.Bytes"/> that members have been charged for.</summary>
    private long _chargedBytes;

    internal CommandHashes Commands { get; } = new(group);

    /// <summary>Returns a query if the signature is null, and otherwise an answer.</summary>
    internal static ReadOnlySpan<byte> Encode(ulong epoch, ulong index, bool isPrivate, byte[]? signature = null)
    {
        var body = new ByteBuffer();
        body.Varint(epoch);
        body.Varint(index);
        if (signature is not null)
        {
            body.Bytes(signature);
        }

        body.Raw(isPrivate ? [1] : []);
        return body.Written;
    }

    /// <summary>Returns no bytes if this replica does not know the outcome or is not a signer.</summary>
    internal byte[] Sign(ulong index, Digest? command)
    {
        KeyRing ring = ledger.Signers.Ring;
        ReadOnlySpan<byte> outcome = log.Find(index);
        if (outcome.IsEmpty || group.Options.Keys!.SignerFor(ring) is not { } signer
            || group.Configuration.Find(group.Shard.Replica)?.Kind == MemberKind.Witness)
        {
            return [];
        }

        byte[] signature = new byte[Signature.Bytes];
        ring.Sign(signer, SignatureDomain.Outcome, SignedOutcome.Statement(index, outcome, command), signature);
        return signature;
    }

    /// <summary>A query that comes before its entry or too often is dropped, and its sender repeats it.</summary>
    internal ReceiveResult Answer(uint from, ReadOnlySpan<byte> body)
    {
        var reader = new FieldReader(body);
        (ulong epoch, ulong index) = (reader.Number(), reader.Number());
        bool isPrivate = !reader.IsComplete && reader.Flag();
        if (!reader.IsComplete || group.Configuration.Find(from) is null)
        {
            return reader.IsComplete ? ReceiveResult.Stranger : ReceiveResult.Malformed;
        }

        var query = new Query(from, epoch, index, isPrivate);
        return index > group.Frontiers.Applied ? Hold(query) : Answer(query);
    }

    /// <summary>Answers the queries whose entries have been applied since they came.</summary>
    internal void Step()
    {
        Commands.Step();
        int kept = 0;
        for (int i = 0; i < _early.Count; i++)
        {
            if (_early[i].Index > group.Frontiers.Applied)
            {
                _early[kept++] = _early[i];
            }
            else
            {
                _ = Answer(_early[i]);
            }
        }

        _early.RemoveRange(kept, _early.Count - kept);
    }

    /// <summary>A leader asks as soon as it has applied a command, which is before its followers have.</summary>
    private ReceiveResult Hold(Query query)
    {
        int held = 0;
        foreach (Query other in _early)
        {
            held += other == query ? BurstMax : other.From == query.From ? 1 : 0;
        }

        if (query.Index > group.Suffix.LastIndex || held >= BurstMax)
        {
            return ReceiveResult.Stale;
        }

        _early.Add(query);
        return ReceiveResult.Accepted;
    }

    private ReceiveResult Answer(Query query)
    {
        (uint from, ulong epoch, ulong index, bool isPrivate) = query;
        ref long usedNs = ref _usedNs[ledger.Signers.Ring.IndexOf(from) + 1];
        if (epoch != ledger.Signers.Ring.Epoch || usedNs >= group.Shard.Now + (BurstMax * _intervalNs))
        {
            return ReceiveResult.Stale;
        }

        Digest? command = null;
        if (!isPrivate || log.Find(index).IsEmpty || Commands.TryGet(index, out command))
        {
            byte[] signature = isPrivate && command is null ? [] : Sign(index, command);
            _ = outbox.TrySend(from, MessageType.OutcomeAnswer, Encode(epoch, index, isPrivate, signature));
        }

        long hashNs = long.Min(Commands.Bytes - _chargedBytes, HistoryLeaf.BytesMax) * _intervalNs / BytesPerInterval;
        (usedNs, _chargedBytes) = (long.Max(usedNs, group.Shard.Now) + _intervalNs + hashNs, Commands.Bytes);
        return ReceiveResult.Accepted;
    }

    private readonly record struct Query(uint From, ulong Epoch, ulong Index, bool IsPrivate);
}
