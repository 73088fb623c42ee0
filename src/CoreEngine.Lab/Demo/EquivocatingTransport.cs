using System;
using System.Net;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.Cli.Demo;

/// <summary>Makes a HotStuff replica sign conflicting messages with its real key, during the first epoch.</summary>
/// <remarks>
/// As leader it now and then sends one follower a different block, and finally sends each follower its own, which
/// costs it the leadership. As follower it votes twice.
/// </remarks>
internal sealed class EquivocatingTransport(ITransport inner, GroupKeys keys, ClusterId cluster) : ITransport
{
    private const ulong LieEvery = 8;
    private const ulong SplitFromRound = 100;

    private readonly Certificate _qc = new(SignatureDomain.Vote);
    private readonly Certificate _tc = new(SignatureDomain.Timeout);
    private readonly ByteList _block = new();
    private readonly ByteList _message = new();
    private Committee? _committee;

    public string Description => inner.Description;

    public long HandshakesRefused => inner.HandshakesRefused;

    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        var type = (MessageType)header.Type;
        if (type == MessageType.HotStuffVote && TryForkVote(CommitteeOf(header), body))
        {
            _ = inner.TrySend(peer, lane, header, _message.Span, records);
        }

        bool isForked = type == MessageType.HotStuffProposal && TryForkProposal(CommitteeOf(header), peer, body);
        return inner.TrySend(peer, lane, header, isForked ? _message.Span : body, records);
    }

    public void SetPeer(uint peer, EndPoint address) => inner.SetPeer(peer, address);

    public void ForgetPeer(uint peer) => inner.ForgetPeer(peer);

    public void DialPeer(uint peer) => inner.DialPeer(peer);

    public void Flush() => inner.Flush();

    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body) =>
        inner.TryReceive(out header, out body);

    public bool TryReceiveEvent(out LinkEvent change) => inner.TryReceiveEvent(out change);

    public void Dispose() => inner.Dispose();

    private Committee CommitteeOf(in FrameHeader header)
    {
        KeyRing ring = _committee?.Ring ?? keys.Trusted.CreateRing(new SigningScope(cluster, header.Group, 1));
        return _committee ??= new Committee(ring, keys.Replica, keys.SignerFor(ring));
    }

    private bool TryForkVote(Committee committee, ReadOnlySpan<byte> body)
    {
        if (!Statement.TryRead(ref body, out Statement vote) || vote.View.Round % LieEvery != 1)
        {
            return false;
        }

        committee.Sign(SignatureDomain.Vote, vote with { BlockId = Digest.Of(body) }).WriteTo(_message.Clear());
        return true;
    }

    private bool TryForkProposal(Committee committee, uint peer, ReadOnlySpan<byte> body)
    {
        ReadOnlySpan<byte> rest = body;
        if (!_qc.TryRead(ref rest, committee) || !_tc.TryRead(ref rest, committee)
            || !SignedStatement.TryRead(ref rest, out SignedStatement signed) || rest.IsEmpty)
        {
            return false;
        }

        ulong round = signed.Statement.View.Round;
        if (round < SplitFromRound && round % (LieEvery * (ulong)committee.Count) != peer)
        {
            return false;
        }

        // A valid block for the same height, without the commands.
        var real = new Block(rest);
        Block.WriteHeader(_block.Clear(), real.Height, real.Term, real.TimestampNs + peer, real.ParentId, 0);
        Statement fork = signed.Statement with { BlockId = new Block(_block.Span).ComputeId() };
        _message.Clear().Append(body[..^(SignedStatement.Bytes + rest.Length)]);
        committee.Sign(SignatureDomain.Proposal, fork).WriteTo(_message);
        _message.Append(_block.Span);
        return true;
    }
}
