using System;

namespace CoreEngine.Simulation.Exploration;

/// <summary>The bounds of an exploration. Within them, every order of events is tried.</summary>
internal sealed record ExplorerBounds
{
    /// <summary>The highest term that an election may reach.</summary>
    public int TermMax { get; init; } = 3;

    /// <summary>How many election timeouts end, and how many leaders find themselves without a quorum.</summary>
    public int Timeouts { get; init; } = 3;

    /// <summary>How many commands are proposed, in addition to each leader's no-op entry.</summary>
    public int Entries { get; init; } = 1;

    /// <summary>How many times a replica loses its volatile state and restarts.</summary>
    public int Crashes { get; init; } = 1;

    /// <summary>How many messages arrive twice.</summary>
    public int Duplicates { get; init; }

    /// <summary>How many messages are taken off the network. Loss itself needs no budget: a message may stay in flight
    /// for ever. This only makes room below <see cref="InFlightMax"/>.</summary>
    public int Drops { get; init; }

    /// <summary>How many times a leader's heartbeat is due.</summary>
    public int Heartbeats { get; init; }

    /// <summary>How many times a leader abandons in-flight entries and resends from its followers' logs.</summary>
    public int Resends { get; init; }

    /// <summary>The replicas and the allowed membership changes.</summary>
    public MemberPlan Members { get; init; } = MemberPlan.Fixed;

    /// <summary>How many membership changes a leader accepts.</summary>
    public int Changes { get; init; }

    /// <summary>How many snapshots are taken, each of which trims the log before it.</summary>
    public int Snapshots { get; init; }

    /// <summary>How many times a leader sends its snapshot to a member that needs it.</summary>
    public int Transfers { get; init; }

    /// <summary>The limit on messages in flight. Steps that would exceed it are skipped and counted.</summary>
    public int InFlightMax { get; init; } = 24;

    /// <summary>Entries in one message.</summary>
    public int AppendEntriesMax { get; init; } = 8;

    /// <summary>Every completion of a write is a step of its own. Else a write completes within the step that asked
    /// for it, or is lost with it by a crash.</summary>
    public bool WritesApart { get; init; }

    /// <summary>Whether pre-votes are explored. If not, a timeout starts an election directly, which covers a superset
    /// of the engine's elections.</summary>
    public bool PreVotes { get; init; }

    /// <summary>Commands come from followers, which commit them without waiting for the leader, and some replica reads
    /// once.</summary>
    public bool FollowerCalls { get; init; }

    /// <summary>Steps from the start.</summary>
    public int DepthMax { get; init; } = int.MaxValue;

    /// <summary>Distinct states, up to symmetry.</summary>
    public int StatesMax { get; init; } = 20_000_000;

    /// <summary>The limit on wall time, for interactive use.</summary>
    public TimeSpan TimeMax { get; init; } = TimeSpan.MaxValue;

    /// <summary>Whether states that differ only in replica IDs are treated as equal.</summary>
    public bool Symmetry { get; init; } = true;

    /// <summary>Makes a crash lose a durable vote, to test the explorer itself.</summary>
    public bool ForgetsVotes { get; init; }

    /// <summary>Bounds within which counting an entry of an older term loses it (Raft paper, figure 8). With three
    /// replicas it takes four elections, one entry in a message, and no command but the no-op entries.</summary>
    /// <remarks>At most four messages are in flight, which keeps the loss reachable and the state space small enough to
    /// search fully.</remarks>
    internal static ExplorerBounds Figure8 { get; } = new()
    {
        TermMax = 4,
        Timeouts = 4,
        Entries = 0,
        Crashes = 0,
        AppendEntriesMax = 1,
        InFlightMax = 4,
    };

    /// <summary>Bounds within which a read can miss a follower's commit.</summary>
    internal static ExplorerBounds FollowerCommit { get; } = new()
    {
        TermMax = 1,
        Timeouts = 1,
        Crashes = 0,
        FollowerCalls = true,
        InFlightMax = 5,
    };

    /// <summary>Bounds within which a vote that a restart forgets gives a term two leaders.</summary>
    internal static ExplorerBounds ForgottenVote { get; } = new()
    {
        TermMax = 2,
        Timeouts = 2,
        Entries = 1,
        Crashes = 1,
    };
}
