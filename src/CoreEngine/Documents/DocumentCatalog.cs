using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Lifecycle;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>Creates, opens, lists and deletes documents by name. All members are thread-safe.</summary>
/// <remarks>A replica's first call needs a majority, and the cluster's first needs every initial member to be
/// running, unless the replica has already opened a document of either kind. After that no call needs another replica.
/// Every member stores every named document, whether it opens it or not.</remarks>
public sealed class DocumentCatalog
{
    private readonly IEngineHost _host;
    private readonly DocumentOpenings _openings;
    private readonly DocumentOptions _options;
    private readonly Lock _gate = new();
    private Task<DocumentOpening[]>? _partitions;

    internal DocumentCatalog(IEngineHost host, DocumentOpenings openings)
    {
        (_host, _openings) = (host, openings);
        DocumentOptions options = host.Options.NamedDocuments.ToOptions(DocumentPartitions.IdOf(0));
        _options = options with { Types = [.. options.Types], Snapshots = DurationLimits.Apply(options.Snapshots) };
    }

    /// <summary>Null until <see cref="StartAsync"/> is called.</summary>
    internal Task<DocumentOpening[]>? Starting => Volatile.Read(ref _partitions);

    internal DocumentOpening[] Partitions => Starting is { IsCompletedSuccessfully: true } done ? done.Result : [];

