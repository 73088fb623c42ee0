using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Locks;

/// <summary>The replicated state of sessions, holders and queues.</summary>
/// <remarks>Time ends nothing here: only an Expire command does, see <see cref="ExpiryTracker"/>.</remarks>
internal sealed class LockTable
{
    private const byte SnapshotVersion = 1;

    private readonly Dictionary<ulong, SessionRecord> _sessions = [];
    private readonly Dictionary<string, SemaphoreRecord> _semaphores = new(StringComparer.Ordinal);
    private readonly Dictionary<long, RequestRecord> _holders = [];
    private TaskCompletionSource<bool>? _sessionOpened;
    private ulong _recordsDigest;
    private long _lastToken;

    /// <summary>Local to this replica. It only rises, also across a restore.</summary>
    private long _lastReleaseVersion;

    /// <summary>The lowest token that the current command may grant.</summary>
    private long _tokenFloor;

    /// <summary>Zero until the table is first used.</summary>
    internal ulong Digest => _recordsDigest ^ (ulong)_lastToken;

    /// <summary>Held while the state machine changes the table, and by other threads while they use it.</summary>
    internal Lock Gate { get; } = new();

    internal int Holders => _holders.Count;

    internal bool IsUnused => _lastToken == 0 && _sessions.Count == 0;

    internal Dictionary<ulong, SessionRecord>.ValueCollection Sessions => _sessions.Values;

    /// <summary>The number of holders and waiters.</summary>
    internal int Requests { get; private set; }

    internal LockReply Apply(ReadOnlySpan<byte> bytes, ulong index, ulong stamp) =>
        LockCommand.TryRead(bytes, out LockCommand command) ? Apply(command, index, stamp) : new(LockStatus.Malformed);

    internal LockReply Apply(in LockCommand command, ulong index, ulong stamp)
    {
        using Lock.Scope scope = Gate.EnterScope();

        // A plain counter would restart below the tokens that resources have seen when a backup is restored.
        _tokenFloor = (long)(stamp >> 16) * 1000;
        return command.Operation switch
        {
            LockOperation.Open => Open(new SessionKey(index, command.Session.Nonce), (int)command.Argument),
            LockOperation.Verify => new(Verify(command.Name, command.Argument)),
            _ when _sessions.TryGetValue(command.Session.Id, out SessionRecord? found) => Apply(command, found, index),
            _ => new(LockStatus.NoSession),
        };
    }

    /// <summary>Completes when this replica applies the grant or the end of a request.</summary>
    /// <returns>Unknown if this replica does not have the request, perhaps because it lags, or if it restores a
    /// snapshot. Repeating the Acquire command then gives the answer.</returns>
    internal Task<LockReply> WatchAsync(SessionKey key, ulong id) =>
        Find(key) is { } session && session.Requests.TryGetValue(id, out RequestRecord? request)
            ? request.WatchAsync()
            : Task.FromResult(new LockReply(LockStatus.Unknown));

    /// <summary>Whether a request was removed from a session that goes on. False if this replica lags.</summary>
    internal bool WasReleased(SessionKey key, ulong id)
    {
        using Lock.Scope scope = Gate.EnterScope();
        return Find(key) is { } session && id <= session.HighestRequest && !session.Requests.ContainsKey(id);
    }

    /// <summary>Changes when a session loses a request or is restored; 0 if this replica lacks the session.</summary>
    internal long ReleaseVersion(SessionKey key)
    {
        using Lock.Scope scope = Gate.EnterScope();
        return Find(key)?.ReleaseVersion ?? 0;
    }

    internal int LongestLeaseMs()
    {
        using Lock.Scope scope = Gate.EnterScope();
        return Sessions.Select(static session => session.LeaseMs).DefaultIfEmpty().Max();
    }

    internal LockRequest[] List() =>
    [
        .. AllRequests().OrderBy(static request => request.Semaphore.Name, StringComparer.Ordinal)
            .ThenBy(static request => request.Index).Select(static request => new LockRequest(request)),
    ];

