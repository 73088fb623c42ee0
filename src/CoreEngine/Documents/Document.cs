using System;
using System.Buffers;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;

namespace CoreEngine;

/// <summary>A collection of replicated objects (delta-state CRDTs) that every replica can change without coordination
/// and that converge to the same state. All members are thread-safe.</summary>
/// <remarks>A change is acknowledged once a majority has it on disk. Without one it still takes effect, as LocalOnly.
/// It becomes visible atomically, and only after everything its writer had seen. Its name and kind identify an object.
/// Strings are stored as UTF-8; one with an unpaired surrogate causes an <see cref="ArgumentException"/>.</remarks>
public sealed class Document
{
    private readonly Group _log;
    private readonly DocumentReplication _replication;
    private readonly DocumentOrder _order;

    /// <summary>Null for a numbered document.</summary>
    private readonly DocumentScope? _scope;
    private readonly Document? _partition;

    internal Document(Group log, DocumentReplication replication, Group control)
    {
        _log = log;
        _replication = replication;
        _order = new DocumentOrder(log, replication, control);
        Control = control;
        Identity = replication.Identity;
    }

    /// <summary>Creates a handle of a named document, which shares everything else with its partition.</summary>
    internal Document(Document partition, string name, DocumentScope scope)
    {
        (_log, _replication, _order, _scope) = (partition._log, partition._replication, partition._order, scope);
        _partition = partition;
        Control = partition.Control;
        Identity = partition.Identity with { Name = name, Generation = scope.Generation };
    }

    /// <summary>The document's name.</summary>
    public string Name => Identity.Name;

    /// <summary>The document's ID in the cluster. The named documents of a shard share one.</summary>
    public uint Number => _log.Number;

    /// <summary>The control group, whose members hold all documents of the cluster.</summary>
    /// <remarks>A replica that is opened with <see cref="EngineOptions.Join"/> and added with
    /// <c>Group.AddLearnerAsync</c> downloads each document that it opens. Changes that exist only on a removed
    /// replica are reapplied if it is added again.</remarks>
    public Group Control { get; }

    /// <summary>Why the document stopped at this replica; null while it runs.</summary>
    public EngineFault? Fault => _log.Fault;

    internal DocumentIdentity Identity { get; }

    internal DocumentReplication Replication => _replication;

    internal RecentTexts RecentTexts => _partition?.RecentTexts ?? (field ??= new());

    /// <summary>The path of the document's keyspace; empty for a numbered document.</summary>
    internal byte[] Root => _scope?.Root ?? [];

    /// <summary>Why this handle of a named document refuses calls; code None while it does not.</summary>
    internal Refusal Ended => _scope?.Ended ?? default;

    /// <summary>Stops a numbered document's log.</summary>
    internal Func<Task>? CloseLog { get; set; }

    /// <summary>Closes this handle: its watches end, and later reads and writes are refused with Closing. The data is
    /// kept, and the document can be opened again. Repeating the call is harmless.</summary>
    /// <remarks>A numbered document leaves memory and stops replicating here, which delays garbage collection on the
    /// other replicas until it is reopened. It first hands its last changes to the replicas that have it open. A
    /// named document keeps replicating, and its other handles stay open.</remarks>
    /// <param name="cancellationToken">Stops the wait, not the operation.</param>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task CloseAsync(CancellationToken cancellationToken = default)
    {
        if (_scope is null)
        {
            return CloseLog!().WaitAsync(cancellationToken);
        }

        _scope.Close();
        _replication.Watches.EndStale(Root);
        return Task.CompletedTask;
    }

    /// <summary>This replica's actor ID. Valid only inside the callback of a read.</summary>
    internal int Actor => _replication.Machine.State.Actor;

    /// <summary>Only inside the callback of a read.</summary>
    internal DocumentState State => _replication.Machine.State;

    internal int MemberCount => _replication.Members;

    /// <inheritdoc cref="CopyQuorum.Resolve"/>
    internal int Resolve(int? copies) => _replication.Waits.Quorum.Resolve(copies);

    /// <summary>Gets the document's status at this replica, or its last status if it has stopped.</summary>
    /// <remarks>For a named document it describes all named documents of its shard together.</remarks>
    /// <exception cref="InvalidOperationException">65,536 such calls are waiting for a busy document.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<DocumentStatus> StatusAsync(CancellationToken cancellationToken = default) =>
        await _replication.InspectAsync(() => _replication.Status, cancellationToken).ConfigureAwait(false);

