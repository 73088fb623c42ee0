using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine;

/// <summary>A member of a group.</summary>
public sealed record Member
{
    /// <summary>The replica ID.</summary>
    public required uint Replica { get; init; }

    /// <summary>The member's role. None means that it leaves when the joint configuration ends.</summary>
    public MemberKind Kind { get; init; } = MemberKind.Voter;

    /// <summary>The incarnation of its data directory. In a change, 0 selects the most recently connected
    /// one.</summary>
    public ulong Incarnation { get; init; }

    /// <summary>The election priority. Higher values start elections sooner. The default is 100.</summary>
    public byte Priority { get; init; } = 100;

    /// <summary>The vote weight, up to one million. It is ignored for learners. The default is 1.</summary>
    public uint Weight { get; init; } = 1;

    /// <summary>The failure domain, or 0 (the default) for none. No quorum may lie within one domain.</summary>
    public uint Domain { get; init; }

    /// <summary>The member's zone, such as <c>eu-west/a</c>, or null. The part before the slash is its region. In a
    /// change, null keeps the current zone and an empty string removes it.</summary>
    /// <remarks>A zone has up to 64 printable ASCII characters, without spaces. It needs feature level 6.</remarks>
    public string? Zone { get; init; }

    /// <summary>The host name or IP address, with the port, at which other replicas reach it. Null keeps the current
    /// or configured address.</summary>
    /// <exception cref="ArgumentException">It is neither an IP endpoint nor a valid host name.</exception>
    public EndPoint? EndPoint { get; init => field = IO.Transport.PeerAddress.Normalize(value); }

    /// <summary>The <see cref="EndPoint"/> if it is an IP address, otherwise null. Setting it replaces the
    /// endpoint.</summary>
    public IPEndPoint? Address { get => EndPoint as IPEndPoint; init => EndPoint = value; }

    /// <summary>Whether a learner becomes a voter automatically once it has caught up.</summary>
    public bool IsPromoted { get; init; }

    /// <summary>Whether the member votes in the old half of a joint configuration.</summary>
    public bool IsOutgoing { get; init; }

    /// <summary>The member's public key in a HotStuff group.</summary>
    public Model.Signing.MemberKey? Key { get; init; }

    internal static Member Of(ConfigurationMember row) => new()
    {
        Replica = row.Replica,
        Kind = row.Kind,
        Incarnation = row.Incarnation,
        Priority = row.Priority,
        Weight = row.Weight,
        Domain = row.Domain,
        Zone = row.Zone,
        EndPoint = MemberAddress.Parse(row.Address),
        IsPromoted = row.IsPromoted,
        IsOutgoing = row.IsOutgoingVoter,
        Key = row.Key,
    };

    internal static ConfigurationMember RowOf(Member member)
    {
        if (member.Address is { } address && MemberAddress.IsWildcard(address))
        {
            throw new ArgumentException(
                $"Replica {member.Replica} has the wildcard address {address}. Use an address that the other "
                + "replicas can connect to.",
                nameof(member));
        }

        if (!ConfigurationCheck.IsValidZone(member.Zone))
        {
            throw new ArgumentException(
                $"Replica {member.Replica} has an invalid zone. Use up to {ConfigurationCheck.ZoneLengthMax} printable "
                + "ASCII characters without spaces, such as eu-west/a.",
                nameof(member));
        }

        return new()
        {
            Replica = member.Replica,
            Kind = member.Kind,
            Incarnation = member.Incarnation,
            Priority = member.Priority,
            Weight = member.Kind is MemberKind.Voter or MemberKind.Witness ? member.Weight : 0,
            Domain = member.Domain,
            Zone = member.Zone,
            Address = member.EndPoint?.ToString() ?? string.Empty,
            IsPromoted = member.IsPromoted,
        };
    }
}

/// <summary>A group's configuration.</summary>
/// <param name="Epoch">The log index of the configuration, or 0 if this replica has none yet.</param>
/// <param name="IsJoint">Whether a change is in joint consensus.</param>
/// <param name="Members">The members, sorted by replica ID.</param>
/// <param name="ElectionSize">The weight of an election quorum, or 0 for a majority.</param>
/// <param name="CommitSize">The weight of a commit quorum, or 0 for a majority.</param>
/// <param name="ForcedEpoch">The epoch of the last forced recovery, or 0.</param>
/// <param name="IsRemoved">Whether this replica has learned that it was removed.</param>
public sealed record Membership(
    ulong Epoch,
    bool IsJoint,
    IReadOnlyList<Member> Members,
    uint ElectionSize,
    uint CommitSize,
    ulong ForcedEpoch,
    bool IsRemoved)
{
    /// <summary>The number of zones that the group's grid quorums may lose, or null if it has no grid. See
    /// <see cref="MembershipChange.GridFailures"/>.</summary>
    public int? GridFailures { get; init; }
}

