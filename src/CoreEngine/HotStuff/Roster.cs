using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>The members of an epoch: the encoded key ring, then <c>bytes address</c> for each member.</summary>
internal sealed class Roster
{
    internal const int BytesMax = 1 + (Limits.ReplicasMax * (MemberKey.Bytes + 2 + AddressBytesMax));

    private const int AddressBytesMax = ConfigurationBody.AddressBytesMax;

    private readonly string[] _addresses;
    private readonly byte[] _encoded;

    /// <param name="addresses">By member index. Empty for a member that is reached through the options.</param>
    internal Roster(KeyRing ring, string[] addresses)
    {
        Ring = ring;
        _addresses = addresses;
        var buffer = new ByteBuffer();
        ring.Write(buffer.Take(ring.EncodedBytes));
        foreach (string address in addresses)
        {
            buffer.Bytes(Encoding.ASCII.GetBytes(address));
        }

        _encoded = buffer.Written.ToArray();
    }

    internal KeyRing Ring { get; }

    internal ReadOnlySpan<byte> Encoded => _encoded;

    /// <summary>Validates the members that an application passed.</summary>
    /// <exception cref="ArgumentException">They cannot form a HotStuff group.</exception>
    internal static Roster Of(ISignatureScheme scheme, IReadOnlyList<Member> members)
    {
        foreach (Member member in members)
        {
            if (ErrorOf(member) is { } problem)
            {
                throw new ArgumentException(problem, nameof(members));
            }
        }

        MemberKey[] keys = [.. members.Select(static member => member.Key!)];
        IEnumerable<string> addresses = members.OrderBy(static member => member.Replica)
            .Select(static member => member.EndPoint?.ToString() ?? string.Empty);
        return KeyRing.TryCreate(scheme, default, keys, out KeyRing? ring, out string? error)
            ? new Roster(ring, [.. addresses])
            : throw new ArgumentException(error, nameof(members));
    }

    /// <param name="known">Any ring of the same group.</param>
    /// <returns>Null if the bytes are malformed or a proof of possession is invalid.</returns>
    internal static Roster? Read(KeyRing known, ulong epoch, ReadOnlySpan<byte> source)
    {
        if (!KeyRing.TryRead(known.Scheme, known.Scope with { Epoch = epoch }, source, out KeyRing? ring))
        {
            return null;
        }

        var reader = new ByteReader(source[ring.EncodedBytes..]);
        string[] addresses = new string[ring.Count];
        for (int i = 0; i < addresses.Length; i++)
        {
            if (!reader.TryBytes(AddressBytesMax, out ReadOnlySpan<byte> address) || !Ascii.IsValid(address))
            {
                return null;
            }

            addresses[i] = Encoding.ASCII.GetString(address);
        }

        return reader.IsAtEnd ? new Roster(ring, addresses) : null;
    }

    /// <summary>Requires f + 1 honest members to stay, which endorse the new keys for checkpoints.</summary>
    internal Refusal CheckSuccessor(Roster next)
    {
        int kept = next.Ring.Members.Count(member => Ring.IndexOf(member.Replica) >= 0);
        int required = Ring.Faults + 1 + int.Min(Ring.Faults, next.Ring.Faults);
        required = int.Max(required, SignerChain.EndorsementsNeeded(Ring, isByzantine: true));
        return kept >= required ? default : new(RefusalCode.TooFewMembersKept, (ulong)kept, (ulong)required);
    }

    internal bool IsSameAs(Roster other) => Encoded.SequenceEqual(other.Encoded);

    internal MemberKey? KeyOf(uint replica) => RowOf(replica).Key;

    /// <summary>Gives the members without an address the one that they have in another roster.</summary>
    internal Roster WithAddressesOf(Roster stored) => new(
        Ring, [.. _addresses.Select((own, i) => own.Length > 0 ? own : stored.RowOf(Ring[i].Replica).Address)]);

    /// <summary>Whether every member that a change added, removed or altered is here as the change left it.</summary>
    internal bool KeepsChange(Roster before, Roster after) => before.Ring.Members.Concat(after.Ring.Members)
        .Select(static key => key.Replica)
        .All(id => before.RowOf(id) == after.RowOf(id) || RowOf(id) == after.RowOf(id));

    internal Member[] ToMembers() => Array.ConvertAll(ToConfiguration(0).Members.ToArray(), Member.Of);

    internal Configuration ToConfiguration(ulong firstIndex)
    {
        IEnumerable<ConfigurationMember> members = Ring.Members.Select(
            (key, i) => new ConfigurationMember { Replica = key.Replica, Address = _addresses[i], Key = key });
        return new Configuration(firstIndex, [.. members])
        {
            Level = FeatureLevels.KeyExpiry,
            ElectionSize = (uint)Ring.Quorum,
            CommitSize = (uint)Ring.Quorum,
        };
    }

    private (MemberKey? Key, string Address) RowOf(uint replica) =>
        Ring.IndexOf(replica) is >= 0 and int i ? (Ring[i], _addresses[i]) : (null, string.Empty);

    private static string? ErrorOf(Member? member) => member switch
    {
        null => "The list of members contains null.",
        _ when member.Key?.Replica != member.Replica =>
            $"Replica {member.Replica} needs its own key. Set Member.Key to GroupKeys.Member of that replica.",
        not { Kind: MemberKind.Voter, Weight: 1, Domain: 0 } =>
            $"Replica {member.Replica} must be a voter of weight 1 without a failure domain in a HotStuff group.",
        { Zone.Length: > 0 } => $"Replica {member.Replica} cannot have a zone in a HotStuff group.",
        { Address: { } address } when MemberAddress.IsWildcard(address) || address.Port == 0 =>
            $"Replica {member.Replica} has the address {address}. Use one that the other replicas can connect to.",
        _ => null,
    };
}
