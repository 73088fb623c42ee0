using System;
using System.Buffers.Binary;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Confirms, without a block or a write, that this replica has everything committed before a read.</summary>
/// <remarks>Each member signs the highest height that its votes can have committed, and counts towards the quorum once
/// the reader has delivered that height. The safety argument is in docs/internals/hotstuff.md. A query is a statement
/// with the read's number as its round and a nonce as its block ID. The answer adds the height and a signature.
/// </remarks>
internal sealed class ReadQuorum(ReplicaState state)
{
    /// <summary>While a query is open, later reads wait this long to share the next one's signatures.</summary>
    private const long QueryIntervalNs = 2_000_000;

    /// <summary>Bounds the signatures that one member can demand.</summary>
    private const long AnswerIntervalNs = 100_000;

    private readonly Peer[] _peers = new Peer[state.Committee.Count];
    private Signature _secret;
    private ulong _requested;
    private ulong _asked;
    private long _askAt;

    /// <summary>The reads up to this number may use the delivered blocks.</summary>
    internal ulong Confirmed { get; private set; }

    /// <summary>A bitmap of the members whose answers confirmed them.</summary>
    internal ulong Voters { get; private set; }

    /// <summary>A vote for a new block can commit only its parent. A block that is certified again may have been
    /// committed by an earlier vote for its child, and a block that is no longer stored is treated alike.</summary>
    private ulong VotedHeight
    {
        get
        {
            Statement vote = state.Safety.Rules.LastVote;
            bool isNew = state.Store.Find(vote.BlockId) is { } stored && stored.Block.Term == vote.View.Term;
            return isNew && vote.Height > 0 ? vote.Height - 1 : vote.Height;
        }
    }

    /// <param name="number">The newest read. Numbers rise for as long as <see cref="CoreOptions.BootId"/> lasts.
    /// </param>
    internal void Request(ulong number)
    {
        if (number > _requested)
        {
            _requested = number;
            state.WakeAt(0);
        }
    }

    /// <summary>Only for a replica that votes: any other may have forgotten its votes, or left the epoch.</summary>
    internal void Tick()
    {
        for (int member = 0; member < _peers.Length; member++)
        {
            AnswerIfDue(member, ref _peers[member]);
        }

        if (_requested > _asked && (Confirmed == _asked || HasCome(_askAt)))
        {
            Ask();
        }

        Confirm();
    }

    /// <summary>Keeps only the latest query, because its answer serves the earlier reads too.</summary>
    internal DropReason OnQuery(int from, ReadOnlySpan<byte> body)
    {
        if (!Statement.TryRead(ref body, out Statement query) || !body.IsEmpty
            || query != Statement.ForRead(query.View.Round, query.BlockId))
        {
            return DropReason.Malformed;
        }

        _peers[from].Query = query;
        return DropReason.None;
    }

    internal DropReason OnAnswer(int from, ReadOnlySpan<byte> body)
    {
        if (!SignedStatement.TryRead(ref body, out SignedStatement signed) || !body.IsEmpty)
        {
            return DropReason.Malformed;
        }

        (ulong number, ulong height) = (signed.Statement.View.Round, signed.Statement.Height);
        if (number <= ulong.Max(Confirmed, _peers[from].Newest.Number) || number > _asked || !state.Safety.IsVoting
            || signed.Statement != QueryOf(number) with { Height = height })
        {
            return DropReason.Stale;
        }

        if (!state.Committee.Verify(from, SignatureDomain.Read, signed))
        {
            return DropReason.Forged;
        }

        _peers[from].Add(new Answer(number, height));
        Confirm();
        return DropReason.None;
    }

    private void AnswerIfDue(int member, ref Peer peer)
    {
        if (peer.Query is { } query && HasCome(peer.AnswerAt))
        {
            (peer.Query, peer.AnswerAt) = (null, state.Now + AnswerIntervalNs);
            ByteList answer = state.Outbox.Begin();
            state.Committee.Sign(SignatureDomain.Read, query with { Height = VotedHeight }).WriteTo(answer);
            state.Outbox.Send(member, MessageType.HotStuffReadAnswer, answer.Span);
        }
    }

    /// <summary>Whether a time has come. Schedules a tick for it otherwise.</summary>
    private bool HasCome(long time)
    {
        state.WakeAt(state.Now < time ? time : long.MaxValue);
        return state.Now >= time;
    }

    private void Ask()
    {
        if (_asked == 0)
        {
            // No query has a term, so nobody can obtain this signature as an answer.
            var seed = new Statement(new View(1, state.Options.BootId), default, (ulong)state.Now, default, default);
            _secret = state.Committee.Sign(SignatureDomain.Read, seed).Signature;
        }

        (_asked, _askAt) = (_requested, state.Now + QueryIntervalNs);
        _peers[state.Committee.Self].Add(new Answer(_asked, VotedHeight));
        Span<byte> query = state.Outbox.Begin().Extend(Statement.Bytes);
        QueryOf(_asked).Write(query);
        state.Outbox.Broadcast(MessageType.HotStuffReadQuery, query);
    }

    /// <summary>The nonce is unpredictable, so that no answer can be collected before the read begins.</summary>
    private Statement QueryOf(ulong number)
    {
        Span<byte> input = stackalloc byte[Signature.Bytes + sizeof(ulong)];
        _secret[..].CopyTo(input);
        BinaryPrimitives.WriteUInt64LittleEndian(input[Signature.Bytes..], number);
        return Statement.ForRead(number, Digest.Of(input));
    }

    private void Confirm()
    {
        while (Confirmed < _asked)
        {
            (ulong voters, ulong lowest) = (0, _asked);
            for (int member = 0; member < _peers.Length; member++)
            {
                ulong reached = _peers[member].Reach(state.Root.Height);
                if (reached > Confirmed)
                {
                    (voters, lowest) = (voters | (1UL << member), ulong.Min(lowest, reached));
                }
            }

            if (BitOperations.PopCount(voters) < state.Committee.Ring.Quorum)
            {
                return;
            }

            (Confirmed, Voters) = (lowest, voters);
        }
    }

    private readonly record struct Answer(ulong Number, ulong Height);

    private struct Peer
    {
        /// <summary>Kept until its height is delivered: under steady writes the newest may always be ahead.</summary>
        private Answer _oldest;
        private ulong _reached;

        internal Answer Newest { get; private set; }

        /// <summary>The member's unanswered query.</summary>
        internal Statement? Query { get; set; }

        internal long AnswerAt { get; set; }

        internal void Add(Answer answer) =>
            (Newest, _oldest) = (answer, answer.Height <= _oldest.Height ? answer : _oldest);

        /// <returns>The last read for which this member has named at most the given height.</returns>
        internal ulong Reach(ulong height)
        {
            if (_oldest.Height <= height)
            {
                (_reached, _oldest) = (Newest.Height <= height ? Newest.Number : _oldest.Number, Newest);
            }

            return _reached;
        }
    }
}
