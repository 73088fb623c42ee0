using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Crypto.Frost;

/// <summary>Collects one signature without timeouts, by the ROAST method.</summary>
/// <remarks>
/// A session starts whenever enough members are ready, and a member is ready again once it has answered. A silent
/// member therefore holds up only one session, and the others finish a later one without it.
/// </remarks>
internal sealed class Coordinator(
    FrostShare share, byte[] message, IThresholdHost host, Action<int, FrostMessage, byte[]> send)
{
    /// <summary>How often a member may replace its commitment without signing, as it must after a restart.</summary>
    internal const int RestartsMax = 2;

    private const int SignedReplyBytes = Commitment.Bytes + Digest.Bytes + Scalar.Bytes;

    private readonly List<Member> _members = [];

    internal byte[]? Signature { get; private set; }

    /// <summary>Sends, or sends again, whatever each member has yet to answer.</summary>
    internal void Poll()
    {
        while (_members.Count < share.Replicas.Count)
        {
            _members.Add(new Member(_members.Count));
        }

        // Ready members are asked too: one of them may have received the signature from another coordinator.
        foreach (Member member in _members.Where(static member => !member.IsExcluded))
        {
            byte[]? request = member.Session?.Request;
            send(member.Index, request is null ? FrostMessage.Invite : FrostMessage.Request, request ?? []);
        }
    }

    internal bool Receive(int from, ReadOnlySpan<byte> reply)
    {
        Member member = _members[from];
        if (member.IsExcluded || reply.Length is not (Commitment.Bytes or SignedReplyBytes))
        {
            return false;
        }

        if (!member.Seen.Add(Digest.Of(reply)))
        {
            return true;
        }

        Session? answered = member.Session?.IsAnsweredBy(reply) == true ? member.Session : null;
        member.Session = null;
        member.Ready = Commitment.Read(share.Replicas[from], reply);
        if (member.Ready is null || (answered is not null && !TryAddShare(answered, from, reply[^Scalar.Bytes..])))
        {
            host.Misbehaved(share.Replicas[from]);
            member.IsExcluded = true;
        }

        member.IsExcluded |= answered is null && member.UnsignedReplies++ > RestartsMax;
        StartSessionIfReady();
        return !member.IsExcluded;
    }

    private bool TryAddShare(Session session, int from, ReadOnlySpan<byte> bytes)
    {
        if (!Scalar.TryRead(bytes, out Scalar signed)
            || !session.Package.IsValidShare(share.Replicas[from], share.PublicShare(from), signed))
        {
            return false;
        }

        session.Shares.Add(signed);
        if (session.Shares.Count == share.Threshold)
        {
            Signature = session.Package.Aggregate(session.Shares);
        }

        return true;
    }

    private void StartSessionIfReady()
    {
        List<Member> ready = _members.FindAll(static member => member is { Ready: not null, IsExcluded: false });
        if (Signature is not null || ready.Count < share.Threshold)
        {
            return;
        }

        List<Commitment> commitments = ready.ConvertAll(static member => member.Ready!);
        Span<byte> header = stackalloc byte[Digest.Bytes + sizeof(ulong)];
        Digest.Of(message).Write(header);
        BinaryPrimitives.WriteUInt64LittleEndian(
            header[Digest.Bytes..], ready.Aggregate(0UL, static (bits, member) => bits | (1UL << member.Index)));
        var session = new Session(
            new SigningPackage(share.GroupPoint, commitments, message),
            [.. header, .. commitments.SelectMany(static commitment => commitment.ToArray())]);
        foreach (Member member in ready)
        {
            member.Ready = null;
            member.Session = session;
            send(member.Index, FrostMessage.Request, session.Request);
        }
    }

    private sealed record Session(SigningPackage Package, byte[] Request)
    {
        internal List<Scalar> Shares { get; } = [];

        internal bool IsAnsweredBy(ReadOnlySpan<byte> reply) =>
            reply.Length == SignedReplyBytes && Digest.Read(reply[Commitment.Bytes..]) == Digest.Of(Request);
    }

    private sealed class Member(int index)
    {
        internal int Index => index;

        /// <summary>The digests of its replies: at most one for each session and each restart.</summary>
        internal HashSet<Digest> Seen { get; } = [];

        /// <summary>Its unused commitment. Null while it owes a share to <see cref="Session"/>.</summary>
        internal Commitment? Ready { get; set; }

        internal Session? Session { get; set; }

        internal int UnsignedReplies { get; set; }

        internal bool IsExcluded { get; set; }
    }
}
