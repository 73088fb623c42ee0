using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Targets;

/// <summary>What replicas tell each other, and what stands in entries and snapshots.</summary>
internal static class ProtocolTargets
{
    private const byte MemberChangeIndex = 16;

    /// <summary>The first byte of an input chooses.</summary>
    private static readonly Decoder[] Bodies =
    [
        static bytes => AppendEntriesBody.TryRead(bytes, 1, out _, out _),
        static bytes => AppendReplyBody.TryRead(bytes, out _),
        static bytes => VoteRequestBody.TryRead(bytes, out _),
        static bytes => VoteReplyBody.TryRead(bytes, out _),
        static bytes => InstallSnapshotBody.TryRead(bytes, out _, out _),
        static bytes => InstallReplyBody.TryRead(bytes, out _),
        static bytes => ReadIndexReplyBody.TryRead(bytes, 1, 1, out _),
        static bytes => RepairRequestBody.TryRead(bytes, out _),
        static bytes => RepairReplyBody.TryRead(bytes, out _, out _),
        static bytes => TimeoutNowBody.TryRead(bytes, out _),
        static bytes => TransferBody.TryRead(bytes, out _),
        static bytes => IncarnationBody.TryRead(bytes, out _),
        static bytes => DigestBody.TryRead(bytes, out _),
        static bytes => BootstrapBody.TryRead(bytes, out _),
        static bytes => QuiesceBody.TryRead(bytes, out _),
        static bytes => NodeBeatBody.TryRead(bytes, out _),
        static bytes => MemberChangeBody.Read(bytes) is not null,
        static bytes => PackedHead.TryRead(bytes, out _),
        static bytes => SessionToken.TryRead(bytes, out _),
    ];

    internal static IReadOnlyList<Target> List { get; } =
    [
        new("bodies", Body, BodySeeds()),
        new("configuration", ConfigurationPayload, [ThreeMembers(), JointGrid()]),
        new("sessions", Sessions, [TableBytes(new()), TableBytes(HotStuffTargets.SignedSessions())]),
        new("proposals", Proposals, [ProposalBatch()]),
    ];

    private static bool Body(ReadOnlySpan<byte> bytes) =>
        !bytes.IsEmpty && Bodies[bytes[0] % Bodies.Length](bytes[1..]);

    private static List<byte[]> BodySeeds()
    {
        var seeds = new List<byte[]>();
        for (byte i = 0; i < Bodies.Length; i++)
        {
            seeds.Add([i, .. new byte[96]]);
        }

        var change = new MemberChange { Set = [new() { Replica = 1, Zone = "eu/a" }], GridFailures = 1 };
        seeds.Add([MemberChangeIndex, .. MemberChangeBody.ToBytes(change)]);
        return seeds;
    }

    /// <summary>What makes sense can be written, and read again.</summary>
    private static bool ConfigurationPayload(ReadOnlySpan<byte> bytes)
    {
        if (!ConfigurationBody.TryRead(bytes, 3, out Configuration configuration))
        {
            return false;
        }

        Invariant.Holds(ConfigurationBody.TryRead(ConfigurationBody.ToBytes(configuration), 3, out _));
        return true;
    }

    /// <summary>The quick way for plain commands reads the same as the general one.</summary>
    private static bool Proposals(ReadOnlySpan<byte> batch)
    {
        var general = new ProposalReader(batch);
        var quick = new ProposalReader(batch);
        int count = 0;
        while (general.TryRead(out Proposal proposal))
        {
            if (quick.TryPeekCommand(out ReadOnlySpan<byte> command))
            {
                Invariant.Holds(proposal.Kind == EntryFlags.None);
                Invariant.Holds(command.SequenceEqual(proposal.Payload));
                quick.Skip(command.Length);
            }
            else
            {
                Invariant.Holds(quick.TryRead(out _));
            }

            Invariant.Holds(quick.Left == general.Left);
            count++;
        }

        return general.IsValid && count > 0;
    }

    private static byte[] ProposalBatch()
    {
        byte[] batch = new byte[ProposalReader.SizeOf(16) + ProposalReader.SizeOf(0) + ProposalReader.SizeOf(5)];
        ProposalReader.Write(batch.AsSpan(0, ProposalReader.SizeOf(16)), new EntryOrigin(2, 3, 4), new byte[16]);
        Span<byte> rest = batch.AsSpan(ProposalReader.SizeOf(16));
        ProposalReader.Write(rest[..ProposalReader.SizeOf(0)], default, default);
        ProposalReader.Write(rest[ProposalReader.SizeOf(0)..], default, new byte[5]);
        return batch;
    }

    private static byte[] ThreeMembers() => ConfigurationBody.ToBytes(Configuration.OfVoters([1, 2, 3]));

    private static byte[] JointGrid() => ConfigurationBody.ToBytes(new Configuration(
        3, [new() { Replica = 1, Zone = "a", OutgoingKind = MemberKind.Voter, OutgoingWeight = 1, OutgoingZone = "b" }])
    {
        Level = FeatureLevels.Zones,
        GridFailures = 0,
        OutgoingGridFailures = 0,
    });

    private static bool Sessions(ReadOnlySpan<byte> bytes)
    {
        if (!SessionTableCodec.TryRead(bytes, out SessionTable table, out _))
        {
            return false;
        }

        var written = new ArrayBufferWriter<byte>();
        SessionTableCodec.Write(table, written);
        Invariant.Holds(SessionTableCodec.TryRead(written.WrittenSpan, out _, out _));
        return true;
    }

    private static byte[] TableBytes(SessionTable table)
    {
        var written = new ArrayBufferWriter<byte>();
        SessionTableCodec.Write(table, written);
        return written.WrittenSpan.ToArray();
    }
}
