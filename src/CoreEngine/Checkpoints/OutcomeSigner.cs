using System;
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
    /// <summary>A member gets one answer per interval, so a faulty one cannot keep the shard busy signing.</summary>
    private const long IntervalNs = 1_000_000;
    private const long HashNsPerByte = 20;
    private const int BurstMax = 64;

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

    /// <summary>A query that comes too early or too often is dropped, and its sender repeats it.</summary>
    internal ReceiveResult Answer(uint from, ReadOnlySpan<byte> query)
    {
        var reader = new FieldReader(query);
        (ulong epoch, ulong index) = (reader.Number(), reader.Number());
        bool isPrivate = !reader.IsComplete && reader.Flag();
        if (!reader.IsComplete || group.Configuration.Find(from) is null)
        {
            return reader.IsComplete ? ReceiveResult.Stranger : ReceiveResult.Malformed;
        }

        ref long usedNs = ref _usedNs[ledger.Signers.Ring.IndexOf(from) + 1];
        if (epoch != ledger.Signers.Ring.Epoch || index > group.Frontiers.Applied
            || usedNs >= group.Shard.Now + (BurstMax * IntervalNs))
        {
            return ReceiveResult.Stale;
        }

        Digest? command = null;
        if (!isPrivate || log.Find(index).IsEmpty || Commands.TryGet(index, out command))
        {
            byte[] signature = isPrivate && command is null ? [] : Sign(index, command);
            _ = outbox.TrySend(from, MessageType.OutcomeAnswer, Encode(epoch, index, isPrivate, signature));
        }

        long hashNs = long.Min(Commands.Bytes - _chargedBytes, HistoryLeaf.BytesMax) * HashNsPerByte;
        (usedNs, _chargedBytes) = (long.Max(usedNs, group.Shard.Now) + IntervalNs + hashNs, Commands.Bytes);
        return ReceiveResult.Accepted;
    }
}
