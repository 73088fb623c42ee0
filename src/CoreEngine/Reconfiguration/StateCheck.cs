using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Reconfiguration;

/// <summary>Compares the replicas of a typed Raft group before one is copied, because the copy would side with its
/// source in every later comparison.</summary>
internal static class StateCheck
{
    private const int PollsMax = 400;
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(25);

    /// <summary>Compares the states while this replica's still counts, because it may be the right one.</summary>
    /// <returns>A difference that the operator has not been shown, or null.</returns>
    internal static async Task<string?> BeforeRebuildAsync(Group group, CancellationToken cancellationToken)
    {
        if (group.Fault is not null || group.Runtime.Context.Problems.ContainsKey(LogEvent.StateDiverged))
        {
            return null;
        }

        uint[] voters =
        [
            group.Runtime.Context.Shard.Replica,
            .. (await group.GetPeersAsync(cancellationToken).ConfigureAwait(false))
                .Where(it => it.IsConnected && group.Runtime.Configuration.Find(it.Replica) is { MayLead: true })
                .Select(static it => it.Replica),
        ];
        return await FindDifferenceAsync(group, voters, cancellationToken).ConfigureAwait(false) is { } found
            ? $"nothing was changed: {found}. Rebuild a replica that has stopped for this. If none has, let one with "
                + "the right state lead, and rebuild the others"
            : null;
    }

    /// <summary>Starts a comparison, and waits up to ten seconds for the reports of some replicas.</summary>
    /// <returns>Which of them differ. Null if none is known to, or if this replica has paused or stopped.</returns>
    internal static async Task<string?> FindDifferenceAsync(
        Group group, uint[] replicas, CancellationToken cancellationToken)
    {
        ulong after = group.Frontiers.Committed;
        if (replicas.Length < 2 || group.Runtime.Releases is not { ChecksSource: true } releases)
        {
            return null;
        }

        releases.CompareAfter(after);
        LedgerMember[] reported = [];
        for (int poll = 0; poll < PollsMax && reported.Length < replicas.Length; poll++)
        {
            await Task.Delay(Period, cancellationToken).ConfigureAwait(false);
            if (group.Fault is not null || group.Runtime.Context.Pause is not null)
            {
                return null;
            }

            reported = Array.FindAll(releases.ReportedAfter(after), it => replicas.Contains(it.Replica));
        }

        return Describe(group.Name, Array.FindAll(reported, static it => it.Report!.IsConclusive));
    }

    private static string? Describe(string name, LedgerMember[] reported) =>
        reported.Any(one => reported.Any(other => one.Report!.DiffersFrom(other.Report!)))
            ? $"the states of group '{name}' differ between replicas " + string.Join(" and ",
                from member in reported
                orderby member.Replica
                group member.Replica by member.Report into equal
                select $"[{string.Join(", ", equal)}]")
            : null;
}
