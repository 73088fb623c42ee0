using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.HotStuff;

namespace CoreEngine;

/// <summary>One member's approval of a HotStuff membership that is not in effect.</summary>
public sealed class MembershipApproval
{
    private MembershipApproval(Approval approval, Roster? list) => (Replica, ListId, Members) =
        (approval.Replica, approval.Digest.First.ToString("x16", CultureInfo.InvariantCulture), list?.ToMembers());

    /// <summary>The member that approves.</summary>
    public uint Replica { get; }

    /// <summary>A short hash of the list. Only approvals of the same list add up.</summary>
    public string ListId { get; }

    /// <summary>The list. Null if it is invalid, or if this replica has restarted or installed a snapshot since.
    /// </summary>
    public IReadOnlyList<Member>? Members { get; }

    /// <summary>Names the member and, if it is known, every ID, key and address of the list.</summary>
    public override string ToString() => $"replica {Replica} approves list {ListId}" + string.Concat(
        Members?.Select(static it => $"; {it.Replica} {it.Key?.Key} {it.EndPoint}".TrimEnd()) ?? []);

    internal static MembershipApproval[] Of(LedgerState state) => Array.ConvertAll(
        state.Approvals, approval => new MembershipApproval(approval, Roster.Read(state.Ring, 0, approval.List)));
}
