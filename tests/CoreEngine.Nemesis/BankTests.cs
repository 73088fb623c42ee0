// Goal: transactions over a sharded store stay atomic and serializable under real faults.
// Method: the five processes and the workload of the bank demo, with longer faults.
using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Demo.Bank;
using CoreEngine.Nemesis.Machine;
using Xunit;

namespace CoreEngine.Nemesis;

[Trait("Category", "Long")]
public sealed class BankTests(ITestOutputHelper notes)
{
    [NeedsFact(Need.MemoryDisk)]
    public async Task Compose_TX13_Transfers_stay_serializable_through_kills_partitions_and_full_disks()
    {
        using var scratch = new Scratch();
        using var fourth = new MemoryDisk(scratch, "replica-4", 256);
        using var fifth = new MemoryDisk(scratch, "replica-5", 256);
        using var bank = new BankCluster(DemoDirectory.Create(scratch.Path), withTls: false, default);
        await bank.StartAsync();
        await bank.ProgressAsync();

        // Replica 5 is a member of both the source and the target of the split.
        Task split = bank.SplitAsync();
        await bank.UntilAsync("the split did not begin", async () => await bank.TryReadMapAsync() is { Length: > 3 });
        await CrashAsync(bank, 5);
        await split;

        foreach (uint[] victims in new uint[][] { [1], [3, 4], [2, 5], [1, 2, 3, 4, 5] })
        {
            await CrashAsync(bank, victims);
            bank.Partition();
            await bank.WaitAsync(TimeSpan.FromSeconds(3));
            bank.Heal();
            await bank.ProgressAsync();
        }

        // The group on replicas 3, 4 and 5 cannot commit while two of its disks are full.
        using (new Ballast(fourth.Path))
        using (new Ballast(fifth.Path))
        {
            bank.Clients.ValueBytes = 16 * 1024;
            await bank.UntilAsync("the disks did not fill up", () => Task.FromResult(IsFull(4) && IsFull(5)));
            bank.Clients.ValueBytes = 0;
            await bank.WaitAsync(TimeSpan.FromSeconds(5));
            await bank.KillAsync(3);
            await bank.RestartAsync(3);
        }

        await bank.ProgressAsync();
        BankReport report = await VerifyAsync(bank);
        Assert.True(report.Counts.Unknown > 0, "No fault left an outcome unknown.");

        bool IsFull(int replica) =>
            File.ReadAllText(scratch.Sub($"replica-{replica}.log")).Contains("LogFull", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Compose_SH05_Data_groups_keep_serving_while_the_map_is_down_for_a_minute()
    {
        using var scratch = new Scratch();
        using var bank = new BankCluster(DemoDirectory.Create(scratch.Path), withTls: false, default);
        await bank.StartAsync();
        await bank.SplitAsync();
        string[]? before = null;
        await bank.UntilAsync("the map was not read", async () => (before = await bank.TryReadMapAsync()) is not null);

        // The map loses two of its three replicas, and each data group one.
        await bank.KillAsync(2, 3);
        for (int round = 0; round < 6; round++)
        {
            if (round == 3)
            {
                // A new process has no cached routes, and must find the group that it does not host without the map.
                await CrashAsync(bank, 5);
            }

            await bank.WaitAsync(TimeSpan.FromSeconds(10));
            await bank.ProgressAsync();
            Assert.Null(await bank.TryReadMapAsync());
        }

        await bank.RestartAsync(2, 3);
        await bank.UntilAsync(
            "the map did not come back unchanged",
            async () => (await bank.TryReadMapAsync())?.SequenceEqual(before!) == true);
        _ = await VerifyAsync(bank);
    }

    private static async Task CrashAsync(BankCluster bank, params uint[] replicas)
    {
        await bank.KillAsync(replicas);
        await bank.RestartAsync(replicas);
        await bank.ProgressAsync();
    }

    private async Task<BankReport> VerifyAsync(BankCluster bank)
    {
        BankReport report = await bank.FinishAsync();
        using var text = new StringWriter();
        bool hasPassed = report.Write(text).Count == 0;
        notes.WriteLine(text.ToString());
        Assert.True(hasPassed, text.ToString());
        return report;
    }
}
