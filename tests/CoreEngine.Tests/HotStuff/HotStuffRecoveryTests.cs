using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.HotStuff;

/// <summary>Real HotStuff replicas that lag or find their logs corrupt.</summary>
public class HotStuffRecoveryTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_late_replica_catches_up_from_the_disks_of_its_peers()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3);
        ulong[] heads = await FillAsync(cluster, 110, 256 * 1024);
        Assert.True(cluster[1].Runtime.Suffix.FirstCached > 1);
        Assert.Equal(0UL, cluster[1].Frontiers.Trimmed);

        await cluster.StartAsync(4);

        await cluster.AssertAppliedAsync(heads, 4);
    }

    [SimulatedFact]
    public async Task Corrupt_entries_are_fetched_again_and_the_replica_keeps_its_vote()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3);
        ulong[] heads = await FillAsync(cluster, 20, 100);
        await cluster.StopAsync(3);
        CorruptLast(cluster.Directory(3), RecordingMachine.Command(5, 100).AsSpan(8, 8));

        for (int start = 0; start < 2; start++)
        {
            await cluster.StartAsync(3);
            await cluster.AssertAppliedAsync(heads, 3);
            await cluster.StopAsync(3);
        }
    }

    [SimulatedFact]
    public async Task Bft_P05_After_a_corrupt_safety_record_only_a_new_key_votes()
    {
        await using var cluster = new SignedCluster();
        await cluster.StartAsync(1, 2, 3);
        ulong[] heads = await FillAsync(cluster, 3, 8);
        await cluster.StopAsync(3);
        CorruptLast(cluster.Directory(3), [(byte)RecordType.Safety, 0, 0, 0, 1, 0]);
        await cluster.StartAsync(3, 4);
        await cluster.ReconfigureAsync(cluster.Members(1, 2, 3, 4), 1, 2);
        await cluster.UntilAsync(() => cluster[3].HotStuffStatus?.Epoch == 2);
        await cluster.StopAsync(3);
        await cluster.StartAsync(3);
        Assert.False(cluster[3].HotStuffStatus?.IsVoting);

        _ = cluster.Keys(3).AddSigner(cluster.NewKey());
        await cluster.ReconfigureAsync(cluster.Members(1, 2, 3, 4), 1, 2);
        await cluster.StopAsync(4);

        await cluster.AssertAppliedAsync(heads, 3);
    }

    private static async Task<ulong[]> FillAsync(SignedCluster cluster, int count, int length)
    {
        ulong[] heads = [.. Enumerable.Range(1, count).Select(static head => (ulong)head)];
        foreach (ulong head in heads)
        {
            _ = await cluster.CommitAsync(cluster[1], head, length);
        }

        return heads;
    }

    private static void CorruptLast(string directory, ReadOnlySpan<byte> pattern)
    {
        string path = Path.Combine(directory, "seg-0000000000000001");
        byte[] bytes = File.ReadAllBytes(path);
        bytes[bytes.AsSpan().LastIndexOf(pattern)] ^= 1;
        File.WriteAllBytes(path, bytes);
    }
}
