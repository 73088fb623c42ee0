using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Features;

namespace CoreEngine.Load.Gates;

/// <summary>The same load in one group, in 1,000 and in 10,000, each on a cluster of its own.</summary>
internal sealed class GroupGates(GateSettings settings, GateSheet sheet)
{
    internal async Task MeasureAsync(DiskRing ring, CancellationToken cancellationToken)
    {
        Measurement one = await RowAsync(ring, 1, cancellationToken);
        Measurement many = await RowAsync(ring, 1_000, cancellationToken);
        sheet.Add(GateFigures.GroupsRate, ring, many.Rate / one.Rate, one, many);
        sheet.Add(GateFigures.GroupsElections, ring, many.Elections);
        sheet.Add(GateFigures.GroupsAllocated, ring, double.Max(many.BytesPerOp, many.FollowerBytesPerOp));
        Measurement most = await RowAsync(ring, 10_000, cancellationToken);
        sheet.Add(GateFigures.MostGroupsRate, ring, most.Rate / many.Rate, most);
    }

    private async Task<Measurement> RowAsync(DiskRing ring, int groups, CancellationToken cancellationToken)
    {
        var shape = new ReplicaShape { Groups = groups, Ring = ring, Transport = settings.Transport };
        await using LoadCluster cluster =
            await GroupRows.StartAsync(Path.Combine(settings.Directory, "groups"), shape, cancellationToken);

        // The first row warms the cluster up.
        _ = await GroupRows.MeasureAsync(cluster, 1, settings.WarmSeconds, cancellationToken);
        return await GroupRows.MeasureAsync(cluster, 2, settings.Seconds, cancellationToken);
    }
}
