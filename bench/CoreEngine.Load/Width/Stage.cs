using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Ladder;
using CoreEngine.Model;

namespace CoreEngine.Load.Width;

/// <summary>Owns the replicas and servers that some rows share, and starts each when a row first needs it.</summary>
/// <param name="seconds">The length of a round.</param>
internal sealed class Stage(BenchRun run, double seconds) : IAsyncDisposable
{
    private readonly Dictionary<string, Task> _opened = [];
    private readonly Stack<object> _owned = [];
    private readonly string _home = Directory.CreateDirectory(run.PathOf("stage")).FullName;
    private int _names;

    internal BenchRun Run => run;

    internal double Seconds => seconds;

    internal CancellationToken Stop => run.Stop;

    /// <summary>Throws unless a call gave what it should.</summary>
    internal static void Require<T>(bool isRight, T result) =>
        _ = isRight ? 0 : throw new IOException($"a call gave {result}");

    /// <summary>A side whose round is one piece of work, of so many operations.</summary>
    internal static Side Work(string name, long count, Func<Task> work) =>
        new(name, () => Throughput.OfAsync(async () =>
        {
            await work();
            return count;
        }));

    /// <summary>A closed loop. It awaits the library's own task, and so allocates nothing for a call.</summary>
    /// <param name="call">Takes the caller's number.</param>
    internal static async Task<long> LoopAsync<T>(
        int callers, double seconds, Func<int, ValueTask<T>> call, Func<T, bool> isRight)
    {
        // A timer would not fire in time if the calls complete at once and fill the thread pool.
        long end = Environment.TickCount64 + (long)(seconds * 1000);
        return (await Task.WhenAll(Enumerable.Range(0, callers).Select(caller => Task.Run(async () =>
        {
            long count = 0;
            for (; count == 0 || Environment.TickCount64 < end; count++)
            {
                T result = await call(caller);
                Require(isRight(result), result);
            }

            return count;
        })))).Sum();
    }

    internal Side Calls<T>(string name, int callers, Func<int, ValueTask<T>> call, Func<T, bool> isRight) =>
        new(name, () => Throughput.OfAsync(() => LoopAsync(callers, seconds, call, isRight)));

    internal Side Commands<T>(string name, int callers, Func<int, ValueTask<CommandResult<T>>> call) =>
        Calls(name, callers, call, static result => result.Status == CommandStatus.Applied);

    /// <summary>One caller of work that needs no engine.</summary>
    internal Side Plain<T>(string name, Func<T> call, Func<T, bool> isRight) =>
        Calls(name, 1, _ => new ValueTask<T>(call()), isRight);

    /// <summary>Proposals of these bytes, to a state machine that only counts them.</summary>
    internal async Task<Side> RawAsync(int callers, byte[] command)
    {
        Group group = await OnceAsync("raw", () => LeaderAsync(static _ => new EntryCounter()));
        return Calls("raw bytes", callers, _ => group.ProposeAsync(command), it => it.Outcome == Outcome.Committed);
    }

    internal string NewName() => $"item-{++_names}";

    internal string NewPath() => Path.Combine(_home, NewName());

    /// <summary>Disposes something with the stage, before what it owned earlier.</summary>
    internal T Own<T>(T item)
        where T : notnull
    {
        _owned.Push(item);
        return item;
    }

    /// <summary>A failure is remembered too, so a peer that does not start is tried once.</summary>
    internal Task<T> OnceAsync<T>(string key, Func<Task<T>> open) =>
        (Task<T>)(_opened.TryGetValue(key, out Task? known) ? known : _opened[key] = open());

    internal Task<EngineTrio> TrioAsync() => OnceAsync("trio", () => Own(new EngineTrio(NewPath(), Stop)).OpenAsync());

    /// <summary>Opens a new group, and returns it at each replica, with the leader first.</summary>
    internal async Task<Group[]> GroupsAsync(Func<int, IStateMachine> create, Func<int, GroupOptions>? options = null)
    {
        Group[] groups = await (await TrioAsync()).OpenGroupsAsync(NewName(), create, options);
        Group leader = groups[await groups[0].WaitForLeaderAsync(Stop) - 1];
        return [leader, .. groups.Where(group => group != leader)];
    }

    internal async Task<Group> LeaderAsync(Func<int, IStateMachine> create, Func<int, GroupOptions>? options = null) =>
        (await GroupsAsync(create, options))[0];

    /// <summary>A table of so many notes, at its leader.</summary>
    internal Task<IGroup<Notes>> NotesAsync(int rows) => OnceAsync($"notes-{rows}", async () =>
    {
        IGroup<Notes> notes = (await LeaderAsync(static _ => new Notes())).As<Notes>();
        await Note.FillAsync(rows, (first, count) => notes.FillAsync(first, count));
        return notes;
    });

    public async ValueTask DisposeAsync()
    {
        while (_owned.TryPop(out object? item))
        {
            if (item is IAsyncDisposable open)
            {
                await open.DisposeAsync();
            }
            else
            {
                ((IDisposable)item).Dispose();
            }
        }

        Directory.Delete(_home, recursive: true);
    }
}
