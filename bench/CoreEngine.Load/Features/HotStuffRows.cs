using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Crypto;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Raw;
using CoreEngine.Model.Signing;

namespace CoreEngine.Load.Features;

/// <summary>Measures Raft, signed Raft and HotStuff clusters in turn, and reports their ratios.</summary>
internal static class HotStuffRows
{
    private const int Payload = 16;
    private const int InFlight = 16_384;
    private const int Replicas = 4;
    private const int LargePayload = 100_000;
    private const int Probes = 100;

    /// <summary>The least work for a view: one proposal and four votes are signed. Each replica checks the three votes
    /// of the certificate, except its own.</summary>
    private const int SignsPerView = 5;
    private const int VerifiesPerView = 9;

    internal static async Task RunAsync(FeatureRun run)
    {
        using var disk = new RawDisk(run.PathOf("disk"));
        await using LoadCluster raft = await StartAsync(GroupProtocol.Raft, LoadCluster.Replicas);
        await using LoadCluster signed = await StartAsync(GroupProtocol.SignedRaft, LoadCluster.Replicas);
        await using LoadCluster hotStuff = await StartAsync(GroupProtocol.HotStuff, Replicas);
        foreach (LoadCluster cluster in new[] { raft, signed, hotStuff })
        {
            run.Print($"warming up {cluster.Shape.Protocol}");
            await cluster.WarmAsync(Payload, run.Seconds);
            await cluster.OutgrowAsync(run.Seconds);
        }

        List<ViewCosts> costs = [];
        var runner = new Runner<Measurement>((int)run.Size) { IsOrderFixed = true };
        runner.Add("HotStuff", () => MeasureAsync(run, hotStuff, InFlight));
        runner.Add("Raft", () => MeasureAsync(run, raft, InFlight));
        runner.Add("signed Raft", () => MeasureAsync(run, signed, InFlight));
        runner.Add("Raft, one caller", () => MeasureAsync(run, raft, 1));

        // An idle group makes no views. With one caller, blocks hold one command or none.
        runner.Add("views", async () =>
        {
            Measurement row = await MeasureAsync(run, hotStuff, 1);
            costs.Add(MeasureViewCosts(disk, run.Stop));
            return row;
        });
        await runner.RunAsync(run.Stop);
        double blocksPerProbe = await MeasureProbesAsync(hotStuff);
        double raftBytes = await MeasureBytesAsync(run, raft);
        double hotStuffBytes = await MeasureBytesAsync(run, hotStuff);
        List<double> failovers = await Failover.MeasureAsync(run, hotStuff, (int)run.Size);
        Series views = runner.Of("views", static row => row.BlockRate);
        run.Print($"HotStuff / Raft: {runner.Ratio("HotStuff", "Raft", static row => row.Rate)}");
        run.Print($"p50, HotStuff / Raft: {runner.Ratio("views", "Raft, one caller", static row => row.P50Us)}");
        run.Print($"log bytes per byte of a 100 kB command: HotStuff {hotStuffBytes:F2}, Raft {raftBytes:F2}");
        run.Print($"blocks per readiness probe: {blocksPerProbe:F2}");
        run.Print($"signed Raft / Raft: {runner.Ratio("signed Raft", "Raft", static row => row.Rate)}");
        run.Print($"bytes per command: {runner.Of("HotStuff", static row => row.WorstBytesPerOp)}");
        run.Print($"views per second: {views}");
        run.Print($"sign, us: {new Series(costs.Select(static cost => cost.SignUs))}");
        run.Print($"verify, us: {new Series(costs.Select(static cost => cost.VerifyUs))}");
        run.Print($"fsync, us: {new Series(costs.Select(static cost => cost.FsyncUs))}");
        run.Print($"views / bound: {views.Over(new Series(costs.Select(static cost => 1e6 / cost.ShortestViewUs)))}");
        run.Print($"failover / base timeout: {new Series(failovers.Select(ms => ms / hotStuff.Shape.ElectionMs))}");
        await hotStuff.VerifyAsync();

        Task<LoadCluster> StartAsync(GroupProtocol protocol, int replicas) =>
            run.StartAsync($"{protocol}", new ReplicaShape { Protocol = protocol }, replicas: replicas);
    }

