// Goal: a typed call allocates only what reading its command does, and the record of its idempotency key.
// Method: the ladder benchmark's cluster, with callers at all replicas. The lowest of up to ten stretches counts,
// since growing pools, timers and elections only ever add to what the calls allocate.
using System;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Load;
using CoreEngine.Load.Ladder;
using Xunit;

namespace CoreEngine.Allocation.Tests;

public sealed class TypedAllocationTests
{
    /// <summary>A copy of the two strings for the proposer's check and each replica.</summary>
    private const int Commands = 4 * (40 + 424);

    /// <summary>Each replica keeps the key and the reply.</summary>
    private const int Key = 3 * 82;

    /// <summary>On each replica, the boxed argument of Execute, the progress record, and a share of the batch.
    /// </summary>
    private const int Insert = 3 * (24 + 10 + 40);

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData("typed", 0)]
    [InlineData("typed-keyed", Key)]
    [InlineData("sqlite-keyed", Key + Insert)]
    public async Task A_call_allocates_only_what_its_command_and_key_need(string row, int extra)
    {
        // Starting the callers takes about 10 bytes per call. One more object on each replica would take 72.
        int bytesMax = Commands + extra + 60;

        Assert.InRange(await MeasureAsync(row, bytesMax), Commands, bytesMax);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_generated_call_with_value_types_allocates_nothing()
    {
        // Enough for starting the callers, and less than the smallest object.
        const int BytesMax = 23;

        Assert.InRange(await MeasureAsync(LadderCluster.GeneratedValues, BytesMax, calls: 200_000), 0, BytesMax);
    }

    private static async Task<double> MeasureAsync(string row, int bytesMax, int calls = 30_000)
    {
        string home = Path.Combine(AppContext.BaseDirectory, $"ladder-{Guid.NewGuid():n}");
        await using var cluster = new LadderCluster(home, callers: 1024, default);
        await cluster.OpenAsync(row);
        _ = await cluster.RunAsync(seconds: 60, 60_000);

        double bytes = double.MaxValue;
        for (int i = 0; i < 10 && bytes > bytesMax; i++)
        {
            bytes = (await Throughput.OfAsync(() => cluster.RunAsync(seconds: 60, calls))).Bytes;
        }

        return bytes;
    }
}
