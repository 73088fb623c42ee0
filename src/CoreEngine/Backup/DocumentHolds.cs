using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Lifecycle;

namespace CoreEngine.Backup;

/// <summary>Opens numbered documents for backups, and closes each when the last has done with it. Thread-safe.
/// </summary>
/// <remarks>The application, a loan or healing may still close a document, so its backup must be ready to repeat.
/// </remarks>
internal sealed class DocumentHolds(IEngineHost host, DocumentOpenings documents)
{
    private const int PollMs = 10;

    private readonly Lock _gate = new();
    private readonly Dictionary<uint, HashSet<ulong>> _tickets = [];

    internal static bool IsReady(DocumentOpening? opening) =>
        opening is { Started.IsCompletedSuccessfully: true, Closing: null, Replication.Log.IsClosing: false };

    /// <summary>Completes once the document replicates. Release it even after a failure.</summary>
    internal async Task HoldAsync(uint id, ulong ticket, CancellationToken token)
    {
        lock (_gate)
        {
            _ = _tickets.TryAdd(id, []);
            _ = _tickets[id].Add(ticket);
        }

        while (!IsReady(documents.Find(id)))
        {
            if (documents.Find(id) is { Started: { IsCompletedSuccessfully: false } started, Closing: null } opening)
            {
                await AwaitAsync(opening, started, token).ConfigureAwait(false);
                continue;
            }

            if (documents.Find(id) is null && FindObstacle(id) is { } obstacle)
            {
                throw new BackupException(obstacle);
            }

            if (!documents.TryBorrow(id))
            {
                // The application is about to open it, or it is still closing.
                await Ambient.Delay(PollMs, token).ConfigureAwait(false);
            }
        }

        if (documents.Find(id)?.Replication is { Log.Fault: { IsOrderly: false } fault, IsReadOnly: false })
        {
            throw new BackupException($"It has stopped on replica {host.Options.Replica}: {fault.Reason}");
        }
    }

    internal async Task ReleaseAsync(uint id, ulong ticket)
    {
        lock (_gate)
        {
            if (!_tickets.TryGetValue(id, out HashSet<ulong>? held) || !held.Remove(ticket) || held.Count > 0)
            {
                return;
            }

            _ = _tickets.Remove(id);
        }

        if (documents.Find(id) is { IsBorrowed: true, Started: { IsCompleted: false } started })
        {
            // An opening cannot be closed before it ends, which may need a replica that is down.
            _ = started.ContinueWith(_ => ReturnAsync(id), TaskScheduler.Default);
            return;
        }

        await ReturnAsync(id).ConfigureAwait(false);
    }

    private Task ReturnAsync(uint id)
    {
        lock (_gate)
        {
            return _tickets.ContainsKey(id) ? Task.CompletedTask : documents.ReturnAsync([id]);
        }
    }

    private async Task AwaitAsync(DocumentOpening opening, Task started, CancellationToken token)
    {
        try
        {
            var defaults = new DocumentOptions { Number = opening.Identity.Id };
            await documents.WaitAsync(opening, started.WaitAsync, defaults, token).ConfigureAwait(false);
        }
        catch (EngineOpenException error)
        {
            throw new BackupException(error.Message, error);
        }
    }

    private string? FindObstacle(uint id) => documents.NameOf(id) is null
        ? $"Replica {host.Options.Replica} does not know document {id} yet."
        : host.Options.Budget?.Problem is not null
        ? $"Replica {host.Options.Replica} is short of memory, and opens no further document."
        : null;
}
