using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Autopilot;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.IO.Ring;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Peers;
using CoreEngine.Raft;
using CoreEngine.Rpc;
using CoreEngine.Simulation.Tests.Restores;

namespace CoreEngine.Simulation.Tests.Layouts;

/// <summary>A server that began empty and runs the product's <see cref="ClusterPilot"/>.</summary>
/// <remarks>Only the files that remember a cluster and a retirement are in a real directory.</remarks>
internal sealed class Node : IEngineHost, IEngineShard
{
    private readonly Site _site;
    private Action? _openGroups;
    private long _nextStepNs;

    internal Node(Site site, MembershipMonitor monitor, uint id, int replicas, string directory)
    {
        (_site, Replicas) = (site, replicas);
        _ = Directory.CreateDirectory(directory);
        Changes = new Coordinator(site, this, monitor);
        Server = new Server(site, id, [id], joins: false)
        {
            Configure = options => options with
            {
                Directory = directory,
                Layout = Layout,
                InSyncTimeout = HasInSyncSet ? 2 * options.ElectionMax : null,
                Peers = [.. Layout.PeersWith(id).Where(peer => peer.Replica != id)],
                Join = LoneStart.IsRemembered(options with { Directory = directory }),
            },
            OnStart = Start,
            CanDial = peer => !site.Network.IsCut(id, peer),
        };
        Server.Format();
    }

    public EngineOptions Options => Loop.Shard.Options;

    public ClusterId Cluster => _site.Cluster;

    public ulong Incarnation => Server.Identity.Incarnation;

    public ReadOnlySpan<IEngineShard> Shards => new IEngineShard[] { this };

    public EngineLoop Loop => Server.Loop;

    public GroupOwners Owners { get; } = new();

    public Roster Roster => Loop.Shard.Roster!;

    public ReplicaStanding Standing => Server.Standing!;

    public Member[] Members => [.. Roster.Rows.DistinctBy(static row => row.Replica).Select(Member.Of)];

    public int Number => 0;

    public CallService? Rpc => null;

    public Func<IIoRing> OpenReader => Server.OpenRing;

    public IEnumerable<Group> Groups => Server.HasGroups ? [Server.Journal, Server.Control] : [];

    public IEnumerable<GroupRuntime> ObservedGroups => Server.HasGroups ? Loop.Groups.ToArray() : [];

    internal IEnumerable<GroupRuntime> ReplicatedGroups => Groups.Select(static group => group.Runtime);

    internal Server Server { get; }

    internal Coordinator Changes { get; }

    internal ClusterPilot Pilot { get; private set; } = null!;

    internal DocumentOpenings Documents { get; private set; } = null!;

    internal bool HasInSyncSet { get; init; }

    internal bool IsStartDelayed { get; set; }

    internal uint Id => Server.Id;

    internal int Replicas { get; private set; }

    internal ClusterLayout Layout => new(Replicas, "127.0.0.1:{id}");

    internal long LastRunningNs { get; private set; }

    public override string ToString() => $"replica {Id} of {Replicas}: {Standing.Current}; {Changes}";

    public uint[] ConfiguredReplicas() => [.. Roster.Configured.Union(Members.Select(static it => it.Replica))];

    public Task<UnopenedGroup[]> ListUnopenedAsync(CancellationToken token) => Task.FromResult<UnopenedGroup[]>([]);

    public Task CloseDocumentAsync(uint id) => throw new NotSupportedException();

    public ValueTask<Group> OpenGroupAsync(
        string name, IStateMachine machine, GroupOptions options, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    internal void Restart(int replicas)
    {
        Replicas = replicas;
        Server.Dispose();
        Server.Heal();
    }

    /// <summary>Does what the engine's background tasks would have done by now.</summary>
    internal void Tick()
    {
        LastRunningNs = _site.Now;
        ContinueStart();
        if (_site.Now >= _nextStepNs)
        {
            _nextStepNs = _site.Now + (IntentExchange.PeriodNs / 2);
            Pilot.StepAsync().GetAwaiter().GetResult();
        }

        Changes.Tick();
    }

    private void Start(Action openGroups)
    {
        Server.Standing = new ReplicaStanding(this);
        Loop.Services.Add(new ExclusionNotices(Loop, Standing));
        Loop.Services.Add(new IntentExchange(Loop, Replicas, Standing));
        Documents = new DocumentOpenings(this, new(1));
        Pilot = new ClusterPilot(this, Changes, Layout);
        Changes.Resume();
        _openGroups = openGroups;
    }

    private void ContinueStart()
    {
        StartStep step = StartPlan.Next(this, LoneStart.DefaultWait(Options));
        if (Server.HasGroups || IsStartDelayed || step == StartStep.Listen)
        {
            return;
        }

        if (step == StartStep.Join)
        {
            LoneStart.RememberCluster(Options);
            Restart(Replicas);
        }

        _openGroups!();
        Server.Wake();
    }
}
