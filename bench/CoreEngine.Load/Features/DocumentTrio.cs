using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;

namespace CoreEngine.Load.Features;

/// <summary>Three replicas of a document in this process, on loopback, each with a directory on the disk.</summary>
internal sealed class DocumentTrio : IAsyncDisposable
{
    private const int Replicas = 3;

    private readonly DocumentOptions _options;
    private readonly EngineOptions[] _settings;
    private readonly Engine?[] _engines = new Engine?[Replicas];
    private readonly Document?[] _documents = new Document?[Replicas];

    private DocumentTrio(EngineOptions[] settings, long eventBytes)
    {
        _settings = settings;
        _options = new DocumentOptions { Number = 7, EventBytes = eventBytes };
    }

    /// <summary>The document at the replicas, from 0.</summary>
    internal Document this[int place] => _documents[place]!;

    /// <summary>A running replica's engine, from 0.</summary>
    internal Engine EngineAt(int place) => _engines[place]!;

    /// <summary>Formats and opens all three.</summary>
    /// <param name="home">Belongs to these replicas alone.</param>
    /// <param name="eventBytes">Bytes of events kept for who was away.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    internal static async Task<DocumentTrio> OpenAsync(
        string home, long eventBytes, CancellationToken cancellationToken)
    {
        var trio = new DocumentTrio(Format(home), eventBytes);
        await Task.WhenAll(Enumerable.Range(0, Replicas).Select(place => trio.StartAsync(place, cancellationToken)));
        return trio;
    }

    /// <summary>Formats three replicas, and returns their options, which are otherwise the defaults.</summary>
    internal static EngineOptions[] Format(string home)
    {
        ClusterId cluster = ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));
        IPEndPoint[] addresses = LoopbackPorts.Take(Replicas);
        var settings = new EngineOptions[Replicas];
        for (int i = 0; i < Replicas; i++)
        {
            uint self = (uint)i + 1;
            string directory = Path.Combine(home, $"replica-{self}");
            Engine.Format(directory, cluster, self);
            settings[i] = new EngineOptions
            {
                Replica = self,
                Directory = directory,
                Listen = addresses[i],
                Peers = [.. addresses.Select(static (address, place) => new Peer((uint)place + 1, address))
                    .Where(peer => peer.Replica != self)],
            };
        }

        return settings;
    }

    /// <summary>Opens a replica's engine and its document.</summary>
    internal async Task StartAsync(int place, CancellationToken cancellationToken)
    {
        _engines[place] = await Engine.OpenAsync(_settings[place], cancellationToken);
        _documents[place] = await _engines[place]!.OpenDocumentAsync("load", _options, cancellationToken);
    }

    /// <summary>Closes a replica's engine; the others go on.</summary>
    internal async Task StopAsync(int place)
    {
        await _engines[place]!.DisposeAsync();
        _engines[place] = null;
    }

    /// <summary>Waits until all that run show what the first one shows now.</summary>
    internal async Task<DocumentToken> SettleAsync(CancellationToken cancellationToken)
    {
        DocumentToken token = (await this[0].Flag("settled").ReadAsync(default, cancellationToken)).Token;
        for (int place = 1; place < Replicas; place++)
        {
            if (_engines[place] is not null)
            {
                await ReachAsync(place, token, cancellationToken);
            }
        }

        return token;
    }

    /// <summary>Waits until a replica shows what a token has seen.</summary>
    internal async Task ReachAsync(int place, DocumentToken token, CancellationToken cancellationToken)
    {
        const int WaitsMax = 12;
        for (int i = 0; i < WaitsMax; i++)
        {
            if ((await this[place].WaitAsync(DocumentRead.AtLeast(token), cancellationToken)).Code == RefusalCode.None)
            {
                return;
            }
        }

        throw new IOException($"replica {place + 1} did not catch up");
    }

    /// <summary>Waits a while until the second replica knows that all have what it shows.</summary>
    /// <returns>False when it does not.</returns>
    internal async Task<bool> IsCutAsync(CancellationToken cancellationToken)
    {
        const int LooksMax = 100;
        for (int i = 0; i < LooksMax; i++)
        {
            DocumentStatus status = await this[1].StatusAsync(cancellationToken);
            if (Writers(status.Stable) == Writers(status.Reflects))
            {
                return true;
            }

            await Task.Delay(100, cancellationToken);
        }

        return false;

        // The newest events of the control group itself, number 0, are never part of what is stable.
        static string Writers(string vector) =>
            string.Join(',', vector.Trim('{', '}').Split(", ").Where(static part => !part.StartsWith("0:")));
    }

    /// <summary>What the running replicas say of the document.</summary>
    internal async Task<IReadOnlyList<DocumentStatus>> StatusAsync(CancellationToken cancellationToken)
    {
        var all = new List<DocumentStatus>();
        for (int place = 0; place < Replicas; place++)
        {
            if (_engines[place] is not null)
            {
                all.Add(await this[place].StatusAsync(cancellationToken));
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
