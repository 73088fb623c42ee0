using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Maintenance;

/// <summary>Repairs a group's entries or snapshot that the scrubber found corrupt. Shard's thread only.</summary>
/// <param name="corruption">The corrupt range of the log; null for a snapshot.</param>
/// <param name="first">The first index that may be in that range.</param>
/// <param name="last">The last such index.</param>
/// <remarks>
/// Cached entries are rewritten, and the others fetched from peers. Without peers, a snapshot replaces them.
/// </remarks>
internal sealed class RepairTask(GroupRuntime group, LogCorruption? corruption, ulong first, ulong last)
{
    /// <summary>The entries before this index have been handled.</summary>
    private ulong _next;
    private bool _wantsSnapshot;

    /// <summary>No peer can supply the entries, and no snapshot covers them yet.</summary>
    internal bool IsStuck { get; private set; }

    /// <summary>Advances the repair. Returns true once the data is on disk again or no longer needed.</summary>
    internal bool Step(EngineLoop loop)
    {
        if (group.Fault is not null)
        {
            return true;
        }

        SnapshotFile? snapshot = loop.Shard.Snapshots.Newest(group.Id);
        if (corruption is null)
        {
            return snapshot is not null;
        }

        if (IsStuck && snapshot is not null && snapshot.Manifest.Index >= last)
        {
            // The snapshot covers the entries, also after a restart.
            IsStuck = false;
            Forget();
        }

        _next = ulong.Max(_next, first);
        while (_next <= last)
        {
            ulong before = _next;
            Advance(loop, corruption);
            if (_next == before)
            {
                return false;
            }
        }

        LogSuffix suffix = group.Suffix;
        return !suffix.Holes.Touches(first, last) && !group.Driver.IsRewriting;
    }

    private void Forget() => _next = last + 1;

    private void Advance(EngineLoop loop, LogCorruption range)
    {
        LogSuffix suffix = group.Suffix;
        if (_next <= suffix.BaseIndex)
        {
            _next = suffix.BaseIndex + 1;
        }
        else if (_next > suffix.LastIndex)
        {
            Forget();
        }
        else if (!loop.Shard.Log.Index.MayBeWithin(group.Id, _next, range, out ulong until))
        {
            _next = ulong.Min(until, last) + 1;
        }
        else if (TryHole(suffix, out ulong holeLast))
        {
            _next = holeLast + 1;
        }
        else
        {
            Repair(loop, suffix, ulong.Min(until, ulong.Min(last, suffix.LastIndex)));
        }
    }

    private bool TryHole(LogSuffix suffix, out ulong holeLast)
    {
        foreach (Hole hole in suffix.Holes.All)
        {
            if (hole.First <= _next && _next <= hole.Last)
            {
                holeLast = hole.Last;
                return true;
            }
        }

        holeLast = 0;
        return false;
    }

    private void Repair(EngineLoop loop, LogSuffix suffix, ulong until)
    {
        loop.Activate(group);
        if (_next >= suffix.FirstCached)
        {
            ulong written = group.Driver.Rewrite(_next, until);
            _next = written >= _next ? written + 1 : _next;
            return;
        }

        if (!_wantsSnapshot && !group.Core.Unreadable(_next, ulong.Min(until, suffix.FirstCached - 1), group.Outputs))
        {
            // No peer has the entries, but a snapshot can replace them if they were applied.
            _wantsSnapshot = true;
            IsStuck = true;
            group.Snapshots.Request(null);
            group.Context.Report(
                LogEvent.CorruptionFound,
                $"entry {_next} cannot be read any more and no other replica can "
                + "be asked; a snapshot is taken in its place");
        }
    }
}
