using System;
using System.Collections.Generic;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Simulation.Checkers;

/// <summary>
/// The anomalies that violate serializability. G-names are Adya's own ("Weak consistency", thesis, MIT 1999).
/// </summary>
internal enum TransactionAnomaly
{
    /// <summary>G0, write cycle: a cycle of write dependencies alone.</summary>
    G0,

    /// <summary>G1a, aborted read: a committed transaction read what an aborted one wrote.</summary>
    G1a,

    /// <summary>G1b, intermediate read: a committed transaction read what its writer overwrote itself.</summary>
    G1b,

    /// <summary>G1c, circular information flow: a cycle of write and read dependencies, at least one a read.</summary>
    G1c,

    /// <summary>G-single: a cycle with exactly one anti-dependency.</summary>
    GSingle,

    /// <summary>G2-item: a cycle with anti-dependencies on items, here two or more.</summary>
    G2Item,

    /// <summary>Not Adya's: a transaction contradicts its own earlier steps.</summary>
    Internal,

    /// <summary>
    /// Not Adya's: neither of two reads of a key is a prefix of the other, so it has no version order.
    /// </summary>
    IncompatibleOrder,

    /// <summary>Not Adya's: a read returned an element that nobody appended, or one element twice.</summary>
    UnwrittenRead,
}

/// <summary>
/// How a transaction depends on another (Adya, section 3.1). The values can be combined.
/// </summary>
[Flags]
internal enum Dependencies
{
    /// <summary>None.</summary>
    None = 0,

    /// <summary>ww: the later transaction installed the next version.</summary>
    WriteWrite = 1,

    /// <summary>wr: the later transaction read the version.</summary>
    WriteRead = 2,

    /// <summary>rw, anti-dependency: the later transaction overwrote the version that the earlier read.</summary>
    ReadWrite = 4,
}

/// <summary>An edge of the dependency graph: From precedes To in every serial order.</summary>
/// <param name="From">The index of the earlier transaction.</param>
/// <param name="To">The index of the later transaction.</param>
/// <param name="Kind">Exactly one kind.</param>
/// <param name="Key">The key over which they depend.</param>
internal readonly record struct Dependency(int From, int To, Dependencies Kind, string Key)
{
    /// <summary>The edge as in a report.</summary>
    public override string ToString()
    {
        string kind = Kind switch
        {
            Dependencies.WriteWrite => "ww",
            Dependencies.WriteRead => "wr",
            _ => "rw",
        };
        return $"T{From} -{kind} {Key}-> T{To}";
    }
}

/// <summary>The outcome of a transaction.</summary>
internal enum TransactionOutcome
{
    /// <summary>It committed.</summary>
    Committed,

    /// <summary>It did not and will not commit.</summary>
    Aborted,

    /// <summary>The outcome is unknown. It counts as committed if its writes were read.</summary>
    Unknown,
}

/// <summary>A transaction with what is known about it.</summary>
/// <param name="Number">Its index in invocation order, from 0.</param>
/// <param name="Process">The client's process.</param>
/// <param name="Outcome">How it ended.</param>
/// <param name="Steps">Its steps; reads are filled in when it committed.</param>
internal sealed record HistoryTransaction(
    int Number, int Process, TransactionOutcome Outcome, IReadOnlyList<TransactionStep> Steps)
{
    /// <summary>The transaction as a line of a report.</summary>
    public override string ToString() => $"T{Number} (process {Process}, {Outcome}): {string.Join(", ", Steps)}";
}

/// <summary>An anomaly found.</summary>
/// <param name="Kind">The kind of anomaly.</param>
/// <param name="Explanation">A description of the cycle or the read.</param>
/// <param name="Cycle">The edges in their order; empty when the anomaly is not a cycle.</param>
/// <param name="Transactions">The transactions in it.</param>
internal sealed record FoundAnomaly(
    TransactionAnomaly Kind,
    string Explanation,
    IReadOnlyList<Dependency> Cycle,
    IReadOnlyList<HistoryTransaction> Transactions);

/// <summary>The outcome of a check of serializability.</summary>
internal sealed record SerializabilityVerdict
{
    /// <summary>The outcome.</summary>
    public required Judgement Judgement { get; init; }

    /// <summary>An explanation of the outcome.</summary>
    public required string Explanation { get; init; }

    /// <summary>At most one anomaly of each kind, in the order of the kinds.</summary>
    public IReadOnlyList<FoundAnomaly> Anomalies { get; init; } = Array.Empty<FoundAnomaly>();

    /// <summary>Transactions in the graph.</summary>
    public int Transactions { get; init; }

    /// <summary>Edges of the graph.</summary>
    public int Edges { get; init; }
}
