using System;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;

namespace CoreEngine;

/// <summary>One client's positions in groups, documents and stores, for read-your-writes and monotonic reads on any
/// replica. <see cref="ToString"/> carries them to the client's next request.</summary>
/// <remarks>Use one context for each request. Pass every result to <c>Observe</c>, and read at the level that
/// <c>For</c> returns. It is thread-safe. The text is not signed, and holds no guarantee.</remarks>
/// <param name="cluster">The engine's <see cref="Engine.Cluster"/>.</param>
public sealed class ConsistencyContext(ClusterId cluster)
{
    /// <summary>The most that holds across objects. Others can see writes to two objects in either order.</summary>
    private static readonly Guarantee AcrossObjects = new(
        Scope.Range,
        Order.PerObject | Order.ReadYourWrites | Order.MonotonicReads,
        Visibility.Fractured,
        Guarantee.Top.Recency,
        Guarantee.Top.Idempotence,
        Guarantee.Top.Auth);

    private readonly Lock _lock = new();
    private readonly ClientPositions _positions = new();

    /// <summary>The meet of the results so far; null before the first.</summary>
    private Guarantee? _guarantee;

    /// <summary>The object of the first result.</summary>
    private PositionKey _first;

    /// <summary>What every result observed in this request guarantees. It is <see cref="Guarantee.Bottom"/> before the
    /// first result and after a failed one. Results of two groups, documents or stores are not atomic together and
    /// have no common order.</summary>
    public Guarantee Guarantee
    {
        get
        {
            lock (_lock)
            {
                return _guarantee ?? Guarantee.Bottom;
            }
        }
    }

    /// <summary>For the sharded store: whether a text has dropped the position of any store.</summary>
    internal bool HasDroppedStore
    {
        get
        {
            lock (_lock)
            {
                return _positions.HasDropped(PositionKind.Store);
            }
        }
    }

    /// <summary>Whether a response depends on this context.</summary>
    internal bool IsUsed { get; private set; }

    /// <summary>Whether the response has started, so that no further position can reach the client.</summary>
    internal bool IsSent { get; private set; }

    // There is no static TryParse: minimal APIs would refuse to inject a type that has one.

    /// <summary>Adds the positions in another context's text, or in several texts separated by periods.</summary>
    /// <returns>False, with nothing added, if the text is malformed, too long or from another cluster.</returns>
    public bool TryJoin(ReadOnlySpan<char> text) => Join(text) is null;

    /// <summary>The level that includes what the client has written to or read from a group: AtLeast its position,
    /// or Linearizable without one.</summary>
    /// <remarks>A position from before a restore is refused with NoHistory and left out of the text, so that the
    /// client's next request succeeds.</remarks>
    /// <exception cref="ArgumentException">The group belongs to another cluster.</exception>
    public Read For(Group group)
    {
        ArgumentNullException.ThrowIfNull(group);
        VerifyCluster(group.Runtime.Context.Shard.Log.Identity.Cluster, nameof(group));
        return ForGroup(group.Number, group.History);
    }

    /// <inheritdoc cref="For(Group)"/>
    public Read For<TMachine>(IGroup<TMachine> group)
    {
        ArgumentNullException.ThrowIfNull(group);
        if (group is not IRemoteGroup remote)
        {
            return For(group.Group);
        }

        VerifyCluster(remote.Cluster, nameof(group));
        return remote.Identity is var (id, history) ? ForGroup(id, history) : Read.Linearizable;
    }

