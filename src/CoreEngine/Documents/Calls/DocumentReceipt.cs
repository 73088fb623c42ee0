using System;
using System.Globalization;
using System.Text.Json.Serialization;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;

namespace CoreEngine;

/// <summary>The outcome of a change to a document.</summary>
public readonly record struct DocumentReceipt : IJsonOnSerializing
{
    /// <summary>Acknowledged: the change is applied and has the required copies. Committed: it is ordered by
    /// <see cref="Document.CommitInOrderAsync"/>. LocalOnly: it is applied, but has too few copies so far. Refused: it
    /// has no effect. Unknown: a timeout or shutdown came first. If <see cref="Copies"/> is not 0, the change is
    /// applied here and must not be repeated.</summary>
    public Outcome Outcome { get; init; }

    /// <summary>The change's last event, which follows everything its writer had seen. Not valid if an ordinary change
    /// had nothing to write.</summary>
    public DagCoordinate Coordinate { get; init; }

    /// <summary>The result of the first operation, such as a counter's new value, or 1 if a set changed.</summary>
    /// <exception cref="InvalidOperationException">The change was refused, or may not be applied.</exception>
    public long Result { get => HasResult ? field : throw Failure(); init; }

    /// <summary>The sum of the results of all operations, limited to 64 bits. For sets, it is the number of elements
    /// added or removed.</summary>
    /// <exception cref="InvalidOperationException">The change was refused, or may not be applied.</exception>
    public long Sum { get => HasResult ? field : throw Failure(); init; }

    /// <summary>How many replicas, including this one, were known to have the change on disk.</summary>
    public int Copies { get; init; }

    /// <summary>The failures that the storage survives.</summary>
    internal MediumClass Medium { get; init; }

    /// <summary>The proof of a committed change's position in the order; otherwise default.</summary>
    public CommitCertificate Certificate { get; init; }

    /// <summary>Why the change was refused. With LocalOnly it is TooFewCopies. With Unknown it can be RightsExpired,
    /// if the lease ended during the write, or the reason why a wait for copies cannot continue.</summary>
    public Refusal Refusal { get; init; }

    /// <summary>A token for reads at any replica that must see this change. If there was nothing to write, it covers
    /// the state in which that was decided.</summary>
    public DocumentToken Token =>
        (Basis.IsValid ? Basis : new(Coordinate.Document, Coordinate.Dot)) with { History = History };

    internal ulong History { get; init; }

    /// <summary>The opening of the document that applied the change.</summary>
    internal uint BootId { get; init; }

    /// <summary>For a change that wrote no event, the state that made it unnecessary.</summary>
    internal DocumentToken Basis { get; init; }

    /// <summary>The call made several changes, and this is the receipt of the last.</summary>
    internal bool IsSplit { get; init; }

    /// <summary>The guarantee given: causal order and atomicity, and for a committed change its position in the
    /// order. An import or a flush that took several changes is not atomic.</summary>
    public Guarantee Guarantee => Outcome switch
    {
        Outcome.Acknowledged or Outcome.Committed when IsSplit => Guarantee.DocumentParts,
        Outcome.Acknowledged => Guarantee.DocumentWrite,
        Outcome.Committed => Guarantee.DocumentOrdered,
        _ => Guarantee.Bottom,
    };

    /// <summary>The change is applied on this replica, whatever its copies.</summary>
    internal bool HasResult => Outcome != Outcome.Refused && (Outcome != Outcome.Unknown || Copies > 0);

    /// <summary>Returns this receipt if the change is Acknowledged or Committed.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public DocumentReceipt EnsureSuccess() =>
        Outcome is Outcome.Acknowledged or Outcome.Committed ? this : throw Failure();

    /// <summary>Keeps an endpoint from sending a failure as JSON with status 200.</summary>
    void IJsonOnSerializing.OnSerializing() => _ = EnsureSuccess();

    /// <summary>Describes the outcome, the event and the copies.</summary>
    public override string ToString() => Outcome switch
    {
        Outcome.Acknowledged => string.Create(
            CultureInfo.InvariantCulture,
            $"Acknowledged at {Coordinate}, copies {Copies}/{Medium.ToString().ToLowerInvariant()}, {Guarantee}"),
        Outcome.Committed => string.Create(
            CultureInfo.InvariantCulture,
            $"Committed at {Coordinate}, proven by voters {Certificate.Voters:b}, {Guarantee}"),
        Outcome.Refused => $"Refused ({Refusal})",
        Outcome.LocalOnly => $"LocalOnly ({Refusal})",
        _ when Copies > 0 && Refusal.Code != RefusalCode.None =>
            $"Unknown: applied on this replica, but not confirmed ({Refusal})",
        _ => "Unknown: not decided in time; it may or may not take effect",
    };

    private InvalidOperationException Failure() => new(ToString());
}

/// <summary>How fresh a read of a document must be.</summary>
public readonly record struct DocumentRead
{
    internal DocumentRead(in DocumentToken token, int replicas)
    {
        Token = token;
        Replicas = replicas;
    }

    /// <summary>Reads this replica's current state, without contacting other replicas.</summary>
    public static DocumentRead Local => default;

    /// <summary>Reads a state that includes everything the token covers. A token of another document is refused with
    /// TokenOfAnotherDocument, and one from before a restore, format or forced recovery with AnotherHistory.</summary>
    public static DocumentRead AtLeast(in DocumentToken token) => new(token, 0);

    /// <summary>Reads a state that includes everything this many replicas had when the call began. It includes every
    /// acknowledged change whose copies plus this number exceed the number of members. It can miss other changes, even
    /// the caller's own, so it is not causally consistent.</summary>
    /// <param name="replicas">At least 1, counting this replica. More than the cluster has is refused with
    /// TooFewMembers.</param>
    public static DocumentRead Quorum(int replicas)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(replicas, 1);
        return new DocumentRead(default, replicas);
    }

    internal DocumentToken Token { get; }

    internal int Replicas { get; }
}

/// <summary>The result of a read.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
/// <param name="Value">The value.</param>
/// <param name="Token">A token for later reads that must not see an older state.</param>
/// <param name="Guarantee">The guarantee given.</param>
/// <param name="Refusal">Why the read was refused; otherwise default.</param>
public readonly record struct Reading<T>(T? Value, DocumentToken Token, Guarantee Guarantee, Refusal Refusal)
{
    /// <summary>False in a <c>default</c> instance, which no read has returned.</summary>
    private readonly bool _isSet = true;
    private readonly T? _value = Value;

    /// <summary>Whether the read succeeded.</summary>
    public bool IsGranted => _isSet && Refusal.Code == RefusalCode.None;

    /// <summary>The value.</summary>
    /// <exception cref="InvalidOperationException">The read was refused. The message says why.</exception>
    public T? Value
    {
        get => IsGranted ? _value : throw Failure();
        init => (_value, _isSet) = (value, true);
    }

    /// <summary>Returns this result if the read was granted.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public Reading<T> EnsureSuccess() => IsGranted ? this : throw Failure();

    /// <summary>Formats the value, or the refusal.</summary>
    public override string ToString() => IsGranted ? $"Granted: {_value}"
        : Refusal.Code != RefusalCode.None ? $"Refused ({Refusal})"
        : "No read has returned this result.";

    private InvalidOperationException Failure() => new(ToString());
}
