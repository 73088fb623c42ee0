using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Diagnostics;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Protocol.Time;
using CoreEngine.Recovery;
using CoreEngine.Rpc;
using CoreEngine.Snapshots;
using CoreEngine.Threading;

namespace CoreEngine.Shards;

/// <summary>
/// Runs one shard: its thread, the opening of its groups, and its shutdown. Shards share only the
/// listening port.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "the shard's thread ends the others when it ends")]
internal sealed class EngineShard : IEngineShard
{
    private readonly GroupOpenings _openings;
    private readonly IdleSpin _spin;
    private readonly EngineMeter _meter;
    private readonly string? _directory;
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _stopping;
    private bool _isPinned;

    /// <summary>The thread that is in a step, or null. In a simulation it runs other work between the steps.</summary>
    private Thread? _thread;

    /// <summary>When the previous turn began if it did work, or else 0. Monotonic nanoseconds.</summary>
    private long _busySince;
    private long _closeDeadline = long.MaxValue;

    /// <summary>Takes over an open log and a transport that has not started.</summary>
    internal EngineShard(EngineOptions options, ShardStorage storage, ITransport transport)
    {
        Number = storage.Number;
        uint bootId = unchecked((uint)Ambient.NextRandom());
        var setup = new LoopSetup(
            options, bootId, storage.Ring, transport, storage.Log, PoolWorkers.Current, storage.Recovery.Peers)
        {
            Recovery = storage.Recovery,
            Medium = storage.Medium,
            Snapshots = storage.Snapshots,
        };
        Loop = ShardBuilder.Create(setup, watchesPeers: true);
        Recovery = storage.Recovery;
        RecoveryText = storage.Report;
        OpenReader = storage.OpenReader;
        _directory = storage.FullPath;
        _openings = new GroupOpenings(Loop, storage.Recovery, Admit);
        Loop.Services.Add(new GroupCatalog(Loop, storage.Recovery, Remove));
        Loop.Services.Add(new GroupReplay(Loop.Shard, Loop.Requests, storage.Recovery, storage.OpenReader));
        if (Number == 0)
        {
            Rpc = new CallService(Loop);
            Loop.Services.Add(Rpc);
        }

        _meter = new EngineMeter(Loop, Number, storage);
        Loop.Shard.SnapshotSpace = new(Loop.Shard);
        _spin = new IdleSpin(Ambient.IsSimulated ? 0 : options.SpinFor.Ticks * 100);
    }

    public EngineLoop Loop { get; }

    public CallService? Rpc { get; }

    public int Number { get; }

    /// <summary>Shard's thread only.</summary>
    internal GroupRecovery Recovery { get; }

    internal string RecoveryText { get; }

    public Func<IIoRing> OpenReader { get; }

    /// <summary>A readable description of the disk backend and the pinned CPU.</summary>
    internal string Description => Loop.Shard.Options.ShardCores is { } cores
        ? $"{Loop.Shard.Ring.Description}, shard {Number} on core {cores[Number]}"
        : Loop.Shard.Ring.Description;

    /// <summary>Completes when the shard has shut down.</summary>
    internal Task Stopped => _stopped.Task;

    /// <summary>Whether the caller is on this shard's thread, or in one of its state machines on a worker.</summary>
    internal bool IsInside =>
        (Thread.CurrentThread == _thread && Loop.Shard.Completions.InlineSince == 0) || Applier.IsInside(Loop.Shard);

    public IEnumerable<Group> Groups => _openings.Handles.Values;

    public IEnumerable<GroupRuntime> ObservedGroups => _meter.Groups;

    internal EngineMeter Meter => _meter;

    internal void Start() => Ambient.StartThread($"coreengine-{Loop.Shard.Replica}-{Number}", Step);

