using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Protocol.Releases;
using CoreEngine.Releases;

namespace CoreEngine.Members.Changes;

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

        // Voters that have paused or stopped never report. The leader waits for them before it sends its state.
        LedgerMember[]? reported = await CompareAsync(group, voters, cancellationToken).ConfigureAwait(false);
        return Describe(group.Name, reported ?? []) is { } found
            ? $"nothing was changed: {found}. Rebuild a replica that has stopped for this. If none has, let one with "
                + "the right state lead, and rebuild the others"
            : null;
    }

    /// <returns>Why no newcomer may copy the state of one of these replicas, or null.</returns>
    internal static async Task<string?> BeforeAdditionAsync(
        Group group, uint[] sources, CancellationToken cancellationToken)
    {
        if (await CompareAsync(group, sources, cancellationToken).ConfigureAwait(false) is not { } reported)
        {
            return null;
        }

        uint[] silent = [.. sources.Except(reported.Select(static it => it.Replica)).Order()];
        return Describe(group.Name, reported) is { } found
            ? $"{found}, and a newcomer would copy one. First rebuild or retire those that are wrong"
            : silent is [] ? null
            : group.Runtime.Context.Shard.DiskProblem is { } full ? $"the states cannot be compared, because {full}"
            : $"replica {string.Join(", ", silent)} did not report its state of group '{group.Name}' in time, and a "
                + "newcomer may copy it. See its status and its DigestEvery, then repeat the change, or stop it first";
    }

    /// <summary>Starts a comparison, and waits for the reports of some replicas: for ten seconds, plus twice the time
    /// that this replica takes to hash its state.</summary>
    /// <returns>Those that have reported. Null if there is nothing to compare, or this replica cannot.</returns>
    private static async Task<LedgerMember[]?> CompareAsync(
        Group group, uint[] replicas, CancellationToken cancellationToken)
    {
        ulong after = group.Frontiers.Committed;
        if (replicas.Length < 2 || group.Members.IsRemoved
            || GroupReleases.Of(group.Runtime) is not { ChecksSource: true } releases)
        {
            return null;
        }

        releases.CompareAfter(after);
        LedgerMember[] reported = [];
        bool hasHashed = false;
        for (int left = PollsMax; left > 0 && reported.Length < replicas.Length;)
        {
            await Ambient.Delay(Period, cancellationToken).ConfigureAwait(false);
            if (group.Fault is not null || group.Runtime.Context.Pause is not null)
            {
                return null;
            }

            reported = Array.FindAll(releases.ReportedAfter(after), it => replicas.Contains(it.Replica));
            hasHashed |= releases.ReportedAfter(after).Any(it => it.Replica == group.Runtime.Context.Shard.Replica);
            left += releases.IsHashing && !hasHashed ? 1 : -1;
        }

        return reported;
    }

    private static string? Describe(string name, LedgerMember[] reported) =>
        reported.Any(one => one.Report!.IsConclusive && reported.Any(other => one.Report.DiffersFrom(other.Report!)))
            ? $"the states of group '{name}' differ between replicas " + string.Join(" and ",
                from member in reported
                orderby member.Replica
                group member.Replica by (member.Report!.Digest, member.Report.Hash) into equal
                select $"[{string.Join(", ", equal)}]")
            : null;
}
