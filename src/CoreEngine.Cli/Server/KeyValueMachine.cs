using System;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Protocol.Time;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Cli.Server;

/// <summary>The key-value store as the state machine of a replicated log.</summary>
internal sealed class KeyValueMachine(KeyValueStoreOptions options) : ILockHost
{
    private const int LookAhead = 16;

    private readonly byte[] _transactionReply = new byte[KeyValueTransaction.BufferBytes];

    /// <summary>The state. Touched by applied commands and by queries only.</summary>
    internal KeyValueStore Store { get; } = new(options);

    /// <summary>In the store's group, so that locks follow its membership changes, backups and recovery.</summary>
    public LockTable Locks { get; } = new();

    /// <summary>Index of the last command applied: the state digest belongs to it.</summary>
    internal ulong Index { get; private set; }

    /// <summary>Like <see cref="Index"/>, but without ticks, markers and locks since the last restore.</summary>
    internal ulong LastWrite { get; private set; }

    /// <summary>Makes snapshots identical on all replicas, so that a quorum can certify them. Also makes transactions
    /// invalid, as they are in 0.2.0: HotStuff has no feature level that could keep that release out.</summary>
    internal bool IsByzantine { get; init; }

    /// <summary>Called when one of the <see cref="ReadMarkers"/> is applied. Must not change the state.</summary>
    internal Action<ReadOnlySpan<byte>, KeyValueStore>? MarkerApplied { get; set; }

    /// <summary>Commands touch memory only, and a bounded amount of it.</summary>
    public bool InlineSafe => true;

    /// <inheritdoc/>
    public ulong StateDigest => Store.Digest ^ Locks.Digest;

    /// <inheritdoc/>
    public ISnapshot? Capture() =>
        new KeyValueSnapshot(Store.Capture(), Index, Store.Digest, IsByzantine ? Store.Count : null)
        {
            Deadlines = Store.Deadlines.Capture(),
            NowMs = Store.NowMs,
            Locks = Locks.IsUnused ? default : Locks.Capture(),
        };

    /// <inheritdoc/>
    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken) =>
        LastWrite = Index =
            await KeyValueSnapshot.ReadAsync(Store, Locks, reader, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        Span<byte> reply = stackalloc byte[KeyValueReply.CommandReplyBytesMax];
        Span<byte> lockReply = stackalloc byte[LockReply.Bytes];
        CommittedBatch.Enumerator entries = batch.GetEnumerator();
        for (int i = 0; entries.MoveNext(); i++)
        {
            if (i % LookAhead == 0)
            {
                PrefetchKeys(entries);
            }

            CommittedEntry entry = entries.Current;
            Store.NowMs = (long)HybridClock.MillisecondsOf(entry.Stamp);
            Index = entry.Index;
            if (entry.Command is [(byte)KeyValueOperation.Lock, .. var command])
            {
                Locks.Apply(command, entry.Index, entry.Stamp).Write(lockReply);
                replies.Reply(entry, lockReply);
                continue;
            }

            if (ReadMarkers.IsMarker(entry.Command))
            {
                MarkerApplied?.Invoke(entry.Command, Store);
            }
            else if (entry.Command is not [(byte)KeyValueOperation.Tick])
            {
                LastWrite = Index;
            }

            if (!IsByzantine && KeyValueTransaction.TryRead(entry.Command, out KeyValueParts parts, out int spareBytes))
            {
                int written = KeyValueTransaction.Apply(Store, parts, spareBytes, _transactionReply);
                replies.Reply(entry, _transactionReply.AsSpan(0, written));
                continue;
            }

            int length = Store.Apply(entry.Command, reply);
            if (replies.IsWanted)
            {
                replies.Reply(entry, reply[..length]);
            }
        }
    }

    /// <summary>A lookup misses the processor's cache twice. Done together, the misses of several overlap.</summary>
    private void PrefetchKeys(CommittedBatch.Enumerator ahead)
    {
        Span<ulong> hashes = stackalloc ulong[LookAhead];
        int count = 0;
        while (count < LookAhead && ahead.TrySkipPlain(out ReadOnlySpan<byte> command) && !command.IsEmpty
            && new KeyValueParts(command[1..]).TryRead(out ReadOnlySpan<byte> key))
        {
            hashes[count++] = KeyValueHash.Of(key);
        }

        Store.Prefetch(hashes[..count]);
    }
}
