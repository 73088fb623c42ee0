using System;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Recovery;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>A replica's document components for one process start: the real control group, document log and
/// replication.</summary>
internal sealed class DocumentPart(
    EngineLoop loop, GroupRuntime control, GroupRuntime log, WorldOptions options, ulong incarnation)
{
    /// <summary>The document's ID.</summary>
    internal const uint Number = 2_000;

    private readonly GroupRuntime _control = control;
    private readonly GroupRuntime _log = log;
    private readonly DocumentOptions _options = options.Document!;
    private readonly ClockBound _clock = options.Lease?.Clock ?? ClockBound.Default;
    private Task<ReadResult>? _recovered;
    private Func<bool> _isWanted = static () => true;

    /// <summary>Null during log recovery, so that peers never see a partially recovered state.</summary>
    internal DocumentReplication? Replication { get; private set; }

    /// <summary>The document's public API; null during log recovery.</summary>
    internal Document? Document { get; private set; }

    /// <summary>The components for named documents; null if the simulation has none.</summary>
    internal DocumentPart? Partition { get; private init; }

    /// <summary>The document's state at this replica.</summary>
    internal DocumentState State => ((DocumentMachine)_log.Machine).State;

    /// <summary>The control group's state at this replica.</summary>
    internal ControlState Control => ((ControlMachine)_control.Machine).State;

    /// <summary>The document's own log.</summary>
    internal GroupRuntime Log => _log;

    /// <summary>The control group's runtime at this replica.</summary>
    internal GroupRuntime ControlLog => _control;

    /// <summary>Its groups.</summary>
    internal IEnumerable<GroupRuntime> Groups =>
        Partition is null ? [_control, _log] : [_control, _log, Partition._log];

    /// <summary>Whether the document has been recovered and is running.</summary>
    internal bool IsOpen => Replication is not null && _log.Fault is null;

    /// <summary>Opens the document in the loop of a starting replica.</summary>
    internal static DocumentPart Open(
        World world, EngineLoop loop, GroupRecovery recovery, GroupOptions options, GroupMembership membership)
    {
        GroupOptions shared = options with { Group = ControlGroup.Id, Lease = null };
        GroupRuntime control = GroupOpening.Create(
            loop,
            recovery.Find(ControlGroup.Id),
            new GroupRequest(ControlGroup.Name, new ControlMachine(), shared),
            membership);
        loop.Add(control);
        loop.Service<DocumentTurns>().Serve(control);
        return new DocumentPart(loop, control, Log(Number, "document"), world.Options, membership.Incarnation)
        {
            Partition = world.Options.NamedDocumentsFromNs is not { } fromNs ? null : new DocumentPart(
                loop,
                control,
                Log(DocumentPartitions.IdOf(0), DocumentPartitions.NameOf(0)),
                world.Options,
                membership.Incarnation)
            {
                _isWanted = () => world.Now - World.StartNs >= fromNs,
            },
        };

        GroupRuntime Log(uint number, string name)
        {
            GroupRuntime log = OpenLog(
                world, loop, recovery.Find(number), name, shared with { Group = number }, membership);
            loop.Add(log);
            return log;
        }
    }

    /// <summary>Called after each turn. Starts replication once the recovered log is applied.</summary>
    internal void Turn()
    {
        Partition?.Turn();
        if (Replication is not null || _recovered is { IsCompleted: false } || _log.Fault is not null || !_isWanted())
        {
            return;
        }

        if (_recovered is not { Result.IsGranted: true })
        {
            _recovered = new Group(_log).ReadAsync(Read.Linearizable).AsTask();
            return;
        }

        Replication = DocumentOpening.Join(loop, _log, _control, _options, incarnation, _clock);
        Document = new Document(new Group(_log), Replication, new Group(_control));
    }

    /// <summary>Opens the document's log. A corrupt one is reset and refilled from peers.</summary>
    private static GroupRuntime OpenLog(
        World world,
        EngineLoop loop,
        RecoveredGroup recovered,
        string name,
        GroupOptions options,
        GroupMembership membership)
    {
        DocumentOptions document = world.Options.Document!;
        GroupOptions local = options with
        {
            IsLocal = true,
            DigestEvery = 0,
            Snapshots = document.Snapshots,
        };
        bool isPartition = DocumentPartitions.IsPartition(options.Group, name);

        // Every second replica keeps its values in a file, which must make no difference.
        ValuePlacement? placement = loop.Shard.Replica % 2 == 0 ? SimulatedValueFile.Placement : null;
        var machine = new DocumentMachine(document.EventBytes, null, isPartition, placement);
        machine.Directory?.Packing.NamesMin = world.Options.Seed % 3 == 0 ? 1 : 0;
        var request = new GroupRequest(name, machine, local);
        try
        {
            return GroupOpening.Create(loop, recovered, request, membership);
        }
        catch (EngineOpenException corruption) when (corruption.IsCorruption)
        {
            DiskFaults mishaps = world[loop.Shard.Replica].Disk.Faults;
            world.Check(
                Monitor.Recovery,
                mishaps.WasHarmed || mishaps.HasFailedReads,
                $"replica {loop.Shard.Replica} discards a document on an intact disk: {corruption.Message}");
            return GroupOpening.Create(
                loop, recovered, request with { Options = local with { DiscardsState = true } }, membership);
        }
    }
}
