using System.Globalization;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;

namespace CoreEngine;

/// <summary>What became of a change of a document, and who holds it.</summary>
public readonly record struct DocumentReceipt
{
    /// <summary>Acknowledged: it is part of the document, held as <see cref="Copies"/> says, and will show everywhere.
    /// Committed: that too, at its place in the order of <see cref="Document.CommitInOrderAsync"/>.
    /// Refused: surely without effect. Unknown: the engine stopped, or the time was over, first.</summary>
    public Outcome Outcome { get; init; }

    /// <summary>The change's last event; everything that its writer had seen comes before it at every replica. Not
    /// valid when nothing had to be changed.</summary>
    public DagCoordinate Coordinate { get; init; }

    /// <summary>What the first operation made, by type: a counter's new value; 1 for a set that the element was new to,
    /// or gone from.</summary>
    public long Result { get; init; }

    /// <summary>What all operations made together: of additions to sets how many elements were new, of removals how
    /// many were there.</summary>
    public long Sum { get; init; }

    /// <summary>Replicas that had the change on their media when this was said, this one included; 0: only this one, in
    /// memory.</summary>
    public int Copies { get; init; }

    /// <summary>What those media survive.</summary>
    public MediumClass Medium { get; init; }

    /// <summary>What proves a committed change's place in the order; default otherwise.</summary>
    public CommitCertificate Certificate { get; init; }

    /// <summary>Why not, when refused; RightsExpired also where that ended while the change was made durable, which is
    /// Unknown.</summary>
    public Refusal Refusal { get; init; }

    /// <summary>For reads that must see this change, at any replica.</summary>
    public DocumentToken Token => Basis.IsValid ? Basis : new(Coordinate.Document, Coordinate.Dot);

    /// <summary>For a change that wrote no event, the state that made it unnecessary.</summary>
    internal DocumentToken Basis { get; init; }

    /// <summary>What the reply promises: causal order and whole transactions; when committed also its place among the
    /// ordered changes.</summary>
    public Guarantee Guarantee => Outcome switch
    {
        Outcome.Acknowledged => Guarantee.DocumentWrite,
        Outcome.Committed => Guarantee.DocumentOrdered,
        _ => Guarantee.Floor,
    };

    /// <summary>Outcome, event and who has it, for people.</summary>
    public override string ToString() => Outcome switch
    {
        Outcome.Acknowledged => string.Create(
            CultureInfo.InvariantCulture,
            $"Acknowledged at {Coordinate}, copies {Copies}/{Medium.ToString().ToLowerInvariant()}, {Guarantee}"),
        Outcome.Committed => string.Create(
            CultureInfo.InvariantCulture,
            $"Committed at {Coordinate}, proven by voters {Certificate.Voters:b}, {Guarantee}"),
        Outcome.Refused => $"Refused ({Refusal})",
        _ when Refusal.Code == RefusalCode.TooFewCopies => $"Unknown ({Refusal})",
        _ => "Unknown: not decided in time; it may or may not take effect",
    };
}

/// <summary>How fresh a reading of a document is to be.</summary>
public readonly record struct DocumentRead
{
    private DocumentRead(in DocumentToken token, int replicas)
    {
        Token = token;
        Replicas = replicas;
    }

    /// <summary>The state that this replica has at the moment: always possible, also when it is alone.</summary>
    public static DocumentRead Local => default;

    /// <summary>Everything that the token has seen: read your writes, at any replica.</summary>
    public static DocumentRead AtLeast(in DocumentToken token) => new(token, 0);

    /// <summary>Everything that so many replicas, this one included, have taken in when they are asked. With changes
    /// that were acknowledged by so many others that the two numbers exceed the members, it shows all of those.
    /// </summary>
    /// <param name="replicas">At least 1.</param>
    public static DocumentRead Quorum(int replicas)
    {
        System.ArgumentOutOfRangeException.ThrowIfLessThan(replicas, 1);
        return new DocumentRead(default, replicas);
    }

    internal DocumentToken Token { get; }

    internal int Replicas { get; }
}

/// <summary>What was read, and what that proves.</summary>
/// <typeparam name="T">What the object reads as.</typeparam>
/// <param name="Value">Default when refused.</param>
/// <param name="Token">For later reads that must not go back behind this one.</param>
/// <param name="Guarantee">What was asked for, never less.</param>
/// <param name="Refusal">Why not; default when it was read.</param>
public readonly record struct Reading<T>(T? Value, DocumentToken Token, Guarantee Guarantee, Refusal Refusal)
{
    /// <summary>False when the state that was asked for could not be given.</summary>
    public bool IsGranted => Refusal.Code == RefusalCode.None;
}
