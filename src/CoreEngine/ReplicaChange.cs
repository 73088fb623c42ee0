using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Serialization;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>A change of the cluster's machines. See <see cref="Engine.ChangeReplicasAsync"/>.</summary>
/// <param name="Add">The replicas to add.</param>
/// <param name="Remove">The replicas to retire. One that is also added is replaced by its new incarnation.</param>
public sealed record ReplicaChange(IReadOnlyList<Peer> Add, IReadOnlyList<uint> Remove)
{
    /// <summary>The latest progress line of a pending change.</summary>
    public string Status { get; init; } = "";

    /// <summary>No operator has asked for it, so nobody has given up on a retiring replica that is down.</summary>
    internal bool IsAutomatic { get; init; }

    /// <summary>The incarnation that has asked for an automatic addition, or 0.</summary>
    internal ulong AskedBy { get; init; }

    /// <summary>It has passed its checks, and may have taken steps.</summary>
    internal bool HasBegun { get; init; }

    /// <summary>It was read from disk, and has passed no check since. The cluster may have moved on.</summary>
    internal bool IsResuming { get; init; }

    /// <summary>Its last check has passed, so its coordinator reaches all that it needs.</summary>
    internal bool IsStepping { get; init; }

    /// <summary>Formats the change, such as <c>add 4 at node4:7101, remove 1</c>.</summary>
    public override string ToString() => string.Join(
        ", ",
        Add.Select(static it => $"add {it.Replica} at {it.EndPoint}").Concat(Remove.Select(id => $"remove {id}")));
}

/// <summary>The result of changing the cluster's machines, of forced recovery or of an erasure.</summary>
/// <param name="Outcome">Committed if it is complete, Refused if nothing changed, and Unknown if it has begun and has
/// not finished.</param>
/// <param name="Message">What was done, or the cause and the remedy.</param>
public sealed record ReplicaChangeResult(Outcome Outcome, string Message) : IJsonOnSerializing
{
    /// <summary>Returns this result if the change is complete.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public ReplicaChangeResult EnsureSuccess() =>
        Outcome == Outcome.Committed ? this : throw new InvalidOperationException($"{Outcome}: {Message}");

    /// <summary>Keeps an endpoint from sending a failure as JSON with status 200.</summary>
    void IJsonOnSerializing.OnSerializing() => _ = EnsureSuccess();
}
