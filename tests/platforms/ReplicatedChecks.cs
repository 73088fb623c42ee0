using CoreEngine;
using CoreEngine.Crypto;
using CoreEngine.Model.Signing;

/// <summary>Generated code reaches private fields by name and runs no constructors, so a compiler must keep both the
/// fields and their types.</summary>
internal static class ReplicatedChecks
{
    public static async Task RunAsync()
    {
        GroupKeys keys = Ed25519Keys.Generate(1)[0];
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        IGroup<Depot> depot = await OpenAsync(cluster[1], "first", keys);
        var parcel = new Labelled<Parcel>(new ColdParcel(3, Degrees: -18), "fish");
        var shelf = new Labelled<Shelf>(new Shelf(7), "top");
        CommandResult<Labelled<Parcel>> stored = await depot.StoreAsync(parcel, shelf, new Seal(42));
        Expect(stored.Reply == parcel, "a command returns its reply");

        CommitProof proof = (await depot.Group.GetProofAsync(stored.Receipt.Coordinate)).Proof;
        var store = Depot.Methods.Store;
        bool Proves(int code) => proof.TryVerifyTypedReply(
            keys.Trusted, cluster[1].Cluster, depot.Group.Number, new(parcel, shelf, new Seal(code)), store.Arguments,
            parcel, store.Result, out _, out _);
        Expect(Proves(42) && !Proves(43), "a proof covers a private field");
        await InspectAsync(depot, inspections: 1);

        DateTimeOffset due = (await depot.ScheduleAsync(TimeSpan.FromDays(1))).Reply;
        var expected = new DepotReport("first", parcel, shelf, SealCode: 42, due, Inspections: 1);
        Expect((await depot.ReportAsync()).Value == expected, "a query sees every field");
        Expect((await depot.Group.SnapshotAsync()).IsTaken, "a snapshot is taken");

        // No command sets the name, so only the snapshot can bring it back.
        depot = await OpenAsync(await cluster.RestartAsync(1), "second", keys);
        Expect((await depot.ReportAsync()).Value == expected, "every field survives a restart");
        await InspectAsync(depot, inspections: 2);
    }

    private static async Task<IGroup<Depot>> OpenAsync(Engine engine, string name, GroupKeys keys)
    {
        Group group = await engine.OpenGroupAsync("replicated", new Depot(name), GroupOptions.Raft(keys));
        await group.WaitForLeadershipAsync();
        return group.As<Depot>();
    }

    private static async Task InspectAsync(IGroup<Depot> depot, int inspections)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await depot.ScheduleAsync(TimeSpan.FromMilliseconds(50));
        Expect(await depot.WatchReportAsync(timeout.Token).AnyAsync(it => it.Inspections == inspections), "an alarm");
    }

    public static void Expect(bool holds, string what)
    {
        if (!holds)
        {
            Console.WriteLine($"failed: {what}");
            Environment.ExitCode = 1;
        }
    }
}

internal abstract record Parcel(int Weight);

internal sealed record ColdParcel(int Weight, int Degrees) : Parcel(Weight);

/// <summary>NativeAOT shares its code between reference types, and compiles it anew for a struct.</summary>
internal sealed record Labelled<T>(T Value, string Label)
    where T : notnull;

internal readonly record struct Shelf(int Row);

internal sealed class Seal(int code)
{
    public int Open() => code;
}

internal sealed record DepotReport(
    string Name, Labelled<Parcel> Parcel, Labelled<Shelf>? Shelf, int? SealCode, DateTimeOffset? Due, int Inspections);

[Replicated(Deterministic = true)]
internal sealed partial class Depot(string name)
{
    private readonly List<Labelled<Parcel>> _parcels = [];
    private Labelled<Shelf>? _shelf;
    private Seal? _seal;
    private DateTimeOffset? _due;
    private int _inspections;

    [Command]
    public Labelled<Parcel> Store(Labelled<Parcel> parcel, Labelled<Shelf> shelf, Seal seal)
    {
        _parcels.Add(parcel);
        (_shelf, _seal) = (shelf, seal);
        return parcel;
    }

    [Command]
    public DateTimeOffset Schedule(TimeSpan delay, CommandContext context)
    {
        _due = context.Time + delay;
        return _due.Value;
    }

    [Query]
    public DepotReport Report() => new(name, _parcels.Single(), _shelf, _seal?.Open(), _due, _inspections);

    [Alarm(nameof(_due))]
    private void Inspect() => (_due, _inspections) = (null, _inspections + 1);
}
