using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.HotStuff;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;
using CoreEngine.Recovery;
using CoreEngine.Shards;
using CoreEngine.Simulation.Byzantine;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The formats of the HotStuff driver: batches, log records, protocol state and evidence.</summary>
internal static class HotStuffTargets
{
    private static readonly TrustedKeys Keys = SimulatedSignatures.Keys(1, 1, 2).Trusted;
    private static readonly KeyRing Ring = Keys.CreateRing(new(default, 1, 1));
    private static readonly Committee Signer = new(Ring, 1, SimulatedSignatures.Signer(1));
    private static readonly EntryIdentity[] Identities =
    [
        EntryIdentity.OfControl(SessionControl.Open, 1, 60_000),
        EntryIdentity.OfSession(1, 1),
        EntryIdentity.OfKey(1, 1, 60, 0),
    ];

    internal static IEnumerable<Target> List =>
    [
        new("hotstuff-batch", Execute, [BatchSeed(), .. Identities.Select(static id => Forger.BatchBody(id, [7]))]),
        new("hotstuff-state", ReadState, [Encode(LedgerState.Initial(Ring))]),
        new("hotstuff-log", Replay, LogSeeds(), LogTargets.SealRecords),
        new("evidence", Verify, [EvidenceSeed()]),
    ];

    /// <summary>A table with a pinned session and a key.</summary>
    internal static SessionTable SignedSessions()
    {
        var table = new SessionTable();
        for (uint i = 0; i < Identities.Length; i++)
        {
            Apply(table, i + 1, Identities[i], [7]);
        }

        return table;
    }

    /// <summary>Every batch that may get a vote must execute, and leave state that can be restored.</summary>
    private static bool Execute(ReadOnlySpan<byte> body)
    {
        if (!CommandBatch.IsValid(body, static _ => true) || !CommandBatch.TryOpen(body, out CommandBatch batch))
        {
            return false;
        }

        var state = LedgerState.Initial(Ring);
        if (state.Approve(1, batch.Approval) is { } next)
        {
            state.BeginEpoch(next, 2, 1);
        }

        Invariant.Holds(ReadState(Encode(state)));
        SessionTable table = SignedSessions();
        for (ulong index = 4; batch.TryRead(out EntryFlags kind, out ReadOnlySpan<byte> payload); index++)
        {
            byte[] record = EntryRecord(kind, payload);
            Invariant.Holds(EntryCodec.TryRead(RecordHeader.Read(record), record, out Entry entry));
            if (kind != EntryFlags.None)
            {
                Apply(table, index, entry.Identity, entry.Payload);
            }
        }

        var saved = new System.Buffers.ArrayBufferWriter<byte>();
        SessionTableCodec.Write(table, saved);
        Invariant.Holds(SessionTableCodec.TryRead(saved.WrittenSpan, out SessionTable restored, out _));
        Invariant.Holds(restored.Digest == table.Digest);
        return true;
    }

    private static void Apply(SessionTable table, ulong index, EntryIdentity identity, ReadOnlySpan<byte> command)
    {
        SessionEntry entry = new SessionEntry(index, 1, index << 26, identity, 7).SignedBy(1, command);
        if (table.Take(entry).Verdict == SessionVerdict.Fresh)
        {
            table.RecordReply(entry, "reply"u8);
        }
    }

    private static bool ReadState(ReadOnlySpan<byte> bytes)
    {
        bool hasRoster = LedgerState.TryReadRoster(bytes, out _, out _);
        if (LedgerState.Read(Ring, bytes) is not { } state)
        {
            return false;
        }

        Invariant.Holds(hasRoster);
        Invariant.Holds(state.Roster.ToConfiguration(1).Members.Length == state.Ring.Count);
        Invariant.Holds(LedgerState.Read(Ring, Encode(state)) is not null);
        return true;
    }

