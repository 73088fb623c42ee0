using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;

namespace CoreEngine;

/// <summary>The position and freshness of a read.</summary>
public readonly record struct ReadResult
{
    /// <summary>Whether the read succeeded. If not, see <see cref="Refusal"/>.</summary>
    public bool IsGranted => Refusal.Code == RefusalCode.None;

    /// <summary>The last log index included in the state that was read.</summary>
    public ulong Index { get; init; }

    /// <summary>Term of the entry at <see cref="Index"/>; 0 before the first one.</summary>
    public ulong Term { get; init; }

    /// <summary>A token for monotonic reads on any replica. Invalid if the read was refused or the log is
    /// empty.</summary>
    public SessionToken Token => !IsGranted || Term == 0
        ? default
        : new SessionToken(Certificate.Group, Certificate.ConfigEpoch, Term, Index);

    /// <summary>The evidence of freshness. Its index is below <see cref="Index"/> if more entries were applied
    /// since.</summary>
    public ReadCertificate Certificate { get; init; }

    /// <summary>The maximum staleness: zero for a fresh read, or null if unknown.</summary>
    public TimeSpan? Age { get; init; }

    /// <summary>The guarantee provided, which is at least the one requested.</summary>
    public Guarantee Guarantee { get; init; }

    /// <summary>The reason, if the read was refused.</summary>
    public Refusal Refusal { get; init; }

    internal static ReadResult Refused(in Refusal refusal) => new() { Refusal = refusal, Guarantee = Guarantee.Floor };
}

/// <summary>A query's value and its freshness.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
/// <param name="Point">The read point; when not granted, <paramref name="Value"/> is default.</param>
/// <param name="Value">The query's result.</param>
public readonly record struct QueryResult<T>(ReadResult Point, T? Value);
