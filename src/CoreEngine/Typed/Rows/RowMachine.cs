using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Protocol.Wire;
using CoreEngine.Reads;

namespace CoreEngine.Typed.Rows;

/// <summary>One replica's rows of a transactional class: applies the leader's transactions, and hands out committed
/// versions.</summary>
/// <remarks>Until the first transaction, the state is that of the instance: its initial one, or what a release that
/// logged commands has left. That transaction has the leader's whole state, so all replicas start equal. Only the
/// thread that may enter the state machine uses this class, unless a member says otherwise.</remarks>
internal sealed class RowMachine(IRowHost host, RowSchema schema) : IRowState
{
    /// <summary>Larger fields are decoded on a worker.</summary>
    private const int InlineFieldBytesMax = 16 * 1024;
    private const int IdleQueries = 13;
    private const int QueryStride = 8;

    private readonly RowCheck _check = new(schema, host);
    private RowVersion _rows = new();

    /// <summary>The parts of a transaction whose last entry is still to come.</summary>
    private List<byte[]> _parts = [];
    private RowVersion? _captured;

    /// <summary>The holder whose values the instance has.</summary>
    private object? _loaded;

    /// <summary>The application version of the instance's state, if the group's has risen without it.</summary>
    private int? _formerVersion;
    private FormerSnapshot? _imported;

    /// <summary>The last batch had rows that needed a check, so the next one probably has too.</summary>
    private bool _isChecking;

    /// <summary>Spread over cache lines by thread.</summary>
    private RowTransaction?[]? _idleQueries;
    private volatile int _version = -1;
    private volatile ServedRows? _served;

    public ulong Position => _rows.Position;

    public bool IsBeginning => Position == 0 && HasParts;

    /// <summary>Commands from before the first transaction run on every replica. A backlog has a lock, which
    /// its readers hold during scans.</summary>
    public bool NeedsWorker => !HasBegun || HasParts || HasLargeFields || _isChecking || Effects is not null;

    public bool CanServe => HasBegun && _served is null;

    /// <summary>Any thread.</summary>
    internal ServedRows? Served => _served;

    /// <summary>Any thread.</summary>
    internal SlowQueries SlowQueries { get; } = new();

    /// <summary>Null unless the class has an outbox.</summary>
    internal IRowEffects? Effects { get; init; }

    internal IRowHost Host => host;

    internal RowSchema Schema => schema;

    /// <summary>Any thread.</summary>
    internal bool HasBegun => _version >= 0;

    /// <summary>Any thread: the application version of the rows; -1 before the first transaction.</summary>
    internal int Version => _version;

    internal bool HasTables => schema.Tables.Count > 0;

    internal bool HasParts => _parts.Count > 0;

    /// <summary>A release that only serves queries must still record the defaults that it has shown.</summary>
    internal bool NeedsAmendment => Position > 0 && schema.LayoutOf(_rows).Amended is not null;

    /// <summary>Shard's thread: a member that cannot apply transactions yet, or 0. Null until that is known.</summary>
    internal uint? Laggard { get; set; }

    /// <summary>Its state is a <see cref="FormerSnapshot"/>, which only the first transaction may change.</summary>
    internal bool HasImported => _imported is not null;

    /// <summary>The application's part of that snapshot's digest, which no code can compute from tables.</summary>
    internal ulong FormerHash { get; private set; }

    /// <summary>It cannot have the state, because it has tables and the log has a command for every replica.</summary>
    internal bool HasMetCommand { get; private set; }

    /// <summary>A restart would begin with the snapshot or the commands of a deterministic class.</summary>
    internal bool HasFormerState { get; set; }

    /// <summary>Shard's thread: the members' announcements. The array is replaced, and never changed.</summary>
    internal Protocol.Releases.LedgerMember[] Members { get; set; } = [];

    /// <summary>Shard's thread: the version that the group has entered, if all members' releases still allow it.
    /// </summary>
    internal int WantedVersion { get; set; }

    /// <summary>The replica has paused at a transaction that its release cannot read.</summary>
    internal bool IsUnreadable { get; set; }

    private bool HasLargeFields { get; set; }

