using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Locks;

/// <summary>The client's side of a session: it renews the lease, and tells the holders when it can no longer.</summary>
/// <remarks>An ended session stays ended, even if a late renewal succeeds. It has its own thread, so that a starved
/// thread pool cannot delay the cancellation of its holders' tokens. It renews on the <see cref="LockThread"/>.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer, and is used after the end.")]
internal sealed class LockSession
{
    /// <summary>Timed waits do not count a suspension of the computer, so the clock is read at least this often.
    /// </summary>
    private const int CheckMsMax = 50;

    private readonly ILockTransport _transport;
    private readonly SessionKey _key;
    private readonly LockOptions _options;
    private readonly CancellationTokenSource _ended = new();
    private readonly ISleeper _sleeper = Ambient.CreateSleeper();

    /// <summary>Keeps request IDs in the order of sending, because the table refuses an overtaken request.</summary>
    private readonly Lock _sendOrder = new();
    private ulong _lastRequest;

    /// <summary>Guards the fields after it.</summary>
    private readonly Lock _gate = new();
    private readonly HolderLease _lease;

    /// <summary>By request ID.</summary>
    private readonly Dictionary<ulong, LockHandle> _handles = [];

    /// <summary>The transport's release version at the last check of all handles; null if the next is due.</summary>
    private long? _checkedVersion;
    private int _requests;
    private TimeSpan _idleSince;
    private TimeSpan _renewAt;
    private bool _isEnded;
    private bool _isGone;

    /// <param name="transport">Reaches the table.</param>
    /// <param name="key">An open session.</param>
    /// <param name="options">Its lease and clock.</param>
    /// <param name="openedAt">A time before its Open command was sent.</param>
    internal LockSession(ILockTransport transport, SessionKey key, LockOptions options, TimeSpan openedAt)
    {
        (_transport, _key, _options, _idleSince) = (transport, key, options, openedAt);
        _lease = new HolderLease(options.LeaseDuration, openedAt);
        _renewAt = openedAt + _lease.RenewalInterval;
        Ambient.StartThread("CoreEngine lease", CheckAndSleep);
    }

    /// <summary>Reads the clock, and ends the session if its time is up.</summary>
    internal bool IsLive
    {
        get
        {
            lock (_gate)
            {
                if (_options.Clock() >= _lease.LostAt)
                {
                    End();
                }

                return !_isEnded;
            }
        }
    }

    /// <summary>How long holders may still take to stop; zero if others may hold their locks already.</summary>
    internal TimeSpan TimeToStop
    {
        get
        {
            lock (_gate)
            {
                return _isGone ? TimeSpan.Zero : new TimeSpan(long.Max(0, (_lease.StopAt - _options.Clock()).Ticks));
            }
        }
    }

