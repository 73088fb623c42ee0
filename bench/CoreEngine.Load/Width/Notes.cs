using System;
using System.Linq;
using System.Text;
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

    /// <summary>A text of about so many bytes of UTF-8. A repeated phrase would compress to almost nothing.</summary>
    /// <param name="quote">Stands before and after each word.</param>
    internal static string TextOf(int bytes, char firstLetter = 'a', string quote = "")
    {
        var random = new Random(bytes);
        char[] letters = [.. Enumerable.Range(firstLetter, 26).Select(static it => (char)it)];
        string[] words =
        [
            .. Enumerable.Range(0, 2000).Select(_ => $"{quote}{random.GetString(letters, random.Next(3, 10))}{quote} "),
        ];
        var text = new StringBuilder();
        for (int left = bytes; left > 0;)
        {
            string word = words[random.Next(words.Length)];
            left -= Encoding.UTF8.GetByteCount(word);
            _ = text.Append(word);
        }

        return text.ToString();
    }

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
    public int Tally(int id, Note[] notes) => (_notes[id] = new(id, "", Random.Shared.Next() + notes.Length)).Id;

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
