using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Shards;

/// <summary>Measures memory while no local caller does, logs a shortage, and reports a full budget to the peers,
/// whose writes would otherwise keep filling this replica.</summary>
internal static class MemoryWatch
{
    internal const long KeyBytes = 80;

    private const string Service = "coreengine.memory";
    private const int ReportLifetimeMs = 3000;

    /// <summary>The reply of a peer that has no writer to refuse. Any other reply is empty.</summary>
    private static readonly ReadOnlyMemory<byte> NoWriters = new byte[1];

    /// <summary>Runs until the engine is disposed.</summary>
    internal static void Start(EngineHost host, PeerCalls calls)
    {
        HeapBudget budget = host.Options.Budget!;
        var copies = new SnapshotCopies(host);
        budget.DataBytes = () =>
            GroupsOf(host).Sum(static it => (it.Machine.MemoryBytes ?? 0) + KeyBytesOf(it)) + copies.StateBytes();
        budget.CopyBytes = copies.Estimate;
        var growth = new KeyTableGrowth(host, calls);
        _ = growth.Serve(budget);
        _ = host.Shards[0].Rpc!.Handlers.Register(Service, (peer, report, _) =>
        {
            if (BinaryPrimitives.TryReadInt32LittleEndian(report.Span, out int percent))
            {
                budget.FullPeers[peer] = (percent, HeapBudget.NowMs);
                budget.HasFullPeers = true;
            }

            return budget.HasWriters ? default : new(NoWriters);
        });
        bool hasWarned = false;
        string? evictions = null;
        ulong applied = 0;
        host.Housekeeping.Add(Check);

        void Check()
        {
            growth.Poll();
            LogBuffers.ReleaseIfIdle(HeapBudget.NowMs);
            (ulong before, applied) = (applied, AppliedSum(host));
            int percent = budget.PercentOf(budget.Measure(isActive: applied != before));
            copies.Refine(budget, percent);
            hasWarned &= percent >= HeapBudget.AmplePercent || budget.Problem is not null;
            if (!hasWarned && budget.Problem is { } problem)
            {
                hasWarned = true;
                host.Options.Report(LogEvent.MemoryFilling, problem);
            }

            (string? logged, evictions) = (evictions, budget.EvictionProblem);
            if (logged is null && evictions is not null)
            {
                host.Options.Report(LogEvent.MemoryFilling, evictions);
            }

            if (percent >= HeapBudget.FullPercent)
            {
                Report(host, calls, percent);
            }

            if (budget.HasFullPeers)
            {
                ExpireReports(budget);
            }
        }
    }

    internal static IEnumerable<GroupRuntime> GroupsOf(EngineHost host) =>
        host.Shards.ToArray().SelectMany(static shard => shard.ObservedGroups);

    internal static long KeyBytesOf(GroupRuntime group) =>
        group.Sessions.Keys is { } keys ? (keys.Count * KeyBytes) + keys.Replies.BytesHeld : 0;

    /// <summary>Changes when any group applies an entry. Allocates nothing.</summary>
    private static ulong AppliedSum(EngineHost host)
    {
        ulong sum = 0;
        foreach (EngineShard shard in host.Shards)
        {
            foreach (GroupRuntime group in shard.Meter.Groups)
            {
                sum = unchecked(sum + group.View.Read().Frontiers.Applied);
            }
        }

        return sum;
    }

    private static void Report(EngineHost host, PeerCalls calls, int percent)
    {
        byte[] report = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(report, percent);
        foreach (uint peer in host.ConfiguredReplicas().Except([host.Options.Replica]))
        {
            _ = SendAsync(peer);
        }

        async Task SendAsync(uint peer)
        {
            CallResult result = await calls
                .CallAsync(peer, Service, report, TimeSpan.FromMilliseconds(ReportLifetimeMs)).ConfigureAwait(false);
            if (result is { Status: CallStatus.Replied, Reply.IsEmpty: true })
            {
                host.Options.Budget!.RecordRefusal();
            }
        }
    }

    private static void ExpireReports(HeapBudget budget)
    {
        foreach (var old in budget.FullPeers
            .Where(static report => HeapBudget.NowMs - report.Value.AtMs > ReportLifetimeMs))
        {
            _ = budget.FullPeers.TryRemove(old);
        }

        budget.HasFullPeers = !budget.FullPeers.IsEmpty;
    }
}
