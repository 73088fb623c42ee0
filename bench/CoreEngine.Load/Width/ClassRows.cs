using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Load.Width;

/// <summary>Commands and queries of a class with tables and of one with SQLite, called in the leader's process.
/// </summary>
internal static class ClassRows
{
    private const int Callers = 64;
    private const int SlowReaders = 16;

    internal static IEnumerable<WidthRow> All =>
    [
        new("command/embedded/100B", Figure.Cpu, stage => TextAsync(stage, 100)),
        new("command/embedded/10kB", Figure.Cpu, stage => TextAsync(stage, 10_000)),
        new("command/embedded/10kB-cyrillic", Figure.Cpu, it => ScriptAsync(it, Note.TextOf(10_000, 'б')), 1.3),
        new("command/embedded/10kB-quotes", Figure.Cpu, it => ScriptAsync(it, Note.TextOf(10_000, quote: "\"")), 2),
        new("command/embedded/1-record", Figure.Cpu, stage => RecordsAsync(stage, 1, stores: true)),
        new("command/embedded/100-records", Figure.Cpu, stage => RecordsAsync(stage, 100, stores: false), 2.5),
        new("command/embedded/100-records-stored", Figure.Cpu, stage => RecordsAsync(stage, 100, stores: true)),
        new("query/embedded/1-value", Figure.Cpu, ValueAsync, 20),
        new("query/embedded/10-records", Figure.Cpu, stage => PageAsync(stage, 10)),
        new("query/embedded/1k-records", Figure.Cpu, stage => PageAsync(stage, 1000), 5),
        new("query/embedded/write-beside-16", Figure.Time, TableReadersAsync, 2),
        new("sqlite/embedded/1-record", Figure.Cpu, stage => SqlPageAsync(stage, 1)),
        new("sqlite/embedded/1k-records", Figure.Cpu, stage => SqlPageAsync(stage, 1000)),
        new("sqlite/embedded/write-beside-16", Figure.Time, SqlReadersAsync, 2),
    ];

    private static async Task<Side> PutsAsync(Stage stage, string name, string text)
    {
        IGroup<Notes> notes = await stage.NotesAsync(0);
        return stage.Commands(name, Callers, caller => notes.PutAsync(caller, text));
    }

    private static async Task<Side[]> TextAsync(Stage stage, int bytes)
    {
        string text = Note.TextOf(bytes);
        return [await PutsAsync(stage, Side.Ours, text), await stage.RawAsync(Callers, Encoding.UTF8.GetBytes(text))];
    }

    private static async Task<Side[]> ScriptAsync(Stage stage, string text) =>
    [
        await PutsAsync(stage, Side.Ours, text),
        await PutsAsync(stage, "Latin text", Note.TextOf(10_000)),
    ];

    /// <summary>The two lists alternate in each row, because a command that changes nothing costs less.</summary>
    private static async Task<Side[]> RecordsAsync(Stage stage, int count, bool stores)
    {
        IGroup<Notes> notes = await stage.NotesAsync(0);
        Note[][] lists = [.. Note.Many(2 * count).Chunk(count)];
        int[] turns = new int[Callers];
        return
        [
            stage.Commands(Side.Ours, Callers, caller => stores
                ? notes.FileAsync(caller, lists[turns[caller] ^= 1])
                : notes.TallyAsync(caller, lists[0])),
            await stage.RawAsync(Callers, JsonSerializer.SerializeToUtf8Bytes(lists[0])),
        ];
    }

    private static async Task<Side[]> ValueAsync(Stage stage)
    {
        IGroup<Notes> notes = await stage.NotesAsync(Note.UsualCount);
        Dictionary<int, Note> plain = Note.Many(Note.UsualCount).ToDictionary(static note => note.Id);
        var gate = new Lock();
        return
        [
            stage.Calls(Side.Ours, 1, _ => notes.CentsAsync(Note.AnyId(), Read.Local), static it => it.IsGranted),
            stage.Plain("locked dictionary", LookUp, static cents => cents >= 0),
        ];

        long LookUp()
        {
            lock (gate)
            {
                return plain[Note.AnyId()].Cents;
            }
        }
    }

    private static async Task<Side[]> PageAsync(Stage stage, int count)
    {
        IGroup<Notes> notes = await stage.NotesAsync(Note.UsualCount);
        Dictionary<int, Note> plain = Note.Many(Note.UsualCount).ToDictionary(static note => note.Id);
        return
        [
            stage.Calls(Side.Ours, 1, _ => notes.PageAsync(count, Read.Local), it => it.Value?.Length == count),
            stage.Plain("plain copy", () => plain.Values.Take(count).ToArray(), page => page.Length == count),
        ];
    }

    private static async Task<Side[]> TableReadersAsync(Stage stage)
    {
        IGroup<Notes> notes = await stage.NotesAsync(Note.UsualCount);
        return BesideReaders(stage, () => notes.PutAsync(Note.AnyId(), "x"), () => notes.TotalAsync(2000));
    }

    private static async Task<Side[]> SqlReadersAsync(Stage stage)
    {
        (IGroup<SqlNotes> notes, _) = await OpenSqlAsync(stage);
        return BesideReaders(stage, () => notes.PutAsync(Note.AnyId(), "x"), () => notes.TotalAsync(Note.UsualCount));
    }

    private static Side[] BesideReaders(
        Stage stage, Func<ValueTask<CommandResult<int>>> write, Func<ValueTask<QueryResult<long>>> read)
    {
        Side alone = stage.Commands("alone", 1, _ => write());
        return [new(Side.Ours, BesideAsync), alone];

        async Task<Throughput> BesideAsync()
        {
            Task readers = Stage.LoopAsync(SlowReaders, stage.Seconds, _ => ReadAsync(), static it => it.IsGranted);
            Throughput writes = await alone.Measure();
            await readers;
            return writes;
        }

        // Like a request's handler, a reader gives its thread back between calls.
        async ValueTask<QueryResult<long>> ReadAsync()
        {
            await Task.Yield();
            return await read();
        }
    }

    private static Task<(IGroup<SqlNotes> Notes, string Source)> OpenSqlAsync(Stage stage) =>
        stage.OnceAsync("sqlite", async () =>
        {
            EngineOptions[] replicas = (await stage.TrioAsync()).Options;
            Group leader = await stage.LeaderAsync(at => new SqlNotes(replicas[at]));
            await Note.FillAsync(Note.UsualCount, (first, count) => leader.As<SqlNotes>().FillAsync(first, count));
            return (leader.As<SqlNotes>(), SqlNotes.SourceOf(replicas[await leader.WaitForLeaderAsync() - 1]));
        });

    private static async Task<Side[]> SqlPageAsync(Stage stage, int count)
    {
        (IGroup<SqlNotes> notes, string source) = await OpenSqlAsync(stage);
        var own = stage.Own(new SqliteConnection($"{source};Mode=ReadOnly"));
        await own.OpenAsync(stage.Stop);
        var select = stage.Own(new SqliteCommand(SqlNotes.Select, own));
        _ = select.Parameters.AddWithValue("$1", count);
        return
        [
            stage.Calls(Side.Ours, 1, _ => notes.PageAsync(count, Read.Local), it => it.Value?.Length == count),
            stage.Plain("own connection", Select, page => page.Count == count),
        ];

        List<Note> Select()
        {
            using SqliteDataReader rows = select.ExecuteReader();
            List<Note> page = [];
            while (rows.Read())
            {
                page.Add(new(rows.GetInt32(0), rows.GetString(1), rows.GetInt64(2)));
            }

            return page;
        }
    }
}
