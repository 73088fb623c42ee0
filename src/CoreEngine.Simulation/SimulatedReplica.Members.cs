using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation;

/// <summary>The replica's membership: its initial role, its incarnation and membership requests.</summary>
internal sealed partial class SimulatedReplica
{
    /// <summary>The incarnation ID from the directory's last format.</summary>
    internal ulong Incarnation { get; private set; }

    /// <summary>The highest feature level that the replica supports at its next start.</summary>
    internal int FeatureLevel { get; set; } = FeatureLevels.Highest;

    /// <summary>Whether the replica starts by joining an existing group.</summary>
    internal bool Joins { get; private set; } = id > (world.Options.Founders ?? world.Options.Replicas);

    /// <summary>Whether a forced recovery dropped this replica. It continues the old history, so monitors do not check
    /// it against the new one.</summary>
    internal bool IsGivenUp { get; set; }

    /// <summary>Reformats the directory with the same replica ID, once the group no longer depends on the old
    /// one.</summary>
    internal void FormatToJoin()
    {
        Invariant.Holds(Loop is null);
        Reformat();
        Disk.Faults.Harm = DiskHarm.None;
        Joins = true;
    }

    /// <summary>The process dies, unless it is down already.</summary>
    internal void KillIfRunning()
    {
        if (IsRunning)
        {
            Kill();
        }
    }

    /// <summary>Its current configuration, for display. A role in the outgoing half follows &lt;.</summary>
    internal string MembersAsSeen
    {
        get
        {
            Configuration seen = Core.Configuration;
            StringBuilder text = TextOf(seen);
            _ = text.Append(", linked to");
            for (uint peer = 1; peer <= world.Options.Replicas; peer++)
            {
                _ = _transport!.IsLinked(peer) ? text.Append(CultureInfo.InvariantCulture, $" {peer}") : text;
            }

            return Core.RemovedAt > seen.Epoch
                ? text.Append(CultureInfo.InvariantCulture, $", removed at {Core.RemovedAt}").ToString()
                : text.ToString();
        }
    }

    /// <summary>The members of a configuration, for display.</summary>
    internal static StringBuilder TextOf(Configuration seen)
    {
        var text = new StringBuilder();
        _ = text.Append(CultureInfo.InvariantCulture, $"members of {seen.Epoch}{(seen.IsJoint ? " joint" : "")}:");
        foreach (ConfigurationMember row in seen.Members)
        {
            string outgoing = row.IsOutgoingVoter ? $"<{row.OutgoingKind}" : "";
            _ = text.Append(CultureInfo.InvariantCulture, $" {row.Replica} {row.Kind}{outgoing}");
        }

        return text;
    }

    /// <summary>Requests a membership change at this replica.</summary>
    internal Task<MembershipOutcome> ChangeAsync(MembershipChange change)
    {
        _again = true;
        return Group.ChangeMembersAsync(change);
    }

    /// <summary>Forces recovery with this replica as the only member.</summary>
    internal Task<MembershipOutcome> ForceRecoverAsync()
    {
        _again = true;
        return Group.ForceRecoverAsync(acceptDataLoss: true);
    }

    private IEnumerable<uint> InitialMembers() =>
        Enumerable.Range(1, world.Options.Founders ?? world.Options.Replicas).Select(static i => (uint)i);
}
