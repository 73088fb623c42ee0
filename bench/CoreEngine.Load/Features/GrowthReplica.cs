using System;
using System.CommandLine;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Hosting;
using CoreEngine.Model;
using CoreEngine.Yjs;
using Microsoft.AspNetCore.Builder;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Load.Features;

/// <summary>One hosted process of <see cref="GrowthRows"/>. It answers each line of its input with a number.</summary>
internal sealed class GrowthReplica(IServiceProvider services)
{
    internal const string Name = "growth-replica";
    internal const int RowBytes = 1000;
    internal const int RoomBytes = 50_000;

    private Engine Engine => services.GetRequiredService<Engine>();

    private IGroup<Notes> Table => services.GetRequiredService<IGroup<Notes>>();

    internal static Command Create()
    {
        var words = new Argument<string[]>("words") { Description = "the kind of state, then settings" };
        var command = new Command(Name) { words };
        command.Hidden = true;
        command.SetAction((parsed, _) => RunAsync(parsed.GetRequiredValue(words)));
        return command;
    }

    private static async Task RunAsync(string[] words)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(
            ["--urls=http://127.0.0.1:0", .. words[1..].Select(static it => $"--CoreEngine:{it}")]);
        _ = builder.Logging.SetMinimumLevel(LogLevel.Warning)
            .AddFilter(typeof(HealthCheckService).Namespace, LogLevel.None)
            .AddConsole(static it => it.LogToStandardErrorThreshold = LogLevel.Trace);
        CoreEngineBuilder core = builder.Services.AddCoreEngine(builder.Configuration);
        _ = words[0] == "sqlite" ? core.AddGroup<Notes>("main") : core;
        await using WebApplication app = builder.Build();
        if (words[0] == "rooms")
        {
            _ = app.MapYjs("/yjs/{room}").AllowAnonymous();
        }

        await app.StartAsync();
        var replica = new GrowthReplica(app.Services);
        while ((await Task.Run(Console.ReadLine))?.Split(' ', 2) is [string verb, string argument])
        {
            Console.WriteLine(await replica.AnswerAsync(verb, argument));
        }

        await app.StopAsync();
    }

    /// <summary>Text that does not compress, and that follows from its item.</summary>
    [SuppressMessage("Security", "CA5394", Justification = "the data must be repeatable")]
    private static string TextOf(int item, int length)
    {
        byte[] bytes = new byte[length * 3 / 4];
        new Random(item).NextBytes(bytes);
        return Convert.ToBase64String(bytes).Replace('+', '-');
    }

    private static async Task<long> EachAsync(string count, int batch, Func<int[], Task> work)
    {
        foreach (int[] items in Enumerable.Range(0, int.Parse(count, CultureInfo.InvariantCulture)).Chunk(batch))
        {
            await work(items);
        }

        return 0;
    }

    private static void Require(bool holds, object outcome) => _ = holds ? true : throw new IOException($"{outcome}");

    private async Task<long> AnswerAsync(string verb, string argument) => verb switch
    {
        "ready" => await ReadyAsync(),
        "rows" => await EachAsync(argument, 200, PutAsync),
        "read" => (await Table.Group.ReadAsync(Read.Linearizable)).IsGranted ? 1 : 0,
        "snapshot" => (await Table.Group.SnapshotAsync()).Bytes,
        "snapshots" => Table.Group.Runtime.Snapshots.Taken,
        "backup" => await BackupAsync(argument),
        "churn" => await EachAsync(argument, 1000, items => Task.WhenAll(items.Select(ChurnAsync))),
        "rooms" => await EachAsync(argument, 20, items => Task.WhenAll(items.Select(it => EditAsync(it, RoomBytes)))),
        "edit" => await EachAsync(argument, 1, items => EditAsync(items[0], 12)),
        "check" => await EachAsync(argument, 100, items => CheckAsync(items[^1], RoomBytes)),
        "edited" => await EachAsync(argument, 1, items => CheckAsync(items[0], 12)),
        _ => GC.GetTotalMemory(forceFullCollection: true),
    };

    private async Task<long> ReadyAsync()
    {
        HealthReport report = await services.GetRequiredService<HealthCheckService>()
            .CheckHealthAsync(static check => check.Tags.Contains("ready"));
        return report.Status == HealthStatus.Unhealthy ? 0 : 1;
    }

    private async Task PutAsync(int[] items)
    {
        Note[] notes = Array.ConvertAll(items, static id => new Note(id, TextOf(id, RowBytes)));
        CommandResult<int> result = await Table.PutAsync(notes);
        for (int retry = 0; retry < 20 && result.Status != CommandStatus.Applied; retry++)
        {
            await Task.Delay(500);
            result = await Table.PutAsync(notes);
        }

        Require(result.Status == CommandStatus.Applied, result);
    }

    private async Task<long> BackupAsync(string path)
    {
        await using FileStream file = File.Create(path);
        return (await Engine.BackupAsync(file)).Bytes;
    }

    private async Task ChurnAsync(int item)
    {
        string name = $"cart-{item:D36}";
        DocumentReceipt written = await (await Engine.Documents.OpenAsync(name)).Fields("cart").SetAsync("note", name);
        Require(written.Outcome == Outcome.Acknowledged, written);
        DocumentReceipt deleted = await Engine.Documents.DeleteAsync(name);
        Require(deleted.Outcome == Outcome.Acknowledged, deleted);
    }

    /// <summary>Inserts a text as the first update of a Yjs client, whose ID is the text's length.</summary>
    private Task EditAsync(int room, int length)
    {
        using var update = new MemoryStream();
        using var writer = new BinaryWriter(update);
        Array.ForEach([1, 1, length, 0, 4, 1], writer.Write7BitEncodedInt);
        writer.Write("text");
        writer.Write(TextOf(room + length, length));
        writer.Write((byte)0);
        return Engine.ApplyYjsUpdateAsync($"room-{room}", update.ToArray());
    }

    /// <summary>Waits until the room has the text here.</summary>
    private async Task CheckAsync(int room, int length)
    {
        byte[] text = Encoding.UTF8.GetBytes(TextOf(room + length, length));
        while ((await Engine.ReadYjsRoomAsync($"room-{room}")).AsSpan().IndexOf(text) < 0)
        {
            await Task.Delay(500);
        }
    }
}

internal sealed record Note(int Id, string Text);

[Replicated]
[SuppressMessage("Performance", "CA1812", Justification = "the container creates it")]
internal sealed partial class Notes(EngineOptions options)
    : ReplicatedDatabase(() => new SqliteConnection($"Data Source={options.Directory}/notes.db"))
{
    protected override string Schema => "CREATE TABLE notes (id INTEGER PRIMARY KEY, note TEXT)";

    [Command]
    public int Put(Note[] notes) =>
        notes.Sum(note => Execute("REPLACE INTO notes VALUES ($1, $2)", note.Id, note.Text));
}
