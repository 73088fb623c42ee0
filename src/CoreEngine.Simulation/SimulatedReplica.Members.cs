using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation;

/// <summary>Its part in the group: founder or not, its life, and what its host asks of the members.</summary>
internal sealed partial class SimulatedReplica
{
    /// <summary>The life of its directory, of the last format on.</summary>
    internal ulong Incarnation { get; private set; }

    /// <summary>The newest formats that the build speaks with which it starts next.</summary>
    internal int FeatureLevel { get; set; } = FeatureLevels.Highest;

    /// <summary>It is started to join a group that others have founded.</summary>
    internal bool Joins { get; private set; } = id > (world.Options.Founders ?? world.Options.Replicas);

    /// <summary>Its quorum was lost and the group has begun again without it: it goes on in a history that is over, and
    /// no monitor judges it by the new one.</summary>
    internal bool IsGivenUp { get; set; }

    /// <summary>A new directory under the old number, by leave: the group counts on nothing of the old one any
    /// more.</summary>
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

    /// <summary>The configuration by which it counts, for people; behind &lt; a part in the outgoing half.</summary>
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

    /// <summary>The members of a configuration, for people.</summary>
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

    /// <summary>Its host changes the members.</summary>
    internal Task<MembershipOutcome> ChangeAsync(MembershipChange change)
    {
        _again = true;
        return Group.ChangeMembersAsync(change);
    }

    /// <summary>Its host begins again with it alone.</summary>
    internal Task<MembershipOutcome> ForceRecoverAsync()
    {
        _again = true;
        return Group.ForceRecoverAsync(acceptDataLoss: true);
    }

    private IEnumerable<uint> InitialMembers() =>
        Enumerable.Range(1, world.Options.Founders ?? world.Options.Replicas).Select(static i => (uint)i);
}
