using System;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>The settings of a <see cref="ControlClient"/>.</summary>
/// <param name="Incarnation">Changes whenever the document is reset here, so that it gets a new actor ID.</param>
/// <param name="BootId">The boot ID, random for each process start.</param>
/// <param name="ReportNs">The minimum time between reports.</param>
/// <param name="HeartbeatNs">The retry delay.</param>
/// <param name="ElectionMaxNs">The time within which a group with a majority usually elects a leader.</param>
internal sealed record ControlClientOptions(
    uint Document,
    string Name,
    uint Replica,
    ulong Incarnation,
    uint BootId,
    long ReportNs,
    long HeartbeatNs,
    long ElectionMaxNs)
{
    /// <summary>The document's ID is reserved, so it may be written before it is registered.</summary>
    internal bool IsReserved { get; init; }

    /// <summary>An earlier copy of the document was discarded, by this start or an earlier one.</summary>
    internal bool WasDiscarded { get; init; }
}

/// <summary>The services that a <see cref="ControlClient"/> needs from its replica. Called within its turn.</summary>
internal interface IControlPort
{
    /// <summary>Time of the turn, monotonic nanoseconds.</summary>
    long Now { get; }

    DocumentState State { get; }

    /// <summary>The control group's state, as far as this replica has applied it.</summary>
    ControlState Control { get; }

    /// <summary>The last appended index of the document's local log.</summary>
    ulong Appended { get; }

    /// <summary>The last applied index of the document's local log.</summary>
    ulong Applied { get; }

    /// <summary>Whether a request is in flight. There is at most one.</summary>
    bool IsRequesting { get; }

    /// <summary>The latest time to poll for the reply; <see cref="long.MaxValue"/> if none is awaited.</summary>
    long ReplyByNs { get; }

    /// <summary>False if no majority is reachable, so that waiting for an answer is pointless.</summary>
    bool MayReply();

    /// <summary>Proposes a command to the control group, and retries until it is decided.</summary>
    void Request(byte[] command);

    /// <summary>Takes the reply if it has arrived.</summary>
    /// <param name="index">The command's index in the control group's log.</param>
    bool TryTakeReply(out ControlReply reply, out ulong index);

    /// <summary>Proposes a command to the document's local log.</summary>
    /// <returns>False if the log has no space.</returns>
    bool TryPropose(ReadOnlySpan<byte> command);

    /// <summary>Logs a message for the operator.</summary>
    void Log(string text);

    /// <summary>Stops the document on this replica.</summary>
    void Stop(string reason);
}
