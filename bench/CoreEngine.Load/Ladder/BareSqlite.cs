using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace CoreEngine.Load.Ladder;

/// <summary>The floor for a replicated insert: the same rows go into three databases, with the engine's journal
/// settings and one prepared statement of SQLite's C API.</summary>
internal sealed class BareSqlite : IDisposable
{
    private readonly DirectoryInfo _home;
    private readonly SqliteConnection[] _databases;
    private readonly int _batch;

    /// <param name="home">A new directory, which disposal removes.</param>
    /// <param name="batch">Inserts in one transaction.</param>
    internal BareSqlite(string home, int batch)
    {
        (_home, _batch) = (Directory.CreateDirectory(home), batch);
        _databases =
            [.. Enumerable.Range(0, 3).Select(n => new SqliteConnection($"Data Source={home}/{n}.db;Pooling=False"))];
        foreach (SqliteConnection database in _databases)
        {
            database.Open();
            Execute(database.Handle!, $"PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; {ChangeTable.Create}");
        }
    }

    /// <returns>A third of all inserts.</returns>
    internal async Task<long> InsertAsync(double seconds) =>
        (await Task.WhenAll(_databases.Select(database => Task.Factory.StartNew(
            () => Insert(database.Handle!, seconds), default, TaskCreationOptions.LongRunning, TaskScheduler.Default))))
        .Sum() / _databases.Length;

    public void Dispose()
    {
        Array.ForEach(_databases, static database => database.Dispose());
        _home.Delete(recursive: true);
    }

    private static void Check(sqlite3 db, int code) => SqliteException.ThrowExceptionForRC(code, db);

    private static void Execute(sqlite3 db, string sql) => Check(db, raw.sqlite3_exec(db, sql));

    private long Insert(sqlite3 db, double seconds)
    {
        Check(db, raw.sqlite3_prepare_v2(db, ChangeTable.Insert, out sqlite3_stmt prepared));
        using sqlite3_stmt insert = prepared;
        long count = 0;
        for (var clock = Stopwatch.StartNew(); clock.Elapsed.TotalSeconds < seconds; count += _batch)
        {
            Execute(db, "BEGIN IMMEDIATE");
            for (int i = 0; i < _batch; i++)
            {
                var change = Change.Next();
                Check(db, raw.sqlite3_bind_text(insert, 1, change.Item));
                Check(db, raw.sqlite3_bind_int64(insert, 2, change.Amount));
                Check(db, raw.sqlite3_bind_text(insert, 3, change.Note));
                Check(db, raw.sqlite3_step(insert));
                Check(db, raw.sqlite3_reset(insert));
            }

            Execute(db, "COMMIT");
        }

        return count;
    }
}
