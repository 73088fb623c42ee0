using System;
using System.Globalization;
using System.Linq;
using System.Text;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>
/// Detects divergence by exchanging state digests at regular log indexes. A replica in the minority stops its group and
/// reports the index (Raft S59).
/// </summary>
/// <remarks>
/// A lost notice only delays detection: a replica that receives a different digest replies with its own, and a diverged
/// state also differs at the next index. Once states differ, replicas repeat equal digests too, because one that has
/// not heard the leader's would refuse reads.
/// </remarks>
internal sealed class StateDigests(ShardContext shard, GroupRuntime group)
{
    /// <summary>In a notice's header: see <see cref="DigestPoint.Copies"/>.</summary>
    private const ushort CopyFlag = 1;

    private readonly ulong _every = (ulong)group.Options.DigestEvery;
    private DigestBoard? _board;
    private bool _isCopy;

    /// <summary>A group in strict mode compares its state through the log instead.</summary>
    /// <remarks>So does one whose log leads there. These digests cover cached replies, so a later release that replays
    /// the earlier entries would differ from a replica whose snapshot has the original replies.</remarks>
    private bool IsOn => _every != 0 && !group.Sessions.IsStrict
        && (group.Machine is not ITypedMachine || group.Configuration.Level < FeatureLevels.Releases);

    /// <summary>Whether the states are compared after this entry.</summary>
    internal bool IsPoint(ulong index) => IsOn && index % _every == 0 && index >= group.Applier.ResumeIndex;

    /// <summary>Shortens a batch so that it ends at the next index where a digest is taken.</summary>
    internal ulong EndOf(ulong first, ulong last)
    {
        if (!IsOn)
        {
            return last;
        }

        ulong past = first % _every;
        ulong ahead = past == 0 ? 0 : _every - past;
        return last - first < ahead ? last : first + ahead;
    }

    /// <summary>On the applying thread: the current digest of the state machine and the session table.</summary>
    internal ulong Now() =>
        unchecked((group.Machine.StateDigest * 0x9E3779B97F4A7C15) ^ group.Sessions.Digest);

    /// <summary>Records this replica's digest at an index and sends it to the other members.</summary>
    internal void Taken(ulong index, ulong digest)
    {
        Configuration members = group.Suffix.Configurations.Latest;
        if (members.Members.Length <= 1
            || members.Find(shard.Replica) is not { } self
            || !HoldsData(self)
            || BoardOf().Open(index) is not { } point)
        {
            return;
        }

        point.Own = digest;
        _ = _isCopy && point.Copies.Add(shard.Replica);
        foreach (ConfigurationMember member in members.Members)
        {
            if (HoldsData(member) && member.Replica != shard.Replica)
            {
                Send(member.Replica, new DigestBody(index, digest, DigestKind.Notice));
            }
        }

        Compare(point, members);
    }

    internal ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (!DigestBody.TryRead(body, out DigestBody notice))
        {
            return ReceiveResult.Malformed;
        }

        Configuration members = group.Suffix.Configurations.Latest;
        if (members.IndexOf(header.From) < 0)
        {
            return ReceiveResult.Stranger;
        }

        if (!IsOn || BoardOf().Open(notice.Index) is not { } point)
        {
            return ReceiveResult.Stale;
        }

        point.Receive(header.From, notice.Digest);
        _ = header.Flags == CopyFlag && point.Copies.Add(header.From);
        if (point.Own is not { } own)
        {
            return ReceiveResult.Accepted;
        }

        if ((own != notice.Digest || point.Reported.Differs) && notice.Kind == DigestKind.Notice)
        {
            Send(header.From, new DigestBody(notice.Index, own, DigestKind.Reply));
        }

        Compare(point, members);
        return ReceiveResult.Accepted;
    }

    /// <summary>Forgets all digests after a snapshot has replaced the state.</summary>
    internal void Replaced()
    {
        _board?.Clear();

        // A typed group's dispute has no epoch, and is restored from the reports in the snapshot.
        group.Context.Dispute = group.Context.Dispute is { Epoch: null } typed ? typed : null;
        _isCopy = group.Context.CopiedAt != 0;
    }

    /// <summary>Created on first use, to keep idle groups small.</summary>
    private DigestBoard BoardOf() => _board ??= new DigestBoard(_every);

    private static bool HoldsData(ConfigurationMember member) =>
        member.MayLead || member.Kind == MemberKind.Learner;

    private void Compare(DigestPoint point, Configuration members)
    {
        _isCopy = _isCopy && !point.ConfirmsCopy(shard.Replica, members);
        DigestFinding finding = point.Compare(shard.Replica, members);
        DigestFinding before = point.Reported;
        TrackDispute(point, finding);
        if (!finding.Differs || finding == before)
        {
            return;
        }

        point.Reported = finding;
        foreach ((uint replica, ulong digest) in point.Received)
        {
            if (!before.Differs && digest == point.Own)
            {
                Send(replica, new DigestBody(point.Index, digest, DigestKind.Reply));
            }
        }

        shard.Counters.DigestDivergences += before.Differs ? 0 : 1;
        shard.Counters.DigestTies += finding.Verdict == DigestVerdict.Tie && before.Verdict != finding.Verdict ? 1 : 0;
        string digests = Describe(point);
        if (finding.Verdict == DigestVerdict.Minority)
        {
            Divergence.Stop(
                group.Context,
                $"the state of group '{group.Name}' after index {point.Index} has diverged from that of most voters: "
                + $"{digests}; this replica has stopped: find what is not deterministic in its state machine, then "
                + "replace the replica with an empty directory while the others run");
            return;
        }

        string outcome = finding.Verdict switch
        {
            DigestVerdict.Agreed => "this replica agrees with the majority and continues",
            DigestVerdict.Tie => "no majority holds one state without having copied it, so nobody stops, and only "
                + "replicas with the leader's state serve reads: let one with the right state lead, and replace the "
                + "others",
            _ => "too few replicas have reported to determine a majority",
        };
        Divergence.Log(group.Context, $"states differ after index {point.Index}: {digests}; {outcome}");
    }

    /// <summary>The engine's own readers of an internal group cannot move to another replica.</summary>
    private void TrackDispute(DigestPoint point, DigestFinding finding)
    {
        GroupContext context = group.Context;
        bool isAgreed = finding.Verdict == DigestVerdict.Agreed;
        if ((isAgreed || finding.Differs) && !context.IsInternal && !(point.Index < context.Dispute?.Index))
        {
            context.Dispute = isAgreed ? null : new(
                point.Index,
                group.Configuration.Epoch,
                [shard.Replica, .. point.Received.Where(it => it.Digest == point.Own).Select(static it => it.Replica)]);
        }
    }

    private string Describe(DigestPoint point)
    {
        var text = new StringBuilder();
        _ = text.Append(CultureInfo.InvariantCulture, $"replica {shard.Replica} {point.Own:x16}");
        foreach ((uint replica, ulong digest) in point.Received)
        {
            _ = text.Append(CultureInfo.InvariantCulture, $", replica {replica} {digest:x16}");
        }

        return text.ToString();
    }

    private void Send(uint to, in DigestBody notice)
    {
        Span<byte> body = stackalloc byte[DigestBody.Bytes];
        notice.Write(body);
        ushort flags = _isCopy ? CopyFlag : default;
        var frame = new FrameHeader(
            (byte)MessageType.DigestNotice, flags, group.Id, shard.Replica, to, 1, notice.Index, group.IdentityHash);
        _ = shard.TrySend(Lane.Control, frame, body);
    }
}