    /// <summary>Gets the counter with this name and kind.</summary>
    public DocumentCounter Counter(string name, DocumentCounterKind kind = DocumentCounterKind.UpAndDown) =>
        new(this, DocumentMap.PathOf(Root, DocumentKinds.Of(kind), name));

    /// <summary>Gets the bounded counter with this name.</summary>
    public DocumentBoundedCounter BoundedCounter(string name) =>
        new(this, DocumentMap.PathOf(Root, ObjectKind.BoundedCounter, name));

    /// <summary>Gets the set with this name and kind.</summary>
    public DocumentSet Set(string name, DocumentSetKind kind = DocumentSetKind.AdditionWins) =>
        new(this, DocumentMap.PathOf(Root, DocumentKinds.Of(kind), name));

    /// <summary>Gets the grow-only set with this name.</summary>
    public DocumentGrowingSet GrowingSet(string name) =>
        new(this, DocumentMap.PathOf(Root, ObjectKind.GrowSet, name));

    /// <summary>Gets the register with this name and kind.</summary>
    public DocumentRegister Register(string name, DocumentRegisterKind kind = DocumentRegisterKind.Latest) =>
        new(this, DocumentMap.PathOf(Root, DocumentKinds.Of(kind), name));

    /// <summary>Gets the record of last-writer-wins fields with this name.</summary>
    public DocumentFields Fields(string name) => new(this, DocumentMap.PathOf(Root, ObjectKind.LwwMap, name));

    /// <summary>Gets the flag with this name and kind.</summary>
    public DocumentFlag Flag(string name, DocumentFlagKind kind = DocumentFlagKind.OnWins) =>
        new(this, DocumentMap.PathOf(Root, DocumentKinds.Of(kind), name));

    /// <summary>Gets the text with this name.</summary>
    public DocumentText Text(string name) => new(this, DocumentMap.PathOf(Root, ObjectKind.Text, name));

    /// <summary>Gets the map with this name and kind.</summary>
    public DocumentMap Map(string name, DocumentMapKind kind = DocumentMapKind.KeepsChange) =>
        new(this, DocumentMap.PathOf(Root, DocumentKinds.Of(kind), name));

    /// <summary>Gets the list with this name.</summary>
    public DocumentList List(string name) => new(this, DocumentMap.PathOf(Root, ObjectKind.List, name));

    /// <summary>Gets the tree with this name.</summary>
    public DocumentTree Tree(string name) => new(this, DocumentMap.PathOf(Root, ObjectKind.Tree, name));

    /// <summary>Gets the object of a custom type with this name.</summary>
    /// <param name="type">One of <see cref="DocumentOptions.Types"/>.</param>
    /// <param name="name">The object's name.</param>
    /// <exception cref="ArgumentException">The document was opened without the type.</exception>
    public DocumentObject Object(IObjectType type, string name) =>
        new(this, DocumentMap.PathOf(Root, KindOf(type), name));

