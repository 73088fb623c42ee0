using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Documents;

/// <summary>Creates, finds and deletes the named documents of an open partition. Any thread.</summary>
internal static class NamedDocuments
{
    internal static async ValueTask<Document> OpenAsync(
        Document partition, string name, byte[] key, TimeSpan timeout, CancellationToken cancellationToken) =>
        (await TryOpenAsync(partition, name, key, timeout, revives: true, cancellationToken).ConfigureAwait(false))!;

    /// <param name="key">The name in UTF-8.</param>
    /// <param name="timeout">How long a creation is retried while the log is overloaded or full.</param>
    /// <param name="revives">Whether a deleted name is created again. Otherwise it gives null.</param>
    internal static async ValueTask<Document?> TryOpenAsync(
        Document partition, string name, byte[] key, TimeSpan timeout, bool revives,
        CancellationToken cancellationToken)
    {
        TimeSpan pause = partition.Replication.Loop.Shard.Options.Heartbeat;
        TimeSpan waited = TimeSpan.Zero;
        for (bool isRetry = false; ; isRetry = true)
        {
            if (Find(partition, name, key, out ulong generation) is { } document)
            {
                return document;
            }

            // A packed name looks unused, so the first attempt is too low for it.
            if (isRetry || !revives)
            {
                generation = await GenerationAsync(partition, name, key, cancellationToken).ConfigureAwait(false);
            }

            if (!revives && generation > 0 && !DocumentDirectory.Exists(generation))
            {
                return null;
            }

            RequireUnregistered(partition, name);
            DocumentReceipt receipt = await partition
                .CommitAsync(DocumentDirectory.Raise(key, generation | 1), 1, cancellationToken).ConfigureAwait(false);
            if (receipt.Outcome == Outcome.Acknowledged)
            {
                continue;
            }

            if (receipt.Refusal is { IsTransient: false } or { Code: RefusalCode.MemoryFull }
                || (waited >= timeout && timeout != Timeout.InfiniteTimeSpan))
            {
                throw CannotOpen(name, $"{receipt.Refusal}", receipt.Refusal.IsTransient);
            }

            await Ambient.Delay(pause, cancellationToken).ConfigureAwait(false);
            waited += pause;
        }
    }

    internal static Document? Find(Document partition, string name, byte[] key, out ulong generation)
    {
        if (partition.Fault is { } fault)
        {
            throw CannotOpen(name, fault.Reason);
        }

        DocumentDirectory.Entry? entry = DirectoryOf(partition).Find(name);
        generation = entry?.Generation ?? 0;
        return DocumentDirectory.Exists(generation)
            ? new(partition, name, new DocumentScope(entry!, generation, DocumentDirectory.RootOf(key, generation)))
            : null;
    }

    internal static bool Exists(Document partition, string name) =>
        DocumentDirectory.Exists(DirectoryOf(partition).Find(name)?.Generation ?? 0);

    /// <summary>0 if the name was never used. Unlike <see cref="Find"/>, this knows the packed names too.</summary>
    internal static async ValueTask<ulong> GenerationAsync(
        Document partition, string name, byte[] key, CancellationToken cancellationToken)
    {
        DocumentDirectory.Entry? entry = DirectoryOf(partition).Find(name);
        if (entry is not null || !DirectoryOf(partition).Packing.HasRuns)
        {
            return entry?.Generation ?? 0;
        }

        Reading<ulong> packed = await partition.PeekAsync(
            [], key, static (store, _, bytes) => DeletedNames.GenerationOf(store, bytes), default, cancellationToken)
            .ConfigureAwait(false);
        if (packed.Refusal.Code != RefusalCode.None)
        {
            throw CannotOpen(name, partition.Fault?.Reason ?? $"{packed.Refusal}", packed.Refusal.IsTransient);
        }

        return packed.Value;
    }

    internal static IEnumerable<string> List(Document partition, string prefix) =>
        from pair in DirectoryOf(partition).Entries
        where DocumentDirectory.Exists(pair.Value.Generation) && pair.Key.StartsWith(prefix, StringComparison.Ordinal)
        select pair.Key;

    /// <summary>If there is nothing to delete, an empty change still gives the caller a token and its copies.</summary>
    internal static async ValueTask<DocumentReceipt> DeleteAsync(
        Document partition, string name, byte[] key, int? copies, CancellationToken cancellationToken)
    {
        // The document may have been created, or created again, without this replica.
        WaitResult caughtUp = partition.Resolve(copies) > 1
            ? await partition.Replication.Waits.CatchUpAsync(cancellationToken).ConfigureAwait(false)
            : default;
        ulong generation = DirectoryOf(partition).Find(name)?.Generation ?? 0;
        bool exists = DocumentDirectory.Exists(generation);

        // A replica that is cut off can delete the document that it has, but cannot know that there is none.
        if (caughtUp.Refusal.Code != RefusalCode.None && !(exists && caughtUp.Refusal.Code == RefusalCode.NoQuorum))
        {
            return new DocumentReceipt { Outcome = Outcome.Refused, Refusal = caughtUp.Refusal };
        }

        DocumentChange change = exists ? DocumentDirectory.Raise(key, generation + 1) : new DocumentChange();
        return await partition.CommitAsync(change, copies, cancellationToken).ConfigureAwait(false);
    }

    private static DocumentDirectory DirectoryOf(Document partition) => partition.Replication.Machine.Directory!;

    /// <summary>Catches a caller who forgot the number, and would otherwise find the document empty.</summary>
    private static void RequireUnregistered(Document partition, string name)
    {
        var control = (ControlMachine)partition.Control.Runtime.Machine;
        lock (control.Gate)
        {
            if (control.State.IdOf(name) is not 0 and var id)
            {
                throw CannotOpen(
                    name,
                    $"numbered document {id} has this name. Open it with Engine.OpenDocumentAsync, or choose "
                    + "another name.");
            }
        }
    }

    private static EngineOpenException CannotOpen(string name, string reason, bool isTimeout = false)
    {
        string message = $"Cannot open {Protocol.Crdt.DocumentLabel.Of(name)}: {reason}";
        return isTimeout ? new(message, new TimeoutException()) : new(message);
    }
}
