using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json.Serialization;
using System.Threading.Tasks;

namespace CoreEngine.Tests.Host;

/// <summary><c>Host grow DIRECTORY ADDRESS HELD_MIB CHARS</c> holds objects of its own, and proposes tiny commands that
/// each add a string to the state. It stops at a refusal, makes a backup and clears the state. It prints how many
/// commands were applied, and the refusal.</summary>
internal static partial class GrowingState
{
    private const int CommandsMax = 3000;

    internal static async Task RunAsync(string directory, string address, string heldMiB, string chars)
    {
        await using Engine engine = await Engine.OpenAsync(new EngineOptions
        {
            Replica = 1,
            Directory = directory,
            Listen = IPEndPoint.Parse(address),
            ProposalTimeout = TimeSpan.FromMinutes(1),
            SegmentBytes = 1024 * 1024,
        });
        IGroup<Notes> notes = (await engine.OpenGroupAsync("notes", new Notes(), GroupOptions.Raft())).As<Notes>();
        byte[][] own = [.. Enumerable.Range(0, 64 * Parse(heldMiB)).Select(static _ => new byte[16 << 10])];
        GC.Collect();
        (int count, CommandResult<int> last) = (0, default);
        while (count < CommandsMax && (last = await notes.ProposeAsync(Parse(chars))).Status == CommandStatus.Applied)
        {
            count++;
        }

        _ = await engine.BackupAsync(Stream.Null);
        (await notes.ProposeAsync(-1)).EnsureSuccess();
        while ((await notes.ProposeAsync(1)).Status != CommandStatus.Applied)
        {
            await Task.Delay(100);
        }

        Console.WriteLine($"{count} {last.Receipt.Refusal.Code}");
        GC.KeepAlive(own);
    }

    private static int Parse(string number) => int.Parse(number, CultureInfo.InvariantCulture);

    [JsonSerializable(typeof(List<string>))]
    [JsonSerializable(typeof(int))]
    internal sealed partial class NotesJson : JsonSerializerContext;

    private sealed class Notes() : StateMachine<List<string>, int, int>([], NotesJson.Default)
    {
        protected override bool FreesMemory(int command) => command < 0;

        protected override int Apply(int command, CommandContext context)
        {
            State = command < 0 ? [] : State;
            State.Add(new('x', int.Max(command, 0)));
            return State.Count;
        }
    }
}