    /// <summary>Completes when the table has a session.</summary>
    internal Task<bool> WaitForSessionAsync() => _sessions.Count > 0
        ? Task.FromResult(true)
        : (_sessionOpened ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    /// <summary>Returns the same bytes on every replica.</summary>
    internal ReadOnlyMemory<byte> Capture()
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteByte(SnapshotVersion);
        writer.WriteVarint((ulong)_lastToken);
        writer.WriteCount(_sessions.Count);
        foreach (SessionRecord session in Sessions.OrderBy(static session => session.Key.Id))
        {
            writer.WriteVarint(session.Key.Id);
            writer.WriteUInt64(session.Key.Nonce);
            writer.WriteCount(session.LeaseMs);
            writer.WriteVarint(session.Renewals);
            writer.WriteVarint(session.HighestRequest);
        }

        writer.WriteCount(Requests);
        foreach (RequestRecord request in AllRequests().OrderBy(static request => request.Index))
        {
            writer.WriteVarint(request.Session.Key.Id);
            writer.WriteVarint(request.Id);
            writer.WriteString(request.Semaphore.Name);
            writer.WriteCount(request.Semaphore.Count);
            writer.WriteVarint(request.Index);
            writer.WriteVarint((ulong)request.Token);
        }

        return writer.WrittenMemory;
    }

    /// <summary>Removes everything, and tells local waiters to ask again.</summary>
    internal void Clear()
    {
        using Lock.Scope scope = Gate.EnterScope();
        foreach (RequestRecord request in AllRequests())
        {
            request.Wake(new LockReply(LockStatus.Unknown));
        }

        _sessions.Clear();
        _semaphores.Clear();
        _holders.Clear();
        (_recordsDigest, _lastToken, Requests) = (0, 0, 0);
    }

    /// <exception cref="InvalidDataException">The bytes are not a snapshot of this version.</exception>
    internal void Restore(ReadOnlySpan<byte> snapshot)
    {
        using Lock.Scope scope = Gate.EnterScope();
        Clear();
        var reader = new WireReader(snapshot);
        reader.Require(reader.ReadByte() == SnapshotVersion);
        _lastToken = (long)reader.ReadVarint(long.MaxValue);
        for (int left = reader.ReadCount(LockLimits.SessionsMax); left > 0 && !reader.HasFailed; left--)
        {
            var key = new SessionKey(reader.ReadVarint(), reader.ReadUInt64());
            reader.Require(!_sessions.ContainsKey(key.Id));
            Add(new SessionRecord(key, (int)reader.ReadVarint(LockLimits.LeaseMsMax))
            {
                Renewals = reader.ReadVarint(long.MaxValue),
                HighestRequest = reader.ReadVarint(),
            });
        }

        for (int left = reader.ReadCount(LockLimits.RequestsMax); left > 0 && !reader.HasFailed; left--)
        {
            RestoreRequest(ref reader);
        }

        if (!reader.IsComplete)
        {
            throw new InvalidDataException("The lock snapshot is malformed, or a newer version wrote it.");
        }
    }

    private void RestoreRequest(ref WireReader reader)
    {
        SessionRecord? session = _sessions.GetValueOrDefault(reader.ReadVarint());
        ulong id = reader.ReadVarint();
        SemaphoreRecord semaphore =
            FindOrAdd(reader.ReadString(LockLimits.NameBytesMax), (int)reader.ReadVarint(int.MaxValue));
        ulong index = reader.ReadVarint();
        long token = (long)reader.ReadVarint((ulong)_lastToken);
        reader.Require(session is not null && !session.Requests.ContainsKey(id) && !_holders.ContainsKey(token));
        if (!reader.HasFailed)
        {
            var request = new RequestRecord(session!, id, semaphore, index);
            Enqueue(request);
            if (token != 0)
            {
                Grant(request, token);
            }
        }
    }

    private SessionRecord? Find(SessionKey key) =>
        _sessions.TryGetValue(key.Id, out SessionRecord? session) && session.Key == key ? session : null;

    private IEnumerable<RequestRecord> AllRequests() => Sessions.SelectMany(static session => session.Requests.Values);

    private LockReply Open(SessionKey key, int leaseMs)
    {
        if (_sessions.Count >= LockLimits.SessionsMax)
        {
            return new(LockStatus.LimitReached);
        }

        Add(new SessionRecord(key, leaseMs));
        return new(LockStatus.Ok, (long)key.Id);
    }

    private void Add(SessionRecord session)
    {
        _sessions[session.Key.Id] = session;
        session.ReleaseVersion = ++_lastReleaseVersion;
        _recordsDigest ^= session.Digest;
        _sessionOpened?.SetResult(true);
        _sessionOpened = null;
    }

    private LockStatus Verify(string name, ulong token) =>
        token == 0 || token > (ulong)_lastToken ? LockStatus.ForeignToken
        : !_holders.TryGetValue((long)token, out RequestRecord? holder) ? LockStatus.StaleToken
        : holder.Semaphore.Name == name ? LockStatus.Ok
        : LockStatus.ForeignToken;