    /// <summary>Makes one request. If it does not return a handle, it removes the request from the table.</summary>
    /// <param name="command">An Acquire or TryAcquire command, without session and request ID.</param>
    /// <param name="waiting">Ends the wait in the queue with the status Busy.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    internal async ValueTask<(LockReply Reply, LockHandle? Handle)> AcquireAsync(
        LockCommand command, CancellationToken waiting, CancellationToken cancellationToken)
    {
        if (Enter() is { } refusal)
        {
            return (new LockReply(refusal), null);
        }

        using var call = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _ended.Token);
        LockReply reply = default;
        LockHandle? handle = null;
        bool wasQueued = false;
        try
        {
            ValueTask<LockReply> sent;
            lock (_sendOrder)
            {
                command = command with { Session = _key, Argument = ++_lastRequest };
                sent = DecideAsync(command, call.Token);
            }

            reply = await sent.ConfigureAwait(LockThread.IsCurrent);
            if (reply.Status == LockStatus.Queued)
            {
                wasQueued = true;
                reply = await WaitAsync(command, waiting, call.Token).ConfigureAwait(LockThread.IsCurrent);
            }

            handle = reply.Status == LockStatus.Ok ? Hold(command, reply.Value) : null;
            return (reply, handle);
        }
        catch (OperationCanceledException) when (reply.Status == LockStatus.Queued && waiting.IsCancellationRequested)
        {
            return (new LockReply(LockStatus.Busy), null);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return (new LockReply(LockStatus.NoSession), null);
        }
        finally
        {
            if (handle is null)
            {
                bool mayExist = reply.Status is LockStatus.Unknown or LockStatus.Queued or LockStatus.Unavailable
                    || (wasQueued && reply.Status == LockStatus.LimitReached);
                _ = LeaveAsync(mayExist ? command.Argument : 0);
            }
        }
    }

    /// <summary>Completes when the release has committed or the session has ended.</summary>
    internal Task ReleaseAsync(ulong request)
    {
        lock (_gate)
        {
            _handles.Remove(request);
        }

        return LeaveAsync(request);
    }

    /// <summary>Ends the session, and closes it once its holders have released or had their time to stop.</summary>
    /// <param name="holdersTimeout">Ends the wait for the holders. The session is then left to expire.</param>
    internal async Task CloseAsync(CancellationToken holdersTimeout)
    {
        End();
        TimeSpan stopAt = _options.Clock() + (_options.LeaseDuration / 10);
        while (HasHolders() && _options.Clock() < stopAt)
        {
            if (holdersTimeout.IsCancellationRequested || _transport.HasEnded)
            {
                return;
            }

            await Ambient.Delay(LockRetries.Delay, CancellationToken.None).ConfigureAwait(false);
        }

        // If this fails, the session expires.
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(1), Ambient.Time);
        Task close =
            _transport.DecideAsync(new LockCommand(LockOperation.Close, _key), _options.Clock, timeout.Token).AsTask();
        await close.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private bool HasHolders()
    {
        using Lock.Scope scope = _gate.EnterScope();
        return _handles.Count > 0;
    }

    private LockStatus? Enter()
    {
        lock (_gate)
        {
            LockStatus? refusal = !IsLive ? LockStatus.NoSession
                : _requests >= LockLimits.RequestsMax ? LockStatus.LimitReached
                : null;
            _requests += refusal is null ? 1 : 0;
            return refusal;
        }
    }

    private async ValueTask<LockReply> WaitAsync(LockCommand command, CancellationToken waiting, CancellationToken call)
    {
        (IDisposable? reserved, LockReply? refusal) = _transport.BeginWait();
        using IDisposable? slot = reserved;
        if (refusal is not null)
        {
            return refusal.Value;
        }

        using var either = CancellationTokenSource.CreateLinkedTokenSource(waiting, call);
        LockReply reply;
        do
        {
            reply = await _transport.WatchAsync(_key, command.Argument, either.Token)
                .ConfigureAwait(LockThread.IsCurrent);
            if (reply.Status == LockStatus.Unknown)
            {
                await Task.Delay(LockRetries.Delay, LockThread.Time, either.Token).ConfigureAwait(LockThread.IsCurrent);
                reply = await DecideAsync(command, either.Token).ConfigureAwait(LockThread.IsCurrent);
            }
        }
        while (reply.Status == LockStatus.Queued);
        return Observe(reply);
    }

    private LockHandle? Hold(in LockCommand command, long token)
    {
        lock (_gate)
        {
            // The grant may be old news, from a replica that lags or from before a pause.
            if (!IsLive)
            {
                return null;
            }

            var handle = new LockHandle(this, command.Argument, command.Name, token);
            _handles.Add(command.Argument, handle);

            // A forced release may have preceded the last check.
            _checkedVersion = null;
            return handle;
        }
    }

    /// <param name="request">The request to remove from the table, or 0 for none.</param>
    private async Task LeaveAsync(ulong request)
    {
        try
        {
            var release = new LockCommand(LockOperation.Release, _key, request);
            if (request != 0 && IsLive
                && await DecideAsync(release, _ended.Token).ConfigureAwait(LockThread.IsCurrent)
                    is { Status: not LockStatus.Ok })
            {
                // Renewing any longer would keep the lock taken forever.
                End();
            }
        }
        catch (OperationCanceledException)
        {
            // The session has ended, and takes the request with it.
        }

        lock (_gate)
        {
            _requests--;
            _idleSince = _options.Clock();
        }
    }

    private async ValueTask<LockReply> DecideAsync(LockCommand command, CancellationToken call) => Observe(
        (await _transport.DecideAsync(command, _options.Clock, call).ConfigureAwait(LockThread.IsCurrent)).Reply);

    private LockReply Observe(LockReply reply)
    {
        if (reply.Status is not (LockStatus.NoSession or LockStatus.ForeignToken))
        {
            return reply;
        }

        lock (_gate)
        {
            _isGone = true;
            End();
            return new LockReply(LockStatus.NoSession);
        }
    }

    private bool CheckAndSleep()
    {
        if (Step() is not { } wait)
        {
            return false;
        }

        _sleeper.Sleep(long.Clamp((long)wait.TotalMilliseconds, 1, CheckMsMax) * 1_000_000);
        return true;
    }

    /// <returns>The time until the next step, or null if the session has ended.</returns>
    private TimeSpan? Step()
    {
        lock (_gate)
        {
            TimeSpan now = _options.Clock();
            if (!IsLive || _transport.HasEnded)
            {
                End();
                return null;
            }

            long? version = _transport.ReleaseVersion(_key);
            if (version is null || version != _checkedVersion)
            {
                _checkedVersion = version;
                Lose(request => _transport.WasReleased(_key, request));
            }

            if (_requests == 0 && now - _idleSince >= _options.LeaseDuration)
            {
                // An idle provider should not keep the group writing.
                End();
                _ = Task.Run(() => CloseAsync(CancellationToken.None));
                return null;
            }

            if (now >= _renewAt)
            {
                // Without waiting for earlier renewals, which may be lost.
                _renewAt = now + _lease.RenewalInterval;
                _ = LockThread.Run(RenewAsync);
            }

            return _lease.LostAt - now;
        }
    }

    /// <summary>The task is cancelled if the session ends first.</summary>
    private async Task RenewAsync()
    {
        TimeSpan sentAt = _options.Clock();
        var renew = new LockCommand(LockOperation.Renew, _key);
        LockReply reply = Observe(await _transport.SendAsync(renew, _ended.Token).ConfigureAwait(true));
        lock (_gate)
        {
            if (reply.Status == LockStatus.Unknown)
            {
                _renewAt = new TimeSpan(long.Min(_renewAt.Ticks, (_options.Clock() + LockRetries.Delay).Ticks));
            }
            else if (reply.Status == LockStatus.Ok && IsLive)
            {
                _lease.Confirm(sentAt);
            }
            else
            {
                End();
            }
        }
    }

    /// <summary>Cancels the holders' tokens before it returns. Their callbacks run on the thread pool.</summary>
    private void End()
    {
        lock (_gate)
        {
            if (!_isEnded)
            {
                _isEnded = true;
                Lose(static _ => true);
                _ = LockThread.Run(_ended.Cancel);
            }
        }
    }

    private void Lose(Func<ulong, bool> isLost)
    {
        foreach ((ulong request, LockHandle handle) in _handles)
        {
            if (isLost(request))
            {
                handle.Lose();
            }
        }
    }
}
