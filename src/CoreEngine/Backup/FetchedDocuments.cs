using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;

namespace CoreEngine.Backup;

/// <summary>A numbered document that some replica stores but does not have open, or that this one lacks.</summary>
/// <param name="Holders">The peers that store it.</param>
/// <param name="OnlyHolders">Those of them that may have changes which no other replica has.</param>
internal sealed record WantedDocument(uint Id, string Name, bool IsStoredHere, uint[] Holders, uint[] OnlyHolders);

/// <summary>Opens such documents here and on their holders, a few at a time, and saves them like any other.</summary>
internal sealed class FetchedDocuments(StoredItems stored, WantedDocument[] wanted, bool allowStale) : IAsyncDisposable
{
    /// <summary>Bounds the memory. Documents that open together share one pass over the log.</summary>
    private const int OpenMax = 8;
    private const int AttemptsMax = 3;

    private readonly ulong _ticket = Ambient.NextRandom();
    private readonly Queue<WantedDocument[]> _batches = new(wanted.Chunk(OpenMax));
    private WantedDocument[] _held = [];
    private DocumentReplication[] _open = [];

    private uint Self => stored.Host.Options.Replica;

    public async ValueTask DisposeAsync()
    {
        // A peer that misses this releases the document later by itself.
        _ = await Task.WhenAll(_held.SelectMany(it => it.Holders.Append(Self).Select(replica =>
            stored.CallAsync(replica, new(StoredAction.Release, null, _ticket, it.Id), CancellationToken.None))))
            .ConfigureAwait(false);
        (_held, _open) = ([], []);
    }

    /// <summary>Releases the current documents, and fetches the next ones.</summary>
    internal async Task FetchNextAsync(CancellationToken token)
    {
        await DisposeAsync().ConfigureAwait(false);
        _held = _batches.TryDequeue(out WantedDocument[]? next) ? next : [];
        _open = await Task.WhenAll(_held.Select(it => FetchAsync(it, token))).ConfigureAwait(false);
    }

    /// <summary>Writes the fetched documents, and then all the others.</summary>
    internal async Task WriteAsync(DocumentBackup backup, CancellationToken token)
    {
        for (; _held is not []; await FetchNextAsync(token).ConfigureAwait(false))
        {
            foreach ((WantedDocument document, DocumentReplication open) in _held.Zip(_open))
            {
                await backup.AddAsync(IsClosed(open) ? await FetchAsync(document, token).ConfigureAwait(false) : open)
                    .ConfigureAwait(false);
            }
        }
    }

    private static bool IsClosed(DocumentReplication document) =>
        document.Log.IsClosing || document.Log.Fault is { IsOrderly: true };

    private async Task<DocumentReplication> FetchAsync(WantedDocument document, CancellationToken token)
    {
        for (int attempt = 1; ; attempt++)
        {
            uint[] holders = await HoldAsync(document, token).ConfigureAwait(false);
            DocumentReplication? open = stored.Documents.Find(document.Id)?.Replication;
            try
            {
                if (open is not null && !allowStale)
                {
                    await DocumentBackup.CatchUpAsync(open, holders, token).ConfigureAwait(false);
                }
            }
            catch (BackupException) when (IsClosed(open!))
            {
                // The application, or the end of a loan, has closed it meanwhile.
            }

            if (open is not null && !IsClosed(open))
            {
                return open;
            }

            if (attempt == AttemptsMax)
            {
                throw Failure(document, "It keeps being closed.");
            }
        }
    }

    /// <returns>The peers that have opened it.</returns>
    private async Task<uint[]> HoldAsync(WantedDocument document, CancellationToken token)
    {
        uint[] replicas = [.. document.Holders, Self];
        var request = new StoredRequest(StoredAction.Hold, null, _ticket, document.Id);
        CallResult[] results;
        try
        {
            results = await Task.WhenAll(replicas.Select(it => stored.CallAsync(it, request, token)))
                .ConfigureAwait(false);
        }
        catch (BackupException error)
        {
            throw Failure(document, error.Message);
        }

        (uint Replica, CallResult Result)[] failed =
        [
            .. replicas.Zip(results).Where(static it => it.Second.Status != CallStatus.Replied)
                .OrderByDescending(it => document.OnlyHolders.Contains(it.First)),
        ];

        // Another replica has confirmed all that such a holder has, so one of them may be missing.
        bool isCovered = failed is [var one] && !document.OnlyHolders.Contains(one.Replica)
            && (document.Holders.Length > 1 || document.IsStoredHere);
        return failed is [] || isCovered
            ? [.. document.Holders.Except(failed.Select(static it => it.Replica))]
            : throw Failure(document, $"Replica {failed[0].Replica} cannot open it: {failed[0].Result.Error}");
    }

    private static BackupException Failure(WantedDocument document, string cause) => new(
        $"Cannot back up the document '{document.Name}' with ID {document.Id}, which must be opened for that. "
        + $"{cause.TrimEnd('.')}. Try again, open it in the application, or back up another replica.");
}
