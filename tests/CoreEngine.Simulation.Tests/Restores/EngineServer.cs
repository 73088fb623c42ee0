using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Members.Founding;
using CoreEngine.Model;
using CoreEngine.Shards;
using CoreEngine.Simulation.Engines;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>One data directory, and the process that runs an engine with a journal group and a document on it.
/// </summary>
internal sealed class EngineServer
{
    private static readonly SnapshotOptions Snapshots = new() { LogBytes = 16 * 1024, KeptLogBytes = 0 };

    private readonly Site _site;
    private readonly string _directory;
    private Process? _process;
    private Task _ending = Task.CompletedTask;

    /// <summary>It has learned that it began a second cluster, and never starts again.</summary>
    private bool _isFenced;

    internal EngineServer(Site site, uint id)
    {
        _site = site;
        _directory = site.NextDirectory();
        Id = id;
        Disk = site.Environment.VolumeAt(_directory);
    }

    internal uint Id { get; }

    internal Volume Disk { get; }

    /// <summary>Itself and the peers in its settings, unless it has <see cref="Replicas"/>.</summary>
    internal uint[] Configured { get; init; } = [];

    internal bool Joins { get; init; }

    /// <summary>Creates the state machine of its group, at each start.</summary>
    internal Func<IStateMachine> CreateMachine { get; init; } = static () => new JournalMachine();

    /// <summary>The setting of its next start, or 0 if it has no layout.</summary>
    internal int Replicas { get; set; }

    internal bool HasInSyncSet { get; init; }

    /// <summary>The cluster has continued without it, so a leader may contradict its log.</summary>
    internal bool IsObsolete { get; set; }

    internal bool IsRunning => _process is not null;

    /// <summary>Null while it is down, or listens for a cluster.</summary>
    internal Engine? Engine => _process?.Engine;

    internal Group? Journal => _process?.Journal;

    internal Document? Document => _process?.Document;

    /// <summary>0 until an engine has opened.</summary>
    internal ulong Incarnation { get; private set; }

    /// <summary>How many members its journal had when its last process ended.</summary>
    internal int LastMemberCount { get; private set; }

    /// <summary>The journal and the control group, once they are open.</summary>
    internal IEnumerable<GroupRuntime> Groups => (Engine?.Host as IEngineHost)?.ReplicatedGroups() ?? [];

    internal EngineOptions Options => new()
    {
        Replica = Id,
        Cluster = _site.Cluster,
        Directory = _directory,
        Listen = Site.AddressOf(Id),
        Advertise = Replicas == 0 ? null : Site.AddressOf(Id),
        Layout = Replicas == 0 ? null : new(Replicas, "127.0.0.1:710{id}"),
        Peers = [.. Configured.Union(Enumerable.Range(1, Replicas).Select(static id => (uint)id)).Except([Id])
            .Select(PeerOf)],
        Join = Joins,
        InSyncTimeout = HasInSyncSet ? TimeSpan.FromMilliseconds(1200) : null,
        SegmentBytes = 1024 * 1024,
        ProposalTimeout = TimeSpan.FromSeconds(1),
        ScrubBytesPerSecond = 0,
        Log = line => _site.Say(Id, line),
    };

    public override string ToString() => Engine is not { } engine
        ? $"replica {Id} is {(IsRunning ? "starting" : "down")}"
        : $"replica {Id} of {Replicas}: {engine.Host.Standing.Current}, change [{engine.PendingReplicaChange} "
            + $"{engine.PendingReplicaChange?.Status}], document open {Document is not null}, "
            + string.Join(", ", Groups.Select(Describe));

    internal static Peer PeerOf(uint replica) => new(replica, Site.AddressOf(replica));

    internal void Format() => Engine.Format(_directory, _site.Cluster, Id, Options.SegmentBytes);

    /// <summary>Whether both groups have committed that exactly these directories vote.</summary>
    internal bool HasMembers(List<EngineServer> members) => Groups.Count(group =>
        group.Configuration is { IsJoint: false, Epoch: > 0 } now && group.Frontiers.Committed >= now.Epoch
        && now.Members.Length == members.Count
        && members.TrueForAll(it => now.Find(it.Id) is { IsVoter: true } row && row.Incarnation == it.Incarnation))
        == 2;

    /// <summary>Gives an operator's command, and returns whether it was carried out.</summary>
    internal async Task<bool> TryChangeAsync(Peer[] add, uint[] remove)
    {
        if (Document is null || Engine is not { } engine)
        {
            return false;
        }

        ReplicaChangeResult result = await engine.ChangeReplicasAsync(add, remove);
        return result.Outcome == Outcome.Committed && Engine == engine;
    }