    /// <summary>The level that includes what the client has written to or read from a document: AtLeast its position,
    /// or Local without one. Once a document's position has been dropped, it also reads from enough replicas to
    /// find every change with the document's default copies: usually a majority.</summary>
    /// <remarks>A position from before a restore is refused with AnotherHistory and left out of the text.</remarks>
    /// <exception cref="ArgumentException">The document belongs to another cluster.</exception>
    public DocumentRead For(Document document)
    {
        ArgumentNullException.ThrowIfNull(document);
        VerifyCluster(document.Identity.Cluster, nameof(document));
        lock (_lock)
        {
            // A known position may be later than a dropped one, and from a replica that lacked those changes.
            ClientPosition? known = Find(new(PositionKind.Document, document.Number), document.Replication.History);
            return new DocumentRead(
                known?.Document ?? default,
                _positions.HasDropped(PositionKind.Document) ? document.Replication.Waits.Quorum.CountReaders() : 0);
        }
    }

    /// <summary>Records a result and returns it. Only a committed write has a position.</summary>
    public Receipt Observe(in Receipt result)
    {
        // A repeat has the position of its first execution, which can be older than a dropped one.
        Record(new(PositionKind.Group, result.Token), result.Guarantee, isCurrent: !result.IsRepeat);
        return result;
    }

    /// <inheritdoc cref="Observe(in Receipt)"/>
    public CommandResult<TReply> Observe<TReply>(in CommandResult<TReply> result)
    {
        _ = Observe(result.Receipt);
        return result;
    }

    /// <summary>Records a result and returns it.</summary>
    public ReadResult Observe(in ReadResult result)
    {
        // A store's read names no group and has no position here, so a later read can return something older.
        Observe(result.Token, result.Certificate.Group == 0 ? Unordered(result.Guarantee) : result.Guarantee);
        return result;
    }

    /// <inheritdoc cref="Observe(in ReadResult)"/>
    public QueryResult<T> Observe<T>(in QueryResult<T> result)
    {
        _ = Observe(result.Point);
        return result;
    }

    /// <summary>Records a result and returns it. Its label loses its order if the read may lack what the client saw
    /// earlier, as after a dropped position.</summary>
    public Reading<T> Observe<T>(in Reading<T> result) =>
        result with { Guarantee = RecordDocument(result.Token, result.Guarantee) };

    /// <inheritdoc cref="Observe(in ReadResult)"/>
    public DocumentReceipt Observe(in DocumentReceipt result)
    {
        Observe(result.Token, result.Guarantee);
        return result;
    }

    /// <summary>Records the position and guarantee of a group's result in this request.</summary>
    public void Observe(in SessionToken token, in Guarantee given) => Record(
        new(PositionKind.Group, token),
        given,
        isCurrent: given.Recency.Kind == RecencyKind.Fresh && given.Scope >= Scope.Range);

    /// <summary>Records the position and guarantee of a document's result in this request.</summary>
    public void Observe(in DocumentToken token, in Guarantee given) => _ = RecordDocument(token, given);

    /// <summary>For the sharded store: records the position and guarantee of a result.</summary>
    /// <param name="position">The ID and a term of the store's map group, with a store timestamp as the index.</param>
    /// <param name="given">The result's guarantee.</param>
    internal void ObserveStore(in SessionToken position, in Guarantee given)
    {
        lock (_lock)
        {
            var seen = new ClientPosition(PositionKind.Store, position);
            Combine(seen.Key, given);
            _positions.Add(seen);
        }
    }

    /// <summary>For the sharded store: gets the client's position, which is untrusted.</summary>
    /// <param name="store">The ID of the store's map group.</param>
    /// <param name="history">That group's history. A position from an earlier one is returned, so that the store can
    /// refuse it, and is left out of the text.</param>
    /// <param name="position">The latest position given to <see cref="ObserveStore"/>.</param>
    internal bool TryGetStorePosition(uint store, ulong history, out SessionToken position)
    {
        lock (_lock)
        {
            position = Find(new(PositionKind.Store, store), history)?.Log ?? default;
            return position.IsValid;
        }
    }

    /// <summary>Returns at most 16 positions in at most 1,024 characters that are safe in a header or a URL. The text
    /// records whether positions were dropped to fit.</summary>
    public override string ToString()
    {
        lock (_lock)
        {
            return _positions.ToText(cluster);
        }
    }