    /// <summary>Any thread.</summary>
    internal async ValueTask<Group> OpenGroupAsync(
        GroupRequest request, GroupMembership membership, CancellationToken cancellationToken)
    {
        var opening = new GroupOpenings.Opening(request, membership);
        using CancellationTokenRegistration registration =
            cancellationToken.Register(() => opening.Cancel(cancellationToken));
        Loop.Post(() => _openings.Add(opening));
        Task<Group> done = opening.Done.Task;
        return await Task.WhenAny(done, Stopped).ConfigureAwait(false) == done
            ? await done.ConfigureAwait(false)
            : throw new EngineOpenException(
                $"shard {Number} of the engine stopped: {Loop.Fault?.Reason ?? "it is being disposed"}");
    }

    /// <summary>Any thread.</summary>
    internal async Task<StoredGroup[]> ListGroupsAsync(CancellationToken cancellationToken) =>
        await Loop.Requests.CallAsync<StoredGroup[]?>(
            Loop.Service<GroupCatalog>().List, static () => null, cancellationToken).ConfigureAwait(false)
        ?? throw StoppedError();

    /// <summary>Any thread. See <see cref="GroupCatalog.MarkDropped"/>.</summary>
    internal Task<StoredGroup[]> MarkDroppedAsync(Predicate<StoredGroup> isDropped, CancellationToken token) =>
        Loop.Requests.CallAsync(() => Loop.Service<GroupCatalog>().MarkDropped(isDropped), static () => [], token);

    public Task<UnopenedGroup[]> ListUnopenedAsync(CancellationToken token) =>
        Loop.Requests.CallAsync(Loop.Service<GroupCatalog>().ListUnopened, static () => [], token);

    /// <summary>Any thread: closes or deletes a group.</summary>
    internal Task RemoveGroupAsync(uint id, bool deletes, CancellationToken cancellationToken) =>
        RemoveAsync(catalog => catalog.RemoveAsync(id, deletes), cancellationToken);

    public Task CloseDocumentAsync(uint id) =>
        RemoveAsync(catalog => catalog.CloseDocumentAsync(id), CancellationToken.None);

    private async Task RemoveAsync(Func<GroupCatalog, Task> remove, CancellationToken cancellationToken)
    {
        Task done = Loop.Requests.CallAsync(
            () => remove(Loop.Service<GroupCatalog>()),
            () => Task.FromException(StoppedError()),
            cancellationToken).Unwrap();
        _ = await Task.WhenAny(done, Stopped).WaitAsync(cancellationToken).ConfigureAwait(false);
        await (done.IsCompleted ? done : throw StoppedError()).ConfigureAwait(false);
    }

    /// <summary>Any thread: starts a graceful shutdown.</summary>
    internal void Close()
    {
        Loop.Post(() =>
        {
            Closing.Begin(Loop);
            Volatile.Write(ref _stopping, true);
        });
        _meter.Release();
    }

    private void Admit(GroupRuntime group)
    {
        Loop.Add(group);
        _meter.Add(group);
    }

    private void Remove(GroupRuntime group)
    {
        _ = _openings.Handles.TryRemove(group.Id, out _);
        _meter.Remove(group);
        Loop.Remove(group);
    }

    private InvalidOperationException StoppedError() => Loop.Fault is { } fault
        ? new InvalidOperationException($"Shard {Number} of the engine has stopped: {fault.Reason}", fault.Cause)
        : new ObjectDisposedException(nameof(Engine));

    /// <returns>False once the shard has shut down.</returns>
    private bool Step()
    {
        _thread = Thread.CurrentThread;
        Loop.Parking.Resume();
        bool continues = TryTurn();
        if (!continues)
        {
            TearDown();
            _stopped.SetResult();
        }

        _thread = null;
        return continues;
    }

    private bool TryTurn()
    {
        try
        {
            if (!_isPinned)
            {
                _isPinned = true;
                CpuAffinity.Pin(Loop.Shard.Options, Number);
            }

            if (Loop.Fault is null && Turn())
            {
                return true;
            }

            if (Loop.Fault is { } fault)
            {
                string message = $"shard {Number} stopped: {fault.Reason}";
                Loop.Shard.Options.Report(new LogLine(LogEvent.ShardFaulted, message, Error: fault.Cause));
            }
        }
        catch (Exception error)
        {
            // An unexpected exception stops this shard, never the application's process.
            StopFor(error);
        }

        return false;
    }

