using System;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>The position and freshness of a read.</summary>
public readonly record struct ReadResult
{
    // A read is refused or degraded, never both, so one field holds either reason. The flags share a word.
    private readonly Refusal _reason;
    private readonly TimeSpan _age;
    private readonly bool _hasAge;
    private readonly bool _isDegraded;

    /// <summary>Whether the read succeeded. If not, see <see cref="Refusal"/>.</summary>
    public bool IsGranted => _reason.Code == RefusalCode.None || _isDegraded;

    /// <summary>Whether the read was granted at its fallback level. <see cref="Age"/> and <see cref="Guarantee"/>
    /// describe what was served.</summary>
    public bool IsDegraded => _isDegraded;

    /// <summary>The last log index included in the state that was read.</summary>
    /// <exception cref="InvalidOperationException">The read was refused.</exception>
    public ulong Index { get => IsGranted ? field : throw Failure(); init; }

    /// <summary>Term of the entry at <see cref="Index"/>; 0 before the first one.</summary>
    /// <exception cref="InvalidOperationException">The read was refused.</exception>
    public ulong Term { get => IsGranted ? field : throw Failure(); init; }

    /// <summary>A token for monotonic reads on any replica. Invalid if the read was refused or the log is
    /// empty.</summary>
    public SessionToken Token => !IsGranted || Term == 0
        ? default
        : new SessionToken(Certificate.Group, Certificate.ConfigEpoch, Term, Index);

    /// <summary>The evidence of freshness. Its index is below <see cref="Index"/> if more entries were applied
    /// since.</summary>
    public ReadCertificate Certificate { get; init; }

    /// <summary>The maximum staleness: zero for a fresh read, or null if unknown.</summary>
    public TimeSpan? Age
    {
        get => _hasAge ? _age : null;
        init => (_age, _hasAge) = (value.GetValueOrDefault(), value.HasValue);
    }

    /// <summary>The guarantee provided: at least the one requested, unless the read is degraded. A refused read has
    /// <see cref="Guarantee.Bottom"/>.</summary>
    public Guarantee Guarantee { get; init; }

    /// <summary>The reason, if the read was refused.</summary>
    public Refusal Refusal
    {
        get => _isDegraded ? default : _reason;
        init => (_reason, _isDegraded) = value == default && _isDegraded ? (_reason, true) : (value, false);
    }

    /// <summary>If the read is degraded, the refusal that it would have got without a fallback.</summary>
    public Refusal DegradedBy
    {
        get => _isDegraded ? _reason : default;
        init => (_reason, _isDegraded) = value == default ? (Refusal, false) : (value, true);
    }

    /// <summary>Returns this result if the read was granted.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public ReadResult EnsureSuccess() => IsGranted ? this : throw Failure();

    /// <summary>Formats the position and freshness, or the refusal.</summary>
    public override string ToString() => !IsGranted
        ? $"Refused ({Refusal})"
        : $"Granted at index {Index}, {Guarantee}" + (IsDegraded ? $", degraded ({DegradedBy})" : "");

    internal static ReadResult Refused(in Refusal refusal) => new() { Refusal = refusal, Guarantee = Guarantee.Bottom };

    private InvalidOperationException Failure() => new(ToString());
}

/// <summary>A query's value and its freshness.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
/// <param name="Point">The position and freshness of the read, or its refusal.</param>
/// <param name="Value">The query's result.</param>
public readonly record struct QueryResult<T>(ReadResult Point, T? Value)
{
    private const string Returned = "returned";

    /// <summary><see cref="Returned"/>, a <see cref="Typed.Rejection"/>, or null in a <c>default</c> instance, which no
    /// query has returned. One field keeps the result small.</summary>
    private readonly object? _state = Returned;
    private readonly T? _value = Value;

    internal QueryResult(Rejection rejection)
        : this(new() { Guarantee = Guarantee.Bottom }, default) => _state = rejection;

    /// <summary>Whether the query has returned. <see cref="Value"/> is then its result, which is null only if the query
    /// returned null.</summary>
    [JsonIgnore]
    [MemberNotNullWhen(true, nameof(Value))]
    public bool IsGranted => _state is string && Point.IsGranted;

    /// <summary>The query's result.</summary>
    /// <exception cref="InvalidOperationException">The query was refused or rejected. The message says why.
    /// </exception>
    public T? Value
    {
        get => IsGranted ? _value : throw Failure();
        init => (_value, _state) = (value, Returned);
    }

    /// <summary>Null unless the query threw an exception that it declares.</summary>
    internal Rejection? Rejection => _state as Rejection;

    /// <summary>Whether the query threw this exception or a subclass of it. Only an exception that the query declares
    /// with <see cref="RejectsAttribute{TException}"/> gives a result, and its <see cref="Point"/> has no position.
    /// </summary>
    public bool IsRejectedWith<TException>()
        where TException : Exception => Rejection?.Is(typeof(TException)) == true;

    /// <summary>Returns this result if the query ran.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public QueryResult<T> EnsureSuccess() => IsGranted ? this : throw Failure();

    /// <summary>Formats the value, or the refusal.</summary>
    public override string ToString() =>
        IsGranted ? $"Granted: {_value}"
        : Rejection is not null ? $"Rejected: {Rejection}"
        : _state is null ? "No query has returned this result."
        : Point.ToString();

    private InvalidOperationException Failure() => new(ToString());
}