    /// <summary>Ends the faults of its disk, and starts it if it is down.</summary>
    internal void Heal()
    {
        Disk.IsStalled = false;
        Disk.WritesUntilFailure = null;
        if (!IsRunning && !_isFenced && _ending.IsCompleted)
        {
            Process process = _process = new Process(Disk.FailedWrites);
            process.Opening = OpenEngineAsync(Options);
            _site.Spawn(() => StartAsync(process));
        }
    }

    /// <summary>Ends its process at once. The task completes when another may start.</summary>
    internal Task KillAsync(bool cutsPower = false)
    {
        if (_process is not { } process)
        {
            return _ending;
        }

        LastMemberCount = Journal?.Runtime.Configuration.Members.Length ?? LastMemberCount;
        _process = null;
        long tornWrites = Disk.TornWrites;
        _ending = _site.Environment.CrashAsync(_directory, Site.AddressOf(Id), cutsPower, process.ReleaseAsync);
        _site.Reach(Disk.TornWrites > tornWrites ? "torn write" : cutsPower ? "power loss" : "kill");
        return _ending;
    }

    /// <summary>Ends a process in which something has stopped, as its supervisor would.</summary>
    internal void EndIfStopped()
    {
        if (Engine is not { } engine)
        {
            return;
        }

        _isFenced = engine.Host.Standing.IsStopped;
        EngineFault? fault = engine.Fault ?? engine.Host.Shards[0].ObservedGroups.Select(static it => it.Fault)
            .FirstOrDefault(static it => it is { IsOrderly: false });
        if (_isFenced || fault is not null)
        {
            _site.Reach(_isFenced ? "fence" : ExcuseFor($"{fault!.Reason} {fault.Cause}"));
            _site.Spawn(() => KillAsync());
        }
    }

    private static string Describe(GroupRuntime group) =>
        $"[{group.Name}: {new Group(group).Status.Role}, {SimulatedReplica.TextOf(group.Configuration)}]";

    /// <summary>Opens the engine as a host does.</summary>
    private static async Task<Engine> OpenEngineAsync(EngineOptions options)
    {
        if (options.Layout is not null)
        {
            return await new PilotedStart(options).OpenAsync(default);
        }

        Engine engine = await Engine.OpenAsync(options);
        if (options.Peers.Count > 0 || engine.Host.Roster.HasGroups
            || !await LoneStart.HasClusterAsync(
                options, engine.Host.Roster.Record, engine.Host.Loop.Peers, LoneStart.DefaultWait(options)))
        {
            return engine;
        }

        await engine.DisposeAsync();
        return await Engine.OpenAsync(options with { Join = true });
    }

    private async Task StartAsync(Process process)
    {
        try
        {
            Engine engine = process.Engine = await process.Opening;
            Incarnation = engine.Incarnation;
            GroupOptions journal = new() { QueueBytes = 64 * 1024, ProposalsMax = 256, Snapshots = Snapshots };
            process.Journal = await engine.OpenGroupAsync("journal", CreateMachine(), journal);
            DocumentOptions document = new() { Number = 2, OpenTimeout = TimeSpan.FromHours(1), Snapshots = Snapshots };
            process.Document = _site.HasDocument ? await engine.OpenDocumentAsync("document", document) : null;
        }
        catch (Exception error) when (error is EngineOpenException or IOException or ObjectDisposedException)
        {
            Refused(process, error);
        }
    }

    private void Refused(Process process, Exception error)
    {
        EndIfStopped();
        if (process != _process)
        {
            return;
        }

        // A replica that is outside cannot open its document. It stays up, to disturb the others if it can.
        _site.Say(Id, error.Message);
        if (Journal is null || Disk.FailedWrites > process.EarlierFailedWrites)
        {
            _site.Reach(ExcuseFor($"{error}"));
            _site.Spawn(() => KillAsync());
        }
    }

    private string ExcuseFor(string reason) =>
        Disk.FailedWrites > _process!.EarlierFailedWrites ? "failed write"
        : IsObsolete && reason.Contains("contradicts", StringComparison.Ordinal) ? "old disk stopped"
        : throw new ScenarioException($"replica {Id} stopped on an intact disk: {reason}");

    private sealed class Process(long earlierFailedWrites)
    {
        internal long EarlierFailedWrites => earlierFailedWrites;

        internal Task<Engine> Opening { get; set; } = null!;

        internal Engine? Engine { get; set; }

        internal Group? Journal { get; set; }

        internal Document? Document { get; set; }

        internal async Task ReleaseAsync()
        {
            _ = await Task.WhenAny(Opening);
            if (Opening.IsCompletedSuccessfully)
            {
                // A leader that has stopped does not wait to hand over, so the next process can start at once.
                Engine engine = await Opening;
                EngineLoop loop = engine.Host.Loop;
                loop.Post(() => loop.Stop(new EngineFault("the process was killed", null)), static () => { });
                await engine.DisposeAsync();
            }
        }
    }
}
