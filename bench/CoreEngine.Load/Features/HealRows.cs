using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Security.Cryptography;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;
using CoreEngine.Shards;

namespace CoreEngine.Load.Features;

/// <summary>Wipes each replica of an idle cluster with Replicas and Address in turn. All run in this process.</summary>
internal sealed class HealRows(FeatureRun run) : IAsyncDisposable
{
    private const int Replicas = 3;
    private const double MiB = 1024 * 1024;
    private const double AllowanceSeconds = 5;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <summary>The ID is the port's last digit.</summary>
    private readonly ClusterLayout _layout =
        new(Replicas, $"127.0.0.1:{(FreePorts.Below(Replicas + 9) + 9) / 10}{{id}}");

    private readonly ClusterId _cluster = ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));
    private readonly Dictionary<uint, Engine> _engines = [];
    private readonly Dictionary<uint, Group> _groups = [];

    public async ValueTask DisposeAsync()
    {
        foreach (Engine engine in _engines.Values)
        {
            await engine.DisposeAsync();
        }
    }

    internal static async Task RunAsync(FeatureRun run)
    {
        await using var rows = new HealRows(run);
        for (uint id = 1; id <= Replicas; id++)
        {
            await rows.StartAsync(id, run.Size);
        }

        await rows.TrimLogsAsync();
        for (uint id = 1; id <= Replicas; id++)
        {
            await rows.MeasureAsync(id);
        }
    }

    private async Task StartAsync(uint id, long stateBytes)
    {
        EngineOptions options = _layout.Expand(new EngineOptions
        {
            Cluster = _cluster,
            Replica = id,
            Directory = run.PathOf($"replica-{id}"),
            Listen = (IPEndPoint)_layout.PeerOf(id).EndPoint,
            Peers = [.. _layout.PeersWith(id).Where(peer => peer.Replica != id)],
        });
        _engines[id] = await new PilotedStart(options) { LossRemedy = null }.OpenAsync(run.Stop);
        _groups[id] = await _engines[id].OpenGroupAsync(
            ReplicaSettings.Group, new LedgerMachine(stateBytes), GroupOptions.Raft(), run.Stop);
    }

    /// <summary>Writes more than the log keeps, so that an empty replica needs a snapshot.</summary>
    private async Task TrimLogsAsync()
    {
        _ = await UntilAsync("a leader", () => _groups[1].Status.Leader != 0);
        byte[] command = RandomNumberGenerator.GetBytes(64 * 1024);
        for (long left = 2 * GroupOptions.Raft().Snapshots.KeptLogBytes; left > 0; left -= command.Length)
        {
            Receipt receipt = await _groups[1].ProposeAsync(command, run.Stop);
            _ = receipt.Outcome == Outcome.Committed ? true : throw new IOException($"filling the log: {receipt}");
        }

        foreach (Group group in _groups.Values)
        {
            SnapshotResult result = await group.SnapshotAsync(run.Stop);
            _ = result.IsTaken ? true : throw new IOException($"no snapshot: {result.Refusal}");
        }
    }

    private async Task MeasureAsync(uint id)
    {
        string role = _groups[id].Status.Leader == id ? "leader" : "follower";
        await _engines[id].DisposeAsync();
        Directory.Delete(_engines[id].Host.Options.Directory, recursive: true);

        long start = Stopwatch.GetTimestamp();
        await StartAsync(id, stateBytes: 0);
        Group group = _groups[id];
        long begun = await UntilAsync("a snapshot", () => group.Runtime.Snapshots.Transfer.IsBusy);
        long received = await UntilAsync("the transfer", () => !group.Runtime.Snapshots.Transfer.IsBusy);
        long votes = await UntilAsync("the promotion", () => group.Runtime.Configuration is { IsJoint: false } now
            && now.Find(id) is { IsVoter: true } row && row.Incarnation == _engines[id].Host.Incarnation
            && group.Frontiers.Applied >= now.Epoch);

        (double total, double transfer) = (Seconds(start, votes), Seconds(begun, received));
        double target = (2 * transfer) + AllowanceSeconds;
        run.Print($"wiped {role}, {run.Size / MiB:N0} MiB: votes after {total:N2} s; the transfer began after "
            + $"{Seconds(start, begun):N2} s and took {transfer:N2} s; target {target:N2} s: "
            + Verdict.Of(total <= target));
        _ = await UntilAsync("the change", () => _engines.Values.All(static it => it.Host.Changes.Pending is null));

        static double Seconds(long from, long to) => Stopwatch.GetElapsedTime(from, to).TotalSeconds;
    }

    /// <returns>The timestamp at which the condition held.</returns>
    private async Task<long> UntilAsync(string what, Func<bool> holds)
    {
        for (long start = Stopwatch.GetTimestamp(); !holds(); await Task.Delay(1, run.Stop))
        {
            if (Stopwatch.GetElapsedTime(start) > Timeout)
            {
                throw new IOException($"waited {Timeout} for {what}");
            }
        }

        return Stopwatch.GetTimestamp();
    }
}
