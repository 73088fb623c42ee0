using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Standings;

namespace CoreEngine.Histories;

/// <summary>Lists all that needs attention on a replica. Every report of health or status only filters and prints this
/// list. Thread-safe.</summary>
internal sealed class FindingList(
    IEngineHost host,
    HistoryList histories,
    SpareCopies spares,
    Func<(IReadOnlyList<ReplicaStatus> Peers, int? FaultTolerance, TimeSpan? DiskLatency)> measure)
{
    /// <summary>A report that is polled starts a probe when the last one is this old. Each wakes idle groups.</summary>
    private const long RefreshMs = 2000;
    private const long AgeMsMax = 5000;

    private readonly Lock _gate = new();
    private (ReplicaHealth Health, long AtMs)? _last;
    private Task<ReplicaHealth>? _refresh;

    /// <summary>The findings of a host or the server. It must not wait for anything.</summary>
    internal Func<IEnumerable<Finding>> Added { get; set; } = static () => [];

    /// <summary>Asks the given peers about their releases. The result says, for a declaration, why it need not serve
    /// during a rolling upgrade, or null if it must.</summary>
    internal Func<uint[], Task<Func<string, string?>>>? AskExcuses { get; set; }

    /// <summary>A Byzantine read takes up to six round trips and writes. A probe must still end within five seconds.
    /// </summary>
    internal static TimeSpan ReadTimeoutOf(IEnumerable<ReplicaStatus> peers, TimeSpan? diskLatency)
    {
        TimeSpan step = (peers.Max(static peer => peer.RoundTrip) ?? default) + (diskLatency ?? default);
        return TimeSpan.FromSeconds(double.Min(2 + (6 * step.TotalSeconds), 4.5));
    }

    /// <summary>Lists what is known without a probe, which takes no I/O.</summary>
    internal ReplicaHealth List() => Assemble(host.Standing.Current, ListFaults());

    /// <summary>Probes every history, if the replica's standing lets it serve.</summary>
    /// <param name="cancellationToken">Ends the probes early. One that has not passed by then is a finding.</param>
    internal async Task<ReplicaHealth> ProbeAsync(CancellationToken cancellationToken)
    {
        Standing standing = host.Standing.Current;
        Finding[] found = standing.MayServe
            ? await ProbeHistoriesAsync(cancellationToken).ConfigureAwait(false)
            : ListFaults();

        // A replica may leave during the probes. One that has joined meanwhile is not ready without them.
        ReplicaHealth health = Assemble(standing.MayServe ? host.Standing.Current : standing, found);
        lock (_gate)
        {
            _last = cancellationToken.IsCancellationRequested ? _last : (health, HeapBudget.NowMs);
        }

        return health;
    }

    /// <summary>For reports that are polled: the last probe's result, or the next one's if that is too old.</summary>
    internal Task<ReplicaHealth> RecentAsync()
    {
        lock (_gate)
        {
            long? ageMs = HeapBudget.NowMs - _last?.AtMs;
            if (ageMs is null or >= RefreshMs && _refresh is not { IsCompleted: false })
            {
                _refresh = ProbeAsync(CancellationToken.None);
            }

            return ageMs < AgeMsMax ? Task.FromResult(_last!.Value.Health) : _refresh!;
        }
    }

    private Finding[] ListFaults() =>
        Array.ConvertAll(histories.ToArray(), static it => Describe(it, Finding.Local(it.Fault?.Reason), []));

    private async Task<Finding[]> ProbeHistoriesAsync(CancellationToken cancellationToken)
    {
        (IReadOnlyList<ReplicaStatus> peers, _, TimeSpan? diskLatency) = measure();
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Ambient.CancelAfter(timeout, ReadTimeoutOf(peers, diskLatency));

        // Ask first: a history that a peer reports as formed then has the whole timeout to serve here too.
        uint[] up = [.. peers.Where(static peer => peer.IsReachable).Select(static peer => peer.Replica)];
        Task<Func<string, string?>>? asking = up is [] ? null : AskExcuses?.Invoke(up);
        IHistory[] all = await histories.ListAsync(timeout.Token).ConfigureAwait(false);
        Finding[] findings = await Task.WhenAll(all.Select(it => it.ProbeAsync(timeout.Token))).ConfigureAwait(false);
        bool servesAny = all.Where((it, i) => it.Declaration is not null && findings[i].Serves).Any();
        for (int i = 0; i < findings.Length; i++)
        {
            findings[i] = Describe(all[i], findings[i], all[i].ServiceProblems);
            if (servesAny && asking is not null && findings[i] is { Serves: false, NeedsPeers: true }
                && all[i].Declaration is { } name && (await asking.ConfigureAwait(false))(name) is { } excuse)
            {
                findings[i] = new(true, $"{findings[i].Cause} ({excuse})") { History = findings[i].History };
            }
        }

        // A replica that has just started may have connected during the probes.
        up = [.. measure().Peers.Where(static peer => peer.IsReachable).Select(static peer => peer.Replica)];
        string? wait = await spares.FindLackAsync(up, timeout.Token).ConfigureAwait(false);
        return [.. findings, new(wait is null, wait)];
    }

    /// <summary>Adds the history's name and its problems to the cause, which stays null if there is none.</summary>
    private static Finding Describe(IHistory history, Finding finding, IEnumerable<string> problems)
    {
        string text = string.Join(
            "; ", problems.Prepend(finding.Cause).Concat(history.Problems).OfType<string>().Distinct());
        return text.Length == 0 ? finding with { Cause = null }
            : finding with { Cause = $"{history.Name}: {text}", History = history.Name };
    }

    private ReplicaHealth Assemble(Standing standing, Finding[] ofHistories)
    {
        (IReadOnlyList<ReplicaStatus> peers, int? tolerance, _) = measure();
        var zones = new ZoneHealth(host, peers, [.. ofHistories.SelectMany(static it => it.RemoteHolders)]);
        ReplicaStatus[] down = [.. peers.Where(static peer => !peer.IsReachable)];

        // The replica's own causes and its lost peers come first, because they explain those of its histories.
        Finding[] findings =
        [
            new(standing.MayServe, standing.Reason),
            OfShards(static shard => shard.Loop.Fault?.Reason),
            OfShards(static shard => shard.Loop.Shard.DiskProblem),
            Finding.Local(host.Options.Budget!.Problem),
            new(true, host.Options.Budget.EvictionProblem),
            new(true, host.CertificateProblem),
            new(true, zones.Problem),
            .. down.Select(it => new Finding(true, host.Loop.Peers.IsTooOld(it.Replica)
                ? $"replica {it.Replica} {IO.Transport.Hello.TooOld}"
                : $"replica {it.Replica} is unreachable since {it.Since:u}")),
            new(true, down.Length > 0 && tolerance >= 0 ? $"fault tolerance: {tolerance}" : null),
            .. Added(),
            .. ofHistories,
        ];
        return new(findings, standing, peers, tolerance, zones);
    }

    /// <summary>The shards share a process and a volume, so the first one's cause stands for all.</summary>
    private Finding OfShards(Func<IEngineShard, string?> cause) =>
        Finding.Local(host.Shards.ToArray().Select(cause).OfType<string>().FirstOrDefault());
}
