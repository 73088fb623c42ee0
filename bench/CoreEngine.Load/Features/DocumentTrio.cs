using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;

namespace CoreEngine.Load.Features;

/// <summary>Three replicas of a document in this process, on loopback, each with a directory on the disk.</summary>
internal sealed class DocumentTrio(EngineOptions[] settings, long eventBytes, CancellationToken stop) : IAsyncDisposable
{
    private const int Replicas = 3;

    private readonly DocumentOptions _options = new() { Number = 7, EventBytes = eventBytes };
    private readonly Engine?[] _engines = new Engine?[Replicas];
    private readonly Document?[] _documents = new Document?[Replicas];

    /// <summary>The document at the replicas, from 0.</summary>
    internal Document this[int place] => _documents[place]!;

    /// <summary>A running replica's engine, from 0.</summary>
    internal Engine EngineAt(int place) => _engines[place]!;

    /// <summary>Formats and opens all three.</summary>
    /// <param name="run">Gives the directory, and ends every wait.</param>
    /// <param name="name">The subdirectory of these replicas.</param>
    /// <param name="eventBytes">Bytes of events kept for absent replicas.</param>
    internal static async Task<DocumentTrio> OpenAsync(BenchRun run, string name, long eventBytes)
    {
        var trio = new DocumentTrio(LocalCluster.Format(run.PathOf(name)), eventBytes, run.Stop);
        await Task.WhenAll(Enumerable.Range(0, Replicas).Select(trio.StartAsync));
        return trio;
    }

    /// <summary>Opens a replica's engine and its document.</summary>
    internal async Task StartAsync(int place)
    {
        _engines[place] = await Engine.OpenAsync(settings[place], stop);
        _documents[place] = await _engines[place]!.OpenDocumentAsync("load", _options, stop);
    }

    /// <summary>Closes a replica's engine; the others go on.</summary>
    internal async Task StopAsync(int place)
    {
        await _engines[place]!.DisposeAsync();
        _engines[place] = null;
    }

    /// <summary>Waits until all that run show what the first one shows now.</summary>
    internal async Task<DocumentToken> SettleAsync()
    {
        DocumentToken token = (await this[0].Flag("settled").ReadAsync(default, stop)).Token;
        for (int place = 1; place < Replicas; place++)
        {
            if (_engines[place] is not null)
            {
                await ReachAsync(place, token);
            }
        }

        return token;
    }

    /// <summary>Waits until a replica shows what a token has seen.</summary>
    internal async Task ReachAsync(int place, DocumentToken token)
    {
        const int WaitsMax = 12;
        for (int i = 0; i < WaitsMax; i++)
        {
            if ((await this[place].WaitAsync(DocumentRead.AtLeast(token), stop)).Code == RefusalCode.None)
            {
                return;
            }
        }

        throw new IOException($"replica {place + 1} did not catch up");
    }

    /// <summary>Waits a while until the second replica knows that all have what it shows.</summary>
    /// <returns>False when it does not.</returns>
    internal async Task<bool> IsCutAsync()
    {
        const int LooksMax = 100;
        for (int i = 0; i < LooksMax; i++)
        {
            DocumentStatus status = await this[1].StatusAsync(stop);
            if (Writers(status.Stable) == Writers(status.Reflects))
            {
                return true;
            }

            await Task.Delay(100, stop);
        }

        return false;

        // The newest events of the control group itself, number 0, are never part of what is stable.
        static string Writers(string vector) =>
            string.Join(',', vector.Trim('{', '}').Split(", ").Where(static part => !part.StartsWith("0:")));
    }

    /// <summary>What the running replicas say of the document.</summary>
    internal async Task<IReadOnlyList<DocumentStatus>> StatusAsync()
    {
        var all = new List<DocumentStatus>();
        for (int place = 0; place < Replicas; place++)
        {
            if (_engines[place] is not null)
            {
                all.Add(await this[place].StatusAsync(stop));
            }
        }

        return all;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Engine? engine in _engines)
        {
            if (engine is not null)
            {
                await engine.DisposeAsync();
            }
        }
    }
}