/// <summary>A membership change. It uses joint consensus unless all old and new quorums intersect.</summary>
public sealed record MembershipChange
{
    /// <summary>The value of <see cref="GridFailures"/> that returns a group to majorities.</summary>
    public const int NoGrid = MemberChange.NoGrid;

    /// <summary>If nonzero, the change is refused unless <see cref="Membership.Epoch"/> has this value.</summary>
    public ulong ExpectedEpoch { get; init; }

    /// <summary>Members to add or to change.</summary>
    public IReadOnlyList<Member> Set { get; init; } = [];

    /// <summary>Replicas to remove.</summary>
    public IReadOnlyList<uint> Remove { get; init; } = [];

    /// <summary>The new weight of an election quorum. Null keeps it, and 0 means a majority.</summary>
    public uint? ElectionSize { get; init; }

    /// <summary>The new weight of a commit quorum. Null keeps it, and 0 means a majority.</summary>
    public uint? CommitSize { get; init; }

    /// <summary>Selects grid quorums that survive the loss of F of the voters' Z zones. A commit then needs a majority
    /// in each of F + 1 zones, and an election in each of Z - F. Null keeps the rule, and <see cref="NoGrid"/> ends it.
    /// </summary>
    /// <remarks>Every voter needs a <see cref="Member.Zone"/>, Z must exceed 2F, and both quorum sizes must be 0. With
    /// F = 0, the loss of any zone prevents elections and can lose committed entries.</remarks>
    public int? GridFailures { get; init; }

    /// <summary>Whether to remain in joint consensus until a change sets <see cref="Leave"/>.</summary>
    public bool StaysJoint { get; init; }

    /// <summary>Whether to end joint consensus. The other settings are then ignored.</summary>
    public bool Leave { get; init; }

    /// <summary>Whether to add voters that have not caught up, or to keep only voters that have paused. The group may
    /// stall until they have caught up.</summary>
    public bool AllowLagging { get; init; }

    /// <inheritdoc cref="MemberChange.IsReplacement"/>
    internal bool IsReplacement { get; init; }

    internal static MemberChange RequestOf(MembershipChange change)
    {
        if (change.GridFailures is < NoGrid or > ConfigurationCheck.GridFailuresMax)
        {
            throw new ArgumentOutOfRangeException(
                nameof(change), $"GridFailures must be from 0 to {ConfigurationCheck.GridFailuresMax}, or NoGrid.");
        }

        return new()
        {
            ExpectedEpoch = change.ExpectedEpoch,
            Set = [.. change.Set.Select(Member.RowOf)],
            Remove = [.. change.Remove],
            ElectionSize = change.ElectionSize,
            CommitSize = change.CommitSize,
            GridFailures = change.GridFailures,
            IsExplicit = change.StaysJoint,
            IsLeave = change.Leave,
            MayLag = change.AllowLagging,
            IsReplacement = change.IsReplacement,
        };
    }
}

/// <summary>The result of a membership change.</summary>
/// <param name="Outcome">Committed, Refused or Unknown.</param>
/// <param name="Epoch">The resulting configuration, if committed.</param>
/// <param name="Refusal">The reason, if refused.</param>
public readonly record struct MembershipOutcome(Outcome Outcome, ulong Epoch, Refusal Refusal)
{
    /// <summary>The resulting configuration.</summary>
    /// <exception cref="InvalidOperationException">The change is not committed. The message says why.</exception>
    public ulong Epoch { get => Outcome == Outcome.Committed ? field : throw Failure(); init; } = Epoch;

    /// <summary>Returns this result if the change is committed.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public MembershipOutcome EnsureSuccess() => Outcome == Outcome.Committed ? this : throw Failure();

    /// <summary>Formats the outcome with its configuration or reason.</summary>
    public override string ToString() => Outcome switch
    {
        Outcome.Committed => $"Committed as configuration {Epoch}",
        Outcome.Refused => $"Refused ({Refusal})",
        _ => "Unknown: not decided in time; it may or may not take effect",
    };

    private InvalidOperationException Failure() => new(ToString());
}
