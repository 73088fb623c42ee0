using System;
using System.Collections.Concurrent;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Drops the deleted content that a restart or the server's updates left in rooms. Thread-safe.</summary>
internal sealed class RoomSweeper(RoomServer server)
{
    private readonly ConcurrentDictionary<string, bool> _due = [];

    internal void Add(string room) => _due[room] = true;

    internal async Task RunAsync(CancellationToken stopping)
    {
        for (bool isListed = false; ;)
        {
            // The cluster's first document needs every member to join, including those that no client has reached.
            // Listing starts that, and joining continues after it times out.
            isListed = isListed || await TryAddAllAsync(stopping).ConfigureAwait(false);
            foreach (string room in _due.Keys)
            {
                await PurgeAsync(room, stopping).ConfigureAwait(false);
            }

            await Ambient.Delay(server.Options.Timeouts.Sweep, stopping).ConfigureAwait(false);
        }
    }

    private async Task<bool> TryAddAllAsync(CancellationToken stopping)
    {
        const string Prefix = YjsExtensions.DocumentPrefix;
        try
        {
            foreach (string name in await server.Engine.Documents.ListAsync(Prefix, stopping).ConfigureAwait(false))
            {
                Add(name[Prefix.Length..]);
            }

            return true;
        }
        catch (Exception error) when (error is EngineOpenException or ObjectDisposedException)
        {
            // A lasting failure is reported to each request.
            return false;
        }
    }

    private async Task PurgeAsync(string room, CancellationToken stopping)
    {
        try
        {
            _ = _due.TryRemove(room, out _);
            Document? document = await server.Engine.Documents
                .FindAsync(YjsExtensions.DocumentPrefix + room, stopping).ConfigureAwait(false);
            if (document is not null && await new RoomStore(document).HasOwnDeletionsAsync().ConfigureAwait(false))
            {
                await server.VisitAsync(room, YjsAccess.ReadOnly, static open => open.PurgeAsync())
                    .ConfigureAwait(false);
            }
        }
        catch (Exception error)
        {
            // One room's failure must not end the sweep of the others.
            stopping.ThrowIfCancellationRequested();
            server.Telemetry.CompactionFailed(room, error.Message);
            Add(room);
        }
    }
}