    private static double MicrosecondsOf(Action operation)
    {
        const int Calls = 1000;
        long started = Stopwatch.GetTimestamp();
        for (int i = 0; i < Calls; i++)
        {
            operation();
        }

        return Stopwatch.GetElapsedTime(started).TotalMicroseconds / Calls;
    }

    private static async Task<Measurement> MeasureAsync(FeatureRun run, LoadCluster cluster, int inFlight)
    {
        // A group releases its cache while the other clusters are measured, and refills it under load.
        double warmSeconds = inFlight == 1 ? 0.5 : 2;
        var key = new RowKey($"{cluster.Shape.Protocol}", Payload, inFlight);
        return run.Rows.Add(await cluster.MeasureAsync(key, warmSeconds, run.Seconds));
    }

    private static async Task<double> MeasureProbesAsync(LoadCluster cluster)
    {
        (ReplicaProcess leader, ProcessStatus before) = await cluster.LeaderAsync();
        for (int i = 0; i < Probes; i++)
        {
            _ = await cluster.Members[i % Replicas].AskAsync(ReplicaVerb.Ready);
        }

        return (double)((await leader.AskAsync(ReplicaVerb.Status)).Status!.Blocks - before.Blocks) / Probes;
    }

    /// <summary>The growth of the leader's log, in whole pages, for each byte that one caller commits.</summary>
    private static async Task<double> MeasureBytesAsync(FeatureRun run, LoadCluster cluster)
    {
        (ReplicaProcess leader, ProcessStatus before) = await cluster.LeaderAsync();
        ulong commandsBefore = await CountCommandsAsync(leader);
        _ = run.Rows.Add(
            await cluster.MeasureAsync(new RowKey($"{cluster.Shape.Protocol}", LargePayload, 1), 0.5, run.Seconds));
        ulong commands = await CountCommandsAsync(leader) - commandsBefore;
        ulong bytes = (await leader.AskAsync(ReplicaVerb.Status)).Status!.LogBytes - before.LogBytes;
        return (double)bytes / (commands * LargePayload);
    }

    private static async Task<ulong> CountCommandsAsync(ReplicaProcess replica)
    {
        ulong[] committed = (await replica.AskAsync(ReplicaVerb.Boundaries)).Indexes!;
        return (ulong)(await replica.AskAsync(new ReplicaCommand(ReplicaVerb.Ledger) { Indexes = committed }))
            .Ledger!.Count;
    }

    private static ViewCosts MeasureViewCosts(RawDisk disk, CancellationToken cancellationToken)
    {
        GroupKeys keys = Ed25519Keys.Generate(1)[0];
        KeyRing ring = keys.Trusted.CreateRing(default);
        ISigner signer = keys.SignerFor(ring)!;
        byte[] vote = new byte[96];
        byte[] signature = new byte[Signature.Bytes];
        return new ViewCosts(
            MicrosecondsOf(() => ring.Sign(signer, SignatureDomain.Vote, vote, signature)),
            MicrosecondsOf(() => _ = ring.Verify(0, SignatureDomain.Vote, vote, signature)),
            disk.Measure(KeyRing.QuorumOf(Replicas), 0.3, cancellationToken).MeanUs);
    }

    private sealed record ViewCosts(double SignUs, double VerifyUs, double FsyncUs)
    {
        /// <summary>A quorum's concurrent fsyncs, plus the signature work spread over the cores.</summary>
        internal double ShortestViewUs => FsyncUs + (SignatureUs / int.Min(Replicas, Environment.ProcessorCount));

        private double SignatureUs => (SignsPerView * SignUs) + (VerifiesPerView * VerifyUs);
    }
}
