using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Simulation.Tests.Restores;
using CoreEngine.Typed.Rows;
using Xunit;

namespace CoreEngine.Simulation.Tests.Transactions;

/// <summary>Goal: a group's first transaction may exceed an entry, although the snapshots before it have no place for
/// its parts. Method: a follower is cut off between two parts, is asked for a snapshot, and restarts.</summary>
public sealed partial class FirstTransactionTests
{
    private const int Length = 2_000_000;

    [Fact]
    public async Task AReplicaThatRestartsBetweenTheFirstParts_GetsTheWholeState()
    {
        SiteResult result = await Site.RunAsync(1, PlayAsync);
        Assert.True(result.Failure is null, result.Failure);
    }

    private static async Task PlayAsync(Site site)
    {
        uint[] ids = [1, 2, 3];
        site.HasDocument = false;
        site.Environment.Network.BytesPerSecond = 5_000_000;
        bool hasMoved = false;
        site.Servers.AddRange(ids.Select(id => new EngineServer(site, id)
        {
            Configured = ids,
            CreateMachine = () => hasMoved ? new Tome() : new FormerTome(),
        }));
        site.Servers.ForEach(static server => server.Format());
        site.Heal();
        await site.RunForAsync(5 * Site.Second);
        _ = (await site.Servers[0].Journal!.As<FormerTome>().FillAsync(Length)).EnsureSuccess();
        await Task.WhenAll(site.Servers.Select(static server => server.KillAsync()));
        hasMoved = true;
        site.Heal();
        EngineServer? follower;
        while ((follower = site.Servers.Find(IsBetweenParts)) is null)
        {
            Site.Require(site.Now < 30 * Site.Second, "no follower was seen between two parts");
            await Ambient.Delay(1);
        }

        site.Isolate(follower.Id);
        _ = await Task.WhenAny(follower.Journal!.SnapshotAsync().AsTask(), Ambient.Delay(200));
        await follower.KillAsync();
        site.Heal();
        await site.RunForAsync(10 * Site.Second);
        foreach (EngineServer server in site.Servers)
        {
            Assert.Equal(Length, (await server.Journal!.As<Tome>().MeasureAsync()).Value);
            Assert.True((await server.Journal!.SnapshotAsync()).IsTaken);
        }
    }

    private static bool IsBetweenParts(EngineServer server) =>
        server.Journal?.Runtime is { IsLeader: false, Sessions.Rows: RowMachine { HasParts: true, Position: 0 } };

    [Replicated(Deterministic = true)]
    internal sealed partial class FormerTome
    {
        private string _text = "";

        [Command]
        public int Fill(int length) => (_text = new('x', length)).Length;
    }

    [Replicated]
    internal sealed partial class Tome
    {
        private string _text = "";

        [Command]
        public int Fill(int length) => (_text = new('x', length)).Length;

        [Query]
        public int Measure() => _text.Length;
    }
}