    /// <summary>Returns the text for a response, or null.</summary>
    /// <param name="isAsked">The request had a token.</param>
    /// <param name="isFinal">Observing a result throws from now on.</param>
    internal string? Send(bool isAsked, bool isFinal)
    {
        lock (_lock)
        {
            IsSent = isFinal;
            return isAsked || IsUsed ? ToString() : null;
        }
    }

    /// <returns>Why the text was refused, or null.</returns>
    internal string? Join(ReadOnlySpan<char> text)
    {
        var parsed = new ClientPositions();
        string? problem = parsed.JoinText(text, cluster);
        if (problem is null)
        {
            lock (_lock)
            {
                _positions.Join(parsed);
            }
        }

        return problem;
    }

    /// <summary>Joins the token with which another service has answered a token of this context.</summary>
    /// <returns>Why the reply was refused, or null.</returns>
    internal string? JoinReply(string sent, string reply)
    {
        (ClientPositions before, ClientPositions after) = (new(), new());
        string? problem = before.JoinText(sent, cluster) ?? after.JoinText(reply, cluster);
        if (problem is null)
        {
            lock (_lock)
            {
                IsUsed = true;
                _positions.MarkLost(before, after);
                _positions.Join(after);
            }
        }

        return problem;
    }

    private static Guarantee Unordered(in Guarantee given) =>
        new(given.Scope, Order.None, given.Visibility, given.Recency, given.Idempotence, given.Auth);

    private void VerifyCluster(ClusterId actual, string parameter)
    {
        if (actual != cluster)
        {
            throw new ArgumentException($"This context is for cluster {cluster}. Use another for {actual}.", parameter);
        }
    }

    private Read ForGroup(uint id, ulong history)
    {
        lock (_lock)
        {
            return Find(new(PositionKind.Group, id), history) is { } known
                ? Read.AtLeast(known.Log)
                : Read.Linearizable;
        }
    }

    private ClientPosition? Find(PositionKey key, ulong history)
    {
        IsUsed = true;
        ClientPosition? position = _positions.Find(key);
        position?.IsLost = position.History < history;
        return position;
    }

    /// <param name="position">The result's position in a group.</param>
    /// <param name="given">The result's guarantee.</param>
    /// <param name="isCurrent">The position includes everything committed before the request.</param>
    private void Record(ClientPosition position, in Guarantee given, bool isCurrent)
    {
        lock (_lock)
        {
            Combine(position.Key, given);
            if (isCurrent || _positions.Knows(position.Key))
            {
                _positions.Add(position);
            }
        }
    }

    /// <returns>What the result guarantees to this client.</returns>
    private Guarantee RecordDocument(in DocumentToken token, in Guarantee given)
    {
        var position = new ClientPosition(token);
        lock (_lock)
        {
            // A change, even an ordered one, follows only what its replica has. The client may have used another.
            position.IsReached = given == Guarantee.DocumentSession
                || _positions.Find(position.Key) is not { IsReached: false };
            Guarantee held = position.IsReached && !_positions.HasDropped(PositionKind.Document)
                ? given
                : Unordered(given);
            Combine(position.Key, held);
            _positions.Add(position);
            return held;
        }
    }

    private void Combine(PositionKey key, in Guarantee given)
    {
        if (IsSent)
        {
            throw new InvalidOperationException(
                "The response has started, so the client's token cannot include this result. The call itself has run. "
                + "Observe results before you write the body. For a long body, use a new ConsistencyContext.");
        }

        IsUsed = true;
        if (_guarantee is not { } earlier)
        {
            (_guarantee, _first) = (given, key);
            return;
        }

        // A result without a position, such as a read of an empty log, can belong to any object.
        Guarantee met = earlier.Meet(given);
        _guarantee = key == _first && key.Id != 0 ? met : met.Meet(AcrossObjects);
    }
}