    private ApplyRules Rules => ((ITypedMachine)host).Rules;

    public void WorkerStarting()
    {
    }

    public void WorkerReturned()
    {
    }

    public void Serve(LocalPoint? point) => _served = point is null ? null : new(Capture(), point);

    public void Restored(ulong digest) =>
        FormerHash = HasImported ? digest ^ ((IStateMachine)host).StateDigest : 0;

    /// <summary>Returns the committed state, which any thread can then read.</summary>
    /// <exception cref="Codecs.UnserializableException">The instance's state cannot be stored.</exception>
    internal RowVersion Capture() => _captured ??= Position > 0 ? _rows.Fork() : CaptureInstance();

    /// <summary>The group's version rises.</summary>
    /// <returns>False if the instance must be left alone, because the leader runs such code.</returns>
    /// <inheritdoc cref="RunFormerEntry" path="/exception"/>
    internal bool TryRaiseInstance(in VersionRise rise)
    {
        if (HasImported)
        {
            RunFormerEntry(rise.Context.Index);
        }

        _captured = null;
        _formerVersion ??= HasTables ? rise.PreviousVersion : null;
        return Position == 0 && !HasTables;
    }

    /// <summary>An entry that every replica runs is about to change the instance.</summary>
    /// <exception cref="UnreadableCommandException">The class has tables, whose order and rollbacks differ.</exception>
    internal void RunFormerEntry(ulong index)
    {
        (_captured, HasMetCommand, HasFormerState) = (null, HasTables, true);
        if (HasTables)
        {
            throw new UnreadableCommandException(
                $"the entry at index {index} is from a release without tables, and could have another effect on them. "
                + "Nothing is lost: this replica continues once a peer has sent it a snapshot. That needs CoreEngine "
                + "0.7.0 on every member, and one member that serves. If that is not so, deploy the class with its "
                + "collections and [Replicated(Deterministic = true)] again. Then deploy the tables to one replica at "
                + "a time. A sole replica must take a snapshot after its last command instead")
            {
                HasRemedy = true,
            };
        }
    }

    /// <inheritdoc cref="RowPreloader.Reach"/>
    internal void Preload(ref RowPreloader batch, ulong index) => batch.Reach(index, _rows);

    /// <returns>The reply, valid until the next entry.</returns>
    internal ReadOnlySpan<byte> Apply(ResultHead head, ReadOnlySpan<byte> body, scoped in CommittedEntry entry)
    {
        if (!TransactionReader.TryRead(
            head, body, Position, _parts, out ReadOnlySpan<byte> reply, out ReadOnlySpan<byte> effects,
            out ReadOnlySpan<byte> changes))
        {
            return default;
        }

        if (!effects.IsEmpty || Position == 0)
        {
            RowEffects.RequireSameKind(Effects, isStored: !effects.IsEmpty);
            Effects?.Store(effects, Position, entry);
        }

        (_captured, _parts) = (null, HasParts ? [] : _parts);
        _rows.Apply(changes, _check);
        _rows.Position++;
        return reply;
    }

    /// <summary>Keeps the instance's fields current, for code that holds on to it.</summary>
    /// <exception cref="System.IO.InvalidDataException">This release cannot read them.</exception>
    internal void EndBatch()
    {
        (_isChecking, _check.HasWorked) = (_check.HasWorked, false);
        if (Position > 0 && (_rows.Fields is null || _rows.Fields != _loaded))
        {
            schema.Fields.Load(_loaded = schema.FieldsOf(_rows), host);
            HasLargeFields = _rows.Tree(RowVersion.FieldTree).Find([]).Value.Length > InlineFieldBytesMax;
            (_imported, schema.Imported, Former) = (null, null, null);
            _version = _rows.Catalog.Version;
        }
    }

    /// <inheritdoc cref="CostlyRow.Describe"/>
    internal string? FindCostlyRow()
    {
        string? problem = _rows.Costly?.Describe(schema, _rows);
        _rows.Costly = problem is null ? null : _rows.Costly;
        return problem;
    }

