using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Checkpoints;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Tests.HotStuff;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

public sealed class CertifiedSnapshotTests
{
    private readonly ConcurrentQueue<string> _log = new();
    private readonly BlobMachine[] _machines = [.. Enumerable.Range(0, 5).Select(_ => new BlobMachine())];
    private uint _starting;
    private uint _liar;

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task Bft_T10_Other_state_with_the_same_digest_and_valid_checksums_is_rejected() =>
        CatchUpAsync(MessageType.SnapshotChunk, body => Zeros(body, null), "does not match");

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task Bft_T15_A_source_cannot_send_more_than_the_certified_size() =>
        CatchUpAsync(MessageType.SnapshotChunk, body => Zeros(body, SnapshotFormat.ChunkBytesMax), "certified size");

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task Bft_R02_A_corrupt_chunk_moves_the_transfer_to_the_next_peer() =>
        CatchUpAsync(MessageType.SnapshotChunk, body => body[..^8], "corrupt");

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task Bft_T14_A_source_that_stops_halfway_leaves_nothing_published() => CatchUpAsync(
        MessageType.SnapshotChunk, body => ChunkAddress.Read(body)!.Value.Offset < 300_000 ? body : null, "timed out");

    [Fact]
    [Trait("Category", "Long")]
    public Task Bft_T15_A_source_that_sends_one_chunk_a_second_is_abandoned()
    {
        long nextMs = 0;
        return CatchUpAsync(MessageType.SnapshotChunk, Drip, "because the transfer");

        byte[]? Drip(byte[] body)
        {
            bool isDue = Ambient.TickCount >= nextMs;
            nextMs = isDue ? Ambient.TickCount + 1000 : nextMs;
            return isDue ? body : null;
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public Task Bft_T7_A_root_that_no_quorum_signed_is_rejected() => CatchUpAsync(
        MessageType.SnapshotOffer,
        body => CheckpointCertificate.Read(body) is { Checkpoint: var signed } real
            ? (real with { Checkpoint = signed with { Snapshot = signed.Snapshot with { Root = default } } }).ToBytes()
            : body,
        "certificate is invalid");

    [SimulatedFact]
    public async Task Bft_D06_A_replica_with_another_digest_stops_and_the_others_continue()
    {
        _machines[4] = new BlobMachine { DigestError = 1 };
        await using SignedCluster cluster = Create();
        await cluster.StartAsync(1, 2, 3, 4);
        await cluster.CommitAsync(cluster[1], 1);

        await cluster.UntilAsync(() => cluster[4].Fault is not null);

        Assert.Contains("diverged", cluster[4].Fault!.Reason, StringComparison.Ordinal);
        await cluster.CommitAsync(cluster[1], 2);
    }

    [SimulatedFact]
    public async Task A_replica_with_another_snapshot_stops_or_downloads_the_signed_one_if_digests_are_off()
    {
        _machines[4].Layout = 1;
        await using SignedCluster cluster = Create();
        await cluster.StartAsync(1, 2, 3, 4);
        await cluster.CommitAsync(cluster[4], 1);
        await cluster.RetryAsync(() => cluster[4].SnapshotAsync(), _ => cluster[4].Fault is not null);
        Assert.Contains("WriteAsync is not deterministic", cluster[4].Fault!.Reason, StringComparison.Ordinal);

        await cluster.StopAsync(4);
        _machines[4] = new BlobMachine { Layout = 1 };
        cluster.ChangeGroup = (_, options) => options with { DigestEvery = 0 };
        await cluster.StartAsync(4);

        await cluster.UntilAsync(() => cluster[4].Frontiers.Trimmed > 0);
        await cluster.CommitAsync(cluster[4], 2);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Snapshots_that_all_differ_are_refused_with_the_remedy_and_lose_nothing()
    {
        (_machines[1].Layout, _machines[2].Layout, _machines[3].Layout) = (1, 2, 3);
        await using SignedCluster cluster = Create();
        Func<EngineOptions, EngineOptions> usual = cluster.Options;
        cluster.Options = options => usual(options) with { SegmentBytes = 16 << 20 };
        await cluster.StartAsync(1, 2, 3, 4);
        await cluster.CommitAsync(cluster[1], 1);

        SnapshotResult result = await cluster.RetryAsync(
            () => cluster[1].SnapshotAsync(), result => result.Refusal.Code != RefusalCode.NoCheckpointQuorum);

        Assert.Equal(RefusalCode.SnapshotsDiffer, result.Refusal.Code);
        Assert.Contains("sort dictionaries", result.Refusal.Statement, StringComparison.Ordinal);
        Assert.StartsWith("no snapshot", Assert.Single(cluster[1].Problems), StringComparison.Ordinal);
        for (uint replica = 1; replica <= 4; replica++)
        {
            await cluster.CommitAsync(cluster[replica], 10 + replica);
            Assert.Equal(0UL, cluster[replica].Frontiers.Trimmed);
        }

        Array.ForEach(_machines, machine => machine.Layout = 0);
        await cluster.UntilAsync(() => cluster[1].Frontiers.Trimmed + cluster[2].Frontiers.Trimmed > 0);
        await cluster.UntilAsync(() => cluster[1].Problems.Count == 0);
    }

    /// <summary>Replaces a chunk of the state machine with well-formed zeros.</summary>
    private static byte[] Zeros(byte[] body, int? length)
    {
        Span<byte> bytes = body.AsSpan(ChunkAddress.Bytes);
        if (!SnapshotChunk.TryReadHeader(bytes, out SnapshotChunk chunk) || chunk.Section != SnapshotSection.Machine)
        {
            return body;
        }

        int raw = length ?? chunk.Raw;
        byte[] forged = [.. body[..ChunkAddress.Bytes], .. new byte[SnapshotFormat.SlabBytes]];
        SnapshotChunk.Seal(
            forged.AsSpan(ChunkAddress.Bytes), chunk.Section, SnapshotCodec.None, chunk.Ordinal, raw, raw);
        return forged;
    }

    /// <summary>Replica 4 needs a snapshot, and the first peer that it downloads from lies.</summary>
    private async Task CatchUpAsync(MessageType type, Func<byte[], byte[]?> lie, string reason)
    {
        await using SignedCluster cluster = Create((from, received, body) =>
        {
            _liar = _liar == 0 && received == type ? from : _liar;
            return from == _liar && received == type ? lie(body) : body;
        });
        await cluster.StartAsync(1, 2, 3);
        Receipt last = default;
        for (ulong head = 1; head <= 6; head++)
        {
            last = await cluster.CommitAsync(cluster[1], head, 200_000);
        }

        await cluster.RetryAsync(
            () => cluster[1].SnapshotAsync(),
            _ => new uint[] { 1, 2, 3 }.All(id => cluster[id].Frontiers.Trimmed >= last.Coordinate.Index));
        await cluster.StartAsync(4);
        await cluster.UntilAsync(() => cluster[4].Frontiers.Applied >= last.Coordinate.Index);
        await cluster.StopAsync(4);

        Assert.Equal(_machines[1].State, _machines[4].State);
        Assert.Contains(_log, line => line.Contains(reason, StringComparison.Ordinal));
        Assert.NotEmpty(Directory.GetFiles(cluster.Directory(4), "snap-*-*"));

        // The downloaded file restores, and the replica's next snapshot matches the others.
        _machines[4] = new BlobMachine();
        await cluster.StartAsync(4);
        await cluster.CommitAsync(cluster[4], 7);
        await cluster.RetryAsync(() => cluster[4].SnapshotAsync(), result => result.IsTaken);
    }

    private SignedCluster Create(Func<uint, MessageType, byte[], byte[]?>? rewrite = null) => new()
    {
        Snapshots = new() { KeptLogBytes = 0 },
        Machine = () => _machines[_starting],
        Options = options => (_starting = options.Replica) == 4 && rewrite is not null
            ? options with
            {
                Log = _log.Enqueue,
                Taps = new(core => core, transport => new RewritingTransport(transport, rewrite)),
            }
            : options,
    };
}
