using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Lifecycle;

namespace CoreEngine.Members.Changes;

/// <summary>Finds why a forced recovery would split a group or leave one out, however often it is repeated.</summary>
internal static class RecoveryConflicts
{
    /// <param name="views">Those of all running replicas.</param>
    internal static string? Find(IEngineHost host, RecoveryView[] views) =>
        FindCluster(host) ?? FindLeader(views) ?? FindRival(views);

    /// <summary>Only its owner knows of a group that no running replica has.</summary>
    internal static async Task<string?> FindLossAsync(
        IEngineHost host, IEnumerable<ChangeReply> surveys, CancellationToken token)
    {
        HashSet<uint> surviving =
            [.. surveys.SelectMany(static it => it.Recoveries?.Select(static view => view.Group) ?? it.Groups)];
        string?[] losses = await Task.WhenAll(host.Owners.All.Select(it => it.FindLossAsync(surviving, token)))
            .ConfigureAwait(false);
        return losses.OfType<string>().ToArray() is [_, ..] found ? string.Join("; ", found) : null;
    }

    /// <summary>Members answer no survey of a directory that is outside, so they would pass for lost.</summary>
    private static string? FindCluster(IEngineHost host) => host.Loop.Peers.Seen
        .Where(id => host.Standing.IsExcluded && host.Loop.PeerMonitor!.StatusOf(id).IsReachable)
        .Select(id => $"replica {host.Options.Replica} is not a member, and replica {id} runs. Recover a member, or "
            + "stop all others")
        .FirstOrDefault();

    private static string? FindLeader(RecoveryView[] views) => views
        .Where(static it => it.Leader != 0)
        .Select(static it => $"replica {it.Leader} leads group '{it.Name}' and commits. Replace or remove the replicas "
            + "that are lost instead. If another group has no leader, stop all replicas but one, and recover that")
        .FirstOrDefault();

    /// <summary>Replicas with different configurations could each recover a group, which would split it.</summary>
    private static string? FindRival(RecoveryView[] all) =>
        (from views in all.GroupBy(static it => it.Group)
         from one in views.Where(static it => it.IsSurvivor)
         from other in views
         where other.Epoch > one.Epoch || (other.Epoch == one.Epoch && other.IsSurvivor && other != one)
         select $"replica {other.Replica} has later members of group '{one.Name}' than replica {one.Replica}. Recover "
             + $"at replica {other.Replica}, or stop the one that is to be given up").FirstOrDefault();
}