    private LockReply Apply(in LockCommand command, SessionRecord session, ulong index)
    {
        if (session.Key != command.Session)
        {
            return new(LockStatus.ForeignToken);
        }

        switch (command.Operation)
        {
            case LockOperation.Renew:
                Update(session, session.Renewals + 1, session.HighestRequest);
                break;
            case LockOperation.Expire when command.Argument != session.Renewals:
                return new(LockStatus.Superseded);
            case LockOperation.Expire or LockOperation.Close:
                _recordsDigest ^= session.Digest;
                _sessions.Remove(session.Key.Id);
                Remove([.. session.Requests.Values], LockStatus.NoSession);
                break;
            case LockOperation.Release:
                Update(session, session.Renewals, ulong.Max(session.HighestRequest, command.Argument));
                if (session.Requests.TryGetValue(command.Argument, out RequestRecord? request))
                {
                    Remove([request], LockStatus.Superseded);
                }

                break;
            default:
                return Acquire(command, session, index);
        }

        return new(LockStatus.Ok);
    }

    private void Update(SessionRecord session, ulong renewals, ulong highestRequest)
    {
        _recordsDigest ^= session.Digest;
        (session.Renewals, session.HighestRequest) = (renewals, highestRequest);
        _recordsDigest ^= session.Digest;
    }

    private LockReply Acquire(in LockCommand command, SessionRecord session, ulong index)
    {
        if (command.Argument <= session.HighestRequest)
        {
            return session.Requests.TryGetValue(command.Argument, out RequestRecord? repeated)
                && repeated.Semaphore.Name == command.Name && repeated.Semaphore.Count == command.Count
                ? repeated.Reply
                : new(LockStatus.Superseded);
        }

        // Also after a refusal: the client has moved on, so a late copy must not succeed.
        Update(session, session.Renewals, command.Argument);
        if (_semaphores.TryGetValue(command.Name, out SemaphoreRecord? used))
        {
            if (used.Count != command.Count)
            {
                return new(LockStatus.CountMismatch, used.Count);
            }

            if (used.Holders == used.Count && command.Operation == LockOperation.TryAcquire)
            {
                return new(LockStatus.Busy);
            }
        }

        if (Requests >= LockLimits.RequestsMax)
        {
            return new(LockStatus.LimitReached);
        }

        var request = new RequestRecord(session, command.Argument, FindOrAdd(command.Name, command.Count), index);
        Enqueue(request);
        GrantNext(request.Semaphore);
        return request.Reply;
    }

    private SemaphoreRecord FindOrAdd(string name, int count) =>
        _semaphores.GetValueOrDefault(name) ?? (_semaphores[name] = new SemaphoreRecord(name, count));

    private void Enqueue(RequestRecord request)
    {
        request.Node = request.Semaphore.Waiters.AddLast(request);
        request.Session.Requests.Add(request.Id, request);
        _recordsDigest ^= request.Digest;
        Requests++;
    }

    /// <summary>Removes all before granting, so that an ending session is granted nothing.</summary>
    private void Remove(ReadOnlySpan<RequestRecord> requests, LockStatus reason)
    {
        foreach (RequestRecord request in requests)
        {
            if (request.Node is { } node)
            {
                request.Semaphore.Waiters.Remove(node);
                request.Wake(new LockReply(reason));
            }
            else
            {
                request.Semaphore.Holders--;
                _holders.Remove(request.Token);
            }

            request.Session.Requests.Remove(request.Id);
            request.Session.ReleaseVersion = ++_lastReleaseVersion;
            _recordsDigest ^= request.Digest;
            Requests--;
        }

        foreach (RequestRecord request in requests)
        {
            GrantNext(request.Semaphore);
        }
    }

    private void GrantNext(SemaphoreRecord semaphore)
    {
        while (semaphore.Holders < semaphore.Count && semaphore.Waiters.First is { } first)
        {
            _lastToken = long.Max(_lastToken + 1, _tokenFloor);
            Grant(first.Value, _lastToken);
        }

        if (semaphore.Holders == 0)
        {
            _semaphores.Remove(semaphore.Name);
        }
    }

    private void Grant(RequestRecord request, long token)
    {
        request.Semaphore.Waiters.Remove(request.Node!);
        request.Semaphore.Holders++;
        _holders.Add(token, request);
        _recordsDigest ^= request.Digest;
        (request.Node, request.Token) = (null, token);
        _recordsDigest ^= request.Digest;
        request.Wake(request.Reply);
    }
}