    /// <summary>Reads the names of all top-level objects that hold data, sorted by their UTF-8 bytes.</summary>
    public ValueTask<Reading<IReadOnlyList<string>>> KeysAsync(
        DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.AllAsync(this, Root, ObjectScans.Text, read, cancellationToken);

    /// <inheritdoc cref="DocumentMap.KeysPageAsync"/>
    public ValueTask<Reading<DocumentPage<string>>> KeysPageAsync(
        int limit, string? cursor = null, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        ObjectScans.PageAsync(this, Root, ObjectScans.Text, (limit, cursor), read, cancellationToken);

    /// <summary>Reports every local or replicated change that becomes visible after this call returns, even if
    /// enumeration starts later.</summary>
    /// <remarks>The document never waits for a watcher. Up to 1,024 notices are buffered; further ones are replaced by
    /// one with <see cref="DocumentNotice.IsMissed"/>. The sequence ends when the document stops or this replica is
    /// removed. One that is dropped is unregistered after it has been garbage collected.</remarks>
    /// <param name="target">The object to watch, including nested objects; null for the whole document.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    /// <exception cref="ArgumentException">The object does not belong to this document.</exception>
    public IAsyncEnumerable<DocumentNotice> WatchAsync(
        IDocumentObject? target = null, CancellationToken cancellationToken = default)
    {
        byte[] path = target is null ? Root : ObjectHandle.Of(target).PathIn(Identity);
        if (target is not null)
        {
            _scope?.VerifyContains(path);
        }

        return _replication.Watches.WatchAsync(path, _scope, cancellationToken);
    }

    /// <summary>Waits until this replica satisfies a read level. Later local reads then satisfy it too.</summary>
    /// <returns>Code None on success, Behind after <see cref="EngineOptions.ProposalTimeout"/>, or another refusal if
    /// the level is invalid or the document has stopped.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Refusal> WaitAsync(DocumentRead read, CancellationToken cancellationToken = default) =>
        Ended is { Code: not RefusalCode.None } ended
            ? new(ended)
            : new(_replication.ReachAsync(read, cancellationToken));

    /// <summary>Applies a change atomically: all of its operations or none.</summary>
    /// <param name="change">The change, which is copied before the call returns.</param>
    /// <param name="copies">How many replicas, including this one, must have the change on disk before it is
    /// acknowledged. The default is <see cref="DocumentOptions.Copies"/>, or else a majority. 0 acts as 1. If there is
    /// nothing to change, that many replicas must have the state in which this was decided.</param>
    /// <param name="cancellationToken">Cancels the wait. The change may still take effect.</param>
    /// <returns>Acknowledged, Refused, Unknown, or LocalOnly if the copies are missing: as soon as no majority is
    /// reachable, and otherwise after <see cref="EngineOptions.ProposalTimeout"/>.</returns>
    /// <exception cref="ArgumentException">The change uses objects of another document.</exception>
    /// <exception cref="ArgumentOutOfRangeException">The number of copies is negative or exceeds the number of
    /// members.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<DocumentReceipt> CommitAsync(
        DocumentChange change, int? copies = null, CancellationToken cancellationToken = default)
    {
        Check(change);
        int required = Resolve(copies);
        if (Admit(change) is { Code: not RefusalCode.None } refusal)
        {
            return new(new DocumentReceipt { Outcome = Outcome.Refused, Refusal = refusal });
        }

        return GrantCheck.IsNeeded(Control, change)
            ? WriteGrantAsync(change, required, cancellationToken)
            : WriteAsync(change.Operations, required, cancellationToken);
    }

    /// <summary>Waits for the copies of a change that is stored here, even while no majority is reachable.</summary>
    /// <param name="receipt">The receipt of a change to this document, at this replica, since it was opened. One that
    /// is Refused or Unknown is returned as it is.</param>
    /// <param name="copies">How many replicas must have the change on disk; by default a majority, whatever
    /// <see cref="DocumentOptions.Copies"/> says.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The receipt, which is successful if the change has the copies. It is LocalOnly after
    /// <see cref="EngineOptions.ProposalTimeout"/>, and the call can then be repeated. It is Unknown, with Closing or
    /// GroupFaulted, once the document is closed or has stopped.</returns>
    /// <exception cref="ArgumentException">The receipt is another document's, or the number of copies is out of range.
    /// </exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<DocumentReceipt> WaitForCopiesAsync(
        DocumentReceipt receipt, int? copies = null, CancellationToken cancellationToken = default)
    {
        int required = copies is null ? CopyQuorum.Majority : int.Max(1, Resolve(copies));
        if (receipt.Outcome is Outcome.Refused or Outcome.Unknown)
        {
            return new(receipt);
        }

        return receipt.Token.Document == Number && receipt.BootId == _log.Runtime.Context.BootId
            ? AwaitCopiesAsync(receipt, required, cancellationToken)
            : throw new ArgumentException(
                $"The receipt is not of this replica's {Identity}, or of an earlier opening. To wait for the copies "
                + "of all that this replica has, commit an empty DocumentChange.",
                nameof(receipt));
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
        if (Admit(change) is { Code: RefusalCode.MemoryFull } full)
        {
            return new(new DocumentReceipt { Outcome = Outcome.Refused, Refusal = full });
        }

        return GrantCheck.IsNeeded(Control, change)
            ? GrantCheck.CommitAsync(Control, change, OrderAsync, cancellationToken)
            : OrderAsync(change.Operations.ToArray());

        ValueTask<DocumentReceipt> OrderAsync(byte[] operations) =>
            _order.CommitAsync(this, operations, condition, cancellationToken);
    }

