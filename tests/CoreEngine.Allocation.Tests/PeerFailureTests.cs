using System;
using System.Collections.Generic;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load;
using CoreEngine.Load.Width;
using Xunit;

namespace CoreEngine.Allocation.Tests;

/// <summary>The benchmarks' comparisons outlive their peers. This project is the one that sees the load tool.</summary>
public sealed class PeerFailureTests
{
    private static readonly WidthRow Row = new("row", Figure.Rate, static _ => throw new InvalidOperationException());

    [Fact]
    public async Task Width_ReportsAFailedPeerInItsLine_AndComparesTheOthers()
    {
        int calls = 0;
        Side failing = new("failing", () => ++calls < 3 ? Rate(1) : throw new IOException("no\nleader"));

        (bool hasSucceeded, List<string> lines) =
            await CompareAsync(new(Side.Ours, () => Rate(6)), failing, new("healthy", () => Rate(2)));

        Assert.True(hasSucceeded);
        Assert.Matches("failing +FAILED: no leader$", lines[1]);
        Assert.Matches(@"healthy .* Rate 3\.00 ", lines[2]);
        Assert.Equal(3, calls);
    }

    [Fact]
    public async Task Width_FailsIfTheEngineFails()
    {
        (bool hasSucceeded, List<string> lines) =
            await CompareAsync(new(Side.Ours, () => throw new IOException("refused")), new("peer", () => Rate(2)));

        Assert.False(hasSucceeded);
        Assert.EndsWith("FAILED: refused", lines[0], StringComparison.Ordinal);
        Assert.DoesNotContain("Rate", lines[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Runner_CancelsAPeerThatHangs_AndMeasuresTheOthers()
    {
        var token = new TaskCompletionSource<CancellationToken>();
        var runner = new Runner<int>(3);
        runner.AddFallible("hanging", Hang, TimeSpan.FromMilliseconds(20));
        runner.Add("ours", static () => Task.FromResult(7));

        await runner.RunAsync(default);

        Assert.Equal("no result within 0.02 s", runner.FailureOf("hanging"));
        Assert.True((await token.Task).IsCancellationRequested);
        Assert.Equal([7, 7, 7], runner["ours"]);

        // It ignores even the cancellation.
        Task<int> Hang(CancellationToken stop)
        {
            token.SetResult(stop);
            return new TaskCompletionSource<int>().Task;
        }
    }

    private static Task<Throughput> Rate(double rate) => Task.FromResult(new Throughput(rate, 1, 1));

    private static async Task<(bool HasSucceeded, List<string> Lines)> CompareAsync(params Side[] sides)
    {
        List<string> lines = [];
        return (await WidthCommand.CompareAsync(Row, sides, new(5), 1, TimeSpan.FromMinutes(1), lines.Add), lines);
    }
}