    /// <summary>A method of its own, because its closure would otherwise be allocated in every turn.</summary>
    private void StopFor(Exception error)
    {
        Guard(() => Loop.Stop(new EngineFault(
            $"shard {Number} of replica {Loop.Shard.Replica} failed: {error.Message}", error)));
        Loop.Shard.Options.Report(new LogLine(LogEvent.ShardFaulted, $"fault: {error}", Error: error));
    }

    /// <summary>Runs one turn, and parks if it found nothing to do.</summary>
    /// <returns>False if the shard has closed.</returns>
    private bool Turn()
    {
        // A turn that did work is followed by the next at once, so timing it needs no further clock reading.
        long now = MonotonicClock.Now();
        Loop.Shard.Counters.BusyNs += _busySince == 0 ? 0 : now - _busySince;
        long wall = long.Clamp(Ambient.UtcNow.UtcTicks - DateTime.UnixEpoch.Ticks, 0, LogTime.WallNsMax / 100) * 100;
        bool any = Loop.Turn(now, wall);
        any |= !_stopping && _openings.Step();
        if (_stopping)
        {
            _closeDeadline = long.Min(_closeDeadline, now + (Loop.Shard.Options.CloseTimeout.Ticks * 100));
            if (Closing.IsDrained(Loop) || now >= _closeDeadline)
            {
                Closing.Seal(Loop);
                Guard(MarkIncludedSnapshots);
                return false;
            }
        }

        _busySince = any ? now : 0;
        if (any)
        {
            _spin.Worked(now);
        }
        else if (!_spin.TrySpin(now))
        {
            Loop.Park();
        }

        return true;
    }

    private void MarkIncludedSnapshots()
    {
        foreach (GroupRuntime group in Loop.Groups)
        {
            bool hasDatabase = group is { Applier.Store.IsOpen: true, Fault: null, Snapshots.IsInstalling: false };
            SnapshotFile? newest = Loop.Shard.Snapshots.Newest(group.Id);
            if (hasDatabase && _directory is not null && newest?.Manifest.FileBytes > SnapshotSchedule.SmallStateBytes)
            {
                SnapshotStore.MarkIncluded(_directory, newest);
            }
        }
    }

    private void TearDown()
    {
        var fault = Loop.Fault ?? new EngineFault("the engine was disposed", null) { IsOrderly = true };
        foreach (GroupRuntime group in Loop.Groups)
        {
            Guard(() => Loop.Fail(group, fault));
            group.Snapshots.Mute();
        }

        Guard(Loop.Requests.Close);
        Guard(() => Rpc?.Stop());
        Guard(Loop.Service<GroupReplay>().Stop);
        Guard(Loop.Service<DocumentTurns>().End);
        _meter.Release();

        // A worker that is still in application code has its own copy of the batch and needs nothing released below.
        Loop.Shard.Calls.Inline = null;
        Loop.Shard.Calls.Close();
        Loop.IsStopped = true;
        Guard(Loop.DrainAll);
        Guard(Loop.Shard.Transport.Dispose);

        // The ring first: until its threads have ended, the log's buffers may still be read or written. If it cannot
        // be drained, they are not freed.
        Guard(() =>
        {
            Loop.Shard.Ring.Dispose();
            Loop.Shard.Log.Dispose();
            Loop.Shard.Snapshots.Dispose();
        });
    }

    /// <summary>Runs one step of the shutdown. If it throws, the process survives and later steps still run.</summary>
    private void Guard(Action step)
    {
        try
        {
            step();
        }
        catch (Exception error)
        {
            // A failed shutdown step is logged, and later steps still run.
            Loop.Shard.Options.Report(
                LogEvent.ShutdownIncomplete,
                $"shard {Number} of replica {Loop.Shard.Replica} did not shut down cleanly: {error}");
        }
    }
}
