using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Releases;
using CoreEngine.Snapshots;

namespace CoreEngine.Releases;

/// <summary>Asks the group for a snapshot while this replica has paused, and serves such requests of others.</summary>
/// <remarks>A copy sides with its source in every later comparison, so an edited leader and its copy would stop the one
/// replica that is right. A request is therefore held until a later comparison confirms this replica's state.</remarks>
internal sealed class RebuildRequests(
    GroupContext group, GroupSnapshots snapshots, ReleaseOutbox outbox, IGroupDriver driver)
{
    /// <summary>A request is repeated at least once a minute, so an older one is from a replica that has gone.
    /// </summary>
    private const long LifetimeNs = 150_000_000_000;
    private const long WarningNs = 2_000_000_000;

    private readonly ShardContext _shard = group.Shard;

    /// <summary>The requests that are not yet <see cref="Open"/>.</summary>
    private readonly Dictionary<uint, ulong> _held = [];
    private long _warnAtNs;
    private long _expiresNs;
    private long _transferAtNs;
    private long _transferDelayNs;

    /// <summary>The lowest snapshot index that each rebuilding member can use.</summary>
    internal Dictionary<uint, ulong> Open { get; } = [];

    internal bool IsHolding => _held.Count > 0;

    /// <summary>The index of the newest request that waits for a comparison; 0 if none does.</summary>
    internal ulong HeldSince { get => IsHolding ? field : 0; private set; }

    /// <param name="checksSource">See <see cref="GroupReleases.ChecksSource"/>.</param>
    /// <param name="isDisputed">See <see cref="StateComparison.IsDisputed"/>.</param>
    internal void Received(ReleaseEntry request, ulong index, bool checksSource, bool isDisputed)
    {
        if (request.Replica == _shard.Replica || request.Basis > group.Frontiers.Applied)
        {
            return;
        }

        KeyValuePair<uint, ulong> row = new(request.Replica, request.Basis);
        if (!Open.Contains(row) && !_held.Contains(row))
        {
            Close(request.Replica);
            (checksSource && !isDisputed ? _held : Open).Add(request.Replica, request.Basis);
            (HeldSince, _warnAtNs) = (index, _shard.Now + WarningNs);
        }

        _expiresNs = _shard.Now + LifetimeNs;
        EnsureSnapshot(request.Basis);
    }

    internal void Close(uint replica)
    {
        _ = Open.Remove(replica);
        _ = _held.Remove(replica);
    }

    /// <summary>Starts a snapshot unless the newest one includes an index.</summary>
    internal void EnsureSnapshot(ulong index)
    {
        if ((_shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0) < index)
        {
            snapshots.Request(null);
        }
    }

    internal void Step(ReleaseLedger ledger)
    {
        if (Open.Count + _held.Count > 0 && outbox.HasReached(_expiresNs))
        {
            Open.Clear();
            _held.Clear();
        }

        if (IsHolding && group.Pause is null)
        {
            OpenIfConfirmed(ledger);
        }
        else
        {
            group.ClearProblem(LogEvent.RepairPending);
        }

        if (group.Pause is not { } pause)
        {
            _transferDelayNs = 0;
            return;
        }

        // A paused leader could neither run the leader's jobs nor take a snapshot for anyone.
        if (group.Core.Status.Role == Role.Leader && outbox.HasReached(_transferAtNs))
        {
            // A leader that has just been elected is in contact with nobody, so its first attempt fails.
            _transferDelayNs =
                long.Min(long.Max(2 * _transferDelayNs, _shard.LeaderlessTimeoutNs / 2), _shard.ProposalTimeoutNs);
            _transferAtNs = _shard.Now + _transferDelayNs;
            _ = outbox.HasReached(_transferAtNs);
            long withinNs = ShardContext.Nanoseconds(TransferTimeout.Of(group));
            _ = driver.TransferAsync(0, withinNs, TransferKind.Stalled).AsTask();
        }

        if (group.IsRebuilding && !snapshots.IsInstalling && outbox.IsDue(ReleaseAction.Rebuild, pause.Index))
        {
            outbox.Propose(new(ReleaseAction.Rebuild, _shard.Replica, pause.SnapshotIndexMin));
        }
    }

    private void OpenIfConfirmed(ReleaseLedger ledger)
    {
        if (ledger.ComparedAt < HeldSince || ledger.Find(_shard.Replica)?.Report is not { } own)
        {
            return;
        }

        uint[] awaited =
            [.. VerdictRule.MissingConfirmations(ledger, group.Configuration, own).Except(_held.Keys.Union(Open.Keys))];
        if (awaited is [])
        {
            foreach ((uint replica, ulong basis) in _held)
            {
                Open[replica] = basis;
            }

            _held.Clear();
            group.Control.Signal();
            _shard.TurnAgain = true;
        }
        else if (outbox.HasReached(_warnAtNs))
        {
            group.SetProblem(
                LogEvent.RepairPending,
                $"this replica sends no snapshot to rebuild replica {string.Join(", ", _held.Keys.Order())} until "
                + $"replica {string.Join(", ", awaited)} confirms its state. Start or remove a replica that is down, "
                + "and also rebuild one that has paused, has stopped or has the wrong state");
        }
    }
}
