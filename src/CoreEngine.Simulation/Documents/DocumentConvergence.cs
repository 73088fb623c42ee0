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

/// <summary>What must come about when nobody changes the document any more and all who are left can talk.</summary>
internal static class DocumentConvergence
{
    /// <summary>Longer than replicas wait between two looks at each other while something may differ.</summary>
    private const long SilenceNs = 5_000_000_000;

    /// <summary>Wall clocks may be a minute ahead: what was written then is not taken sooner.</summary>
    private const long TimeoutNs = 200_000_000_000;

    private static readonly Dictionary<int, ActorEnd> None = [];

    /// <summary>Who was healed becomes equal, and then tells nothing more.</summary>
    /// <remarks>The control group may count on others than the watched group does: where those who were healed do not
    /// decide in it, everybody is who can be. So it is where members have changed, for a number that was retired ends
    /// when every member has said what it has of it.</remarks>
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
                // Beyond the contract: nobody can say who has the document.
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

        // One whose clock was ahead may carry out changes again that the others take later.
        _ = Comes(
            world, core, () => AreEqual(world, Members(world, core)) && IsSilent(world, Members(world, core)),
            Monitor.DocumentsSilent, "equal documents keep exchanging messages");
        CheckEqual(world, Members(world, core));
    }

    /// <summary>Every member that can be healed runs from here on.</summary>
    private static void HealAll(World world, Configuration members, bool[] core)
    {
        foreach (SimulatedReplica replica in world.Replicas)
        {
            bool isFit = members.Find(replica.Id) is { } row && !HealedQuorum.IsLost(replica, row);
            core[replica.Id] |= isFit;
            BootstrapPhase.Prepare(replica, core[replica.Id]);
        }
    }

    /// <summary>Who has the document is about to change, or some replica has not heard yet where a retired number ends,
    /// or lacks what it ends with: only somebody who is away may have that.</summary>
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

    /// <summary>Its log of the control group is damaged in a place that only the others know: it obeys nobody until
    /// every one of them has spoken, and some may be lost.</summary>
    private static bool IsInDoubt(World world, ConfigurationMember row) =>
        world[row.Replica].Document?.ControlLog.Core.Status.Repair.PossibleLoss is not (null or StateLoss.None);

    /// <summary>Of the healed ones those who have the document.</summary>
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

    /// <summary>Everybody, by number.</summary>
    internal static bool[] All(World world)
    {
        bool[] all = new bool[world.Options.Replicas + 1];
        all.AsSpan(1).Fill(true);
        return all;
    }

    /// <summary>All of them reflect the same events.</summary>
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

    /// <summary>Whoever reflects the same events shows the same, byte by byte, and nothing acknowledged is
    /// missing.</summary>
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

    /// <returns>False when the control group cannot decide any more, by no fault of its own.</returns>
    private static bool Comes(World world, bool[] core, Func<bool> condition, Monitor monitor, string error)
    {
        long end = world.Now + TimeoutNs;
        bool areAllHealed = false;
        while (!condition())
        {
            if (!areAllHealed && HasOpenEnds(world) && world.Documents.Operator.Newest is { } newest)
            {
                // A number was retired meanwhile: it ends when every member has spoken.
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

    /// <summary>What the control group has heard, as far as one replica knows.</summary>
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

    /// <summary>None of them has told anybody anything for a while.</summary>
    internal static bool IsSilent(World world, bool[] members) =>
        world.Replicas.All(replica =>
            !members[replica.Id] || world.Now - world.Monitors.Documents.LastSentNs(replica.Id) > SilenceNs);
}
