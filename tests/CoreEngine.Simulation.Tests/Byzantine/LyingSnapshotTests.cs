using System;
using System.Linq;
using CoreEngine.Checkpoints;
using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>Replica 4 needs a snapshot, and at first only the faulty replica 1 offers one.</summary>
public sealed class LyingSnapshotTests : IDisposable
{
    private readonly ByzantineWorld _world = Bft.Start(new ByzantineOptions
    {
        Faulty = [1],
        Snapshots = WorldOptions.NoSnapshots with { LogBytes = 64 * 1024, KeptLogBytes = 0 },
    });

    public LyingSnapshotTests()
    {
        CommitUntilTrimmed();
        Victim.Crash();
        CommitUntilTrimmed();
    }

    private ByzantineReplica Victim => _world[4];

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData((int)SnapshotSection.Configuration)]
    [InlineData((int)SnapshotSection.Sessions)]
    [InlineData((int)SnapshotSection.Machine)]
    public void Bft_T7_AlteredStateWithValidChecksumsIsRejected(int section) =>
        AssertChunkRejected((SnapshotSection)section, raw => [(byte)(raw[0] ^ 1), .. raw[1..]]);

    [Fact]
    public void Bft_T7_ACertificateSignedOnlyByTheSenderIsRejected() => AssertOfferRejected(certificate =>
        certificate with { Votes = new SignatureSet(1, certificate.Votes.Signatures[..Signature.Bytes]) });

    /// <summary>The journal restores its digest from the snapshot, so changing a command leaves it equal.</summary>
    [Fact]
    public void Bft_T10_OtherStateWithTheSameApplicationDigestIsRejected() =>
        AssertChunkRejected(SnapshotSection.Machine, raw => [.. raw[..^sizeof(ulong)], .. Forger.Words(Bft.Invented)]);

    [Fact]
    public void Bft_T14_AnUnrestorableSnapshotDoesNotReplaceTheGoodOne() =>
        AssertChunkRejected(SnapshotSection.Machine, raw => raw[..1]);

    [Fact]
    public void Bft_T15_DataBeyondTheCertifiedSizeIsRejected() =>
        AssertChunkRejected(SnapshotSection.Configuration, _ => new byte[SnapshotFormat.ChunkBytesMax]);

    [Fact]
    public void Bft_T15_TheCertifiedSizeCannotBeRaised() => AssertOfferRejected(certificate =>
    {
        SnapshotSummary huge = certificate.Checkpoint.Snapshot with { Bytes = 1UL << 50 };
        return certificate with { Checkpoint = certificate.Checkpoint with { Snapshot = huge } };
    });

    [Fact]
    public void Bft_T15_APeerCannotStallOrAbortATransfer()
    {
        Frame? offer = null;
        _world[1].Outgoing = frame => frame.Type switch
        {
            MessageType.SnapshotOffer => offer = frame,
            MessageType.SnapshotChunk => null,
            _ => frame,
        };

        // Each step of an honest transfer is followed at once by a competing offer and an invalid chunk.
        _world.Network.Delays[(1, 4)] = 1;
        Victim.Incoming = frame =>
        {
            if (frame.Header.From != 1 && frame.Type is MessageType.SnapshotOffer or MessageType.SnapshotChunk)
            {
                _world[1].Endpoint.Send(offer!);
                _world[1].Endpoint.Send(frame with { Body = frame.Body[..^1] });
            }
        };
        Victim.Start();
        _world.CommitEverywhere();
        Assert.NotEqual(0, Victim.Lies(MessageType.SnapshotOffer));
        Assert.NotEqual(0, Victim.Lies(MessageType.SnapshotChunk));
    }

    [Fact]
    public void Bft_R02_ACorruptChunkIsRejectedAndAnotherPeerIsAsked() => AssertRejected(
        MessageType.SnapshotChunk,
        body =>
        {
            body[ChunkAddress.Bytes + SnapshotChunk.HeaderBytes] ^= 1;
            return body;
        },
        counters => counters.SnapshotChunksCorrupt);

    private void CommitUntilTrimmed()
    {
        Array.ForEach(new int[20], _ => _world.Commit(2));
        ulong index = _world.Commit(2, padding: 100_000).Coordinate.Index;
        _world.RunUntil(() => _world.Replicas.All(each => !each.IsRunning || each.Group.Frontiers.Trimmed >= index));
        _world.RunFor(100 * Bft.Millisecond);
    }

    private void AssertOfferRejected(Func<CheckpointCertificate, CheckpointCertificate> alter) => AssertRejected(
        MessageType.SnapshotOffer,
        body => alter(CheckpointCertificate.Read(body)!).ToBytes(),
        counters => counters.MessagesMalformed);

    private void AssertChunkRejected(SnapshotSection section, Func<byte[], byte[]> alter) => AssertRejected(
        MessageType.SnapshotChunk,
        body =>
        {
            Assert.True(
                SnapshotChunk.TryRead(body.AsSpan(ChunkAddress.Bytes), out SnapshotChunk chunk, out var stored));
            byte[] raw = chunk.Section == section ? alter(stored.ToArray()) : stored.ToArray();
            byte[] bytes = [.. new byte[SnapshotChunk.HeaderBytes], .. raw, .. new byte[sizeof(ulong)]];
            int size =
                SnapshotChunk.Seal(bytes, chunk.Section, chunk.Codec, chunk.Ordinal, raw.Length, raw.Length).Size;
            return [.. body[..ChunkAddress.Bytes], .. bytes[..size]];
        },
        counters => counters.SnapshotChunksCorrupt);

    /// <summary>The victim rejects the transfer, can still restart from its own snapshot, and then catches up.
    /// </summary>
    private void AssertRejected(MessageType type, Func<byte[], byte[]> alter, Func<LoopCounters, long> rejections)
    {
        // The answer to a probe has a correlation, and carries no chunk.
        _world[1].Outgoing = frame =>
            frame.Type == type && frame.Header.Correlation == 0 ? frame with { Body = alter([.. frame.Body]) } : frame;
        _world[2].Outgoing = _world[3].Outgoing = frame => frame.Type == MessageType.SnapshotOffer ? null : frame;
        int commands = Victim.Machine.Entries.Count;
        Victim.Start();
        ulong own = Victim.Loop.Shard.Snapshots.Newest(1)!.Manifest.Index;
        _world.RunUntil(() => rejections(Victim.Loop.Shard.Counters) > 0);
        Assert.NotEqual(0, Victim.Lies(type));

        _world.RunFor(100 * Bft.Millisecond);
        Victim.Crash();
        Victim.Start();
        _world.RunFor(100 * Bft.Millisecond);
        Assert.Equal(own, Victim.Loop.Shard.Snapshots.Newest(1)!.Manifest.Index);
        Assert.Equal(commands, Victim.Machine.Entries.Count);

        _world[2].Outgoing = _world[3].Outgoing = null;
        _world.CommitEverywhere();
        Assert.True(Victim.Loop.Shard.Snapshots.Newest(1)!.Manifest.Index > own);
    }
}
