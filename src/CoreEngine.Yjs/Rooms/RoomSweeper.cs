using System;
using System.Collections.Concurrent;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Finishes the work that rooms left when they closed: it drops deleted content, and repeats the calls of
/// <see cref="YjsOptions.OnChange"/> that are owed. Thread-safe.</summary>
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
                await SweepAsync(room, stopping).ConfigureAwait(false);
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

    private async Task SweepAsync(string room, CancellationToken stopping)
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

            if (document is not null && server.Options.OnChange is not null
                && await ChangeReports.ReadMarksAsync(document).ConfigureAwait(false) is not [])
            {
                await server.VisitAsync(room, YjsAccess.ReadOnly, static open => open.Reports!.SettleAsync())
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
