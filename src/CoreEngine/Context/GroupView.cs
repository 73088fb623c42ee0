using System.Threading;
using CoreEngine.Model;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol;

namespace CoreEngine.Context;

/// <summary>A group's status for other threads. The shard writes it once per turn, and readers take no lock.</summary>
/// <remarks>A sequence lock: the version is odd during a write, and a reader retries if it changed.</remarks>
internal sealed class GroupView
{
    private long _version;
    private FrontierValues _frontiers;
    private CoreStatus _status;
    private ProgressSample _sample;
    private bool _isStopped;

    internal bool IsStopped => Volatile.Read(ref _isStopped);

    /// <summary>One aligned word, so it is read without the sequence lock.</summary>
    internal ulong Term => _status.Term;

    /// <summary>The entries that the slowest voter lacks, if this replica leads.</summary>
    internal ulong ReplicationLag => ReadAll().Notes.Core.LagMax;

    /// <summary>The shard's thread: publishes the final view, without a leader or a lease.</summary>
    internal void Stop(in FrontierValues frontiers, long nowNs)
    {
        CoreStatus status = _status with { Role = Role.Follower, Leader = 0, Mode = Mode.Floor };
        CoreProgress core = _sample.Core with { IsLeased = false, LagMax = 0 };
        Publish(frontiers, status, _sample with { TurnNs = nowNs, LeaderlessSinceNs = nowNs, Core = core });
        Volatile.Write(ref _isStopped, true);
    }

    /// <summary>The shard's thread only.</summary>
    internal void Publish(in FrontierValues frontiers, in CoreStatus status, in ProgressSample sample)
    {
        if (_isStopped)
        {
            return;
        }

        long version = _version;
        Volatile.Write(ref _version, version + 1);
        Volatile.WriteBarrier();
        _frontiers = frontiers;
        _status = status;
        _sample = sample;
        Volatile.Write(ref _version, version + 2);
    }

    /// <summary>The shard's thread only.</summary>
    internal ref readonly CoreStatus Status => ref _status;

    /// <summary>The shard's thread only.</summary>
    internal ref readonly ProgressSample Sample => ref _sample;

    internal (FrontierValues Frontiers, CoreStatus Status) Read()
    {
        (FrontierValues frontiers, CoreStatus status, _) = ReadAll();
        return (frontiers, status);
    }

    internal (FrontierValues Frontiers, CoreStatus Status, ProgressSample Notes) ReadAll()
    {
        var spin = default(SpinWait);
        while (true)
        {
            long before = Volatile.Read(ref _version);
            if ((before & 1) == 0)
            {
                FrontierValues frontiers = _frontiers;
                CoreStatus status = _status;
                ProgressSample sample = _sample;
                Interlocked.MemoryBarrier();
                if (Volatile.Read(ref _version) == before)
                {
                    return (frontiers, status, sample);
                }
            }

            spin.SpinOnce();
        }
    }
}
