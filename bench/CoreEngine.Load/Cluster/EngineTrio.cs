using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Load.Cluster;

/// <summary>Three durable engines in this process, with default options. Disposal removes their directory.</summary>
internal sealed class EngineTrio(string home, CancellationToken stop) : IAsyncDisposable
{
    private readonly List<Engine> _engines = [];
    private uint _groups;

    internal IReadOnlyList<Engine> Engines => _engines;

    internal EngineOptions[] Options { get; private set; } = [];

    internal async Task<EngineTrio> OpenAsync()
    {
        GC.Collect();
        Options = LocalCluster.Format(home);
        foreach (EngineOptions options in Options)
        {
            _engines.Add(await Engine.OpenAsync(options, stop));
        }

        return this;
    }

    /// <param name="create">Takes the replica's index, from 0, as <paramref name="options"/> does.</param>
    /// <returns>The group at each of <see cref="Engines"/>.</returns>
    internal Task<Group[]> OpenGroupsAsync(
        string name, Func<int, IStateMachine> create, Func<int, GroupOptions>? options = null)
    {
        uint id = ++_groups;
        return Task.WhenAll(_engines.Select(async (engine, at) => await engine.OpenGroupAsync(
            name, create(at), (options?.Invoke(at) ?? GroupOptions.Raft()) with { Group = id }, stop)));
    }

    /// <summary>Opens a replica again, after its engine was disposed.</summary>
    internal async Task<Engine> ReopenAsync(int at) => _engines[at] = await Engine.OpenAsync(Options[at], stop);

    public async ValueTask DisposeAsync()
    {
        foreach (Engine engine in _engines)
        {
            await engine.DisposeAsync();
        }

        Directory.Delete(home, recursive: true);
    }
}
