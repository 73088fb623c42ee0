using System.Collections.Generic;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Locks;

/// <summary>A session in the lock table.</summary>
internal sealed class SessionRecord(SessionKey key, int leaseMs)
{
    internal SessionKey Key => key;

    internal int LeaseMs => leaseMs;

    internal ulong Renewals { get; set; }

    /// <summary>No new request with this ID or a lower one is accepted, so a late copy acquires nothing.</summary>
    internal ulong HighestRequest { get; set; }

    internal SortedDictionary<ulong, RequestRecord> Requests { get; } = [];

    /// <summary>Local to this replica. See <see cref="LockTable.ReleaseVersion"/>.</summary>
    internal long ReleaseVersion { get; set; }

    internal ulong Digest => RecordHash.Of(key.Id, key.Nonce, (ulong)leaseMs, Renewals, HighestRequest);
}

/// <summary>A lock or semaphore. It exists while it has a holder, and has waiters only while it is full.</summary>
internal sealed class SemaphoreRecord(string name, int count)
{
    internal string Name => name;

    internal int Count => count;

    internal int Holders { get; set; }

    internal LinkedList<RequestRecord> Waiters { get; } = new();

    internal ulong Digest { get; } = RecordHash.Of(name, (ulong)count);
}

/// <summary>A holder or a waiter.</summary>
/// <param name="session">Its owner.</param>
/// <param name="id">Unique within the session.</param>
/// <param name="semaphore">What it holds or awaits.</param>
/// <param name="index">The log index of its command, which orders the queue.</param>
internal sealed class RequestRecord(SessionRecord session, ulong id, SemaphoreRecord semaphore, ulong index)
{
    /// <summary>Local to this replica: not part of the replicated state.</summary>
    private TaskCompletionSource<LockReply>? _watch;

    internal SessionRecord Session => session;

    internal ulong Id => id;

    internal SemaphoreRecord Semaphore => semaphore;

    internal ulong Index => index;

    /// <summary>The fencing token, or 0 while it waits.</summary>
    internal long Token { get; set; }

    /// <summary>Its node in the queue, or null once it holds.</summary>
    internal LinkedListNode<RequestRecord>? Node { get; set; }

    internal LockReply Reply => new(Token == 0 ? LockStatus.Queued : LockStatus.Ok, Token);

    internal ulong Digest => RecordHash.Of(session.Key.Id, id, semaphore.Digest, index, (ulong)Token);

    internal Task<LockReply> WatchAsync() => Token != 0
        ? Task.FromResult(Reply)
        : (_watch ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    internal void Wake(LockReply reply) => _watch?.TrySetResult(reply);
}

/// <summary>A hash that is the same in every process.</summary>
internal static class RecordHash
{
    internal static ulong Of(params System.ReadOnlySpan<ulong> fields)
    {
        ulong hash = 0;
        foreach (ulong field in fields)
        {
            hash = Mix(hash, field);
        }

        return hash;
    }

    internal static ulong Of(string text, ulong hash)
    {
        foreach (char unit in text)
        {
            hash = Mix(hash, unit);
        }

        return hash;
    }

    private static ulong Mix(ulong hash, ulong field)
    {
        hash = unchecked((hash + 1) * 0x9E3779B97F4A7C15) ^ field;
        hash = unchecked((hash ^ (hash >> 32)) * 0xBF58476D1CE4E5B9);
        return hash ^ (hash >> 29);
    }
}
