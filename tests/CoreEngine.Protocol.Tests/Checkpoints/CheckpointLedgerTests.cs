using System;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Checkpoints;

/// <summary>Four members, of which replica 4 lies. The ledger passes through a snapshot after every entry.</summary>
public sealed class CheckpointLedgerTests
{
    private static readonly KeyRing Genesis = RingOf(1, 2, 3, 4);

    private readonly CheckpointLedger _ledger = new(Genesis, isByzantine: true);
    private ulong _index;

    [Fact]
    public void Certificate_NeedsAQuorumOfDistinctMatchingVotes()
    {
        Checkpoint own = Request();
        Order(4, Vote(4, own with { History = default }));
        Order(4, Vote(4, own));
        Order(4, Vote(3, own));
        Order(5, Vote(5, own));
        Order(1, Vote(1, own));
        Order(1, Vote(1, own));
        Order(2, Vote(2, own));
        Assert.Null(_ledger.Round!.Certificate);
        Assert.False(_ledger.Round.IsSplit);

        Order(3, Vote(3, own));
        CheckpointCertificate certificate = _ledger.Round!.Certificate!;
        Assert.NotNull(certificate.Verify(Genesis, out _));
        var tooFew = new SignatureSet(0b11, certificate.Votes.Signatures[..(2 * Signature.Bytes)]);
        Assert.Null((certificate with { Votes = tooFew }).Verify(Genesis, out _));
    }

    [Fact]
    public void ForgedVotes_AreCheckedOncePerRound()
    {
        Checkpoint own = Request();
        for (int i = 0; i < 10; i++)
        {
            Order(4, CheckpointEntries.Vote(4, SimulatedSignatures.Signer(9), Genesis, own, null));
        }

        Order(1, Vote(1, own));
        Order(2, Vote(2, own));
        Assert.Null(_ledger.Round!.Certificate);
        Assert.Equal(1, _ledger.Rejected);
    }

    [Fact]
    public void Bft_T19_FutureVotesAndRepeatedRequests_DoNotDisplaceTheRound()
    {
        Checkpoint own = Request();
        for (ulong ahead = 1; ahead <= 32; ahead++)
        {
            Order(4, Vote(4, own with { Index = ahead << 32 }));
            Order(4, CheckpointEntries.Encode(CheckpointAction.Request, 4, _ledger.RoundIndex));
        }

        Array.ForEach<uint>([1, 2, 3], replica => Order(replica, Vote(replica, own)));
        Assert.Equal(7UL, _ledger.Round!.AgreedDigest);
    }

    [Fact]
    public void Snapshot_StartsAtTheEndOfTheBlockInWhichAQuorumIsReady()
    {
        foreach (uint replica in new uint[] { 4, 4, 4, 5, 1, 2 })
        {
            Append(EntryFlags.NoOp, 0, []);
            Order(replica, CheckpointEntries.Encode(CheckpointAction.SnapshotRequest, replica, 0));
            Assert.Null(_ledger.SnapshotRound);
        }

        Append(EntryFlags.None, 0, [1]);
        Append(EntryFlags.NoOp, 0, []);
        Assert.Equal(_index, _ledger.SnapshotIndex);
    }

    [Fact]
    public void OneMember_CanNeitherForceNorBlockAHandover()
    {
        KeyRing next = RingOf(1, 2, 3, 5);
        Order(4, Endorse(4, 4, RingOf(4)));
        Order(4, CheckpointEntries.Encode(CheckpointAction.ReplaceSigners, 4, 0, SignerChain.Encode(RingOf(4))));
        Order(4, CheckpointEntries.Encode(CheckpointAction.Reset, 4, 0));
        Order(4, Endorse(4, 9, next));
        Order(1, Endorse(1, 1, next));
        Assert.Equal(Genesis.Digest, _ledger.Signers.Ring.Digest);
        Assert.Equal(1UL, _ledger.History!.OldestIndex);

        Order(2, Endorse(2, 2, next));
        Assert.Equal(next.Digest, _ledger.Signers.Chain.Verify(Genesis, true, out _)![^1].Digest);
    }

    [Fact]
    public void Bft_R04_AForkByRetiredKeys_FailsAgainstNewerKeys()
    {
        KeyRing fork = RingOf(3, 4);
        byte[] signature = new byte[Signature.Bytes];
        byte[] payload = SignerChain.Endorsement(fork.Digest, true);
        Genesis.Sign(SimulatedSignatures.Signer(4), SignatureDomain.Handover, payload, signature);
        SignerChain byOneKey = new SignerChain(Genesis).Extend(fork, new SignatureSet(0b1000, signature));
        Assert.Null(byOneKey.Verify(Genesis, true, out _));

        Order(3, Endorse(3, 3, fork));
        Order(4, Endorse(4, 4, fork));
        Assert.Equal(fork.Digest, _ledger.Signers.Ring.Digest);
        Assert.Null(_ledger.Signers.Chain.Verify(RingOf(1, 2, 5, 6), true, out _));
    }

    private static KeyRing RingOf(params uint[] replicas) =>
        SimulatedSignatures.Keys(1, replicas).Trusted.CreateRing(new SigningScope(new ClusterId(1, 2), 1, 0));

    private static byte[] Vote(uint replica, Checkpoint checkpoint) =>
        CheckpointEntries.Vote(replica, SimulatedSignatures.Signer(replica), Genesis, checkpoint, 7);

    private static byte[] Endorse(uint replica, uint key, KeyRing next) =>
        CheckpointEntries.Endorse(replica, SimulatedSignatures.Signer(key), Genesis, next, true);

    private Checkpoint Request()
    {
        Order(1, CheckpointEntries.Encode(CheckpointAction.Request, 1, _ledger.RoundIndex));
        return _ledger.Round!.Own;
    }

    private void Order(uint origin, byte[] payload)
    {
        byte[] identity = new byte[EntryIdentity.BytesMax];
        EntryIdentity.OfControl(SessionControl.Checkpoint, 0, 0).Write(identity);
        Append(EntryFlags.SessionControl | EntryFlags.Origin, origin, [.. identity, .. payload]);
    }

    private void Append(EntryFlags flags, uint origin, byte[] payload)
    {
        byte[] record = new byte[EntryCodec.RecordSize(flags, payload.Length)];
        EntryCodec.Write(record, 1, ++_index, 1, _index, flags, new EntryOrigin(origin, 0, 0), payload);
        Assert.Equal(record.Length, _ledger.Append(record, out _));
        byte[] section = _ledger.Capture().ToArray();
        Assert.True(_ledger.TryRestore(section, _index));
        Assert.Equal(section, _ledger.Capture().ToArray());
    }
}
