using System;
using System.Buffers;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <summary>A collection of replicated objects (delta-state CRDTs) that every replica can change without coordination
/// and that converge to the same state. All members are thread-safe.</summary>
/// <remarks>A change is durable on this replica before it is acknowledged or sent, and needs no majority. It becomes
/// visible atomically, and only after everything its writer had seen. An object is identified by its name and its kind.
/// Strings are stored as UTF-8; one with an unpaired surrogate causes an <see cref="ArgumentException"/>.</remarks>
public sealed class Document
{
    private readonly Group _log;
    private readonly DocumentReplication _replication;
    private readonly DocumentOrder _order;

    internal Document(Group log, DocumentReplication replication, Group control)
    {
        _log = log;
        _replication = replication;
        _order = new DocumentOrder(log, replication, control);
        Control = control;
    }

    /// <summary>The document's name.</summary>
    public string Name => _log.Name;

    /// <summary>The document's ID in the cluster.</summary>
    public uint Number => _log.Number;

    /// <summary>The control group, whose members hold all documents of the cluster.</summary>
    /// <remarks>A replica that is opened with <see cref="EngineOptions.Join"/> and added with
    /// <c>Group.AddLearnerAsync</c> downloads each document that it opens. Changes that exist only on a removed
    /// replica are reapplied if it is added again.</remarks>
    public Group Control { get; }

    /// <summary>Why the document stopped at this replica; null while it runs.</summary>
    public EngineFault? Fault => _log.Fault;

    internal DocumentIdentity Identity => _replication.Identity;

    /// <summary>The number under which this replica writes. Shard's thread only.</summary>
    internal int Actor => _replication.Machine.State.Actor;

    /// <summary>Gets the document's status at this replica, or its last status if it has stopped.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<DocumentStatus> StatusAsync(CancellationToken cancellationToken = default) =>
        await _replication.InspectAsync(() => _replication.Status, cancellationToken).ConfigureAwait(false);

    /// <summary>Gets the counter with this name and kind.</summary>
    public DocumentCounter Counter(string name, DocumentCounterKind kind = DocumentCounterKind.UpAndDown) =>
        new(this, DocumentMap.PathOf(default, DocumentKinds.Of(kind), name));

    /// <summary>Gets the bounded counter with this name.</summary>
    public DocumentBoundedCounter BoundedCounter(string name) =>
        new(this, DocumentMap.PathOf(default, ObjectKind.BoundedCounter, name));

    /// <summary>Gets the set with this name and kind.</summary>
    public DocumentSet Set(string name, DocumentSetKind kind = DocumentSetKind.AdditionWins) =>
        new(this, DocumentMap.PathOf(default, DocumentKinds.Of(kind), name));

    /// <summary>Gets the grow-only set with this name.</summary>
    public DocumentGrowingSet GrowingSet(string name) =>
        new(this, DocumentMap.PathOf(default, ObjectKind.GrowSet, name));

    /// <summary>Gets the register with this name and kind.</summary>
    public DocumentRegister Register(string name, DocumentRegisterKind kind = DocumentRegisterKind.Latest) =>
        new(this, DocumentMap.PathOf(default, DocumentKinds.Of(kind), name));

    /// <summary>Gets the record of last-writer-wins fields with this name.</summary>
    public DocumentFields Fields(string name) => new(this, DocumentMap.PathOf(default, ObjectKind.LwwMap, name));

    /// <summary>Gets the flag with this name and kind.</summary>
    public DocumentFlag Flag(string name, DocumentFlagKind kind = DocumentFlagKind.OnWins) =>
        new(this, DocumentMap.PathOf(default, DocumentKinds.Of(kind), name));

    /// <summary>Gets the map with this name and kind.</summary>
    public DocumentMap Map(string name, DocumentMapKind kind = DocumentMapKind.KeepsChange) =>
        new(this, DocumentMap.PathOf(default, DocumentKinds.Of(kind), name));

