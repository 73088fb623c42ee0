// Goal: the group that the documents of a cluster share is founded by the first who needs it, knows its members, gives
// numbers once, tells every replica the same news, and goes on after restarts and snapshots. Method: three engines in
// this process, on loopback and real disks.
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Wire;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class ControlGroupTests
{
    private const uint Carts = 5;

    [SimulatedFact]
    public async Task It_founds_itself_gives_numbers_once_and_survives_restarts_and_snapshots()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3, static options => options with { Shards = 2 });
        ControlGroup[] controls = await ControlsAsync(cluster);
        Assert.Same(controls[0], await cluster.Engine(1).Host.Documents.ControlAsync(patience.Token));
        Assert.Equal(ControlGroup.Id, controls[0].Group.Number);
        ControlReply[] given = await Task.WhenAll(
            controls.Select((control, i) => control.AssignAsync((ulong)i + 100, patience.Token).AsTask()));
        Assert.All(given, static reply => Assert.Equal(ControlVerdict.Done, reply.Verdict));
        Assert.Equal([1UL, 2UL, 3UL], given.Select(static reply => reply.Value).Order());
        Assert.Equal(
            ControlVerdict.Done, (await controls[1].RegisterAsync(Carts, "carts", patience.Token)).Verdict);
        Assert.Equal(
            ControlVerdict.NameTaken, (await controls[2].RegisterAsync(Carts, "orders", patience.Token)).Verdict);

        // A restart, once by the log and once by a snapshot: the numbers stay.
        for (int round = 0; round < 2; round++)
        {
            Assert.True(round == 0 || (await controls[0].Group.SnapshotAsync(patience.Token)).IsTaken);
            await cluster.StopAsync(1);
            await cluster.StartAsync(1);
            controls[0] = await cluster.Engine(1).Host.Documents.ControlAsync(patience.Token);
            Assert.Equal(given[0], await controls[0].AssignAsync(100, patience.Token));
        }

        ControlReply next = await controls[0].AssignAsync(101, patience.Token);
        Assert.Equal(new ControlReply(ControlVerdict.Done, 4), next);
        Assert.Equal(ControlVerdict.Fenced, (await controls[0].AssignAsync(100, patience.Token)).Verdict);
        await cluster.CommitAsync(1);
    }

    [SimulatedFact]
    public async Task Every_replica_hears_of_cuts_and_strict_operations_and_of_a_member_that_left()
    {
        using var patience = CancelledAfter(Cluster.Patience);
        await using Cluster cluster = await Cluster.OpenAsync(3);
        ControlGroup[] controls = await ControlsAsync(cluster);
        ushort[] actors = new ushort[3];
        for (int i = 0; i < 3; i++)
        {
            actors[i] = (ushort)(await controls[i].AssignAsync(7, patience.Token)).Value;
        }

        _ = await controls[0].RegisterAsync(Carts, "carts", patience.Token);
        Assert.Equal(new ControlReply(ControlVerdict.Done, 1), await OrderAsync(controls[1]));
        Assert.Equal(new ControlReply(ControlVerdict.Stale, 1), await OrderAsync(controls[2]));
        _ = await NewsAsync(controls[2], 1);
        await ReportAsync(0, 1);
        await ReportAsync(1, 1);
        Assert.DoesNotContain(await NewsAsync(controls[2], 1), static item => item.Sequence == 2);

        // The third is silent, and leaves: only that lets the others go on.
        Assert.Equal(Outcome.Committed, (await controls[0].Group.RemoveAsync(3, patience.Token)).Outcome);
        foreach (ControlGroup control in controls[..2])
        {
            List<(UpdateKind Kind, ulong Sequence)> news = await NewsAsync(control, 2);
            Assert.Equal([(UpdateKind.Strict, 2UL), (UpdateKind.Fence, 0UL)], news);
        }

        // Worked out on an empty document each time.
        async Task<ControlReply> OrderAsync(ControlGroup control)
        {
            _ = new DocumentState().PrepareOrdered(default, 0, new ByteBuffer(), out OrderedChange? change);
            byte[] reply = new byte[ControlReply.Bytes];
            Receipt receipt = await ControlGroup.OrderAsync(
                control.Group, Carts, change!, reply, patience.Token);
            Assert.True(receipt.Outcome == Outcome.Committed, receipt.ToString());
            return ControlReply.Read(reply);
        }

        async Task ReportAsync(int replica, ulong strict)
        {
            var report = new ControlReport(Carts, actors[replica], 1, 1, 0, [strict]);
            Assert.Equal(
                ControlVerdict.Done, (await controls[replica].ReportAsync(report, patience.Token)).Verdict);
        }

        // Waits until there are so many items.
        async Task<List<(UpdateKind Kind, ulong Sequence)>> NewsAsync(ControlGroup control, int count)
        {
            while (true)
            {
                ulong applied = control.Group.Frontiers.Applied;
                byte[]? news = await control.UpdatesAsync(Carts, 0, 0, patience.Token);
                if (news is not null && Items(news) is { } items && items.Count >= count)
                {
                    return items;
                }

                await control.Group.WaitAsync(Frontier.Applied, applied + 1, patience.Token);
            }
        }
    }

    private static List<(UpdateKind Kind, ulong Sequence)> Items(byte[] news)
    {
        var items = new List<(UpdateKind, ulong)>();
        var reader = new ControlUpdateReader(news);
        while (reader.MoveNext())
        {
            items.Add((reader.Kind, reader.Kind == UpdateKind.Fence ? 0 : reader.Sequence));
        }

        return items;
    }

    /// <summary>A first start needs every founder once.</summary>
    private static Task<ControlGroup[]> ControlsAsync(Cluster cluster) => Task.WhenAll(
        Enumerable.Range(1, 3).Select(replica => cluster.Engine((uint)replica).Host.Documents.ControlAsync(default)));
}