    /// <summary>Any thread: runs a function on a private copy of the instance, which shows one version.</summary>
    internal TResult Query<TMachine, TArgument, TResult>(
        RowVersion rows, Func<TMachine, TArgument, TResult> query, TArgument argument)
    {
        IRowHost copy = host.Copy(rows.Catalog.Version);
        schema.Fields.Load(schema.FieldsOf(rows), copy);
        ref RowTransaction? idle = ref (_idleQueries ??= new RowTransaction?[IdleQueries * QueryStride])[
            Environment.CurrentManagedThreadId % IdleQueries * QueryStride];
        RowTransaction transaction = Interlocked.Exchange(ref idle, null) ?? new(schema, isQuery: true);
        RowTransaction? outer = RowTransaction.Current;
        transaction.Begin(rows);
        RowTransaction.Current = transaction;
        try
        {
            return query((TMachine)copy, argument);
        }
        finally
        {
            RowTransaction.Current = outer;
            transaction.End(rollsBack: false);
            Volatile.Write(ref idle, transaction);
        }
    }

    /// <returns>Null while the state is that of a class without tables, in the format of a deterministic one.</returns>
    internal IComparableState? CaptureSnapshot() =>
        Position == 0 && (HasImported || !HasTables)
            ? _imported
            : new RowSnapshot(Capture(), [.. _parts]) { Backlog = Effects?.Capture() };

    /// <param name="restoreFormer">Reads the snapshot of a deterministic class into the instance.</param>
    internal async Task RestoreAsync(
        PipeReader reader, Func<PipeReader, Task> restoreFormer, CancellationToken cancellationToken)
    {
        (_imported, schema.Imported, HasMetCommand, FormerHash) = (null, null, false, 0);
        HasFormerState = !await TryRestoreAsync(reader, cancellationToken).ConfigureAwait(false);
        if (HasFormerState)
        {
            _imported = HasTables
                ? await FormerSnapshot.ReadAsync(reader, cancellationToken).ConfigureAwait(false)
                : null;
            await restoreFormer(_imported is null ? reader : PipeReader.Create(new(_imported.Bytes)))
                .ConfigureAwait(false);
        }
    }

    /// <returns>False, and nothing is read, if the snapshot is that of a deterministic class.</returns>
    private async Task<bool> TryRestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        bool isAlone = host.TrySealAlone();
        RowSnapshot? snapshot = await RowSnapshot.ReadAsync(reader, cancellationToken).ConfigureAwait(false);
        RowVersion? rows = snapshot?.Rows;
        if (rows is not null)
        {
            _check.RequireAll(rows);
        }

        object? fields = rows is null ? null : schema.FieldsOf(rows);
        if (snapshot is not null)
        {
            RowEffects.RequireSameKind(Effects, isStored: snapshot.Backlog is not null);
            Effects?.Restore(snapshot.Backlog!());
        }

        (IsUnreadable, _check.HasWorked) = (false, false);
        (_rows, _parts) = (rows is { Position: > 0 } ? rows : new(), [.. snapshot?.Parts ?? []]);
        (_captured, _loaded, _formerVersion, _version) = (null, null, null, -1);
        Former = rows is { Position: 0 } ? rows : null;
        if (fields is not null)
        {
            schema.Fields.Load(fields, host);
        }

        EndBatch();
        if (isAlone && rows is not null)
        {
            schema.Show(Capture());
        }

        return snapshot is not null;
    }

    /// <summary>The state of a class with tables that was restored before its first transaction.</summary>
    private RowVersion? Former { get; set; }

    private RowVersion CaptureInstance()
    {
        if (Former is not null)
        {
            return Former;
        }

        RowVersion rows = (schema.Imported ?? schema.Initial).Fork();
        (ByteBuffer changes, ArrayBufferWriter<byte> json) = (new(), new());
        _ = schema.Fields.Write(host, json, new(ReferenceEqualityComparer.Instance));
        RowCatalog catalog = schema.Own with { Version = _formerVersion ?? Rules.Version };
        rows.PutOnly(RowVersion.CatalogTree, catalog.ToBytes(), changes);
        rows.PutOnly(RowVersion.FieldTree, json.WrittenSpan, changes);
        return rows;
    }
}
