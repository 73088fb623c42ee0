using System;
using System.Collections.Generic;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Releases;

/// <summary>Finds the group's outcome of a database's command in the members' logged votes.</summary>
/// <remarks>The first outcome that enough members have voted for is the group's, and a member may vote again. Only the
/// log and the outcomes of earlier commands count, so every replica finds the same one.</remarks>
/// <param name="own">This replica's outcomes. Before the command that is counted, they must be the group's.</param>
/// <param name="trustsPeers">Each vote says how many it needs. Otherwise, members may lie.</param>
internal sealed class VoteCount(Func<ulong, CommandOutcome> own, bool trustsPeers)
{
    /// <summary>In the order of the log, each with the index up to which it is known to agree with the group.</summary>
    private readonly List<(ReleaseEntry Entry, ulong AgreesBefore)> _votes = [];
    private readonly HashSet<uint> _members = [];

    /// <summary>By member: the last entry on which it casts no vote that this replica could count.</summary>
    private readonly Dictionary<uint, ulong> _abstentions = [];

    /// <summary>The votes on the command that was counted last, in the order of the log.</summary>
    internal List<(uint Replica, CommandOutcome Outcome)> Ballots { get; } = [];

    /// <summary>The members that have moved on from that command without a decision.</summary>
    private HashSet<uint> Passed { get; } = [];

    /// <summary>The default if the vote says nothing of that entry.</summary>
    internal static CommandOutcome OutcomeIn(ReleaseEntry vote, ulong index) =>
        index >= vote.Basis && index - vote.Basis < (ulong)vote.Outcomes.Length
            ? vote.Outcomes.Span[(int)(index - vote.Basis)]
            : default;

    internal void Clear() => _votes.Clear();

    internal void Add(ReleaseEntry vote) => _votes.Add((vote, vote.Basis));

    internal void Abstain(uint replica, ulong through) =>
        _abstentions[replica] = ulong.Max(_abstentions.GetValueOrDefault(replica), through);

    /// <summary>Whether a member has voted for this replica's outcome of the command that was counted last, or casts
    /// no vote on it.</summary>
    internal bool Consents(uint replica, ulong index) => _abstentions.GetValueOrDefault(replica) >= index
        || Ballots.Exists(it => it.Replica == replica && !it.Outcome.DiffersFrom(own(index)));

    /// <summary>The replica has run the commands again, so their outcomes may have changed.</summary>
    internal void Restart()
    {
        for (int i = 0; i < _votes.Count; i++)
        {
            _votes[i] = (_votes[i].Entry, _votes[i].Entry.Basis);
        }
    }

    /// <summary>Call it with rising indexes.</summary>
    /// <param name="quorum">More than the number of members that may lie.</param>
    /// <param name="deciding">Null if others have applied the command unchecked, as on a full log.</param>
    /// <returns>False if the votes so far decide nothing.</returns>
    internal bool TryDecide(ulong index, int quorum, out ReleaseEntry? deciding)
    {
        deciding = null;
        Ballots.Clear();
        Passed.Clear();
        CommandOutcome mine = own(index);
        for (int i = 0; i < _votes.Count; i++)
        {
            ReleaseEntry vote = _votes[i].Entry;
            if (vote.Basis > index && Passed.Add(vote.Replica) && Passed.Count >= quorum)
            {
                return true;
            }

            CommandOutcome outcome = OutcomeIn(vote, index);
            if (outcome.HasEntryOf(mine) && AgreesBefore(i, index))
            {
                Ballots.Add((vote.Replica, outcome));
                if (CountMembers(outcome) >= (trustsPeers ? vote.Value : quorum))
                {
                    deciding = vote;
                    return true;
                }
            }
            else if (vote.Basis == index)
            {
                // That member has rejected other commands in the past, which only a comparison of states can settle.
                Abstain(vote.Replica, index);
            }
        }

        return false;
    }

    /// <summary>The members among the <see cref="Ballots"/> that have voted for an outcome, or for any.</summary>
    internal int CountMembers(CommandOutcome? outcome)
    {
        _members.Clear();
        foreach ((uint replica, CommandOutcome theirs) in Ballots)
        {
            // A liar could vote for an outcome without hashes, which differs from none.
            if (outcome is not { } wanted || (trustsPeers ? !theirs.DiffersFrom(wanted) : theirs == wanted))
            {
                _ = _members.Add(replica);
            }
        }

        return _members.Count;
    }

    /// <summary>Whether other members have voted on a command, and none of them for this replica's outcome.</summary>
    internal bool IsIsolated(ulong index, uint self)
    {
        (CommandOutcome mine, bool isOpposed) = (own(index), false);
        foreach ((ReleaseEntry vote, _) in _votes)
        {
            if (vote.Replica != self && OutcomeIn(vote, index) is var theirs && theirs.HasEntryOf(mine))
            {
                if (!theirs.DiffersFrom(mine))
                {
                    return false;
                }

                isOpposed = true;
            }
        }

        return isOpposed;
    }

    /// <summary>Whether a command has succeeded with another result on another member, even before an earlier
    /// command was rejected. That member may have failed both at once, and then votes for no other success.</summary>
    internal bool HasOtherSuccess(ulong index, uint self) => _votes.Exists(it => it.Entry.Replica != self
        && OutcomeIn(it.Entry, index) is { IsRejection: false } theirs
        && theirs != default && (!theirs.HasEntryOf(own(index)) || theirs.DiffersFrom(own(index))));

    /// <summary>After an outcome that is not the group's, a vote's others were computed on a wrong state.</summary>
    private bool AgreesBefore(int position, ulong index)
    {
        (ReleaseEntry vote, ulong at) = _votes[position];
        while (at < index && !OutcomeIn(vote, at).DiffersFrom(own(at)))
        {
            at++;
        }

        _votes[position] = (vote, at);
        return at >= index;
    }
}
