using System;
using System.Buffers;
using System.Collections.Generic;
using System.Data.Common;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Typed;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Tests.Sqlite;

/// <summary>A SQLite state machine without an engine, so that a test chooses the batches. Commands are SQL.</summary>
internal sealed class SqlReplica(string schema, Func<DbConnection> connect)
    : SqliteStateMachine<string, string>(connect, new Utf8Text(), new Utf8Text())
{
    /// <summary>2001-09-09 01:46:40.123 UTC.</summary>
    private const ulong Stamp = 1_000_000_000_123UL << 16;

    internal ulong Index { get; set; }

    internal Dictionary<int, string> Migrations { get; init; } = [];

    /// <summary>Replaces running the command as SQL.</summary>
    internal Func<DbConnection, string, object?>? Handler { get; set; }

    /// <summary>That of the last command.</summary>
    internal CommandContext Context { get; private set; }

    internal DbConnection Database => Connection;

    internal int Version => ApplicationVersion;

    protected override string Schema => schema;

    protected override IReadOnlyDictionary<int, string> SchemaMigrations => Migrations;

    internal string Rows(string sql) => string.Join(
        ';', Query(sql, static row => string.Join(',', Enumerable.Range(0, row.FieldCount).Select(row.GetValue))));

    internal int Change(string sql, params object?[] values) => Execute(sql, values);

    internal IReadOnlyList<T> Select<T>(string sql, Func<DbDataReader, T> map) => Query(sql, map);

    /// <summary>Applies one batch. The reply of a rejected command is "!" and the reason.</summary>
    internal async Task<string[]> BatchAsync(params string[] commands)
    {
        var replies = new ReplyBuffer();
        List<PersistentCommand> entries =
            [.. commands.Select(sql => new PersistentCommand(++Index, 1, Stamp, Encoding.UTF8.GetBytes(sql)))];
        await ApplyAsync(new(entries, Index, 0, replies, () => BitConverter.GetBytes(Index)), default);
        return [.. entries.Select(entry => replies.Take(entry.Index).ToArray()).Select(static reply =>
            (reply[0] == (byte)CommandStatus.Applied ? "" : "!") + Encoding.UTF8.GetString(reply.AsSpan(1)))];
    }

    internal async Task<string> SendAsync(string command) => (await BatchAsync(command))[0];

    internal async Task RaiseAsync(int from, int to)
    {
        var rise = new VersionRise(from, new(++Index, 1, Stamp) { ApplicationVersion = to });
        await ApplyAsync(new([], Index, 0, null, static () => [1]) { Rise = rise }, default);
    }

    /// <summary>Stores the record with which the engine begins a restore.</summary>
    internal async Task BeginRestoreAsync(ulong index) => await ApplyAsync(
        new([], index, index, null, () => ProgressRecord.Encode(default, index + 1, index, true, default)), default);

    internal async Task<byte[]> SnapshotAsync()
    {
        ISnapshot view = Capture();
        using var transaction = (IDisposable)view;
        using var bytes = new MemoryStream();
        await view.WriteAsync(PipeWriter.Create(bytes), default);
        return bytes.ToArray();
    }

    internal async Task RebuildFromAsync(SqlReplica source)
    {
        await RestoreAsync(PipeReader.Create(new ReadOnlySequence<byte>(await source.SnapshotAsync())), default);
        Index = source.Index;
    }

    internal ulong Hash()
    {
        var view = (IComparableState)Capture();
        using var transaction = (IDisposable)view;
        return view.Hash(default).Hash;
    }

    protected override string Apply(string command, CommandContext context)
    {
        Context = context;
        return Handler is null ? Rows(command) : $"{Handler(Connection, command)}";
    }

    private sealed class Utf8Text : ISerializer<string>
    {
        public void Serialize(string value, IBufferWriter<byte> writer) => Encoding.UTF8.GetBytes(value, writer);

        public string Deserialize(ReadOnlySpan<byte> bytes) => Encoding.UTF8.GetString(bytes);
    }
}

/// <summary>A directory of databases.</summary>
internal sealed class SqlReplicas : IDisposable
{
    private readonly List<SqlReplica> _replicas = [];

    internal string Root { get; } = Directory.CreateTempSubdirectory("coreengine-sqlite-").FullName;

    /// <summary>Opens a new file, unless one is named.</summary>
    internal async Task<SqlReplica> OpenAsync(
        string schema,
        string? file = null,
        string options = "",
        Dictionary<int, string>? migrations = null,
        bool isStrict = true,
        Action<SqliteConnection>? prepare = null)
    {
        string text = $"Data Source={Root}/{file ?? $"{_replicas.Count}"}.db;{options}";
        DbConnection Connect()
        {
            var connection = new SqliteConnection(text);
            prepare?.Invoke(connection);
            return connection;
        }

        _replicas.Add(new(schema, Connect) { Migrations = migrations ?? [] });
        SqlReplica replica = _replicas[^1];
        replica.Index = await replica.OpenAsync(default);
        replica.Rules = new(isStrict, 0, NeedsEqualSnapshots: false);
        return replica;
    }

    public void Dispose()
    {
        _replicas.ForEach(static replica => replica.Dispose());
        Directory.Delete(Root, recursive: true);
    }
}
