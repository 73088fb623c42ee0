using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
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
        while (count < CommandsMax && (last = await notes.AddAsync(Parse(chars))).Status == CommandStatus.Applied)
        {
            count++;
        }

        _ = await engine.BackupAsync(Stream.Null);
        (await notes.ClearAsync()).EnsureSuccess();
        while ((await notes.AddAsync(1)).Status != CommandStatus.Applied)
        {
            await Task.Delay(100);
        }

        Console.WriteLine($"{count} {last.Receipt.Refusal.Code}");
        GC.KeepAlive(own);
    }

    private static int Parse(string number) => int.Parse(number, CultureInfo.InvariantCulture);

    [Replicated(Deterministic = true)]
    internal sealed partial class Notes
    {
        private List<string> _notes = [];

        [Command]
        public int Add(int chars)
        {
            _notes.Add(new('x', chars));
            return _notes.Count;
        }

        [Command(FreesMemory = true)]
        public void Clear() => _notes = [];
    }
}
