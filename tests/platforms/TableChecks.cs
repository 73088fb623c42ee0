using CoreEngine;

/// <summary>Each table's key and row make their own generic code, which a compiler must generate in advance.</summary>
internal static class TableChecks
{
    public static async Task RunAsync()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        IGroup<Yard> yard = await OpenAsync(cluster[1]);
        var parcel = new Labelled<Parcel>(new ColdParcel(3, Degrees: -18), "fish");
        ReplicatedChecks.Expect((await yard.StoreAsync(new Shelf(7), parcel)).Reply == 1, "a transaction commits");
        CommandResult<int> again = await yard.StoreAsync(new Shelf(7), parcel);
        ReplicatedChecks.Expect(again.Status == CommandStatus.Rejected, "a transaction that throws is rejected");

        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        bool hasRun = await yard.WatchInspectionsAsync(timeout.Token).AnyAsync(count => count == 1);
        ReplicatedChecks.Expect(hasRun && (await yard.Group.SnapshotAsync()).IsTaken, "a row's alarm and a snapshot");

        yard = await OpenAsync(await cluster.RestartAsync(1));
        ReplicatedChecks.Expect((await yard.ListAsync()).Value.SequenceEqual([parcel]), "the rows survive a restart");
    }

    private static async Task<IGroup<Yard>> OpenAsync(Engine engine)
    {
        Group group = await engine.OpenGroupAsync("tables", new Yard(), GroupOptions.Raft());
        await group.WaitForLeadershipAsync();
        return group.As<Yard>();
    }
}

internal sealed record Inspection(DateTimeOffset? Due);

[Replicated]
internal sealed partial class Yard
{
    private readonly Table<(Shelf Shelf, Guid Id), Labelled<Parcel>> _parcels = [];
    private readonly Table<int, Inspection> _inspections = [];

    [Command]
    public int Store(Shelf shelf, Labelled<Parcel> parcel, CommandContext context)
    {
        _parcels[(shelf, Guid.NewGuid())] = parcel;
        _inspections.Add(shelf.Row, new(context.Time));
        return _parcels.Count;
    }

    [Query]
    public Labelled<Parcel>[] List() => [.. _parcels.Values];

    [Query]
    public int Inspections() => _inspections.Values.Count(it => it.Due is null);

    [Alarm(nameof(Inspection.Due), Table = nameof(_inspections))]
    private void Inspect(int row, Inspection inspection) => _inspections[row] = inspection with { Due = null };
}
