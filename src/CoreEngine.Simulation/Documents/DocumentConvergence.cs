using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks convergence once writes have stopped and the remaining replicas are connected.</summary>
internal static class DocumentConvergence
{
    /// <summary>Longer than the anti-entropy interval of replicas that may differ.</summary>
    private const long SilenceNs = 5_000_000_000;

    /// <summary>Wall clocks may be a minute ahead, which delays acceptance of those writes by as much.</summary>
    private const long TimeoutNs = 200_000_000_000;

    private static readonly Dictionary<int, ActorEnd> None = [];

    /// <summary>Waits until the healed replicas converge and stop sending messages.</summary>
    /// <remarks>The control group's members may differ from the monitored group's. If the healed replicas are not a
    /// quorum of it, every recoverable member is healed. The same applies after a membership change, because retiring
    /// an actor ID needs a report from every member.</remarks>
    internal static void Await(World world, bool[] core)
    {
        if (world.Options.Document is null || world.Documents.Operator.Newest is not { } newest)
        {
            return;
        }

        world.Documents.Operator.IsCalm = true;
        if (!GoesOn(world, newest, core) || HasOpenEnds(world))
        {
            HealAll(world, newest, core);
            if (!GoesOn(world, newest, core))
            {
                // Outside the fault model: the document's membership cannot be determined.
                return;
            }
        }

        bool areEqual = Comes(
            world, core, () => AreEqual(world, Members(world, core)), Monitor.DocumentsConverge,
            "the healed replicas do not converge");
        if (!areEqual)
        {
            return;
        }

        CheckEqual(world, Members(world, core));

        // A replica whose clock was ahead may reapply changes that the others accept only later.
        _ = Comes(
            world, core, () => AreEqual(world, Members(world, core)) && IsSilent(world, Members(world, core)),
            Monitor.DocumentsSilent, "equal documents keep exchanging messages");
        CheckEqual(world, Members(world, core));
    }

    /// <summary>Starts every member that can be healed.</summary>
    private static void HealAll(World world, Configuration members, bool[] core)
    {
        foreach (SimulatedReplica replica in world.Replicas)
        {
            bool isFit = members.Find(replica.Id) is { } row && !HealedQuorum.IsLost(replica, row);
            core[replica.Id] |= isFit;
            BootstrapPhase.Prepare(replica, core[replica.Id]);
        }
    }

    /// <summary>Whether a membership change is pending, or a replica lacks a retired actor's final sequence or last
    /// events, which only an offline replica may have.</summary>
    private static bool HasOpenEnds(World world)
    {
        bool any = !world.Documents.Operator.IsDone;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            DocumentState? state = replica.Document is { IsOpen: true } part ? part.State : null;
            foreach ((int actor, ActorEnd end) in state?.Ends ?? None)
            {
                any |= !end.IsFinal || state!.Vector[actor] < end.Last;
            }
        }

