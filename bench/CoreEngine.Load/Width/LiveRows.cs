using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Load.Width;

/// <summary>One caller's writes beside live queries, against the same without them.</summary>
internal static class LiveRows
{
    internal static IEnumerable<WidthRow> All =>
    [
        new("live/embedded/50-unchanged", Figure.Cpu, stage => OpenAsync(stage, 50, areReached: false)),
        new("live/embedded/5k-unchanged", Figure.Cpu, stage => OpenAsync(stage, 5000, areReached: false), 1.5),
        new("live/embedded/50-reached", Figure.Cpu, stage => OpenAsync(stage, 50, areReached: true)),
        new("live/embedded/5k-reached", Figure.Cpu, stage => OpenAsync(stage, 5000, areReached: true), 20),
    ];

    /// <param name="areReached">All watch the written row, and each write waits until all have seen it.</param>
    private static async Task<Side[]> OpenAsync(Stage stage, int watchers, bool areReached)
    {
        IGroup<Notes> notes = await stage.NotesAsync(Note.UsualCount);
        TaskCompletionSource seen = null!;
        int missing = 0;
        return [new(Side.Ours, MeasureAsync), stage.Commands("no live query", 1, _ => notes.PutAsync(0, "x"))];

        async Task<Throughput> MeasureAsync()
        {
            using var end = CancellationTokenSource.CreateLinkedTokenSource(stage.Stop);
            Task started = Expect();
            Task all = Task.WhenAll(Enumerable.Range(1, watchers).Select(id => WatchAsync(id, end.Token)));
            await await Task.WhenAny(started, all);
            Throughput writes = await stage.Commands("", 1, _ => areReached ? ReachAsync() : notes.PutAsync(0, "x"))
                .Measure();
            await end.CancelAsync();
            await all.ConfigureAwait(all.IsFaulted ? default : ConfigureAwaitOptions.SuppressThrowing);
            return writes;
        }

        Task Expect()
        {
            (seen, missing) = (new(TaskCreationOptions.RunContinuationsAsynchronously), watchers);
            return seen.Task;
        }

        async ValueTask<CommandResult<int>> ReachAsync()
        {
            Task reached = Expect();
            CommandResult<int> result = (await notes.PutAsync(0, "x")).EnsureSuccess();
            await reached;
            return result;
        }

        async Task WatchAsync(int id, CancellationToken end)
        {
            await foreach (long _ in notes.WatchCentsAsync(areReached ? 0 : id, end))
            {
                if (Interlocked.Decrement(ref missing) == 0)
                {
                    seen.SetResult();
                }
            }
        }
    }
}
