using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Faults;

/// <summary>Rarely reached points at which a fault is most likely to expose a bug.</summary>
internal enum BuggifySite
{
    /// <summary>A vote was just sent: the voter restarts and must remember it.</summary>
    VoteSent,

    /// <summary>An election was just won: the winner is isolated.</summary>
    ElectionWon,

    /// <summary>A proposer just received Committed: its replica loses power.</summary>
    Answered,

    /// <summary>An election was just won: the winner's power fails before its first entry is durable.</summary>
    Winning,

    /// <summary>A leader has just committed, and its followers do not know: it is isolated.</summary>
    Committed,

    /// <summary>A tail was just truncated: the power fails.</summary>
    Truncated,

    /// <summary>The log just started a new segment: the power fails.</summary>
    NewSegment,

    /// <summary>A follower just sent an acknowledgement: its link to the leader fails.</summary>
    AckSent,

    /// <summary>Entries have just been sent: an old frame of the leader arrives once more.</summary>
    EntriesSent,

    /// <summary>A leader pauses for longer than every election timeout.</summary>
    Leading,

    /// <summary>A leader has just entered a joint configuration: its power fails.</summary>
    InJoint,
}

/// <summary>Injects faults at rare sites. A site is randomly enabled per seed, then fires randomly per visit.</summary>
/// <remarks>Sites are visited in the middle of turns, so faults are queued for the driver to inject.</remarks>
internal sealed class Buggify
{
    private static readonly int Sites = Enum.GetValues<BuggifySite>().Length;

    private readonly Prng _random;
    private readonly bool[] _armed = new bool[Sites];

    internal Buggify(Prng random)
    {
        _random = random;
        for (int i = 0; i < Sites; i++)
        {
            // Only membership changes reach this site, so it is always enabled.
            _armed[i] = i == (int)BuggifySite.InJoint || random.Chance(1, 3);
        }
    }

    /// <summary>Whether injection is suspended.</summary>
    internal bool IsOff { get; set; }

    /// <summary>Sites that have fired and await injection.</summary>
    internal Queue<(BuggifySite Site, uint Replica)> Fired { get; } = new();

    /// <summary>A site's odds of firing. Frequently visited sites fire less often.</summary>
    private static int Odds(BuggifySite site) => site switch
    {
        BuggifySite.Answered or BuggifySite.Committed or BuggifySite.AckSent => 200,
        BuggifySite.EntriesSent => 40,
        _ => 3,
    };

    internal void Visit(BuggifySite site, uint replica)
    {
        if (_armed[(int)site] && !IsOff && _random.Chance(1, Odds(site)))
        {
            Fired.Enqueue((site, replica));
        }
    }
}
