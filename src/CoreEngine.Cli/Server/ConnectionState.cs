using System;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>A connection's settings: its read level and its write session.</summary>
/// <remarks>For one task at a time.</remarks>
internal sealed class ConnectionState(Group group) : IDisposable
{
    /// <summary>The limit on a session's writes in flight. More would push the first out of its window.</summary>
    internal const int SessionWritesMax = Limits.SessionWindow / 2;

    private Read _level = Read.Linearizable;
    private ReadOptions _options;
    private SessionToken _token;
    private ulong _repeated;

    /// <summary>The session in which this connection writes; null: none.</summary>
    internal Session? Session { get; private set; }

    internal Outage Outage { get; } = new(group);

    internal bool HasSession => Session is not null;

    /// <summary>Whether the next write repeats an earlier one.</summary>
    internal bool IsRepeating => _repeated != 0;

    /// <summary>Reads are to reflect what this connection has written and seen, at any replica.</summary>
    internal bool IsOwn { get; private set; }

    /// <summary>The level of the next reads. Read-your-writes uses a stronger level until the connection has written or
    /// read something.</summary>
    internal Read Level => IsOwn && _token.IsValid ? _options.ApplyTo(Read.AtLeast(_token)) : _level;

    /// <summary>The result of the last read; null before the first.</summary>
    internal ReadResult? Last { get; private set; }

    /// <summary>The log index of this connection's last committed write, or 0.</summary>
    internal ulong LastWrite { get; set; }

    internal void Use(Read level, bool isOwn, ReadOptions options)
    {
        _level = options.ApplyTo(level);
        _options = options;
        IsOwn = isOwn;
    }

    internal void Enter(Session session) => Session = session;

    /// <summary>Removes the session from this connection and returns it.</summary>
    internal Session? Leave()
    {
        Session? left = Session;
        Session = null;
        _repeated = 0;
        return left;
    }

    /// <summary>Marks the next write as a retry of this sequence.</summary>
    internal void Repeat(ulong sequence) => _repeated = sequence;

    /// <summary>Records the result of a completed or refused read.</summary>
    internal void Seen(in ReadResult result)
    {
        Last = result;
        Wrote(result.Token);
    }

    /// <summary>Records a committed write's token, so that later reads include the write.</summary>
    internal void Wrote(in SessionToken token)
    {
        if (token.IsValid && (!_token.IsValid || token.Index > _token.Index))
        {
            _token = token;
        }
    }

    /// <summary>Proposes a write: in the session, when there is one.</summary>
    internal ValueTask<Receipt> Propose(CallBatch calls, ReadOnlySpan<byte> command, Memory<byte> reply)
    {
        ulong sequence = _repeated;
        if (Outage.IsActive)
        {
            // The first attempt of a repeated write may have taken effect.
            SkipSequence();
            return new(sequence == 0
                ? new Receipt { Outcome = Outcome.Refused, Refusal = Outage.Refusal }
                : new Receipt { Outcome = Outcome.Unknown, Sequence = sequence });
        }

        _repeated = 0;
        return Session is null ? calls.ProposeAsync(command, reply)
            : sequence == 0 ? Session.ProposeAsync(command, reply)
            : Session.RepeatAsync(sequence, command.ToArray(), reply);
    }

    /// <summary>A write or transaction has ended without a proposal, and counts like one.</summary>
    internal void SkipSequence()
    {
        (IsRepeating ? null : Session)?.Skip();
        _repeated = 0;
    }

    /// <summary>Ends a write or transaction that is not proposed, and returns its error reply.</summary>
    internal string Refuse(string refusal)
    {
        // The first attempt of a repeated write may have taken effect.
        ulong sequence = _repeated;
        SkipSequence();
        return sequence == 0 ? refusal
            : Encoding.ASCII.GetString(TextOfUnknown(new Receipt { Outcome = Outcome.Unknown, Sequence = sequence }));
    }

    /// <summary>The error text for a write with an unknown outcome. Allocates, because this is rare.</summary>
    internal byte[] TextOfUnknown(in Receipt receipt) => Encoding.ASCII.GetBytes(HasSession
        ? $"UNKNOWN the write timed out and takes effect at most once; to resolve it, send SESSION REPEAT "
            + $"{receipt.Sequence}, then the same command"
        : "UNKNOWN the write timed out; it may or may not take effect");

    /// <summary>Clears all state for a new connection.</summary>
    internal void Reset()
    {
        Dispose();
        _level = Read.Linearizable;
        _options = default;
        _token = default;
        IsOwn = false;
        Last = null;
        LastWrite = 0;
        Outage.End();
    }

    /// <summary>The connection has ended: its session stays open in the group until its timeout, to be
    /// resumed.</summary>
    public void Dispose() => _ = Leave()?.Detach();
}
