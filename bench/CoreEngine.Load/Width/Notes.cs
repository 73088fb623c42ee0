using System;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Load.Width;

/// <summary>A row of about 100 bytes, unless a command gives it a longer text.</summary>
internal sealed record Note(int Id, string Text, long Cents)
{
    internal const int UsualCount = 10_000;

    internal static Note Of(int id) =>
        new(id, $"Parcel {id} left the depot and arrives on day {id % 365} of the year", id);

    internal static Note[] Many(int count) => [.. Enumerable.Range(0, count).Select(Of)];

    /// <summary>A text of about so many bytes of UTF-8.</summary>
    internal static string TextOf(int bytes, string phrase = "The parcel left the depot at noon. ") =>
        string.Concat(Enumerable.Repeat(phrase, bytes / System.Text.Encoding.UTF8.GetByteCount(phrase) + 1));

    internal static int AnyId() => Random.Shared.Next(UsualCount);

    /// <param name="fill">Takes the first ID and the number of rows.</param>
    internal static async Task FillAsync<T>(int rows, Func<int, int, ValueTask<CommandResult<T>>> fill)
    {
        for (int first = 0; first < rows; first += UsualCount)
        {
            _ = (await fill(first, int.Min(UsualCount, rows - first))).EnsureSuccess();
        }
    }
}

[Replicated]
internal sealed partial class Notes
{
    private readonly Table<int, Note> _notes = [];
    private readonly Table<int, Note[]> _folders = [];

    [Command]
    public int Put(int id, string text) => (_notes[id] = new(id, text, Random.Shared.Next())).Id;

    [Command]
    public int File(int id, Note[] notes) => (_folders[id] = notes).Length;

    [Command]
    public int Fill(int first, int count)
    {
        for (int id = first; id < first + count; id++)
        {
            _notes[id] = Note.Of(id);
        }

        return count;
    }

    [Query]
    public long Cents(int id) => _notes[id].Cents;

    [Query]
    public Note[] Page(int count) => [.. _notes.Values.Take(count)];

    [Query]
    public long Total(int count) => _notes.Values.Take(count).Sum(static note => note.Cents);

    [Query]
    public int Count() => _notes.Count;
}

/// <summary>The calls of <see cref="Notes"/>, on SQLite.</summary>
[Replicated]
internal sealed partial class SqlNotes(EngineOptions options)
    : ReplicatedDatabase(() => new SqliteConnection(SourceOf(options)))
{
    internal const string Select = "SELECT id, text, cents FROM notes LIMIT $1";

    private const string Upsert = "INSERT OR REPLACE INTO notes VALUES ($1, $2, $3)";

    protected override string Schema => "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT, cents INTEGER)";

    internal static string SourceOf(EngineOptions replica) => $"Data Source={replica.Directory}/notes.db;Pooling=false";

    [Command]
    public int Put(int id, string text, CommandContext context) => (int)Execute(Upsert, id, text, (long)context.Index);

    [Command]
    public int Fill(int first, int count) =>
        Enumerable.Range(first, count).Select(Note.Of).Sum(it => (int)Execute(Upsert, it.Id, it.Text, it.Cents));

    [Query]
    public Note[] Page(int count) =>
        [.. Query(Select, static row => new Note(row.GetInt32(0), row.GetString(1), row.GetInt64(2)), count)];

    [Query]
    public long Total(int count) =>
        Query("SELECT SUM(cents) FROM notes WHERE id < $1", static row => row.GetInt64(0), count)[0];

    [Query]
    public int Count() => Query("SELECT COUNT(*) FROM notes", static row => row.GetInt32(0))[0];
}
