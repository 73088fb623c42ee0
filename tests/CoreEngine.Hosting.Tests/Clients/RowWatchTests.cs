using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: the clients' live queries wake only for their rows, and equal ones share their runs.</summary>
public sealed class RowWatchTests
{
    [SimulatedFact]
    public async Task Only_its_own_row_runs_a_live_query_again()
    {
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Scores>("scores"), 1);
        IGroup<Scores> scores = site.Hosts.Group<Scores>(A);
        List<IAsyncEnumerator<int>> readers =
            [.. Enumerable.Range(0, 200).Select(_ => scores.WatchFindAsync("ann").GetAsyncEnumerator())];
        _ = await NextAsync();
        Task next = NextAsync();
        await Ambient.Delay(500);
        int runs = Scores.Runs;
        for (int score = 1; score < 20; score++)
        {
            _ = (await scores.SetAsync("bob", score)).EnsureSuccess();
            await Ambient.Delay(300);
        }

        Assert.Equal((runs, false), (Scores.Runs, next.IsCompleted));
        _ = (await scores.SetAsync("ann", 7)).EnsureSuccess();
        await next;
        Assert.All(readers, static it => Assert.Equal(7, it.Current));
        Assert.InRange(Scores.Runs - runs, 1, 5);

        Task<bool[]> NextAsync() => Task.WhenAll(readers.Select(static it => it.MoveNextAsync().AsTask()));
    }
}

[Replicated]
internal sealed partial class Scores
{
    private static int _runs;
    private readonly Table<string, int> _scores = [];

    internal static int Runs => _runs;

    [Command]
    public void Set(string name, int score) => _scores[name] = score;

#pragma warning disable CE1007, CE1009 // The test counts the runs.
    [Query]
    public int Find(string name)
    {
        _ = Interlocked.Increment(ref _runs);
        return _scores.GetValueOrDefault(name);
    }
#pragma warning restore CE1007, CE1009
}