    /// <summary>Reads log records as recovery and block sync do.</summary>
    private static bool Replay(ReadOnlySpan<byte> records)
    {
        RecoveredGroup group = new GroupRecovery(ShardBuilder.Recoveries).Find(1);
        var commands = new ByteBuffer();
        bool isRebuilt = false;
        while (RecordHeader.TryRead(records, out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            _ = GroupDescriptor.Read(header, record);
            new HotStuffRecords().OnRecord(group, header, record);
            if (BlockMarker.TryRead(record, out BlockMarker marker))
            {
                isRebuilt |= marker.TryRebuild(commands.Written, new ByteBuffer());
            }

            _ = BlockMarker.TryAddCommand(commands, header, record);
            records = records[record.Length..];
        }

        var ledger = RecoveredLedger.Of(group);
        ledger.Evidence.Open(Ring.Scheme);
        _ = ledger.Votes.IsRetired(Ring[0].Key);
        _ = ledger.Votes.BlocksOf(1).ToArray();
        return isRebuilt;
    }

    private static bool Verify(ReadOnlySpan<byte> bytes)
    {
        Evidence? evidence = Evidence.Verify(bytes, Keys);
        Invariant.Holds(evidence is null or { Replica: 1 });
        return evidence is not null;
    }

    private static byte[] BatchSeed()
    {
        var body = new ByteBuffer();
        CommandBatch.WriteHeader(body, 1, 1, LedgerState.Initial(Ring).ApprovalOf(new(Ring, ["127.0.0.1:1", ""])));
        CommandBatch.WriteCommand(body, EntryFlags.None, "command"u8);
        return body.Written.ToArray();
    }

    private static byte[][] LogSeeds()
    {
        var block = new ByteList();
        Block.WriteHeader(block, 1, 1, 1, default, 1);
        BatchHeader.Write(block, Signer, 1, Forger.BatchBody(default, [7]));
        int head = Block.HeaderBytes + BatchHeader.Bytes;
        var marker = new ByteBuffer();
        BatchRange[] batches = [new(1, 1, head, block.Length - head)];
        BlockMarker.Write(marker, new(new(block.Span), new byte[Certificate.HeaderBytes], [], batches), [1]);
        return
        [
            [.. EntryRecord(EntryFlags.None, [7]), .. EntryRecord(EntryFlags.NoOp, marker.Written)],
            Record(RecordType.Safety, [VerifyingKey.Bytes, .. new byte[40]]),
            Record(RecordType.Block, [1, .. block.Span]),
            Record(RecordType.Evidence, EvidenceSeed()),
            new GroupDescriptor("name", 1, [1, 2], ProtocolKind.HotStuff).ToRecord(1),
        ];
    }

    private static byte[] EvidenceSeed()
    {
        var messages = new ByteList();
        messages.Append([0, (byte)SignatureDomain.Batch, (byte)SignatureDomain.Batch]);
        Signer.Sign(SignatureDomain.Batch, Statement.ForBatch(1, Digest.Of([1]))).WriteTo(messages);
        Signer.Sign(SignatureDomain.Batch, Statement.ForBatch(1, Digest.Of([2]))).WriteTo(messages);
        return new Evidence(Ring, 1, EvidenceKind.DoubleBatch, messages.Span).ToBytes();
    }

    private static byte[] Encode(LedgerState state)
    {
        var bytes = new ByteBuffer();
        state.Write(bytes);
        return bytes.Written.ToArray();
    }

    private static byte[] EntryRecord(EntryFlags flags, ReadOnlySpan<byte> payload)
    {
        byte[] record = new byte[EntryCodec.RecordSize(flags, payload.Length)];
        EntryCodec.Write(record, 1, 1, 1, 1, flags, default, payload);
        return record;
    }

    private static byte[] Record(RecordType type, byte[] body)
    {
        byte[] record = new byte[RecordHeader.SizeOf(body.Length)];
        body.CopyTo(record, RecordHeader.Bytes);
        RecordHeader.Seal(record, body.Length, type, 0, 1, 0, 1);
        return record;
    }
}
