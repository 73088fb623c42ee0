// Goal: a deleted row's key and value leave the files of a class whose commands run at the leader.
// Method: whole engines in virtual time, and a search of their directories' bytes.
using System;
using System.Threading.Tasks;
using Xunit;
using static CoreEngine.Tests.Erasure.NotesCluster;

namespace CoreEngine.Tests.Erasure;

public sealed class RowErasureTests
{
    [SimulatedFact]
    public async Task Deleted_rows_leave_every_file_and_a_retry_does_not_run_again()
    {
        await using var cluster = new DiskCluster(3);
        foreach (uint id in cluster.Replicas)
        {
            _ = await cluster.StartEngineAsync(id);
            _ = await cluster.StartGroupAsync(id, new Customers(), GroupOptions.Raft());
        }

        IGroup<Customers> customers = cluster.Group(2).As<Customers>();
        var key = new IdempotencyKey(1, 1, TimeSpan.FromHours(1));
        _ = await cluster.RetryAsync(() => customers.AddAsync(Kept), static it => it.Status == CommandStatus.Applied);
        _ = (await customers.AddAsync(Secret)).EnsureSuccess();
        Assert.True((await cluster.Group(2).SnapshotAsync()).IsTaken);
        Assert.Equal(Secret, (await customers.ForgetAsync(Secret, key)).Reply);
        Assert.NotEmpty(FileSearch.Find(cluster.Root.Path, Secret));

        _ = (await customers.Group.EraseHistoryAsync()).EnsureSuccess();

        Assert.Empty(FileSearch.Find(cluster.Root.Path, Secret));
        Assert.Equal(CommandStatus.ReplyLost, (await customers.ForgetAsync(Secret, key)).Status);
        Assert.Equal(Kept, (await customers.ForgetAsync(Kept)).Reply);
    }
}

[Replicated]
internal sealed partial class Customers
{
    private const int Rows = 500;

    private readonly Table<string, string> _addresses = [];

    /// <summary>Fills several pages, so that some keys separate them.</summary>
    [Command]
    public void Add(string name)
    {
        for (int row = 0; row < Rows; row++)
        {
            _addresses[$"{name}{row}"] = name;
        }
    }

    [Command]
    public string Forget(string name)
    {
        string address = _addresses[$"{name}0"];
        for (int row = 0; row < Rows; row++)
        {
            _ = _addresses.Remove($"{name}{row}");
        }

        return address;
    }
}
