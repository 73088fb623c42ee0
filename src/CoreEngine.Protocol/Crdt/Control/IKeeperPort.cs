using System;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>What a <see cref="DocumentKeeper"/> is told once.</summary>
/// <param name="Document">The document's number.</param>
/// <param name="Name">Its name.</param>
/// <param name="Replica">This replica's number.</param>
/// <param name="Incarnation">Another one whenever the document begins anew here: who has lost its state gets another
/// number.</param>
/// <param name="Life">Random at each start of the process.</param>
/// <param name="ReportNs">The pause between two reports.</param>
/// <param name="HeartbeatNs">The pause before something that did not work is tried again.</param>
/// <param name="ElectionMaxNs">Longer than a group with a majority is without a leader, mostly.</param>
internal sealed record KeeperOptions(
    uint Document,
    string Name,
    uint Replica,
    ulong Incarnation,
    uint Life,
    long ReportNs,
    long HeartbeatNs,
    long ElectionMaxNs)
{
    /// <summary>The document's ID is reserved, so it may be written before it is registered.</summary>
    internal bool IsReserved { get; init; }

    /// <summary>An earlier copy of the document was discarded when it was opened.</summary>
    internal bool WasDiscarded { get; init; }
}

/// <summary>What a <see cref="DocumentKeeper"/> needs of the replica that it is a part of. Called within its turn.
/// </summary>
internal interface IKeeperPort
{
    /// <summary>Time of the turn, monotonic nanoseconds.</summary>
    long Now { get; }

    /// <summary>The document.</summary>
    DocumentState State { get; }

    /// <summary>The control group, as far as this replica has heard it.</summary>
    ControlState Control { get; }

    /// <summary>The last command that was put into the document's own log.</summary>
    ulong Appended { get; }

    /// <summary>The last one that the document has carried out.</summary>
    ulong Applied { get; }

    /// <summary>A question is open: there is one at a time.</summary>
    bool IsAsking { get; }

    /// <summary>When to look for the answer, at the latest; <see cref="long.MaxValue"/>: none is waited for.</summary>
    long AnswerByNs { get; }

    /// <summary>False if no majority is reachable, so that waiting for an answer is pointless.</summary>
    bool MayAnswer();

    /// <summary>Puts a command to the control group, again and again until it is decided.</summary>
    void Ask(byte[] command);

    /// <summary>Takes the answer when it is there.</summary>
    /// <param name="index">Where the command stands in the control group's log.</param>
    bool TryTakeAnswer(out ControlReply reply, out ulong index);

    /// <summary>Proposes a command to the document's own log.</summary>
    /// <returns>False when there is no room.</returns>
    bool TryPropose(ReadOnlySpan<byte> command);

    /// <summary>Tells people.</summary>
    void Say(string text);

    /// <summary>The document cannot go on here.</summary>
    void Stop(string reason);
}
