using System;
using System.Collections.Generic;
using System.Collections.ObjectModel;
using System.Data.Common;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Sqlite;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>A typed state machine whose state is a SQLite file. It supplies transactions, resuming and
/// snapshots.</summary>
/// <remarks>The application provides the driver, such as Microsoft.Data.Sqlite. Each replica and group needs its own
/// file, which nothing else may write. Dispose the state machine after the engine.</remarks>
public abstract partial class SqliteStateMachine<TCommand, TReply>
    : PersistentStateMachine<TCommand, TReply>, IDisposable, IBorrowsCommands, IJournaledViews, IVotingMachine,
    IWaitsForSpace
{
    private const long Unused = SchemaMistakes.Unused;

    private readonly Func<DbConnection> _connect;
    private readonly TemporaryFiles _temporary;
    private CommandRunner? _runner;
    private SchemaRecord? _record;
    private bool _isNewGroupVerified;
    private bool _isRecorded;
    private FreePages? _freePages;

    /// <summary>Whether the connection was reset after the last open, restore or lenient batch.</summary>
    private bool _isReset;

    /// <summary>Takes a function that creates a new connection to the file, and a serializer for each type.</summary>
    protected SqliteStateMachine(
        Func<DbConnection> connect, ISerializer<TCommand> commands, ISerializer<TReply> replies)
        : base(commands, replies)
    {
        ArgumentNullException.ThrowIfNull(connect);
        (_connect, _temporary, FullVolume) = (connect, new(connect), new(LogWarning));
    }

    /// <summary>A hash of which commands were rejected. The engine compares the tables separately.</summary>
    public override ulong StateDigest => RejectionDigest;

    /// <summary>The open connection, for <see cref="Apply"/> and queries. Do not close it.</summary>
    protected DbConnection Connection => Runner.Connection;

    /// <summary>The SQL that initializes a new database. Never edit it: add to <see cref="SchemaMigrations"/>.
    /// </summary>
    protected abstract string Schema { get; }

    /// <summary>The SQL that changes the schema, by application version from 1. Never edit one that has run.</summary>
    /// <remarks>Each runs once, at the index where the group reaches its version, with foreign keys off.</remarks>
    protected virtual IReadOnlyDictionary<int, string> SchemaMigrations => ReadOnlyDictionary<int, string>.Empty;

    /// <summary>The highest version that this release implements. The default is that of the last migration.</summary>
    protected override int ApplicationVersion => SchemaMigrations.Keys.Append(0).Max();

    internal CommandRunner Runner =>
        _runner ?? throw new InvalidOperationException("The database is not open. Use it in Apply or a query.");

    internal FullVolume FullVolume { get; }

    long IJournaledViews.JournalBytes => _runner?.Checkpoints.FileBytes ?? 0;

    private protected sealed override string? Wait => FullVolume.Wait;

    private SchemaRecord Record => _record ??= new(Schema, SchemaMigrations);

    /// <inheritdoc/>
    public sealed override async ValueTask<ulong> OpenAsync(CancellationToken cancellationToken)
    {
        if (SchemaMigrations.Keys.Any(version => version > ApplicationVersion))
        {
            throw new InvalidOperationException(
                $"A migration's version is above ApplicationVersion, {ApplicationVersion}. Raise ApplicationVersion");
        }

        while (true)
        {
            try
            {
                ulong index = Open();
                FullVolume.Reset();
                return index;
            }
            catch (DbException error) when (FullVolume.MayCure(error))
            {
                // The next attempt needs the factory's settings, which this one may have changed.
                Close();
                await FullVolume.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <inheritdoc/>
    public sealed override ValueTask<IReadOnlyList<byte[]>> ReadRecordsAsync(
        ulong fromIndex, int limit, CancellationToken cancellationToken) => new(Connection.Column<byte[]>(
            "SELECT record FROM coreengine_progress WHERE idx >= $1 ORDER BY idx LIMIT $2", (long)fromIndex, limit));

    /// <inheritdoc/>
    public sealed override async ValueTask ApplyAsync(PersistentBatch batch, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(batch);
        using CommandRunner.EngineScope scope = Runner.Enter();
        Runner.VerifyFile();
        if (Rules.IsNewGroup && !_isNewGroupVerified)
        {
            SchemaMistakes.VerifyNewGroup(Connection);
            _isNewGroupVerified = true;
        }

        Runner.Checkpoints.BeforeBatch();
        _temporary.ProvideIfLost(Connection);
        Runner.KeepsOldSql = Rules.KeepsOldSql;
        Runner.SetSecret(Rules.Secret);
        for (ulong digest = RejectionDigest; ; RejectionDigest = digest)
        {
            try
            {
                PrepareConnection();
                await CommitAsync(batch, cancellationToken).ConfigureAwait(false);
                FullVolume.Reset();
                break;
            }
            catch (Exception error) when (MayRepeat(batch) && FullVolume.MayCure(error, batch.IsBulk))
            {
                // The application may have wrapped the driver's error in its own.
                await FullVolume.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
        }

        if (Runner.Checkpoints.AreAutomatic)
        {
            _freePages?.Release();
        }

        // Queries must not see what the last command has left on the connection.
        PrepareConnection();
    }

    /// <inheritdoc/>
    public sealed override ISnapshot Capture()
    {
        using CommandRunner.EngineScope scope = Runner.Enter();
        Runner.VerifyFile();
        PrepareConnection();
        Runner.Checkpoints.BeforeRead();
        return new SqliteSnapshot(SqlConnections.Open(_connect, Connection), Runner, Rules);
    }

    /// <inheritdoc/>
    public sealed override async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        using CommandRunner.EngineScope scope = Runner.Enter();
        try
        {
            void Verify() => SchemaCheck.VerifyRestored(Record, Connection, ApplicationVersion);
            await SqliteSnapshot.RestoreAsync(Connection, reader, Verify, cancellationToken).ConfigureAwait(false);
        }
        catch (DbException error) when (FullVolume.MayCure(error, isBulk: true))
        {
            await FullVolume.WaitAsync(cancellationToken).ConfigureAwait(false);
            throw new RestoreAgainException(error);
        }

        FullVolume.Reset();
        Load();
    }

    void IWaitsForSpace.AssumeDirectory(string directory) =>
        FullVolume.File = _runner?.Connection.DataSource ?? $"{directory}{Path.DirectorySeparatorChar}";

    /// <summary>Closes the database.</summary>
    public void Dispose()
    {
        Dispose(true);
        GC.SuppressFinalize(this);
    }

    /// <inheritdoc cref="Dispose()"/>
    protected virtual void Dispose(bool disposing)
    {
        if (disposing)
        {
            Close();
        }
    }

    /// <summary>Applies a committed command and returns its reply. Change nothing but the database: it can run again
    /// if its transaction is rolled back, as after the rejection of a command in the same batch.</summary>
    /// <exception cref="Exception">Any exception rolls back and rejects this command only. A failure of the disk, the
    /// memory or a lock stops this replica.</exception>
    protected abstract TReply Apply(TCommand command, CommandContext context);

    /// <summary>Runs SQL with the values as $1, $2 and so on, and returns the number of changed rows.</summary>
    protected int Execute(string sql, params ReadOnlySpan<object?> values) => Run(sql, values, null);

    /// <summary>Runs SQL with the values as $1, $2 and so on, and maps each row of the result.</summary>
    protected IReadOnlyList<T> Query<T>(string sql, Func<DbDataReader, T> map, params ReadOnlySpan<object?> values)
    {
        List<T> rows = [];
        _ = Run(sql, values, row => rows.Add(map(row)));
        return rows;
    }

    private protected sealed override IComparableState? CaptureComparable() => Capture() as IComparableState;

    /// <summary>Fails the application's start, so that a deployment with an edited schema goes no further.</summary>
    private protected sealed override void VerifyRelease()
    {
        try
        {
            using DbConnection connection = SqlConnections.Open(_connect, _runner?.Connection);
            _ = SchemaCheck.Verify(Record, connection, ApplicationVersion);
        }
        catch (DbException)
        {
            // OpenAsync tries again, and reports a database that cannot be read as the group's fault.
        }
    }

    /// <returns>The index of the newest progress record.</returns>
    private ulong Open()
    {
        if (_runner is { IsDetached: true })
        {
            Close();
        }

        _runner ??= Connect();
        using CommandRunner.EngineScope scope = Runner.Enter();
        bool isNew = !Connection.HasTable("coreengine_progress");
        if (isNew && Connection.Column<long>("SELECT 1 FROM sqlite_schema WHERE name <> 'sqlite_sequence'") is not [])
        {
            throw new InvalidOperationException(
                $"{Connection.DataSource} has tables that were not replicated. Use a new file, and import the data "
                + "with commands.");
        }

        string?[] warnings = [Runner.FindLimitation(), SqlConnections.Prepare(Connection, isNew)];
        _freePages = FreePages.Prepare(Connection, isNew);
        if (Connection.Column<string>("PRAGMA journal_mode = WAL") is not ["wal"])
        {
            throw new NotSupportedException("Snapshots need SQLite's WAL mode. Use a file on a local disk.");
        }

        _temporary.Provide(Connection);

        // A power loss may undo the latest transactions, which the engine then applies again from its log.
        _ = Connection.Execute("PRAGMA synchronous = NORMAL");
        if (!isNew && SchemaCheck.Verify(Record, Connection, ApplicationVersion))
        {
            SqliteFile.Clear(Runner);
            isNew = true;
        }

        if (isNew)
        {
            SqliteFile.Create(Runner, Record, Schema);
        }

        warnings.OfType<string>().ToList().ForEach(LogWarning);
        Load();
        const string Newest = "SELECT coalesce(max(idx), 0) FROM coreengine_progress WHERE idx >= 0";
        return (ulong)Connection.Column<long>(Newest)[0];
    }

    private CommandRunner Connect()
    {
        DbConnection connection = SqlConnections.Open(Locate, null);
        try
        {
            FullVolume.File = connection.DataSource;
            return new(connection, () => Rules.IsStrict);
        }
        catch (DbException)
        {
            connection.Dispose();
            throw;
        }

        DbConnection Locate()
        {
            DbConnection created = _connect();
            FullVolume.File = created.DataSource;
            return created;
        }
    }

    private void Close()
    {
        _runner?.Dispose();
        _runner = null;
    }

    /// <summary>What a command of 0.2.0 leaves on the connection outlasts a rollback.</summary>
    private bool MayRepeat(PersistentBatch batch) => Rules.IsStrict || batch is { Commands.Count: 0, Rise: null };

    private int Run(string sql, ReadOnlySpan<object?> values, Action<DbDataReader>? row)
    {
        try
        {
            return Runner.Execute(sql, values, row, Rules.IsStrict);
        }
        catch (DbException error) when (Runner.TakeDenial() is { } denial)
        {
            throw new InvalidOperationException(denial, error);
        }
    }

    private void Load()
    {
        RejectionDigest = unchecked((ulong)Connection.Column<long>("SELECT digest FROM coreengine_state")[0]);
        Runner.ReadStoredExpressions();
        string[]? settings = SchemaRecord.RecordedSettings(Connection);
        (Runner.Settings, _isRecorded, _isReset) = (settings ?? Runner.FactorySettings, settings is not null, false);
        if (Runner.Settings.Except(Runner.FactorySettings).ToArray() is [_, ..] kept)
        {
            LogWarning($"overrides its connection's settings with those of the database: {string.Join("; ", kept)}");
        }
    }

    /// <summary>A database of 0.2.0 gets its record here, so that all replicas have one from the same index.</summary>
    private void PrepareConnection()
    {
        if (Rules.IsStrict && !_isRecorded)
        {
            _ = Connection.Execute("BEGIN IMMEDIATE");
            try
            {
                Record.Create(Connection, Runner.Settings);
                _ = Connection.Execute("COMMIT");
            }
            finally
            {
                Connection.RollBack();
            }

            _isRecorded = true;
        }

        if (Rules.IsStrict)
        {
            Runner.Reset(always: !_isReset);
        }

        _isReset = Rules.IsStrict;
    }
}