        return any;
    }

    private static bool GoesOn(World world, Configuration members, bool[] core)
    {
        ulong places = world.Monitors.Configurations.PlacesOf(
            members,
            (replica, row) => core[row.Replica] && !HealedQuorum.IsLost(replica, row) && !IsInDoubt(world, row));
        return Majorities.GoOn(members, places);
    }

    /// <summary>Whether corruption may have cost the member part of its control log. It then follows no leader until
    /// all peers have replied, and some of them may be lost.</summary>
    private static bool IsInDoubt(World world, ConfigurationMember row) =>
        world[row.Replica].Document?.ControlLog.Core.Status.Repair.PossibleLoss is not (null or StateLoss.None);

    /// <summary>The healed replicas that are members of the document.</summary>
    private static bool[] Members(World world, bool[] core)
    {
        bool[] members = new bool[core.Length];
        Configuration? newest = world.Documents.Operator.Newest;
        for (uint replica = 1; replica < core.Length; replica++)
        {
            members[replica] = core[replica] && newest?.Find(replica) is { } row
                && !HealedQuorum.IsLost(world[replica], row);
        }

        return members;
    }

    /// <summary>All replicas, indexed by ID.</summary>
    internal static bool[] All(World world)
    {
        bool[] all = new bool[world.Options.Replicas + 1];
        all.AsSpan(1).Fill(true);
        return all;
    }

    /// <summary>Whether the given replicas have applied the same events.</summary>
    internal static bool AreEqual(World world, bool[] core)
    {
        VersionVector? first = null;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            if (!core[replica.Id])
            {
                continue;
            }

            if (replica.Document is not { IsOpen: true } part
                || (first is not null && !first.Equals(part.State.Vector)))
            {
                return false;
            }

            first = part.State.Vector;
        }

        return true;
    }

    /// <summary>Checks that replicas with the same events have byte-identical states, and that no acknowledged change
    /// is missing.</summary>
    internal static void CheckEqual(World world, bool[] core)
    {
        byte[]? first = null;
        DotStore? entries = null;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            if (!core[replica.Id])
            {
                continue;
            }

            DocumentState state = replica.Document!.State;
            byte[] bytes = DocumentObjects.Canonical(state);
            world.Monitors.Documents.Sequences.Check(replica);
            first ??= bytes;
            entries ??= state.Store;
            world.Check(
                Monitor.DocumentsConverge,
                first.AsSpan().SequenceEqual(bytes),
                $"replica {replica.Id} reflects the same events as others, {state.Vector}, and has other entries: "
                + $"{DocumentObjects.Difference(entries, state.Store)}; {Describe(world)}");
        }

        world.ThrowIfBroken();
    }

    /// <returns>False if injected faults have permanently cost the control group its quorum.</returns>
    private static bool Comes(World world, bool[] core, Func<bool> condition, Monitor monitor, string error)
    {
        long end = world.Now + TimeoutNs;
        bool areAllHealed = false;
        while (!condition())
        {
            if (!areAllHealed && HasOpenEnds(world) && world.Documents.Operator.Newest is { } newest)
            {
                // An actor ID was retired meanwhile, which needs a report from every member.
                HealAll(world, newest, core);
                areAllHealed = true;
            }

            if (world.Now >= end && !GoesOn(world, world.Documents.Operator.Newest!, core))
            {
                return false;
            }

            world.Check(monitor, world.Now < end, $"{error}; {Describe(world)}");
            world.Documents.Operator.Turn();
            world.Step(end);
            ShardChecker.Check(world);
            world.ThrowIfBroken();
        }

        return true;
    }

    /// <summary>One line per replica.</summary>
    private static string Describe(World world)
    {
        var text = new StringBuilder();
        foreach (SimulatedReplica replica in world.Replicas)
        {
            string shown = replica.Document is not { } part ? "down"
                : !part.IsOpen ? "not open"
                : string.Create(
                    CultureInfo.InvariantCulture,
                    $"actor {part.State.Actor}, {part.State.Vector}, stable {part.State.Stable}, "
                    + $"news {part.State.Seen}, ends [{string.Join(' ', part.State.Ends)}]"
                    + $"{(part.State.HasOrphans ? ", strayed" : "")}, sent {part.Replication!.Counters}, "
                    + $"{part.Replication.Counters.Refused} refused, "
                    + $"{part.Replication.Counters.Early} early; log {part.Log.Core.Status.Role} "
                    + $"{part.Log.Frontiers.Values}; last log line: {replica.LastWord}; control {Reports(part)}");
            _ = text.Append(CultureInfo.InvariantCulture, $" [{replica.Id}: {shown}]");
        }

        return text.ToString();
    }

    /// <summary>The reports that the control group has received, as known to one replica.</summary>
    private static string Reports(DocumentPart part)
    {
        CoreStatus log = part.ControlLog.Core.Status;
        var text = new StringBuilder($"{part.Control.Index} ({log.Role} of {log.Leader} in term {log.Term}, ");
        _ = text.Append(SimulatedReplica.TextOf(part.ControlLog.Configuration)).Append(')');
        ControlDocument? document = part.Control.Find(part.Log.Id);
        foreach (ControlMember member in part.Control.Members)
        {
            ushort actor = part.Control.Actors.LiveOf(member.Replica);
            _ = text.Append(
                CultureInfo.InvariantCulture,
                $", replica {member.Replica} as {actor} at {document?.ReportOf(actor)?.Seen}");
        }

        return text.ToString();
    }

    /// <summary>Whether none of the members has sent a document message recently.</summary>
    internal static bool IsSilent(World world, bool[] members) =>
        world.Replicas.All(replica =>
            !members[replica.Id] || world.Now - world.Monitors.Documents.LastSentNs(replica.Id) > SilenceNs);
}