    /// <summary>Gets the object of a custom type with this name.</summary>
    /// <param name="type">One of <see cref="DocumentOptions.Types"/>.</param>
    /// <param name="name">The object's name.</param>
    /// <exception cref="ArgumentException">The document was opened without the type.</exception>
    public DocumentObject Object(IObjectType type, string name) =>
        new(this, DocumentMap.PathOf(default, KindOf(type), name));

    /// <summary>Reads the names of all top-level objects that hold data, sorted by their UTF-8 bytes.</summary>
    public ValueTask<Reading<IReadOnlyList<string>>> KeysAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ReadAsync([], KeysOf, read, cancellationToken);

    /// <summary>Reports every local or replicated change that becomes visible after this call returns, even if
    /// enumeration starts later.</summary>
    /// <remarks>The document never waits for a watcher. Up to 1,024 notices are buffered; further ones are replaced by
    /// one with <see cref="DocumentNotice.IsMissed"/>. The sequence ends when the document stops. A sequence that is
    /// dropped is unregistered after it has been garbage collected.</remarks>
    /// <param name="target">The object to watch, including nested objects; null for the whole document.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    /// <exception cref="ArgumentException">The object does not belong to this document.</exception>
    public IAsyncEnumerable<DocumentNotice> WatchAsync(
        IDocumentObject? target = null, CancellationToken cancellationToken = default)
    {
        byte[] path = target is null ? [] : ObjectHandle.Of(target).PathIn(Identity);
        return _replication.Watches.WatchAsync(path, cancellationToken);
    }

    /// <summary>Waits until this replica satisfies a read level. Later local reads then satisfy it too.</summary>
    /// <returns>Code None on success, Behind after <see cref="EngineOptions.ProposalTimeout"/>, or another refusal if
    /// the level is invalid or the document has stopped.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Refusal> WaitAsync(DocumentRead read, CancellationToken cancellationToken = default) =>
        new(_replication.ReachAsync(read, cancellationToken));

