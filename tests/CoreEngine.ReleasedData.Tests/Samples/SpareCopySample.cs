using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>A numbered document that was open on one replica of two when both crashed. The first has marked it as a
/// possible only copy. The second has marked it as a spare copy, and the first as its holder.</summary>
internal sealed class SpareCopySample : ISample
{
    private const string OnlyCopyMarker = "replica-1/only-copy-7.txt";
    private const string SpareMarker = "replica-2/spare-7.txt";
    private const string HolderMarker = "replica-2/holder-1.txt";

    public int Replicas => 2;

    public Task OpenAsync(IReadOnlyList<Replica> replicas) =>
        Task.WhenAll(replicas.Select(static it => it.Engine.Documents.OpenAsync("shared").AsTask()));

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        await OpenAsync(replicas);
        Document report = await OpenReportAsync(replicas[0]);
        string[] markers = Array.ConvertAll([OnlyCopyMarker, SpareMarker, HolderMarker], replicas[0].PathOf);
        await UntilAsync(() => Task.FromResult(markers.All(File.Exists)));
        Expect(Outcome.Acknowledged, (await report.Counter("total").AddAsync(500, copies: 2)).Outcome);
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        await OpenAsync(replicas);

        // Only an engine that has read a marker removes it: this one, once the peer has confirmed the document.
        await UntilAsync(() => Task.FromResult(restarts > 0 || !File.Exists(replicas[0].PathOf(OnlyCopyMarker))));
        Console.WriteLine($"spare copy: {File.Exists(replicas[1].PathOf(SpareMarker))}");
        foreach (Replica replica in replicas.Reverse())
        {
            Document report = await OpenReportAsync(replica);
            Console.WriteLine($"replica {replica.Engine.Replica}: {(await report.Counter("total").ReadAsync()).Value}");
        }
    }

    private static ValueTask<Document> OpenReportAsync(Replica replica) =>
        replica.Engine.OpenDocumentAsync("report", new() { Number = 7 });
}
