using System;
using System.Runtime.InteropServices;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;

namespace CoreEngine;

/// <summary>The result of a proposal.</summary>
/// <remarks><see cref="Refusal"/> and <see cref="Certificate"/> share storage, so setting one clears the
/// other.</remarks>
[StructLayout(LayoutKind.Auto)]
public readonly record struct Receipt
{
    private readonly ulong _configEpoch;
    private readonly ulong _leaderEpoch;
    private readonly ulong _index;

    private readonly ulong _contract;
    private readonly ulong _provenEpoch;
    private readonly ulong _voters;
    private readonly ulong _provenTimestamp;

    /// <summary>The certificate's term, or the refusal's first argument.</summary>
    private readonly ulong _termOrFirst;

    /// <summary>The certificate's index, or the refusal's second argument.</summary>
    private readonly ulong _indexOrSecond;

    private readonly uint _group;
    private readonly uint _provenGroup;
    private readonly uint _retentionSeconds;
    private readonly KeySpaces _keys;
    private readonly RefusalCode _refusal;

    /// <summary>Creates the receipt of a committed command that has no session or key.</summary>
    internal Receipt(
        in CommitCertificate proof, ulong index, ulong term, ulong stamp, MediumClass medium, int replyLength)
    {
        _configEpoch = proof.ConfigEpoch;
        _leaderEpoch = term;
        _index = index;
        _contract = proof.Contract;
        _provenEpoch = proof.ConfigEpoch;
        _voters = proof.Voters;
        _provenTimestamp = proof.Stamp;
        _termOrFirst = proof.Term;
        _indexOrSecond = proof.Index;
        _group = proof.Group;
        _provenGroup = proof.Group;
        Outcome = Outcome.Committed;
        Stamp = stamp;
        ReplyLength = replyLength;
        Durability = Durability.QuorumDurable;
        Medium = medium;
    }

    /// <summary>Committed, Refused or Unknown; or Acknowledged if weaker durability was requested.</summary>
    public Outcome Outcome { get; init; }

    /// <summary>The entry's position in the log, if committed.</summary>
    public LineCoordinate Coordinate
    {
        get => new(_group, _configEpoch, _leaderEpoch, _index);
        init
        {
            _group = value.Group;
            _configEpoch = value.ConfigEpoch;
            _leaderEpoch = value.LeaderEpoch;
            _index = value.Index;
        }
    }

    /// <summary>The log entry of a command that its session or idempotency key refused, for
    /// <see cref="Group.GetOutcomeProofAsync"/>. The index is 0 for all other receipts.</summary>
    public LineCoordinate RefusedAt
    {
        // A refused receipt has no certificate, so its fields are free.
        get => _refusal == RefusalCode.None ? default : new(_provenGroup, 0, _provenEpoch, _voters);
        internal init => (_provenGroup, _provenEpoch, _voters) = (value.Group, value.LeaderEpoch, value.Index);
    }

    /// <summary>The entry's hybrid logical clock timestamp. It is 0 if the entry is not committed, or for a duplicate
    /// whose original is no longer in memory.</summary>
    public ulong Stamp { get; init; }

    /// <summary>A token for reading this write on any replica. Valid only if committed.</summary>
    public SessionToken Token => Outcome == Outcome.Committed ? new SessionToken(Coordinate) : default;

    /// <summary>The evidence of the commit, or <c>default</c>.</summary>
    public CommitCertificate Certificate
    {
        get => _refusal != RefusalCode.None
            ? default
            : new(_contract, _provenGroup, _provenEpoch, _termOrFirst, _indexOrSecond, _voters, _provenTimestamp);
        init
        {
            if (_refusal != RefusalCode.None && !value.IsValid)
            {
                return;
            }

            _refusal = RefusalCode.None;
            _contract = value.Contract;
            _provenGroup = value.Group;
            _provenEpoch = value.ConfigEpoch;
            _termOrFirst = value.Term;
            _indexOrSecond = value.Index;
            _voters = value.Voters;
            _provenTimestamp = value.Stamp;
        }
    }

    /// <summary>How retries are deduplicated. None without a session or key.</summary>
    internal Idempotence Idempotence
    {
        get => Idempotence.Idem(_keys, _retentionSeconds);
        init
        {
            _keys = value.Keys;
            _retentionSeconds = value.RetentionSeconds;
        }
    }

    /// <summary>The consistency guarantee of the result. Only a committed command has one: all others may be lost.
    /// A repeat is ordered as its first attempt was, and its reply is not fresh.</summary>
    public Guarantee Guarantee => Outcome == Outcome.Committed
        ? Guarantee.Committed(Idempotence, IsRepeat, isSigned: _contract == Contract.HotStuffFingerprint)
        : Guarantee.Bottom;

    /// <summary>The reason, if the proposal was refused.</summary>
    public Refusal Refusal
    {
        get => _refusal == RefusalCode.None ? default : new(_refusal, _termOrFirst, _indexOrSecond);
        init
        {
            if (_refusal == value.Code && value.Code == RefusalCode.None)
            {
                return;
            }

            _refusal = value.Code;
            _termOrFirst = value.First;
            _indexOrSecond = value.Second;
            _contract = 0;
            _provenGroup = 0;
            _provenEpoch = 0;
            _voters = 0;
            _provenTimestamp = 0;
        }
    }

    /// <summary>Where the entry was stored, if committed or acknowledged.</summary>
    public Durability Durability { get; init; }

    /// <summary>The failures that this storage survives.</summary>
    internal MediumClass Medium { get; init; }

    /// <summary>The sequence within its session; 0 outside of one.</summary>
    public ulong Sequence { get; init; }

    /// <summary>Whether this was a duplicate. The coordinate and reply are then those of the first execution.</summary>
    public bool IsRepeat { get; init; }

    /// <summary>Whether the command took effect but its reply is no longer available.</summary>
    public bool IsReplyEvicted { get; init; }

    /// <summary>The command took effect, but its reply exceeded 64 KiB and was discarded.
    /// <see cref="IsReplyEvicted"/> is set too, and is all that a repeat reports. Fetch large results with a
    /// query.</summary>
    public bool IsReplyTooLarge { get; init; }

    /// <summary>The full length of the reply, which may exceed the caller's buffer.</summary>
    /// <exception cref="InvalidOperationException">The proposal was refused, its outcome is unknown, or
    /// <see cref="IsReplyEvicted"/> is set.</exception>
    public int ReplyLength
    {
        get => IsAccepted && !IsReplyEvicted ? WrittenReplyLength : throw Failure();
        init => WrittenReplyLength = value;
    }

    /// <summary>0 if there is no reply.</summary>
    internal int WrittenReplyLength { get; private init; }

    private bool IsAccepted => Outcome is Outcome.Committed or Outcome.Acknowledged;

    /// <summary>The durability and storage class, such as quorum/power.</summary>
    private string Level => new Contract { Durability = Durability, Medium = Medium }.ToString();

    /// <summary>Returns this receipt if the proposal is Committed, or Acknowledged as requested.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public Receipt EnsureSuccess() => IsAccepted ? this : throw Failure();

    /// <summary>Formats the outcome with its coordinate or reason.</summary>
    public override string ToString() => Outcome switch
    {
        Outcome.Committed =>
            $"Committed at {Coordinate}, proven by voters {Certificate.Voters:b}, {Level}, {Guarantee}"
            + (IsReplyTooLarge ? $"; the reply exceeded {Limits.ReplyBytesMax} bytes and was discarded" : ""),
        Outcome.Acknowledged => $"Acknowledged at {Coordinate} by the leader alone, {Level}: not committed",
        Outcome.Refused => $"Refused ({Refusal})",
        _ => "Unknown: not decided in time; it may or may not take effect",
    };

    private InvalidOperationException Failure() =>
        new(IsReplyEvicted && !IsReplyTooLarge ? $"{this}; the reply is no longer cached" : ToString());
}

