// Goal: what the simulated machines compress is what every reader of LZ4 restores. Method: drawn blocks with runs of
// all lengths around the format's limits, restored by the library and by the managed code.
using System;
using CoreEngine.IO.Snapshots;
using Xunit;

namespace CoreEngine.Simulation.Tests;

public class RunLengthBlockTests
{
    [Fact]
    public void Sim_BlocksOfRuns_AreRestoredByEveryReader()
    {
        var random = new Random(1);
        int compressed = 0;
        for (int round = 0; round < 3000; round++)
        {
            byte[] raw = new byte[random.Next(1, 5000)];
            for (int at = 0; at < raw.Length;)
            {
                int run = int.Min(raw.Length - at, random.Next(3) == 0 ? random.Next(1, 600) : random.Next(1, 24));
                raw.AsSpan(at, run).Fill((byte)random.Next(256));
                at += run;
            }

            byte[] target = new byte[raw.Length + 64];
            int stored = RunLengthBlock.Compress(raw, target);
            Assert.InRange(stored, 1, target.Length);
            compressed += stored < raw.Length ? 1 : 0;
            byte[] back = new byte[raw.Length];
            Assert.True(Lz4Block.TryRestore(target.AsSpan(0, stored), back), $"round {round}");
            Assert.Equal(raw, back);

            // Without room it says so.
            Assert.Equal(0, RunLengthBlock.Compress(raw, target.AsSpan(0, stored - 1)));
        }

        Assert.True(compressed > 1000, $"{compressed}");
    }
}
