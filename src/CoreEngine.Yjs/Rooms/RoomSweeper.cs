using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Finishes one kind of work that rooms have left when they closed. Thread-safe.</summary>
/// <param name="isDue">Tells from a room's document whether it has such work.</param>
internal sealed class RoomSweeper(
    RoomServer server, Func<Document, Task<bool>> isDue, Func<Room, Task> work, Action<string, Exception> logFailure)
{
    private readonly ConcurrentDictionary<string, bool> _due = [];

    /// <summary>Drops the deleted content that a restart or the server's updates left.</summary>
    internal static RoomSweeper ForDeletions(RoomServer server) => new(
        server,
        static document => new RoomStore(document).HasOwnDeletionsAsync(),
        static room => room.PurgeAsync(),
        (room, error) => server.Telemetry.CompactionFailed(room, error.Message));

    /// <summary>Repeats the calls of <see cref="YjsOptions.OnChange"/> that are owed.</summary>
    internal static RoomSweeper ForChangeReports(RoomServer server) => new(
        server,
        static async document => await ChangeReports.ReadMarksAsync(document).ConfigureAwait(false) is not [],
        static room => room.Reports!.SettleAsync(),
        (room, error) => server.Telemetry.RoomFailed(error, room));

    internal void Add(string room) => _due[room] = true;

    internal async Task RunAsync(CancellationToken stopping)
    {
        for (uint[]? listedWith = null; ;)
        {
            // The cluster's first document needs every member to join, including those that no client has reached.
            // Listing starts that, and joining continues after it times out. A member that leaves may leave work.
            uint[] members = [.. server.Engine.Members.Select(static it => it.Replica)];
            if (listedWith?.SequenceEqual(members) != true && await TryAddAllAsync(stopping).ConfigureAwait(false))
            {
                listedWith = members;
            }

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
            if (document is not null && await isDue(document).ConfigureAwait(false))
            {
                await server.VisitAsync(room, YjsAccess.ReadOnly, work).ConfigureAwait(false);
            }
        }
        catch (Exception error)
        {
            // One room's failure must not end the sweep of the others.
            stopping.ThrowIfCancellationRequested();
            logFailure(room, error);
            Add(room);
        }
    }
}