/// <summary>Identifies a proposal made by <c>Group.TryPropose</c>.</summary>
/// <param name="Slot">The proposal's slot.</param>
/// <param name="Generation">Distinguishes successive uses of the slot.</param>
public readonly record struct ProposalTicket(int Slot, uint Generation);

/// <summary>The reason that a group or shard stopped.</summary>
/// <param name="Reason">The cause and remedy.</param>
/// <param name="Cause">The underlying exception, if any.</param>
public sealed record EngineFault(string Reason, Exception? Cause)
{
    /// <summary>The application closed the group or disposed the engine.</summary>
    internal bool IsOrderly { get; init; }

    /// <summary>A restart may clear this group's fault, whatever <see cref="Cause"/> is.</summary>
    internal bool IsTransient { get; init; }
}

/// <summary>An engine or group could not be opened.</summary>
public sealed class EngineOpenException : Exception
{
    /// <summary>Creates the exception without a message.</summary>
    public EngineOpenException()
    {
    }

    /// <summary>Creates the exception with its cause and remedy.</summary>
    public EngineOpenException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with the exception that led to it.</summary>
    public EngineOpenException(string message, Exception innerException)
        : base(message, innerException)
    {
    }

    /// <summary>The group's log is corrupt, and no other member can repair it.</summary>
    internal bool IsCorruption { get; init; }
}
