using System;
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

/// <summary>The state of one group that all its stages share: identity, core, log suffix and frontiers.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class GroupContext(ShardContext shard, GroupSetup setup, IGroupControl control)
{
    private Configuration _configuration = setup.Suffix.Configurations.Latest;
    private EngineFault? _fault;
    private Outputs? _outputs;
    private long _inlineSince;
    private bool _closing;

    /// <summary>A replica that joins replays configurations without itself, which must not count as its removal.
    /// </summary>
    private bool _wasMember = setup.Options.RemovedAt != 0
        || (setup.Suffix.Configurations.Latest.Epoch > 0 && !setup.Options.Join && !shard.Options.Join);

    internal ShardContext Shard => shard;

    internal IGroupControl Control => control;

    internal string Name { get; } = setup.Name;

    /// <summary>The group's ID: unique in the engine and equal on all replicas. 0 is the control group.</summary>
    internal uint Id { get; } = setup.Options.Group;

    /// <summary>Differs for each opening of the group, because its request counters start again.</summary>
    internal uint BootId { get; } = unchecked(shard.BootId + shard.GroupsClosed);

    /// <summary>The application's state machine. Only one thread at a time may apply to it or query it.</summary>
    internal IStateMachine Machine { get; } = setup.Machine;

    internal GroupOptions Options { get; } = setup.Options;

    /// <summary>The guarantees that the group was created with. Equal on all replicas, and never changed.</summary>
    internal Contract Contract { get; } = setup.Contract;

    /// <summary>What this replica's disk survives. Replicas may differ, so the contract does not depend on it.
    /// </summary>
    internal MediumClass Medium => shard.Medium;

    /// <summary>The consensus logic. It does no I/O, and puts its requests in <see cref="Outputs"/>.</summary>
    internal IProtocolCore Core { get; } = setup.Core;

    /// <summary>The extent, terms and configurations of the group's log, with its newest entries in memory.</summary>
    internal LogSuffix Suffix { get; } = setup.Suffix;

    /// <summary>The core advances the appended, durable and committed indexes; the applier, the applied.</summary>
    internal Frontiers Frontiers { get; } = setup.Frontiers;

    /// <summary>The core's requests in this turn. The shard lends it only while the group is active.</summary>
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

    /// <summary>The newest commit certificate. It covers every applied entry.</summary>
    internal CommitCertificate CommitProof { get; set; }

    /// <summary>The control group or a document's log.</summary>
    internal bool IsInternal => Options.IsLocal || Id == 0;

    /// <summary>How far this replica may have applied before the group opened: the commit index of a clean stop, or
    /// else the end of the recovered log. Only truncation lowers it.</summary>
    internal ulong RestartIndex { get; set; }

    /// <summary>Before its clean stop, this replica had run every command up to this index; 0 if unknown.</summary>
    internal ulong RanIndex { get; } = setup.RanIndex;

    /// <summary>The index of the last snapshot that came from another replica; 0 if the log shows none.</summary>
    internal ulong CopiedAt { get; set; }

    /// <summary>Any thread. The term of the snapshot or first entry that the state began with; 0 while it has none.
    /// </summary>
    internal ulong OldestTerm { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether the group has begun empty since it was opened, with this directory as an initial
    /// member. Null while a group that was opened empty has no members.</summary>
    internal bool? IsNew { get; set; } = false;

    /// <summary>This start or an earlier one has discarded the log of this local group.</summary>
    internal bool WasDiscarded { get; set; }

    /// <summary>The state may be older than it was before the group opened, so it must not be served.</summary>
    internal bool IsReplaying => Frontiers.Applied < ServedFrom;

    /// <summary>The lowest index at which the state may be served.</summary>
    internal ulong ServedFrom => RestartIndex == 0 && Frontiers.Applied == 0 && MayHaveMissedData ? 1 : RestartIndex;

    /// <summary>Until then, members may yet say that this empty replica has lost its disk, or that they have a
    /// leader. 0 if none would.</summary>
    internal long EmptyUntilNs { get; set; }

    /// <summary>How long a call waits for a leader. A replica that is alone waits only for its own disk.</summary>
    internal long LeaderlessTimeoutNs => IsAlone
        ? long.Max(shard.LeaderlessTimeoutNs, shard.ProposalTimeoutNs / 2)
        : shard.LeaderlessTimeoutNs;

    private bool IsAlone => Configuration.Members is [var only] && only.Replica == shard.Replica;

    private bool MayHaveMissedData => EmptyUntilNs != 0 && !IsInternal
        && (shard.Now < EmptyUntilNs || shard.WasWiped || Options.Join || shard.Options.Join
            || Core.Status is { IsRemoved: true } or { Leader: not 0 });

    /// <summary>Any thread. The latest configuration in the log as of the last turn. It may not be committed.</summary>
    internal Configuration Configuration
    {
        get => Volatile.Read(ref _configuration);
        set => Volatile.Write(ref _configuration, value);
    }

    /// <summary>Any thread. The status as published at the end of the group's last turn.</summary>
    internal GroupView View { get; } = new();

    /// <summary>Any thread. The current problems that do not stop the group, each with its cause and remedy.</summary>
    internal ImmutableSortedDictionary<LogEvent, string> Problems { get; private set; } =
        ImmutableSortedDictionary<LogEvent, string>.Empty;

    /// <summary>Any thread. Set while the replica applies and serves nothing, but still replicates and votes.</summary>
    internal ApplyPause? Pause { get; set; }

    /// <summary>Any thread. Null unless a comparison has ended without showing the right state.</summary>
    internal StateDispute? Dispute { get; set; }

    /// <summary>Any thread. Names the command that a typed state machine is in, and how to get past it.</summary>
    internal Func<string?>? DescribeRunning { private get; set; }

    /// <summary>Any thread. Null unless this replica has applied a request to erase the history.</summary>
    internal ErasureState? Erasure { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Any thread. See <see cref="ClockCheck"/>.</summary>
    internal ClockFault ClockFault { get; set; }

    /// <summary>The replica has paused, and waits for a peer's snapshot.</summary>
    internal bool IsRebuilding => Pause is { } pause && (pause.IsRequested || Options.Rebuild);

    /// <summary>Any thread. Null for the control group, whose calls are the engine's own.</summary>
    internal CallMonitor? Monitor => Id == 0 ? null : shard.Monitor;

    /// <summary>Any thread. Why the group stopped; null while it runs. Never reset.</summary>
    internal EngineFault? Fault => Volatile.Read(ref _fault);

    /// <summary>Any thread. Since when the shard's thread has been in the state machine, or 0. Monotonic ns.</summary>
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

    internal EngineOptions EngineOptions => shard.Options;

    /// <summary>Any thread. This replica was removed and has applied what it has, so waiting for more is futile. Reset
    /// if it is added again.</summary>
    internal bool HasLeft { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Any thread. Whether <see cref="Configuration"/> lists this data directory.</summary>
    internal bool IsListed => Configuration.Lists(shard.Replica, shard.Log.Identity.Incarnation);

    /// <summary>Any thread. The refusal for waits that <see cref="HasLeft"/> ends.</summary>
    internal Refusal Removal => new(RefusalCode.Removed, View.Read().Status.RemovedAt);

    /// <summary>Any thread. Set when the group or the engine begins to close, and never reset.</summary>
    internal bool IsClosing
    {
        get => Volatile.Read(ref _closing);
        set => Volatile.Write(ref _closing, value);
    }

    /// <summary>The group accepts no frames, because it has stopped or is local.</summary>
    internal bool IgnoresPeers => Fault is not null || Options.IsLocal;

    /// <summary>What every replica must mean by this group's ID.</summary>
    internal GroupIdentity Identity => new(Name, Contract.Fingerprint(), Options.IsLocal);

    /// <summary>The hash of <see cref="Identity"/>, cached for the hot path.</summary>
    internal ulong IdentityHash => field != 0 ? field : field = Identity.Hash;

    /// <summary>Clears the outputs and gives them back when the group becomes inactive.</summary>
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

    /// <param name="index">That of the latest erasure that the state includes, or 0.</param>
    internal void RecordErasure(ulong index)
    {
        if (index != 0 && index > (Erasure?.Requested ?? 0))
        {
            Erasure = (Erasure ?? new()) with { Requested = index };
            shard.HasNewErasure = shard.TurnAgain = true;
        }
    }

    /// <summary>Updates <see cref="HasLeft"/> from the published status. Returns true if it changed.</summary>
    internal bool UpdateHasLeft()
    {
        _wasMember = _wasMember || IsIn(Configuration) || IsIn(Suffix.Configurations.Base);
        bool hasLeft = View.Status.IsRemoved && _wasMember
            && (Frontiers.Applied >= Frontiers.Committed || Pause is not null);
        bool hasChanged = hasLeft != HasLeft && Fault is null;
        HasLeft = hasLeft;
        return hasChanged;

        bool IsIn(Configuration members) => members.Find(shard.Replica) is { Incarnation: 0 }
            || members.Lists(shard.Replica, shard.Log.Identity.Incarnation);
    }

    /// <summary>Any thread. Adds the command that is running, if any, to the report of a stall.</summary>
    internal string WithRunning(string stall) => DescribeRunning?.Invoke() is { } entry ? $"{stall}; {entry}" : stall;

    internal InvalidOperationException RemovedError() => new($"Group '{Name}': {Removal.Statement}.");

    internal void ClearProblem(LogEvent kind) => Problems = Problems.Remove(kind);

    /// <summary>Decides <see cref="IsNew"/>. A replica that lost its disk is listed under its old incarnation.
    /// </summary>
    internal void RecordFirstMembers(Configuration members)
    {
        if (IsNew is null && members.Epoch != 0)
        {
            IsNew = members.Epoch == Configuration.FirstEpoch
                && members.Lists(shard.Replica, shard.Log.Identity.Incarnation);
        }
    }

    /// <summary>Publishes the final status and records the fault, unless there is one already.</summary>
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
