using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Targets;

/// <summary>Proof files, which contain the format of snapshot offers, and the ledger's entries and snapshots.</summary>
internal static class CheckpointTargets
{
    private const ulong CertifiedIndex = 4;

    private static readonly TrustedKeys Keys = SimulatedSignatures.Keys(1, 1).Trusted;
    private static readonly KeyRing Ring = Keys.CreateRing(default);

    internal static IEnumerable<Target> List =>
    [
        new("commit-proof", VerifyProof, [ProofSeed().ToBytes(), OutcomeSeed().ToBytes()]),
        new("checkpoint-ledger", Restore, [Certified(out _).Capture().ToArray()]),
        new("checkpoint-entry", Execute, [Vote(Open(true)), Endorse(true), CheckpointEntries.Announce(Ring[0])]),
    ];

    private static bool VerifyProof(ReadOnlySpan<byte> bytes)
    {
        if (InclusionProof.Read(bytes) is not { } proof)
        {
            return false;
        }

        Invariant.Holds(bytes.SequenceEqual(proof.ToBytes()));
        _ = HistoryLeaf.TryFindCommand(proof.Leaf, proof.Index, out _, out _, out _);
        bool isValid = new CommitProof(proof).TryVerifyInclusion(Keys, out VerifiedCommit? commit, out _);
        Invariant.Holds(commit is null || commit.Command.Span.SequenceEqual("command"u8));
        Invariant.Holds(commit?.Outcome is null || commit.Outcome.Reply.Span.SequenceEqual("ok"u8));
        return isValid;
    }

    private static bool Restore(ReadOnlySpan<byte> bytes)
    {
        var ledger = new CheckpointLedger(Ring, isByzantine: true);
        bool isValid = ledger.TryRestore(bytes, CertifiedIndex);
        bool isMarker = bytes.SequenceEqual(CheckpointLedger.NewHistory);
        Invariant.Holds(!isValid || isMarker || bytes.SequenceEqual(ledger.Capture().Span));
        return isValid;
    }

    private static bool Execute(ReadOnlySpan<byte> bytes)
    {
        bool isAccepted = false;
        foreach (CheckpointLedger ledger in (CheckpointLedger[])[Open(true), Open(false)])
        {
            Order(ledger, bytes);
            Invariant.Holds(ledger.TryRestore(ledger.Capture().Span, CertifiedIndex));
            isAccepted |= ledger.Rejected == 0;
        }

        return isAccepted;
    }

    /// <summary>Returns a ledger after a command, a handover and a checkpoint request.</summary>
    private static CheckpointLedger Open(bool isByzantine)
    {
        var ledger = new CheckpointLedger(Ring, isByzantine);
        Append(ledger, EntryFlags.None, "command"u8);
        Order(ledger, Endorse(isByzantine));
        Order(ledger, CheckpointEntries.Encode(CheckpointAction.Request, 1, 0));
        return ledger;
    }

    private static CheckpointLedger Certified(out byte[] leaf)
    {
        CheckpointLedger ledger = Open(isByzantine: true);
        leaf = ledger.History!.Tail.Bytes.ToArray();
        Order(ledger, Vote(ledger));
        return ledger;
    }

    private static InclusionProof ProofSeed()
    {
        CheckpointCertificate certificate = Certified(out byte[] leaf).Round!.Certificate!;
        return new InclusionProof(1, leaf, [], certificate, []);
    }

    private static InclusionProof OutcomeSeed()
    {
        InclusionProof proof = ProofSeed();
        byte[] outcome = [(byte)CommandStatus.Applied, 0, 0, 2, .. "ok"u8];
        byte[] signature = new byte[Signature.Bytes];
        Ring.WithScope(proof.Certificate.Chain.Scope).Sign(
            SimulatedSignatures.Signer(1), SignatureDomain.Outcome, SignedOutcome.Statement(1, outcome), signature);
        return proof with { Outcome = new SignedOutcome(outcome, new SignatureSet(1, signature)) };
    }

    private static byte[] Vote(CheckpointLedger ledger) =>
        CheckpointEntries.Vote(1, SimulatedSignatures.Signer(1), ledger.Signers.Ring, ledger.Round!.Own, 7);

    private static byte[] Endorse(bool isByzantine) =>
        CheckpointEntries.Endorse(1, SimulatedSignatures.Signer(1), Ring, Ring, isByzantine);

    private static void Order(CheckpointLedger ledger, ReadOnlySpan<byte> payload)
    {
        byte[] identity = new byte[EntryIdentity.BytesMax];
        EntryIdentity.OfControl(SessionControl.Checkpoint, 0, 0).Write(identity);
        Append(ledger, EntryFlags.SessionControl | EntryFlags.Origin, [.. identity, .. payload]);
    }

    private static void Append(CheckpointLedger ledger, EntryFlags flags, ReadOnlySpan<byte> payload)
    {
        byte[] record = new byte[EntryCodec.RecordSize(flags, payload.Length)];
        EntryCodec.Write(record, 1, ledger.History!.Tail.Next, 1, 1, flags, new EntryOrigin(1, 0, 0), payload);
        _ = ledger.Append(record, out _);
    }
}
