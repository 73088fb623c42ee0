using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Tests.Persistence;

/// <summary>Stores each command as a row and replies with the row count, so a double apply shows in both.</summary>
internal sealed class SqliteAccount(string path) : IPersistentStateMachine, IDisposable
{
    internal const long OversizedReply = 1_000_000;

    private readonly SqliteConnection _connection = new($"Data Source={path};Pooling=false");

    public ulong StateDigest => (ulong)Sql<long>("SELECT coalesce(sum(rowid * amount), 0) FROM payments")[0];

    /// <summary>Called with the name of each point at which a crash would leave a different state.</summary>
    internal Func<string, CancellationToken, Task> Step { get; init; } = static async (_, _) => await YieldAsync();

    internal bool RepliesLate { get; init; }

    internal int Commands { get; private set; }

    internal int Restores { get; private set; }

    internal List<long> Rows => Sql<long>("SELECT amount FROM payments ORDER BY rowid");

    public async ValueTask<ulong> OpenAsync(CancellationToken cancellationToken)
    {
        await _connection.OpenAsync(cancellationToken);
        Run("PRAGMA synchronous = OFF");
        Run("CREATE TABLE IF NOT EXISTS payments (amount INTEGER)");
        Run("CREATE TABLE IF NOT EXISTS progress (idx INTEGER PRIMARY KEY, record BLOB)");
        return (ulong)Sql<long>("SELECT coalesce(max(idx), 0) FROM progress")[0];
    }

    public async ValueTask<IReadOnlyList<byte[]>> ReadRecordsAsync(
        ulong fromIndex, int limit, CancellationToken cancellationToken)
    {
        await Step("read", cancellationToken);
        return Sql<byte[]>("SELECT record FROM progress WHERE idx >= $0 ORDER BY idx LIMIT $1", fromIndex, limit);
    }

    public async ValueTask ApplyAsync(PersistentBatch batch, CancellationToken cancellationToken)
    {
        Run("BEGIN");
        byte[]? early = RepliesLate ? batch.CreateRecord() : null;
        foreach (PersistentCommand command in batch.Commands)
        {
            Commands++;
            long amount = BitConverter.ToInt64(command.Bytes.Span);
            long row = Sql<long>("INSERT INTO payments VALUES ($0) RETURNING rowid", amount)[0];
            batch.Reply(
                command, amount == OversizedReply ? new byte[Limits.ReplyBytesMax + 1] : BitConverter.GetBytes(row));
        }

        Run("REPLACE INTO progress VALUES ($0, $1)", batch.LastIndex, early ?? batch.CreateRecord());
        Run("DELETE FROM progress WHERE idx < $0", batch.KeepFrom);
        await Step(batch.Commands.Count > 0 ? "uncommitted" : "uncommitted empty", cancellationToken);
        Run("COMMIT");
        await Step(batch.Commands.Count > 0 ? "committed" : "committed empty", cancellationToken);
    }

    public ISnapshot Capture() => new View(Rows);

    /// <summary>Deliberately not atomic.</summary>
    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        Restores++;
        Run("DELETE FROM payments");
        await Step("restoring", cancellationToken);
        await foreach (long amount
            in JsonSerializer.DeserializeAsyncEnumerable<long>(reader, cancellationToken: cancellationToken))
        {
            Run("INSERT INTO payments VALUES ($0)", amount);
        }

        await Step("restored", cancellationToken);
    }

    public void Dispose() => _connection.Dispose();

    internal void Run(string text, params object[] values) => Sql<object>(text, values);

    [SuppressMessage("Security", "CA2100", Justification = "the statements are constants")]
    internal List<T> Sql<T>(string text, params object[] values)
    {
        using var command = new SqliteCommand(text, _connection);
        command.Parameters.AddRange(values.Select(static (value, i) => new SqliteParameter($"${i}", value)));
        using SqliteDataReader reader = command.ExecuteReader();
        List<T> column = [];
        while (reader.Read())
        {
            column.Add((T)reader[0]);
        }

        return column;
    }

    private sealed class View(List<long> rows) : ISnapshot
    {
        public ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
            new(JsonSerializer.SerializeAsync(writer, rows, cancellationToken: cancellationToken));
    }
}