    /// <summary>Opens the document with this name, and creates it if it does not exist on this replica.</summary>
    /// <remarks>
    /// Replicas that create the same name independently get the same document. Each call returns a new handle, which is
    /// cheap and need not be closed.
    /// </remarks>
    /// <param name="name">From 1 to 128 bytes of UTF-8.</param>
    /// <param name="cancellationToken">Cancels the wait. The document may still be created.</param>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="EngineOpenException">The replica has not joined the cluster or cannot write within
    /// <see cref="NamedDocumentOptions.OpenTimeout"/>, or a numbered document has the name.</exception>
    public async ValueTask<Document> OpenAsync(string name, CancellationToken cancellationToken = default)
    {
        byte[] key = KeyOf(name);
        Document partition = await PartitionOfAsync(name, key, cancellationToken).ConfigureAwait(false);
        return await NamedDocuments.OpenAsync(partition, name, key, _options.OpenTimeout, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Like <see cref="OpenAsync"/>, but returns null instead of creating a deleted document again.</summary>
    /// <remarks>If this replica has yet to learn of the deletion, the deletion also covers what the call creates.
    /// </remarks>
    /// <inheritdoc cref="OpenAsync" path="/exception"/>
    public async ValueTask<Document?> OpenUnlessDeletedAsync(string name, CancellationToken cancellationToken = default)
    {
        byte[] key = KeyOf(name);
        Document partition = await PartitionOfAsync(name, key, cancellationToken).ConfigureAwait(false);
        return await NamedDocuments
            .TryOpenAsync(partition, name, key, _options.OpenTimeout, revives: false, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Opens a document without creating it. Null if it does not exist on this replica.</summary>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="EngineOpenException">The replica has not joined the cluster in time, or has failed.</exception>
    public async ValueTask<Document?> FindAsync(string name, CancellationToken cancellationToken = default)
    {
        byte[] key = KeyOf(name);
        Document partition = await PartitionOfAsync(name, key, cancellationToken).ConfigureAwait(false);
        return NamedDocuments.Find(partition, name, key, out _);
    }

    /// <summary>Whether a document exists, as far as this replica knows.</summary>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="EngineOpenException">The replica has not joined the cluster in time.</exception>
    public async ValueTask<bool> ExistsAsync(string name, CancellationToken cancellationToken = default)
    {
        Document partition = await PartitionOfAsync(name, KeyOf(name), cancellationToken).ConfigureAwait(false);
        return NamedDocuments.Exists(partition, name);
    }

    /// <summary>Whether a document was deleted and not created again, as far as this replica knows.</summary>
    /// <inheritdoc cref="FindAsync" path="/exception"/>
    public async ValueTask<bool> IsDeletedAsync(string name, CancellationToken cancellationToken = default)
    {
        byte[] key = KeyOf(name);
        Document partition = await PartitionOfAsync(name, key, cancellationToken).ConfigureAwait(false);
        if (NamedDocuments.Find(partition, name, key, out _) is not null)
        {
            return false;
        }

        ulong last = await NamedDocuments.GenerationAsync(partition, name, key, cancellationToken)
            .ConfigureAwait(false);
        return last > 0 && !DocumentDirectory.Exists(last);
    }

    /// <summary>Lists the named documents that exist on this replica, sorted by their UTF-8 bytes.</summary>
    /// <remarks>It takes time in proportion to all names, but does not delay writes. A document that is created or
    /// deleted during the call may or may not be listed.</remarks>
    /// <param name="prefix">Only names that start with it are listed.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="EngineOpenException">The replica has not joined the cluster in time.</exception>
    public async ValueTask<IReadOnlyList<string>> ListAsync(
        string prefix = "", CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        List<string> names = [];
        for (int shard = 0; shard < _host.Options.Shards; shard++)
        {
            Document partition = await PartitionAsync(shard, cancellationToken).ConfigureAwait(false);
            names.AddRange(NamedDocuments.List(partition, prefix));
        }

        names.Sort(StrictUtf8.ByteOrder);
        return names;
    }

    /// <summary>Deletes a document on all replicas, with every change that was made to it concurrently.</summary>
    /// <remarks>Its handles then refuse calls with <see cref="RefusalCode.DocumentDeleted"/>. Opening the name at a
    /// replica that has seen the deletion creates a new, empty document. Unless one copy is enough, this replica first
    /// catches up with a majority. If it cannot, and has no such document, the call is refused with NoQuorum.</remarks>
    /// <param name="name">The document's name.</param>
    /// <param name="copies">How many replicas must have the deletion on disk; by default a majority.</param>
    /// <param name="cancellationToken">Cancels the wait. The deletion may still take effect.</param>
    /// <returns>A receipt whose result is 1, or 0 if there is no such document.</returns>
    /// <exception cref="ArgumentException">The name is invalid, or the number of copies is out of range.</exception>
    /// <exception cref="EngineOpenException">The replica has not joined the cluster in time.</exception>
    public async ValueTask<DocumentReceipt> DeleteAsync(
        string name, int? copies = null, CancellationToken cancellationToken = default)
    {
        byte[] key = KeyOf(name);
        Document partition = await PartitionOfAsync(name, key, cancellationToken).ConfigureAwait(false);
        return await NamedDocuments.DeleteAsync(partition, name, key, copies, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Starts opening the partitions, once. They keep opening when no caller waits.</summary>
    internal Task<DocumentOpening[]> StartAsync()
    {
        lock (_gate)
        {
            return _partitions = _partitions is { IsFaulted: false } ? _partitions : OpenPartitionsAsync();
        }
    }

    /// <summary>Waits for partitions that are being opened, until they are open, fail or time out.</summary>
    internal async Task AwaitOpeningsAsync(CancellationToken cancellationToken)
    {
        for (int shard = 0; shard < _host.Options.Shards && Volatile.Read(ref _partitions) is not null; shard++)
        {
            Task opened = PartitionAsync(shard, cancellationToken).AsTask();
            await opened.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static byte[] KeyOf(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        byte[] key = StrictUtf8.GetBytes(name);
        return key.Length <= Limits.GroupNameBytesMax ? key : throw new ArgumentException(
            $"A document name can have at most {Limits.GroupNameBytesMax} bytes of UTF-8; this one has {key.Length}.",
            nameof(name));
    }

    /// <summary>A name stays in the partition that first held it, which is a lower one if a restore has added shards.
    /// </summary>
    /// <remarks>Replicas agree: a partition opens only with all its restored names, and keeps deleted ones.</remarks>
    private async ValueTask<Document> PartitionOfAsync(string name, byte[] key, CancellationToken cancellationToken)
    {
        int home = DocumentPartitions.ShardOf(key, _host.Options.Shards);
        for (int shard = home; shard >= 0 && home > 0; shard--)
        {
            Document partition = await PartitionAsync(shard, cancellationToken).ConfigureAwait(false);
            if (await NamedDocuments.GenerationAsync(partition, name, key, cancellationToken).ConfigureAwait(false) > 0)
            {
                return partition;
            }
        }

        return await PartitionAsync(home, cancellationToken).ConfigureAwait(false);
    }

    private async Task<DocumentOpening[]> OpenPartitionsAsync()
    {
        ControlGroup control = await _openings.ControlAsync(CancellationToken.None).ConfigureAwait(false);
        ControlInvitations.Send(_host.Loop, control.Group.Runtime);
        DocumentOpening[] partitions =
        [
            .. Enumerable.Range(0, _host.Options.Shards).Select(shard => new DocumentOpening(
                _host,
                control,
                DocumentPartitions.NameOf(shard),
                _options with { Number = DocumentPartitions.IdOf(shard) },
                shard)),
        ];
        Array.ForEach(partitions, static partition => _ = partition.StartAsync());
        return partitions;
    }

    private async ValueTask<Document> PartitionAsync(int shard, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        DocumentOpening opening = (await StartAsync().WaitAsync(cancellationToken).ConfigureAwait(false))[shard];
        Task<Document> started = opening.StartAsync();
        if (!started.IsCompleted)
        {
            await _openings.WaitAsync(opening, started.WaitAsync, _options, cancellationToken).ConfigureAwait(false);
        }

        return await started.ConfigureAwait(false);
    }
}
