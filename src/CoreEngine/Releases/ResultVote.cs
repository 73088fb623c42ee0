using System;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed;

namespace CoreEngine.Releases;

/// <summary>Lets a database commit only the results that its group has voted for.</summary>
/// <remarks>Any replica can repeat a failure, by not running the command. So a command on which the members cannot
/// agree fails, and only a replica that misses a majority's success pauses. Shard's thread only.</remarks>
/// <param name="refute">Pauses the replica. Takes the entry's index, the transaction's last, and the difference.
/// </param>
internal sealed class ResultVote(
    GroupRuntime runtime, RecentOutcomes outcomes, ReleaseOutbox outbox, ReleaseNegotiation negotiation,
    SkippedEntries skipped, Action<ulong, ulong, string> refute)
{
    private const string FailedElsewhere = "It failed on other replicas, so it changed nothing. See their logs.";
    private const string Disputed = "It gave different results on the replicas, so it changed nothing. Take the time, "
        + "IDs and random values from its CommandContext, and read no setting.";

    private readonly GroupContext _group = runtime.Context;
    private readonly VoteCount _count = new(outcomes.Computed, runtime.Options.Protocol.TrustsPeers);
    private readonly OutcomeArena _offered = new();
    private (ulong First, ulong Attempt) _seen;

    /// <summary>The transaction's first entry whose outcome may not be the group's.</summary>
    private ulong _open;

    /// <summary>The vote on <see cref="_open"/> that this replica offers until the log has it.</summary>
    private ReleaseEntry? _vote;
    private ulong _votes;
    private bool _hasProposed;

    /// <summary>The offered vote asks for no more members than have voted for its first outcome already.</summary>
    private bool _isFinal;

    /// <summary>The members that have voted or abstained are no quorum, so this replica asks the others.</summary>
    private bool _isPolling;

    /// <summary>Monotonic nanoseconds: when the run began, ended and had its vote logged; 0 until then.</summary>
    private long _beganNs;
    private long _ranNs;
    private long _loggedNs;

    /// <summary>No other voter has been heard since this replica last waited for one in vain.</summary>
    private bool _isAlone;

    /// <summary>Another replica decides alone, and should learn that this one votes again.</summary>
    private bool _owesGreeting;

    /// <summary>The log does not commit, so the transaction gives way to queries that accept an old state.</summary>
    internal bool AwaitsQuorum { get; private set; }

    private VoteReader Reader => field ??= new(_group, runtime.Log.ApplyWindow, _count);

    private uint Self => _group.Shard.Replica;

    private bool TrustsPeers => _group.Options.Protocol.TrustsPeers;

    private bool IsVoter => _group.Configuration.Find(Self) is { MayLead: true };

    /// <summary>The offered vote needs no other, so the group may get results that only this replica has.</summary>
    private bool DecidesAlone => _vote is { } vote && (vote.Value == 1 || (_isFinal && vote.Basis == _open));

    private bool IsSole => _group.Configuration.Members.Length == 1;

    /// <summary>The others run the same commands, so a long transaction makes them late.</summary>
    private long GraceNs => (_group.Shard.LeaderlessTimeoutNs / 2) + (_ranNs - _beganNs);

    private int Voters
    {
        get
        {
            int voters = 0;
            foreach (ConfigurationMember member in _group.Configuration.Members)
            {
                voters += member.MayLead ? 1 : 0;
            }

            return voters;
        }
    }

    /// <summary>A job is about to start.</summary>
    internal void Starting() => _beganNs = _group.Shard.Now;

    /// <summary>A vote is about to be applied.</summary>
    internal void Passing(ReadOnlySpan<byte> payload) =>
        _isAlone = _isAlone && (ReleaseEntry.Read(payload)?.Replica == Self
            || VotePolls.ReadNotice(payload) is { Value: (int)VoteNotice.Abstention });

    /// <summary>Proposes this replica's vote.</summary>
    internal void Step()
    {
        if (_group.Pause is not null)
        {
            return;
        }

        if (_vote is { } vote && outbox.IsDue(ReleaseAction.Confirm, _votes))
        {
            outbox.Propose(vote);
            _hasProposed = true;
        }
        else if (_isPolling && outbox.IsDue(ReleaseAction.Confirm, _votes))
        {
            outbox.Propose(new(ReleaseAction.Confirm, Self, _open, (int)VoteNotice.Poll));
        }
        else if (_vote is null && !_isPolling && _owesGreeting && outbox.IsDue(ReleaseAction.Confirm, ++_votes))
        {
            outbox.Propose(new(ReleaseAction.Confirm, Self));
        }

        _owesGreeting = false;
    }

    /// <summary>Asked in each turn, until it gives another ruling than <see cref="Ruling.Wait"/>.</summary>
    internal Ruling Decide(HeldTransaction held)
    {
        if (_seen.Attempt != held.Attempt)
        {
            Begin(held);
        }

        Ruling ruling;
        while ((ruling = Count(held)) == Ruling.Wait && MayHaveVotes(held) && Reader.TryRead())
        {
            // The entries that were read may decide more.
        }

        ruling = ruling == Ruling.Wait ? RuleUndecided(held) : ruling;
        if (ruling != Ruling.Wait)
        {
            (_vote, AwaitsQuorum, _isPolling) = (null, false, false);
        }

        held.IsPledged = DecidesAlone || (AwaitsQuorum && HasDispute() && MustKeep(held));
        return ruling;
    }

    private void Begin(HeldTransaction held)
    {
        // No command is running, so a kill during the wait is not the doing of one.
        skipped.Marker.Leave(0);
        if (_seen.First != held.First)
        {
            Reader.Begin(held.First);
        }

        _count.Restart();
        (_seen, _open, _ranNs) = ((held.First, held.Attempt), held.First, _group.Shard.Now);
        (_vote, _loggedNs, _hasProposed, _isPolling) = (null, 0, false, false);
    }

    /// <summary>A sole replica votes only if a command throws, so that a corrected release does not apply it in a
    /// replay.</summary>
    private bool MayHaveVotes(HeldTransaction held) =>
        !IsSole || held.Thrown is not [] || held.First <= _group.RestartIndex;

    private Ruling Count(HeldTransaction held)
    {
        int quorum = TrustsPeers ? 1 : ((Voters - 1) / 3) + 1;
        for (; _open <= held.Last; _open++)
        {
            CommandOutcome own = outcomes.Computed(_open);
            if (own == default)
            {
                continue;
            }

            if (!_count.TryDecide(_open, quorum, out ReleaseEntry? deciding))
            {
                return Ruling.Wait;
            }

            if (deciding is not null && own.DiffersFrom(VoteCount.OutcomeIn(deciding, _open)))
            {
                return Conform(held, deciding);
            }

            _owesGreeting |= deciding is { Value: 1 } && deciding.Replica != Self && _vote is null && IsVoter
                && negotiation.IsCaughtUp && held.Last + CommandOutcome.Window > _group.Frontiers.Committed;
        }

        return Ruling.Commit;
    }

    private Ruling Conform(HeldTransaction held, ReleaseEntry deciding)
    {
        if (!VoteCount.OutcomeIn(deciding, _open).IsRejection)
        {
            return held.Failed.Remove(_open)
                ? Ruling.Repeat
                : Refute(held, _open, $"gave another result here than on replica {deciding.Replica}");
        }

        // The vote's later failures are probably the group's too, and each would cost another run.
        for (ulong index = _open; index <= (TrustsPeers ? held.Last : _open); index++)
        {
            if (VoteCount.OutcomeIn(deciding, index).IsRejection && !outcomes.Computed(index).IsRejection)
            {
                held.Failed[index] = _count.IsIsolated(index, Self) ? ReasonFor(index) : FailedElsewhere;
            }
        }

        return Ruling.Repeat;
    }

    private string ReasonFor(ulong index) =>
        HasDispute() || _count.HasOtherSuccess(index, Self) ? Disputed : FailedElsewhere;

    /// <summary>Another member has voted for a success that differs from this replica's.</summary>
    private bool HasDispute() =>
        _count.Ballots.Exists(it => !it.Outcome.IsRejection && it.Outcome.DiffersFrom(outcomes.Computed(_open)));

    private Ruling RuleUndecided(HeldTransaction held)
    {
        // The log could not bring the answer before this replica applies more.
        if (runtime.Snapshots.IsInstalling || _group.Shard.IsLogFull
            || (_hasProposed && outbox.Obstacle.Code == RefusalCode.LogFull))
        {
            return Ruling.Commit;
        }

        if (MayHaveVotes(held) && Reader.IsBehind)
        {
            return Ruling.Wait;
        }

        if (IsSole)
        {
            ulong thrown = held.Thrown.Find(index => index >= _open);
            if (thrown == 0)
            {
                return Ruling.Commit;
            }

            if (thrown <= skipped.RanIndex)
            {
                return Reader.Last < _group.RestartIndex
                    ? Ruling.Wait
                    : Refute(held, thrown, "throws in this replay, and did not before the restart");
            }
        }

        return IsVoter ? Vote(held) : AwaitVoters();
    }

    /// <summary>A newcomer may be replaying the log of a replica that had no peers, and so did not vote.</summary>
    private Ruling AwaitVoters()
    {
        bool isLate = _isAlone || outbox.HasReached(_ranNs + GraceNs);
        _isAlone = isLate && !negotiation.IsCaughtUp && _count.Ballots is [];
        AwaitsQuorum = isLate;
        return _isAlone ? Ruling.Commit : Ruling.Wait;
    }

    private Ruling Vote(HeldTransaction held)
    {
        CommandOutcome own = outcomes.Computed(_open);
        if (!_count.Ballots.Contains((Self, own)))
        {
            if (_vote is null)
            {
                Offer(held, _isAlone && NeedsNoVoter() ? 1 : (Voters / 2) + 1, isFinal: false);
            }

            AwaitsQuorum = outbox.HasReached(_ranNs + GraceNs);
            return Ruling.Wait;
        }

        _loggedNs = _loggedNs == 0 ? _group.Shard.Now : _loggedNs;
        _vote = DecidesAlone && TrustsPeers ? _vote : null;
        bool isDisputed = _count.Ballots.Exists(it => it.Outcome.DiffersFrom(own));
        if (isDisputed && !own.IsRejection && !DecidesAlone && !MustKeep(held)
            && (_count.CountMembers(null) >= Voters || outbox.HasReached(_loggedNs + GraceNs)))
        {
            return FailDisputed(held);
        }

        return DecideAloneIfLate(held, isDisputed);
    }

    /// <summary>A Raft group must go on with any quorum, also if that includes a witness or a paused replica. But a
    /// member that is only slow must be waited for, or one replica's result could pause all the others.</summary>
    private Ruling DecideAloneIfLate(HeldTransaction held, bool isDisputed)
    {
        long lateNs = _loggedNs + ((isDisputed ? 2 : 1) * GraceNs);
        AwaitsQuorum = outbox.HasReached(TrustsPeers ? lateNs + GraceNs : lateNs);
        if (!TrustsPeers || _vote is not null || !((_isAlone && !isDisputed) || outbox.HasReached(lateNs)))
        {
            return Ruling.Wait;
        }

        if (!HasConsent())
        {
            Poll();
            return Ruling.Wait;
        }

        if (held.HasYielded)
        {
            // Otherwise the vote would decide for results that no replica holds.
            return Ruling.Repeat;
        }

        (_isAlone, _loggedNs, AwaitsQuorum) = (!isDisputed, _group.Shard.Now, false);
        Offer(held, _count.CountMembers(outcomes.Computed(_open)), isFinal: true);
        return Ruling.Wait;
    }

    private bool NeedsNoVoter() =>
        QuorumSystem.CanCommit(_group.Configuration, member => !member.MayLead || member.Replica == Self);

    private bool HasConsent() => QuorumSystem.CanCommit(
        _group.Configuration, member => !member.MayLead || _count.Consents(member.Replica, _open));

    private void Poll()
    {
        if (!_isPolling)
        {
            _isPolling = true;
            _votes++;
            WakeUp();
        }
    }

    /// <summary>A command that reads the clock may never repeat a result that has been decided. So the first voter
    /// keeps its transaction, until another has repeated the earlier commands and voted for the failure.</summary>
    private bool MustKeep(HeldTransaction held)
    {
        bool hasDecided = false;
        for (ulong index = held.First; index < _open; index++)
        {
            hasDecided |= outcomes.Computed(index) is var it && it != default && !it.IsRejection;
        }

        return hasDecided && _count.Ballots[0].Replica == Self
            && !_count.Ballots.Exists(static it => it.Outcome.IsRejection);
    }

    private Ruling FailDisputed(HeldTransaction held)
    {
        string reason = ReasonFor(_open);
        _group.Report(LogEvent.CommandFailed, $"{Describe(held, _open)} is rejected: {reason}");
        held.Failed[_open] = reason;
        for (ulong index = _open + 1; index <= held.Last; index++)
        {
            if (!outcomes.Computed(index).IsRejection && _count.IsIsolated(index, Self))
            {
                held.Failed[index] = reason;
            }
        }

        return Ruling.Repeat;
    }

    /// <param name="needed">How many members must agree, including this one. HotStuff ignores it.</param>
    private void Offer(HeldTransaction held, int needed, bool isFinal)
    {
        _offered.Clear();
        Memory<CommandOutcome> own = _offered.Take((int)(held.Last - _open + 1));
        for (int i = 0; i < own.Length; i++)
        {
            own.Span[i] = outcomes.Computed(_open + (ulong)i);
        }

        _vote = new(ReleaseAction.Confirm, Self, _open, TrustsPeers ? needed : 0) { Outcomes = own };
        (_isFinal, _isPolling) = (isFinal, false);
        _votes++;
        WakeUp();
    }

    private Ruling Refute(HeldTransaction held, ulong index, string difference)
    {
        refute(index, held.Last, $"{Describe(held, index)} {difference}");
        return Ruling.Abort;
    }

    private static string Describe(HeldTransaction held, ulong index) =>
        held.Names[index % CommandOutcome.Window] is { Length: > 0 } name
            ? $"the command '{name}' at index {index}"
            : $"the entry at index {index}";

    private void WakeUp()
    {
        _group.Control.Signal();
        _group.Shard.TurnAgain = true;
    }
}
