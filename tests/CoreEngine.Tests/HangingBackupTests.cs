// Goal: a backup whose destination hangs holds nothing that a replica needs, and is valid if the destination returns.
using System;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation.Engines;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests;

[Trait("Category", "Slow")]
public sealed class HangingBackupTests
{
    private const int Fields = 128;

    /// <summary>Bytes that the destination takes: the header, or some of the document too.</summary>
    [SimulatedTheory]
    [InlineData(50)]
    [InlineData(200_000)]
    public async Task A_document_joins_a_large_state_and_takes_changes(int hangsAt)
    {
        await using Cluster cluster =
            await Cluster.OpenAsync(2, static it => QuickClose(it) with { MemoryBudgetBytes = 64 << 20 });
        Document[] documents = await OpenAsync(cluster, 2, default, Offline with { EventBytes = 64 * 1024 });
        await RewriteAsync(documents[0], 1);
        await UntilAsync(() => HasAsync(documents[1], 1));
        await using var destination = new HangingStream(hangsAt);
        Task backup = cluster.Engine(2).BackupAsync(destination, ["carts"]).AsTask();
        await destination.Hangs;

        // The writer keeps too few events for a peer that has been cut off, and sends its state.
        VirtualNetwork.Machine machine = VirtualEnvironment.Current.Network.MachineAt(cluster.Address(2));
        machine.Partition = 1;
        await RewriteAsync(documents[0], 2);
        machine.Partition = 0;
        await UntilAsync(() => HasAsync(documents[1], 2), timeout: TimeSpan.FromSeconds(12));
        Assert.Equal(Outcome.Acknowledged, (await documents[1].Counter("n").AddAsync(1)).Outcome);

        await destination.ResumeAndVerifyAsync(backup);
    }

    [SimulatedFact]
    public async Task A_HotStuff_replica_takes_snapshots_during_a_stale_backup()
    {
        await using var cluster = new SignedCluster { Options = QuickClose };
        await cluster.StartAsync(1, 2, 3);
        await cluster.CommitAsync(cluster[1], 1);
        await using var destination = new HangingStream(0);
        Task backup = cluster.Engine(1).BackupAsync(destination, allowStale: true).AsTask();
        await destination.Hangs;

        await cluster.CommitAsync(cluster[1], 2);
        await UntilAsync(async () => (await cluster[1].SnapshotAsync().AsTask().Within(Cluster.Patience)).IsTaken);
        await destination.ResumeAndVerifyAsync(backup);
    }

    private static async Task RewriteAsync(Document document, byte version)
    {
        byte[] value = new byte[100_000];
        Ambient.Random.NextBytes(value);
        value[0] = version;
        foreach (int key in Enumerable.Range(1, Fields))
        {
            DocumentChange change = new DocumentChange().Set(document.Fields("fields"), $"{key}", value);
            Assert.Equal(Outcome.Acknowledged, (await document.CommitAsync(change)).Outcome);
        }
    }

    private static async Task<bool> HasAsync(Document document, byte version) =>
        (await document.Fields("fields").ReadAsync($"{Fields}")).Value?[0] == version;

    private sealed class HangingStream(int hangsAt) : MemoryStream
    {
        private readonly TaskCompletionSource _hangs = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);

        internal Task Hangs => _hangs.Task;

        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            if (Length >= hangsAt)
            {
                _ = _hangs.TrySetResult();
                await _resumed.Task;
            }

            Write(buffer.Span);
        }

        internal async Task ResumeAndVerifyAsync(Task backup)
        {
            _resumed.SetResult();
            await backup;
            Position = 0;
            Assert.NotEmpty((await Engine.VerifyBackupAsync(this)).Items);
        }
    }
}
