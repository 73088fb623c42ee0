using System.Collections.Immutable;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Telemetry;

namespace CoreEngine.Context;

/// <summary>What all stages share of one group: its identity, core, log suffix and frontiers.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class GroupContext(ShardContext shard, GroupSetup setup, IGroupControl control)
{
    private Configuration _configuration = setup.Suffix.Configurations.Latest;
    private EngineFault? _fault;
    private Outputs? _outputs;
    private long _inlineSince;
    private bool _closing;

    internal ShardContext Shard => shard;

    internal IGroupControl Control => control;

    internal string Name { get; } = setup.Name;

    internal uint Number { get; } = setup.Options.Group;

    /// <summary>Differs for each opening of the group, because its request counters start again.</summary>
    internal uint BootId { get; } = unchecked(shard.Life + shard.GroupsClosed);

    internal IStateMachine Machine { get; } = setup.Machine;

    internal GroupOptions Options { get; } = setup.Options;

    internal Contract Contract { get; } = setup.Contract;

    /// <summary>What this replica's disk survives. Replicas may differ, so the contract does not depend on it.
    /// </summary>
    internal MediumClass Medium => shard.Medium;

    internal IProtocolCore Core { get; } = setup.Core;

    internal LogSuffix Suffix { get; } = setup.Suffix;

    /// <summary>The core moves E, D and C; the applier moves A.</summary>
    internal Frontiers Frontiers { get; } = setup.Frontiers;

    /// <summary>What the core asked for in this turn. The shard lends it while the group is active.</summary>
    internal Outputs Outputs
    {
        get
        {
            Invariant.Holds(_outputs is not null);
            return _outputs;
        }

        set
        {
            Invariant.Holds(_outputs is null);
            _outputs = value;
        }
    }

    internal bool HasOutputs => _outputs is not null;

    /// <summary>Newest proof of the committed boundary; covers every applied entry.</summary>
    internal CommitCertificate CommitProof { get; set; }

    /// <summary>Any thread. The members in effect, as of the last turn.</summary>
    internal Configuration Configuration
    {
        get => Volatile.Read(ref _configuration);
        set => Volatile.Write(ref _configuration, value);
    }

    internal GroupView View { get; } = new();

    /// <summary>Any thread. The current problems that do not stop the group, each with its cause and remedy.</summary>
    internal ImmutableSortedDictionary<LogEvent, string> Problems { get; private set; } =
        ImmutableSortedDictionary<LogEvent, string>.Empty;

    /// <summary>Any thread. Set while the replica applies and serves nothing, but still replicates and votes.</summary>
    internal ApplyPause? Pause { get; set; }

    /// <summary>The replica has paused, and waits for a peer's snapshot.</summary>
    internal bool IsRebuilding => Pause is { } pause && (pause.IsRequested || Options.Rebuild);

    /// <summary>Any thread. Null for the control group, whose calls are the engine's own.</summary>
    internal CallMonitor? Monitor => Number == 0 ? null : shard.Monitor;

    /// <summary>Any thread. Why the group stopped.</summary>
    internal EngineFault? Fault => Volatile.Read(ref _fault);

    /// <summary>Any thread. Since when the shard's own thread is inside the machine; 0 while it is not. Monotonic
    /// nanoseconds.</summary>
    internal long InlineSince
    {
        get => Volatile.Read(ref _inlineSince);
        set
        {
            Volatile.Write(ref _inlineSince, value);
            shard.Calls.Inline = value != 0 ? this : null;
        }
    }

    /// <summary>Any thread. The first disagreement with a peer about the initial members, or null.</summary>
    internal string? BootstrapConflict { get; set; }

    /// <summary>The options of the engine.</summary>
    internal EngineOptions EngineOptions => shard.Options;

    /// <summary>Any thread. Set when the engine is being disposed.</summary>
    internal bool IsClosing
    {
        get => Volatile.Read(ref _closing);
        set => Volatile.Write(ref _closing, value);
    }

    /// <summary>No other replica is heard: the group has stopped, or is this replica's alone.</summary>
    internal bool IsDeaf => Fault is not null || Options.IsLocal;

    /// <summary>What every replica must mean by this group's ID.</summary>
    internal GroupIdentity Identity => new(Name, Contract.Fingerprint(), Options.IsLocal);

    /// <summary>The hash of <see cref="Identity"/>, cached for the hot path.</summary>
    internal ulong IdentityHash => field != 0 ? field : field = Identity.Hash;

    /// <summary>The group leaves the turn.</summary>
    internal Outputs ReturnOutputs()
    {
        Outputs outputs = Outputs;
        outputs.Clear();
        _outputs = null;
        return outputs;
    }

    /// <summary>Logs a problem, and shows it in the health checks until <see cref="ClearProblem"/>.</summary>
    internal void SetProblem(LogEvent kind, string text)
    {
        if (Problems.GetValueOrDefault(kind) != text)
        {
            Problems = Problems.SetItem(kind, text);
            this.Report(kind, text);
        }
    }

    internal void ClearProblem(LogEvent kind) => Problems = Problems.Remove(kind);

    /// <summary>The first fault stays.</summary>
    internal void RecordFault(EngineFault fault)
    {
        View.Stop(Frontiers.Values, shard.Now);
        Interlocked.CompareExchange(ref _fault, fault, null);
    }

    internal bool IsStopped(out Refusal refusal)
    {
        RefusalCode code = Fault is not null ? RefusalCode.GroupFaulted : RefusalCode.None;
        code = IsClosing ? RefusalCode.Closing : code;
        refusal = new Refusal(code);
        return code != RefusalCode.None;
    }

    /// <inheritdoc cref="ILeaseHolder.HoldsLease"/>
    internal bool HoldsLease(long nowNs) => Core is ILeaseHolder holder && holder.HoldsLease(nowNs);
}
