using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.HotStuff;
using CoreEngine.Model.Signing;

namespace CoreEngine;

/// <summary>One member's approval of a HotStuff membership that is not in effect.</summary>
public sealed class MembershipApproval
{
    private MembershipApproval(Approval approval, KeyRing current)
    {
        Replica = approval.Replica;
        ListId = approval.Digest.First.ToString("x16", CultureInfo.InvariantCulture);
        Members = Roster.Read(current, 0, approval.List)?.ToMembers();
        Summary = $"replica {Replica} approves list {ListId}"
            + (Members is null ? "" : $" ({DescribeChange(current, Members)})");
    }

    /// <summary>The member that approves.</summary>
    public uint Replica { get; }

    /// <summary>A short hash of the list. Only approvals of the same list add up.</summary>
    public string ListId { get; }

    /// <summary>The list. Null if it is invalid, or if this replica has restarted or installed a snapshot since.
    /// </summary>
    public IReadOnlyList<Member>? Members { get; }

    /// <summary>Names the member and, if the list is known, what it changes.</summary>
    internal string Summary { get; }

    /// <summary>Names the member and, if the list is known, what it changes and every ID, key and address.</summary>
    public override string ToString() => Summary + string.Concat(
        Members?.Select(static it => $"; {it.Replica} {it.Key?.Key} {it.EndPoint}".TrimEnd()) ?? []);

    internal static MembershipApproval[] Of(LedgerState state) =>
        Array.ConvertAll(state.Approvals, approval => new MembershipApproval(approval, state.Ring));

    private static string DescribeChange(KeyRing current, IReadOnlyList<Member> list)
    {
        IEnumerable<string> removed = current.Members.Select(static key => key.Replica)
            .Except(list.Select(static member => member.Replica)).Select(static id => $"remove {id}");
        IEnumerable<string> set = list.Where(member => !current.Members.Contains(member.Key))
            .Select(member => $"{(current.IndexOf(member.Replica) < 0 ? "add" : "new key for")} {member.Replica}");
        return string.Join(", ", removed.Concat(set).DefaultIfEmpty("new addresses"));
    }
}
