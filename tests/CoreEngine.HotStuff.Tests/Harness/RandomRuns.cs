using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>Seeded runs. Each returns the number of blocks committed before the faults stopped.</summary>
internal static class RandomRuns
{
    /// <summary>Adds the scenario's number to any failure.</summary>
    internal static int Named(int number, Func<int, int> scenario)
    {
        try
        {
            return scenario(number);
        }
        catch (Exception error)
        {
            throw new InvalidOperationException($"scenario {number}: {error.Message}", error);
        }
    }

    /// <summary>Runs a sample, of which at least a tenth must commit under faults to be meaningful.</summary>
    internal static void Sample(int count, Func<int, int> scenario, int stride = 1) =>
        Assert.InRange(Enumerable.Range(0, count).Count(i => Named(i * stride, scenario) > 0), count / 10, count);

    /// <summary>A leader that extends any QC, hides certificates and restarts its followers.</summary>
    internal static int LyingLeader(int seed)
    {
        var random = new Prng((ulong)seed);
        var liar = new Adversary(terms: 6, rounds: seed % 3);
        Certificate? tc = null;
        for (int step = 0; step < 24 && liar.Cluster.Nodes.All(node => node.Core.Term < 6); step++)
        {
            int one = (int)random.Between(1, 4);
            int[] pair = [one, (one % 3) + 1];
            Certificate qc = random.Chance(2, 3) ? liar.QCs[^1] : liar.QCs[(int)random.Between(0, liar.QCs.Count)];
            long choice = random.Between(0, 8);
            if (choice == 0)
            {
                liar.Cluster[one].Restart();
            }
            else if (choice == 1)
            {
                liar.Reveal(qc, one);
            }
            else if (choice == 2)
            {
                tc = liar.TimeOut(liar.Cluster[one].Core.Term, pair) ?? tc;
            }
            else
            {
                _ = liar.Extend(qc, choice < 5 ? tc : null, pair);
            }

            _ = liar.Read(pair[step % 2], pair[1 - (step % 2)]);
        }

        int committed = liar.Cluster.Monitor.History.Count;
        liar.Heal();

        // QCs that were never revealed must agree with what the honest members have committed since.
        foreach (Certificate qc in liar.QCs.Where(qc => qc.Statement.Height > 1))
        {
            byte[] parent = liar.Cluster.Monitor.History[(int)qc.Statement.Height - 2].Encoded;
            Assert.True(new Block(parent).ComputeId() == qc.Statement.ParentId, "fork");
        }

        return committed;
    }

    /// <summary>Honest nodes under loss, reordering and crashes. Afterwards only a bare quorum runs.</summary>
    internal static int CrashesAndLoss(int seed)
    {
        var random = new Prng((ulong)seed);
        var cluster = new Cluster((int)random.Between(2, 8), seed % 3) { DiskLatency = 2 * Cluster.Hop };
        int loss = (int)random.Between(0, 40);
        cluster.Filter = (_, _, _, _) => !random.Chance(loss, 100);
        cluster.Latency = (_, _) => random.Between(1, random.Chance(1, 20) ? 2 * Cluster.Timeout : 5 * Cluster.Hop);
        cluster.Busy = cluster.Readers = cluster.Nodes;
        for (int step = 0; step < 8; step++)
        {
            cluster.Run(random.Between(0, 2 * Cluster.Timeout));
            Node node = cluster[(int)random.Between(0, cluster.Nodes.Length)];
            node.Restart();
            node.IsUp = random.Chance(3, 4);
        }

        int committed = cluster.Monitor.History.Count;
        (cluster.Filter, cluster.Latency, cluster.Busy) = (null, null, []);
        Array.ForEach(cluster.Nodes, node => node.IsUp = node.Index >= cluster.Ring.Faults);
        cluster.Commit(cluster.Nodes[^1].Submit());
        Assert.All(cluster.Nodes, node => Assert.True(node.Core.IsVoting));
        return committed;
    }
}