    /// <summary>Applies a change atomically: all of its operations or none.</summary>
    /// <param name="change">The change, which is copied before the call returns.</param>
    /// <param name="copies">How many replicas, including this one, must have the change on disk before it is
    /// acknowledged. 0 acts as 1, because a change is validated only when it is applied. If there is nothing to change,
    /// that many replicas must have the state in which this was decided.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    /// <exception cref="ArgumentException">The change uses objects of another document.</exception>
    /// <exception cref="ArgumentOutOfRangeException">The number of copies is negative or exceeds the number of
    /// members.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<DocumentReceipt> CommitAsync(
        DocumentChange change, int copies = 1, CancellationToken cancellationToken = default)
    {
        Check(change);
        ArgumentOutOfRangeException.ThrowIfNegative(copies);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(copies, _replication.Members);
        DocumentCall call = DocumentCall.Rent();
        DocumentLog.WriteOperations(call.Command, change.Operations, _replication.WallStamp());
        return _replication.Rights.Allows(change.Operations)
            ? PendingReceipt.Wrap(FinishAsync(call, Propose(call, cancellationToken), copies, cancellationToken))
            : ProveAsync(call, copies, cancellationToken);
    }

    /// <summary>Applies a change in a total order with the document's other ordered changes. Use it for unique names,
    /// references between objects, global resets and the reserve of a bounded counter.</summary>
    /// <remarks>The change and its condition are evaluated on a state that includes every earlier ordered change.
    /// Concurrent ordinary changes may be missing from it, so an invariant holds only if all changes that affect it are
    /// ordered. Without a majority of the members the change is refused.</remarks>
    /// <param name="change">The change, which is copied before the call returns.</param>
    /// <param name="condition">If it returns false, the change is refused. If it throws, the call throws and nothing is
    /// changed.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    /// <returns>Committed with a certificate, Refused without effect, or Unknown if the order was not decided in
    /// time.</returns>
    /// <exception cref="ArgumentException">The change uses objects of another document.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<DocumentReceipt> CommitInOrderAsync(
        DocumentChange change, DocumentCondition? condition = null, CancellationToken cancellationToken = default)
    {
        Check(change);
        return _order.CommitAsync(change.Operations.ToArray(), condition, cancellationToken);
    }

    /// <summary>A change of one operation, to be given to <see cref="CommitAsync"/> by the same thread.</summary>
    internal static DocumentChange Rent() => (_single ??= new DocumentChange()).Clear();

    [ThreadStatic]
    private static DocumentChange? _single;

    /// <summary>Reads an object between two changes.</summary>
    /// <param name="path">Empty for the keyspace.</param>
    /// <param name="look">Given the entries and the object's row, -1 when there is nothing in it.</param>
    internal async ValueTask<Reading<T>> ReadAsync<T>(
        byte[] path, Func<DotStore, int, T> look, DocumentRead read, CancellationToken cancellationToken)
    {
        bool isSession = read.Token.IsValid || read.Replicas > 1;
        Refusal refusal = isSession
            ? await _replication.ReachAsync(read, cancellationToken).ConfigureAwait(false)
            : default;
        if (refusal.Code != RefusalCode.None)
        {
            return new Reading<T>(default, default, Guarantee.Floor, refusal);
        }

        QueryResult<(T Value, VersionVector Vector)> result = await _log.QueryAsync(
            static (DocumentMachine machine, (byte[] Path, Func<DotStore, int, T> Look) ask) =>
                Evaluate(machine.State, ask.Path, ask.Look),
            (path, look),
            Read.Local,
            cancellationToken).ConfigureAwait(false);
        if (result.Point.Refusal.Code == RefusalCode.GroupFaulted && _replication.IsReadOnly)
        {
            return await ReadStoppedAsync(path, look, cancellationToken).ConfigureAwait(false);
        }

        if (!result.Point.IsGranted)
        {
            return new Reading<T>(default, default, Guarantee.Floor, result.Point.Refusal);
        }

        return new Reading<T>(
            result.Value.Value,
            new DocumentToken(Number, result.Value.Vector),
            isSession ? Guarantee.DocumentSession : Guarantee.DocumentWrite,
            default);
    }

    /// <summary>The host's types that it was opened with.</summary>
    internal IReadOnlyList<IObjectType> Types => _replication.Machine.Types;

    /// <summary>The kind of a host's type, which this document must know.</summary>
    internal ObjectKind KindOf(IObjectType type)
    {
        ArgumentNullException.ThrowIfNull(type);
        return KindOf(type.Kind);
    }

    private ObjectKind KindOf(byte kind)
    {
        foreach (IObjectType known in Types)
        {
            if (known.Kind == kind)
            {
                return (ObjectKind)kind;
            }
        }

        throw new ArgumentException(
            $"{Identity} was opened without custom type {kind}. Add it to DocumentOptions.Types.", nameof(kind));
    }

    /// <summary>The change may have been filled at another replica, which knows other types.</summary>
    private void Check(DocumentChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        Identity.VerifyOwns(change.Owner);
        foreach (byte type in change.Types)
        {
            _ = KindOf(type);
        }
    }

    /// <summary>What a host's type reads in an object. Shard's thread.</summary>
    internal byte[] ValueOf(DotStore store, int row, ReadOnlySpan<byte> path)
    {
        var value = new ArrayBufferWriter<byte>();
        bool read = _replication.Machine.State.Types.TryRead(store, row, ObjectPath.KindOf(path), value);
        Invariant.Holds(read);
        return value.WrittenSpan.ToArray();
    }

    /// <summary>The names of the objects in a map, or in the keyspace.</summary>
    internal static IReadOnlyList<string> KeysOf(DotStore store, int row)
    {
        var names = new SortedSet<string>(StrictUtf8.ByteOrder);
        int child = row < 0 ? 0 : store.Objects[row].FirstChild;
        for (; child != 0; child = store.Objects[child].NextSibling)
        {
            if (!UpdateWinsRule.IsHidden(store, child) && MapRule.Shows(store, child))
            {
                _ = names.Add(Encoding.UTF8.GetString(store.Objects.NameOf(child)));
            }
        }

        return [.. names];
    }

    private static (T Value, VersionVector Vector) Evaluate<T>(
        DocumentState state, byte[] path, Func<DotStore, int, T> look) =>
        (look(state.Store, path.Length == 0 ? 0 : DocumentView.RowOf(state.Store, path)), new(state.Vector));

    /// <summary>Gives no token: no other replica will ever have this state.</summary>
    private async Task<Reading<T>> ReadStoppedAsync<T>(
        byte[] path, Func<DotStore, int, T> look, CancellationToken cancellationToken)
    {
        T value = await _replication.InspectAsync(
            () => Evaluate(_replication.Machine.State, path, look).Value, cancellationToken).ConfigureAwait(false);
        return new Reading<T>(value, default, Guarantee.Floor, default);
    }

    /// <summary>Always waits for the local disk: only then is the change applied and its outcome known.</summary>
    private ValueTask<Receipt> Propose(DocumentCall call, CancellationToken cancellationToken) =>
        _log.ProposeAsync(call.Command.Written, Durability.QuorumDurable, call.Reply, cancellationToken);

    /// <summary>The change takes from a bounded counter, and this replica has not heard of a majority for long: it asks
    /// first.</summary>
    private async ValueTask<DocumentReceipt> ProveAsync(
        DocumentCall call, int copies, CancellationToken cancellationToken)
    {
        if (await _replication.Rights.RenewAsync().WaitAsync(cancellationToken).ConfigureAwait(false))
        {
            ValueTask<Receipt> pending = Propose(call, cancellationToken);
            return await FinishAsync(call, pending, copies, cancellationToken).ConfigureAwait(false);
        }

        call.Return();
        return new DocumentReceipt
        {
            Outcome = Outcome.Refused,
            Refusal = new Refusal(_log.Runtime.IsClosing ? RefusalCode.Closing : RefusalCode.RightsExpired),
        };
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<DocumentReceipt> FinishAsync(
        DocumentCall call, ValueTask<Receipt> pending, int copies, CancellationToken cancellationToken)
    {
        Receipt receipt = await pending.ConfigureAwait(false);
        DocumentReceipt made = call.ToReceipt(Number, receipt, _replication.Machine);
        bool threw = receipt.Outcome == Outcome.Committed && call.Effect == ChangeEffect.TypeThrew;

        // Also a process that stood still in between, or its disk, promises nothing by a lease that is over.
        bool isPromised = _replication.Rights.AllowedUntilNow(DocumentLog.OperationsOf(call.Command.Written));
        call.Return();
        if (!isPromised && made.Outcome == Outcome.Acknowledged)
        {
            return made with { Outcome = Outcome.Unknown, Refusal = new Refusal(RefusalCode.RightsExpired) };
        }

        if (threw)
        {
            // The type might not throw again on replay, and the refused change would then take effect.
            SnapshotResult snapshot = await _log.SnapshotAsync(cancellationToken).ConfigureAwait(false);
            if (snapshot.IsTaken && snapshot.Index < receipt.Coordinate.Index)
            {
                snapshot = await _log.SnapshotAsync(cancellationToken).ConfigureAwait(false);
            }

            return snapshot.IsTaken ? made : made with { Outcome = Outcome.Unknown };
        }

        if (copies < 2 || made.Outcome != Outcome.Acknowledged)
        {
            return made;
        }

        int held = await _replication.HeldByAsync(made.Token, copies, cancellationToken).ConfigureAwait(false);
        return held >= copies ? made with { Copies = held } : made with
        {
            Outcome = Outcome.Unknown,
            Copies = held,
            Refusal = new Refusal(RefusalCode.TooFewCopies, (ulong)held, (ulong)copies),
        };
    }
}
