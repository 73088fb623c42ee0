using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Mixed;

/// <summary>A kind of fault.</summary>
/// <param name="Name">What it is called in the report.</param>
/// <param name="Need">What it takes.</param>
/// <param name="Strike">Makes it, holds it until its consequence is seen, and says who was hit.</param>
/// <param name="Restarts">Whether it ends a process.</param>
internal sealed record Fault(string Name, Need Need, Func<Task<string>> Strike, bool Restarts = false);

/// <summary>The kinds of faults, on one stage.</summary>
internal sealed class FaultMenu(
    Stage stage, NetworkLab? network, IReadOnlyDictionary<uint, LoopDisk> disks, Prng prng)
{
    internal const string DiskFull = "leader's disk full";

    private const int WritesHeld = 40;

    private NemesisCluster Cluster => stage.Cluster;

    /// <summary>Those that this machine permits.</summary>
    internal IEnumerable<Fault> Permitted()
    {
        Fault[] all =
        [
            new("SIGKILL to the leader", Need.None, () => KillAsync(LeaderAsync), Restarts: true),
            new("SIGKILL to one", Need.None, () => KillAsync(AnyoneAsync), Restarts: true),
            new("SIGKILL to all", Need.None, KillAllAsync, Restarts: true),
            new("SIGSTOP of the leader", Need.None, () => PauseAsync(LeaderAsync)),
            new("SIGSTOP of one", Need.None, () => PauseAsync(AnyoneAsync)),
            new("freezer on the leader", Need.Freezer, FreezeAsync),
            new("leader isolated", Need.Network, () => CutAsync(static (lab, one, _) => lab.Isolate(one))),
            new("leader cannot send", Need.Network,
                () => CutAsync(static (lab, one, other) => lab.DropOneWay(one, other))),
            new("leader cannot receive", Need.Network,
                () => CutAsync(static (lab, one, other) => lab.DropOneWay(other, one))),
            new("one pair partitioned", Need.Network, CutPairAsync),
            new("all partitioned", Need.Network, AllApartAsync),
            new("leader's interface down", Need.Network, PullCableAsync),
            new("power cut of one", Need.PowerCut, () => CutPowerAsync(all: false), Restarts: true),
            new("power cut of all", Need.PowerCut, () => CutPowerAsync(all: true), Restarts: true),
            new(DiskFull, Need.PowerCut, Cluster.Shape.IsHotStuff ? () => FillHotStuffAsync(all: false) : FillAsync),
            new("EIO for one", Need.Trace, FailAsync, Restarts: true),
            new("rolling restart", Need.None, RollAsync, Restarts: true),
        ];
        Fault[] hotStuff =
        [
            new("all disks full", Need.PowerCut, () => FillHotStuffAsync(all: true)),
            new("key rotation", Need.None, RotateKeyAsync),
        ];
        Fault[] zones =
        [
            new("SIGKILL to the leader's zone", Need.None, KillZoneAsync, Restarts: true),
            new("leader's zone isolated", Need.Network, CutZoneAsync),
        ];
        return all.Concat(Cluster.Shape.IsHotStuff ? hotStuff : []).Concat(Cluster.Shape.Zones is null ? [] : zones)
            .Where(static fault => Needs.Missing(fault.Need) is null);
    }

    /// <summary>The fault is over: who is dead is started, everybody catches up, writes go on.</summary>
    internal async Task RepairAsync()
    {
        await Cluster.StartAllAsync();
        await Cluster.FindLeaderAsync();
        foreach (ServerProcess replica in Cluster.Replicas)
        {
            await Cluster.CaughtUpAsync(replica);
        }

        await UntilZonesApplyAsync(areAllUp: true);
        await stage.Load.GoesOnAsync();
    }

    private Task<ServerProcess> LeaderAsync() => Cluster.FindLeaderAsync();

    private Task<ServerProcess> AnyoneAsync() =>
        Task.FromResult(Cluster.Replicas[(int)prng.Between(0, Cluster.Replicas.Count)]);

    private static string Name(ServerProcess replica) =>
        string.Create(CultureInfo.InvariantCulture, $"replica {replica.Replica}");

    private async Task<string> KillAsync(Func<Task<ServerProcess>> choose)
    {
        ServerProcess victim = await choose();
        await victim.KillAsync();
        await stage.Load.GoesOnAsync(WritesHeld);
        return Name(victim);
    }

    /// <summary>Waits until the settings for zones, if any, have taken effect at every running replica.</summary>
    internal Task UntilZonesApplyAsync(bool areAllUp) => Cluster.Shape.Zones is not { } plan
        ? Task.CompletedTask
        : Task.WhenAll(Cluster.Replicas.Where(static one => one.IsRunning).Select(one => Cluster.CallAsync(
            one, ["CE.ADMIN", "MEMBERS"], reply => plan.IsInForce(JsonNode.Parse(reply.Text.Span)!, areAllUp))));

    private async Task<ServerProcess[]> LeadersZoneAsync()
    {
        string zone = ZonePlan.ZoneOf((await LeaderAsync()).Replica);
        return [.. Cluster.Replicas.Where(one => ZonePlan.ZoneOf(one.Replica) == zone)];
    }

    private async Task<string> KillZoneAsync()
    {
        ServerProcess[] victims = await LeadersZoneAsync();
        await Task.WhenAll(victims.Select(static one => one.KillAsync()));
        await stage.Load.GoesOnAsync(WritesHeld);
        await UntilZonesApplyAsync(areAllUp: false);
        return string.Join(", ", victims.Select(Name));
    }

    private async Task<string> CutZoneAsync()
    {
        ServerProcess[] inside = await LeadersZoneAsync();
        foreach (ServerProcess other in Cluster.Replicas.Except(inside))
        {
            Array.ForEach(inside, one => network!.Cut(one.Replica, other.Replica));
        }

        await stage.Load.GoesOnAsync(WritesHeld);
        network!.Heal();
        return string.Join(", ", inside.Select(Name));
    }

    private async Task<string> KillAllAsync()
    {
        await Cluster.KillAllAsync();
        return "everyone";
    }

    private async Task<string> PauseAsync(Func<Task<ServerProcess>> choose)
    {
        ServerProcess victim = await choose();
        await HoldAsync(victim.Pause, victim.Resume);
        return Name(victim);
    }

    private async Task<string> FreezeAsync()
    {
        ServerProcess victim = await LeaderAsync();
        using var freezer = new FreezerGroup(stage.Scratch, victim.ProcessId());
        await HoldAsync(freezer.Freeze, freezer.Thaw);
        return Name(victim);
    }

    /// <summary>A fault of one replica: the others must go on while it lasts.</summary>
    private async Task HoldAsync(Action begin, Action end)
    {
        begin();
        try
        {
            await stage.Load.GoesOnAsync(WritesHeld);
        }
        finally
        {
            end();
        }
    }

    private async Task<string> CutAsync(Action<NetworkLab, uint, uint> cut)
    {
        ServerProcess leader = await LeaderAsync();
        foreach (ServerProcess other in Cluster.Others(leader))
        {
            cut(network!, leader.Replica, other.Replica);
        }

        await Cluster.FindLeaderAsync(otherThan: leader);
        await stage.Load.GoesOnAsync(WritesHeld);
        network!.Heal();
        return Name(leader);
    }

    private async Task<string> CutPairAsync()
    {
        ServerProcess one = await AnyoneAsync();
        ServerProcess other = Cluster.Others(one)[(int)prng.Between(0, Cluster.Replicas.Count - 1)];
        await HoldAsync(() => network!.Cut(one.Replica, other.Replica), network!.Heal);
        return $"{Name(one)} and {Name(other)}";
    }

    private async Task<string> AllApartAsync()
    {
        foreach (ServerProcess replica in Cluster.Replicas)
        {
            network!.Isolate(replica.Replica);
        }

        await stage.Load.StandsStillAsync();
        network!.Heal();
        return "everyone";
    }

    private async Task<string> PullCableAsync()
    {
        ServerProcess leader = await LeaderAsync();
        await HoldAsync(
            () => network!.SetCable(leader.Replica, isPlugged: false),
            () => network!.SetCable(leader.Replica, isPlugged: true));
        return Name(leader);
    }

    private async Task<string> CutPowerAsync(bool all)
    {
        ServerProcess[] victims = all ? [.. Cluster.Replicas] : [await AnyoneAsync()];
        bool flushesJournal = prng.Chance(1, 3);
        foreach (ServerProcess victim in victims)
        {
            disks[victim.Replica].CutPower(flushesJournal);
        }

        foreach (ServerProcess victim in victims)
        {
            await victim.KillAsync();
            disks[victim.Replica].RestorePower();
        }

        return string.Join(", ", victims.Select(Name));
    }

    /// <summary>The disk stays full until the leader has refused a write for that, or leads no more.</summary>
    private async Task<string> FillAsync()
    {
        ServerProcess victim = await LeaderAsync();
        int Refusals() => stage.Load.Book.Refused.Count(
            static one => one.Reason.Contains("free space", StringComparison.Ordinal));
        int before = Refusals();
        using (new Ballast(Path.GetDirectoryName(victim.DataDirectory)!))
        {
            await Cluster.WaitAsync(
                views => Refusals() > before || views[(int)victim.Replica - 1] is { IsLeader: false },
                $"{Name(victim)} leads with a full disk and has refused no write");
        }

        return Name(victim);
    }

    /// <summary>The disks stay full until each replica has run out of log space, or has trimmed its log.</summary>
    private async Task<string> FillHotStuffAsync(bool all)
    {
        ServerProcess[] victims = all ? [.. Cluster.Replicas] : [await LeaderAsync()];
        ulong start = (await Cluster.ViewAsync(victims[0])).Committed;
        List<Ballast> ballast = [];
        try
        {
            ballast.AddRange(victims.Select(static one => new Ballast(Path.GetDirectoryName(one.DataDirectory)!)));
            await Task.WhenAll(victims.Select(victim => AwaitFullLogAsync(victim, start)));
        }
        finally
        {
            ballast.ForEach(static one => one.Dispose());
        }

        return string.Join(", ", victims.Select(Name));
    }

    /// <summary>The load first fills the allocated segments, so the timeout restarts while it makes progress.</summary>
    private async Task AwaitFullLogAsync(ServerProcess victim, ulong start)
    {
        const ulong Entries = 2000;
        bool isFull = false;
        for (ulong goal = start + Entries; !isFull; goal += Entries)
        {
            _ = await Cluster.CallAsync(victim, ["CE.ADMIN", "STATUS"], reply =>
            {
                JsonNode status = JsonNode.Parse(reply.Text.Span)!;
                isFull = (string?)status["failing"] == "room" || (ulong)status["trimmed"]! > start;
                return isFull || (ulong)status["committed"]! >= goal;
            });
        }
    }

    /// <summary>The equivocator keeps its key, so that the initial keys verify the evidence against it.</summary>
    private async Task<string> RotateKeyAsync()
    {
        ServerProcess[] honest = [.. Cluster.Replicas.Where(one => one.Replica != Cluster.Shape.Equivocator)];
        ServerProcess victim = honest[(int)prng.Between(0, honest.Length)];
        await KeyRotation.RunAsync(stage, victim);
        return Name(victim);
    }

    private async Task<string> FailAsync()
    {
        ServerProcess victim = await AnyoneAsync();
        string calls = stage.Scratch.Sub("calls");
        using (Strace trace = await CallTrace.AttachAsync(
            victim.ProcessId(), calls, "pwritev2,fdatasync,fsync", "pwritev2,fdatasync:error=EIO:when=3"))
        {
            await victim.ExitAsync();
        }

        await stage.Load.GoesOnAsync(WritesHeld);
        return Name(victim);
    }

    private async Task<string> RollAsync()
    {
        foreach (ServerProcess replica in Cluster.Replicas)
        {
            await replica.StopCleanlyAsync();
            await replica.StartAsync();
            await Cluster.CaughtUpAsync(replica);
        }

        return "everyone";
    }
}
