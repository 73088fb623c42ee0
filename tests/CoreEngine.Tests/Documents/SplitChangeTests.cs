using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Documents;

/// <summary>A call that takes several changes is not labelled atomic.</summary>
public sealed class SplitChangeTests
{
    [SimulatedTheory]
    [InlineData(10, Visibility.ReadAtomic)]
    [InlineData(50_000, Visibility.Fractured)]
    public async Task An_import_or_a_flush_is_atomic_only_if_it_fits_one_change(int length, Visibility expected)
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Document document = (await DocumentSteps.OpenAsync(cluster, 1, default))[0];
        var client = new LocalDocument("carts");
        TextEditor editor = (await document.Text("notes").OpenAsync()).Value!;
        for (int i = 0; i < 6; i++)
        {
            _ = client.Commit(new DocumentChange().Set(client.Register($"r{i}"), new string('x', length)));
            editor.Text.Insert(0, new string('x', length));
        }

        Assert.All(
            [await document.ImportAsync(client.ExportPending()), await editor.FlushAsync()],
            receipt => Assert.Equal((Outcome.Acknowledged, expected), (receipt.Outcome, receipt.Guarantee.Visibility)));
    }
}
