using System;
using System.Diagnostics;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Crypto;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Raw;
using CoreEngine.Model.Signing;

namespace CoreEngine.Load.Features;

/// <summary>Measures Raft, signed Raft and HotStuff clusters in turn, and reports their ratios.</summary>
internal sealed class HotStuffRows(FeatureRun run, CancellationToken cancellationToken)
{
    private const int Payload = 16;
    private const int InFlight = 16_384;
    private const int Replicas = 4;

    /// <summary>The least work for a view: one proposal and four votes are signed. Each replica checks the three votes
    /// of the certificate, except its own.</summary>
    private const int SignsPerView = 5;
    private const int VerifiesPerView = 9;

    private readonly Figures _figures = new();
    private uint _workload;

    internal static Task RunAsync(FeatureRun run, CancellationToken cancellationToken) =>
        new HotStuffRows(run, cancellationToken).RunAsync();

    private async Task RunAsync()
    {
        using var disk = new RawDisk(Path.Combine(run.Directory, "disk"));
        await using LoadCluster raft = Start(GroupProtocol.Raft, LoadCluster.Replicas);
        await using LoadCluster signed = Start(GroupProtocol.SignedRaft, LoadCluster.Replicas);
        await using LoadCluster hotStuff = Start(GroupProtocol.HotStuff, Replicas);
        foreach (LoadCluster cluster in new[] { raft, signed, hotStuff })
        {
            run.Print($"warming up {NameOf(cluster)}");
            await cluster.ReadyAsync(cancellationToken);
            await Warming.RunAsync(cluster, Payload, run.Seconds, () => ++_workload, cancellationToken);
            await Warming.OutgrowAsync(cluster, run.Seconds, () => ++_workload, cancellationToken);
        }

        for (int i = 0; i < run.Size; i++)
        {
            Measurement byzantine = await MeasureAsync(hotStuff, InFlight);
            double plain = (await MeasureAsync(raft, InFlight)).Rate;
            _figures.Add("HotStuff / Raft", byzantine.Rate / plain);
            _figures.Add("signed Raft / Raft", (await MeasureAsync(signed, InFlight)).Rate / plain);
            _figures.Add("bytes per command", double.Max(byzantine.BytesPerOp, byzantine.FollowerBytesPerOp));
            _ = await MeasureAsync(raft, 1);

            // An idle group makes no views. With one caller, blocks hold one command or none.
            double views = (await MeasureAsync(hotStuff, 1)).BlockRate;
            _figures.Add("views per second", views);
            _figures.Add("views / bound", views * ShortestViewUs(disk) / 1e6);
        }

        var failover = new Failover(run.Directory, (int)run.Size, run.Print);
        for (int round = 1; round <= run.Size; round++)
        {
            double milliseconds = await failover.KillAsync(hotStuff, round, cancellationToken);
            _figures.Add("failover / base timeout", milliseconds / Failover.Defaults().ElectionMin.TotalMilliseconds);
        }

        _figures.Print(run.Print);
        if (await hotStuff.CompareAsync(cancellationToken) is { } difference)
        {
            throw new IOException(difference);
        }
    }

    private static string NameOf(LoadCluster cluster) => cluster.Members[0].Settings.Shape.Protocol.ToString();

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

    private LoadCluster Start(GroupProtocol protocol, int replicas) => LoadCluster.Start(
        Path.Combine(run.Directory, protocol.ToString()), 0, new ReplicaShape { Protocol = protocol }, replicas);

    private async Task<Measurement> MeasureAsync(LoadCluster cluster, int inFlight)
    {
        var command = new ReplicaCommand
        {
            Payload = Payload,
            Outstanding = inFlight,
            Run = ++_workload,

            // A group releases its cache while the other clusters are measured, and refills it under load.
            WarmSeconds = inFlight == 1 ? 0.5 : 2,
            Seconds = run.Seconds,
        };
        Measurement measured = await ClusterRows.MeasureAsync(cluster, CallForm.Awaited, command, cancellationToken);
        run.Add(measured with { Key = measured.Key with { Layer = NameOf(cluster) } });
        return measured;
    }

    /// <summary>A quorum's concurrent fsyncs, plus the signature work spread over the cores.</summary>
    private double ShortestViewUs(RawDisk disk)
    {
        GroupKeys keys = Ed25519Keys.Generate(1)[0];
        KeyRing ring = keys.Trusted.CreateRing(default);
        ISigner signer = keys.SignerFor(ring)!;
        byte[] vote = new byte[96];
        byte[] signature = new byte[Signature.Bytes];
        double sign = MicrosecondsOf(() => ring.Sign(signer, SignatureDomain.Vote, vote, signature));
        double verify = MicrosecondsOf(() => _ = ring.Verify(0, SignatureDomain.Vote, vote, signature));
        double fsync = disk.Measure(KeyRing.QuorumOf(Replicas), 0.3, cancellationToken).MeanUs;
        _figures.Add("sign, us", sign);
        _figures.Add("verify, us", verify);
        _figures.Add("fsync, us", fsync);
        int cores = int.Min(Replicas, Environment.ProcessorCount);
        return fsync + (((SignsPerView * sign) + (VerifiesPerView * verify)) / cores);
    }
}
