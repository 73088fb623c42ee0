using System;
using System.Collections.Generic;
using System.ComponentModel;
using CoreEngine.Model.Guarantees;

namespace CoreEngine.Model.Modes;

/// <summary>The operations that a mode allows.</summary>
[Flags]
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ModeOperations : byte
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>Read what this replica holds, without a barrier.</summary>
    LocalRead = 1,

    /// <summary>Vote, campaign, and bring followers up to the leader's log.</summary>
    Elect = 2,

    /// <summary>Read after a quorum has confirmed the leader.</summary>
    LinearizableRead = 4,

    /// <summary>Commit proposals.</summary>
    Propose = 8,

    /// <summary>Read on the leader under its lease.</summary>
    LeaseRead = 16,
}

/// <summary>A transition out of a mode.</summary>
/// <param name="Evidence">The condition that causes the transition.</param>
/// <param name="To">The mode that follows.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ModeExit(string Evidence, Mode To);

/// <summary>One row of a <see cref="ModeMatrix"/>.</summary>
/// <param name="Mode">The mode.</param>
/// <param name="Entry">The conditions for entering it. One is enough unless the text says otherwise.</param>
/// <param name="Exits">The transitions to other modes.</param>
/// <param name="Allowed">The allowed operations.</param>
/// <param name="Guarantee">The strongest guarantee available.</param>
/// <param name="Promise">A readable description of the service.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ModeRow(
    Mode Mode,
    IReadOnlyList<string> Entry,
    IReadOnlyList<ModeExit> Exits,
    ModeOperations Allowed,
    Guarantee Guarantee,
    string Promise);

/// <summary>Describes the four modes and the transitions between them.</summary>
/// <remarks>Safety holds in every mode. A mode is a health report, and no call depends on it.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ModeMatrix
{
    private readonly ModeRow[] _rows;

    private ModeMatrix(params ModeRow[] rows)
    {
        for (int i = 0; i < rows.Length; i++)
        {
            Invariant.Holds((int)rows[i].Mode == i);
        }

        _rows = rows;
    }

    /// <summary>The modes of a Raft group.</summary>
    public static ModeMatrix Consensus { get; } = new(
        new ModeRow(
            Mode.Floor,
            ["the group is open and has not yet heard from a leader"],
            [new ModeExit("the replica campaigns", Mode.Recovery)],
            ModeOperations.LocalRead,
            Guarantee.LocalRead,
            "starting: local reads only"),
        new ModeRow(
            Mode.Recovery,
            [
                "no leader of the current term is known",
                "an election timeout passed without a message from a leader",
                "a leader lost its quorum for an election timeout and stepped down",
            ],
            [new ModeExit("a leader of the current term is known, and a quorum has confirmed it", Mode.Target)],
            ModeOperations.LocalRead | ModeOperations.Elect,
            Guarantee.LocalRead,
            "electing a leader: nothing is decided, local reads only"),
        new ModeRow(
            Mode.Degraded,
            [
                "heartbeats of the leader are missed, the election timeout has not passed",
                "the leader's last quorum confirmation is older than half of ElectionMax",
                "the leader has no committed entry of its own term yet",
            ],
            [
                new ModeExit("a quorum confirmed the leader again", Mode.Target),
                new ModeExit("the election timeout passed", Mode.Recovery),
            ],
            ModeOperations.LocalRead | ModeOperations.Elect | ModeOperations.LinearizableRead | ModeOperations.Propose
                | ModeOperations.LeaseRead,
            Guarantee.CommittedLine,
            "slow: results stay correct, calls may time out"),
        new ModeRow(
            Mode.Target,
            ["a leader of the current term is known, its no-op is committed, and a quorum confirms it (all three)"],
            [
                new ModeExit("a heartbeat is missed, or the last quorum confirmation has aged", Mode.Degraded),
                new ModeExit("a higher term is seen, or the leader is lost", Mode.Recovery),
            ],
            ModeOperations.LocalRead | ModeOperations.Elect | ModeOperations.LinearizableRead | ModeOperations.Propose
                | ModeOperations.LeaseRead,
            Guarantee.CommittedLine,
            "proposals commit in one trip to a quorum, reads are linearizable"));

    /// <summary>The rows, from Floor to Target.</summary>
    public IReadOnlyList<ModeRow> Rows => _rows;

    /// <summary>The row of a mode.</summary>
    public ModeRow Row(Mode mode) => _rows[(int)mode];
}