    /// <summary>Applies the pending changes of a <see cref="LocalDocument"/>, skipping those that were imported before.
    /// After an Unknown or LocalOnly outcome the call can be repeated, at any replica.</summary>
    /// <remarks>A delta that changes a counter or a custom object is ordered as by <see cref="CommitInOrderAsync"/>,
    /// so that it counts once. An invalid delta is refused and changes nothing.</remarks>
    /// <param name="delta">From <see cref="LocalDocument.ExportPending"/>; copied before the call returns.</param>
    /// <param name="copies">How many replicas must have the changes on disk; by default a majority.</param>
    /// <param name="options">How to treat the changes.</param>
    /// <param name="cancellationToken">Cancels the wait. Changes may still take effect.</param>
    /// <returns>A receipt whose result is the number of new changes. If it is successful and has a refusal, a change
    /// could not be applied for that reason; see <see cref="LocalDocument.RefusedChanges"/>.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The number of copies is negative or exceeds the number of
    /// members.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<DocumentReceipt> ImportAsync(
        ReadOnlySpan<byte> delta,
        int? copies = null,
        DeltaOptions options = DeltaOptions.None,
        CancellationToken cancellationToken = default) =>
        new DeltaExchange(this, cancellationToken).ImportAsync(delta, Resolve(copies), options);

    /// <summary>Reads what a <see cref="LocalDocument"/> lacks, as a delta for <see cref="LocalDocument.Import"/>.
    /// </summary>
    /// <remarks>The delta confirms all imported changes in it, so the call waits until they have the copies that
    /// <see cref="DocumentOptions.Copies"/> asks for. Without them it is refused with NoQuorum.</remarks>
    /// <param name="version">From <see cref="LocalDocument.Version"/>, or empty for the whole document. It is refused
    /// with DeltaInvalid or DeltaForeign if it is corrupt or belongs to another document.</param>
    /// <param name="read">How fresh the state must be.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<Reading<byte[]>> ExportAsync(
        ReadOnlySpan<byte> version, DocumentRead read = default, CancellationToken cancellationToken = default) =>
        new DeltaExchange(this, cancellationToken).ExportAsync(version, read);

    /// <summary>
    /// Returns this thread's reusable change. Pass it to <see cref="CommitAsync"/> on the same thread.
    /// </summary>
    internal static DocumentChange Rent() => (_single ??= new DocumentChange()).Clear();

    [ThreadStatic]
    private static DocumentChange? _single;

    /// <summary>Waits for the copies of a change that an earlier call has stored here.</summary>
    /// <param name="copies">At least 1, or <see cref="CopyQuorum.Majority"/>.</param>
    internal async ValueTask<DocumentReceipt> CopyAsync(
        DocumentReceipt stored, int copies, CopyWait kind, CancellationToken cancellationToken)
    {
        // Peers confirm only our current actor's events, and those of a retired one are reapplied under new dots. The
        // token of an empty change covers them all.
        DocumentReceipt covering = stored.Token.Dot is { IsValid: true } dot && dot.Actor == State.Actor
            ? stored
            : await WriteAsync([], 1, cancellationToken).ConfigureAwait(false);
        if (covering.Outcome is Outcome.Refused or Outcome.Unknown)
        {
            return stored with { Outcome = Outcome.LocalOnly, Refusal = covering.Refusal };
        }

        if (kind == CopyWait.Patient && covering.Token != stored.Token && State.Lost > 0)
        {
            // A change was refused on being reapplied, and it may be this one.
            return stored with { Outcome = Outcome.Unknown, Refusal = default };
        }

        return await new CopiesStep(_replication, stored).StartAsync(covering.Token, copies, kind, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Compacts a text once a deletion is closed, even if this handle has been closed by then.</summary>
    internal void CompactLater(byte[] path, long deleted, DocumentToken deletion)
    {
        // In a KeepsKey map, a snapshot would undo a concurrent removal of the key.
        if (deleted >= DeferredCompactions.DeletedMin && !ObjectPath.Contains(path, ObjectKind.UpdateWinsMap))
        {
            _replication.Compactions.Add(new DocumentText(_partition ?? this, path), deletion);
        }
    }

    /// <summary>Reads an object between two changes.</summary>
    /// <param name="path">Empty for the keyspace.</param>
    /// <param name="reader">Gets the store and the object's row, which is -1 if the object is empty.</param>
    internal ValueTask<Reading<T>> ReadAsync<T>(
        byte[] path, Func<DotStore, int, T> reader, DocumentRead read, CancellationToken cancellationToken) =>
        new ObjectRead<Func<DotStore, int, T>, T>(
            _replication, _log, path, reader, static (store, row, inner) => inner(store, row), read, cancellationToken)
        {
            Scope = _scope,
        }.QueryAsync();

    /// <summary>Reads a result of unbounded size, or refuses if the heap cannot hold it.</summary>
    /// <param name="reader">Also gets a test of the bytes that it will allocate, and must stop if that fails. The test
    /// is null if any result fits.</param>
    internal async ValueTask<Reading<T>> ReadLargeAsync<T>(
        byte[] path, Func<DotStore, int, Predicate<long>?, T> reader, DocumentRead read, CancellationToken token)
    {
        // A buffer that doubles and is then copied takes up to three times its content.
        (bool fits, int percent) = (true, 0);
        Predicate<long>? test = _replication.Loop.Shard.Options.Budget is { } budget
            && !budget.SurelyFits(3 * (_replication.Machine.MemoryBytes!.Value + State.Store.FileBytes))
            ? bytes => fits = budget.Fits(bytes, out percent)
            : null;
        Reading<T> reading =
            await ReadAsync(path, (store, row) => reader(store, row, test), read, token).ConfigureAwait(false);
        var full = new Refusal(RefusalCode.MemoryFull, Control.Replica, (ulong)percent);
        return fits ? reading : new(default, default, Guarantee.Bottom, full);
    }

    /// <inheritdoc cref="ObjectRead{TArgument, T}.PeekAsync"/>
    internal ValueTask<Reading<T>> PeekAsync<TArgument, T>(
        byte[] path,
        TArgument argument,
        Func<DotStore, int, TArgument, T> reader,
        DocumentRead read,
        CancellationToken cancellationToken) =>
        new ObjectRead<TArgument, T>(_replication, _log, path, argument, reader, read, cancellationToken)
        {
            Scope = _scope,
        }.PeekAsync();

    /// <summary>The custom types that the document was opened with.</summary>
    internal IReadOnlyList<IObjectType> Types => _replication.Machine.Types;

    /// <summary>Returns a custom type's kind; throws if the document was opened without it.</summary>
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
            $"{Identity} was opened without custom type {kind}. Add it to "
                + $"{(_scope is null ? "DocumentOptions" : "EngineOptions.NamedDocuments")}.Types.",
            nameof(kind));
    }

    /// <summary>Validates a change, which may have been built at a replica with other custom types.</summary>
    private void Check(DocumentChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        Identity.VerifyOwns(change.Owner);
        _scope?.VerifyContainsAll(change.Operations);
        foreach (byte type in change.Types)
        {
            _ = KindOf(type);
        }
    }

    /// <summary>Callers repeat this while it returns LocalOnly, so that must be neither final nor immediate.</summary>
    private async ValueTask<DocumentReceipt> AwaitCopiesAsync(
        DocumentReceipt stored, int copies, CancellationToken token)
    {
        if (StopCode() == RefusalCode.None)
        {
            stored = await CopyAsync(stored, copies, CopyWait.Patient, token).ConfigureAwait(false);
            if (stored.Outcome != Outcome.LocalOnly)
            {
                return stored;
            }

            // A wait can fail at once, as when too many are queued.
            await Ambient.Delay(_replication.Loop.Shard.Options.Heartbeat, token).ConfigureAwait(false);
        }

        // Refused would promise that the change has no effect.
        return StopCode() is not RefusalCode.None and var code
            ? stored with { Outcome = Outcome.Unknown, Refusal = new Refusal(code) }
            : stored;

        // The handle of a deleted document can still wait, for the copies of the deletion too.
        RefusalCode StopCode() => Ended.Code == RefusalCode.Closing || _log.Runtime.IsClosing ? RefusalCode.Closing
            : Fault is null ? RefusalCode.None
            : RefusalCode.GroupFaulted;
    }

    private Refusal Admit(DocumentChange change) =>
        Ended is { Code: not RefusalCode.None } ended ? ended : ChangeAdmission.Check(this, change);

    private ValueTask<DocumentReceipt> WriteAsync(ReadOnlySpan<byte> operations, int copies, CancellationToken token) =>
        new DocumentWrite(_replication, _log, DocumentCall.Rent(), copies, token).StartAsync(operations);

    /// <summary>Keeps the closure off the path of other changes, which must not allocate.</summary>
    private ValueTask<DocumentReceipt> WriteGrantAsync(DocumentChange change, int copies, CancellationToken token) =>
        GrantCheck.CommitAsync(Control, change, operations => WriteAsync(operations, copies, token), token);

    /// <summary>Reads an object of a custom type. Call only inside a query.</summary>
    internal byte[] ValueOf(DotStore store, int row, ReadOnlySpan<byte> path)
    {
        var value = new ArrayBufferWriter<byte>();
        bool read = _replication.Machine.State.Types.TryRead(store, row, ObjectPath.KindOf(path), value);
        Invariant.Holds(read);
        return value.WrittenSpan.ToArray();
    }
}
