using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.Simulation;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Show;

/// <summary>
/// Gilbert and Lynch, 2002: no register is available at every replica and linearizable during a partition. Compares the
/// partitioned engine with two registers that stay available.
/// </summary>
internal sealed class CapDemonstration : IDemonstration
{
    internal const string Word = "cap";
    private const int ProposalTimeoutMs = 2000;
    private const long Second = 1_000_000_000;
    private const long MillisecondNs = 1_000_000;

    private readonly HashSet<uint> _minority = [];
    private long _start;
    private long _cut;
    private long _healed;
    private RegisterClients _clients = null!;

    /// <summary>The calls of the clients.</summary>
    internal IReadOnlyList<ClientOperation> Operations => _clients.Operations;

    /// <summary>Calls on the minority side during the partition, and how many succeeded.</summary>
    internal int MinorityCalls { get; private set; }

    internal int MinoritySuccesses { get; private set; }

    /// <summary>The corresponding counts for the majority side.</summary>
    internal int MajorityCalls { get; private set; }

    internal int MajoritySuccesses { get; private set; }

    /// <summary>After the partition, every replica reads the same value.</summary>
    internal bool AgreeAfterwards { get; private set; }

    /// <summary>Successful calls while four replicas were partitioned into two pairs.</summary>
    internal int EvenSplitSuccesses { get; private set; }

    internal LinearizabilityVerdict Engine { get; private set; } = null!;

    internal LinearizabilityVerdict AnswerAlways { get; private set; } = null!;

    internal List<string[]> AnswerAlwaysRows { get; } = [];

    public bool Holds => Engine.Verdict == Verdict.Linearizable
        && AnswerAlways.Verdict == Verdict.Violation
        && MinoritySuccesses == 0
        && MajoritySuccesses > 0
        && EvenSplitSuccesses == 0
        && AgreeAfterwards;

    internal static CapDemonstration Run(ulong seed)
    {
        var demonstration = new CapDemonstration();
        demonstration.RunFive(seed);
        demonstration.RunFour(seed);
        demonstration.RunPair();
        return demonstration;
    }

    public void Describe(Page page)
    {
        page.Paragraph(
            "Asked",
            "Five replicas A to E hold one register x by the engine. The network is partitioned, the leader on the "
            + "smaller side; clients on both sides write and read. Then the network heals.");
        page.Section("What happened (virtual ms since the first write)");
        page.Table(
            ["from", "to", "at", "side", "call", "answer"],
            Operations,
            it => [Ms(it.Began), Ms(it.Ended), (char)('A' + it.Replica - 1), SideOf(it), it.What, it.Answer]);
        page.Gap();
        page.Say(
            $"While partitioned the majority answered {MajoritySuccesses} of {MajorityCalls} calls with success, the "
            + $"minority {MinoritySuccesses} of {MinorityCalls}. With four replicas split two and two no side has a "
            + $"majority: {EvenSplitSuccesses} successes.");
        page.Section("For comparison: two registers that always answer (a toy, not the engine)");
        page.Table(["step", "call", "answer"], AnswerAlwaysRows);
        page.Section("Verdict of the linearizability checker");
        page.Line($"engine:         {Engine.Verdict}, {Engine.Operations} operations, {Engine.Unknowns} unknown");
        page.Line($"always answers: {AnswerAlways.Verdict}");
        page.Explain(AnswerAlways.Explanation);
        page.Paragraph(
            "Scope of the result",
            "The engine gives up availability at the side without a majority, never consistency: a refused call "
            + "had no effect, an Unknown one may take effect later, and the checker was told so. The toy gives up "
            + "consistency. One run proves nothing about all runs: 'coreengine-lab simulate' looks for the others. "
            + "For data that stays writable during a partition and converges afterwards, "
            + "see 'coreengine-lab demo --crdt'.");
    }

    private void RunFive(ulong seed)
    {
        using World world = Started(seed, 5);
        uint leader = world.Leader!.Id;
        uint friend = (leader % 5) + 1;
        uint other = (friend % 5) + 1;
        uint another = (other % 5) + 1;
        _clients = new RegisterClients(world);
        _start = world.Now;
        _clients.Await(_clients.Write(leader));
        _minority.UnionWith([leader, friend]);
        Cut(world, _minority);
        _cut = world.Now;
        _clients.Write(leader);
        _clients.Read(friend);
        _clients.Write(friend);
        _clients.RunUntil(
            () => world.Leader is { } now && !_minority.Contains(now.Id), "a leader of the majority");
        _clients.Await(_clients.Write(other));
        _clients.Await(_clients.Read(another));
        _clients.Await(_clients.Write(another));
        _clients.Await(_clients.Read(other));
        _clients.Await(_clients.Read(leader));
        _clients.AwaitAll();
        (MinorityCalls, MinoritySuccesses) = CountSinceCut(isMinority: true);
        (MajorityCalls, MajoritySuccesses) = CountSinceCut(isMinority: false);
        world.Network.Heal();
        _healed = world.Now;
        _clients.RunFor(Second);
        string? expected = null;
        AgreeAfterwards = true;
        for (uint replica = 1; replica <= 5; replica++)
        {
            int read = _clients.Read(replica);
            _clients.Await(read);
            expected ??= Operations[read].Answer;
            AgreeAfterwards &= Operations[read].Type == HistoryEventType.Ok && Operations[read].Answer == expected;
        }

        Engine = LinearizabilityChecker.Check(_clients.Events);
    }

    private void RunFour(ulong seed)
    {
        using World world = Started(seed, 4);
        var clients = new RegisterClients(world);
        Cut(world, [1, 2]);

        // Let the messages in flight at the start of the partition drain before any call.
        world.RunFor(Second);
        for (uint replica = 1; replica <= 4; replica++)
        {
            clients.Write(replica);
            clients.Read(replica);
        }

        clients.AwaitAll();
        EvenSplitSuccesses = clients.Operations.Count(static call => call.Type == HistoryEventType.Ok);
    }

    /// <summary>Two copies that forward writes to each other when they can, and answer from what they have.</summary>
    private void RunPair()
    {
        var events = new List<HistoryEvent>();
        string?[] copies = [null, null];
        bool isCut = false;
        void Call(int side, string? written)
        {
            HistoryFunction function = written is null ? HistoryFunction.Read : HistoryFunction.Write;
            events.Add(new HistoryEvent(
                events.Count, events.Count, side, HistoryEventType.Invoke, function, "x", written));
            copies[side] = written ?? copies[side];
            copies[1 - side] = isCut ? copies[1 - side] : copies[side];
            events.Add(new HistoryEvent(
                events.Count, events.Count, side, HistoryEventType.Ok, function, "x", copies[side]));
            string place = side == 0 ? "left" : "right";
            string what = written is null ? "read x" : $"write x = {written}";
            string number = (AnswerAlwaysRows.Count + 1).ToString(CultureInfo.InvariantCulture);
            string answer = written is null ? $"x = {copies[side]}" : "ok";
            AnswerAlwaysRows.Add([number, $"{place}{(isCut ? ", cut off" : string.Empty)}: {what}", answer]);
        }

        Call(0, "1");
        isCut = true;
        Call(0, "2");
        Call(1, null);
        Call(1, "3");
        Call(0, null);
        AnswerAlways = LinearizabilityChecker.Check(events);
    }

    private (int Calls, int Successes) CountSinceCut(bool isMinority)
    {
        var calls = Operations.Where(it => it.Began >= _cut && _minority.Contains(it.Replica) == isMinority).ToList();
        return (calls.Count, calls.Count(static call => call.Type == HistoryEventType.Ok));
    }

    private string SideOf(ClientOperation call) =>
        call.Began < _cut ? "whole"
        : call.Began >= _healed ? "healed"
        : _minority.Contains(call.Replica) ? "minority"
        : "majority";

    private string Ms(long at) => ((at - _start) / (double)MillisecondNs).ToString("F1", CultureInfo.InvariantCulture);

    private static World Started(ulong seed, int replicas)
    {
        var world = new World(
            new WorldOptions { Seed = seed, Replicas = replicas, ProposalTimeoutMs = ProposalTimeoutMs });
        world.StartAll();
        world.RunUntil(() => world.Leader is not null, "a leader");

        // Let all replicas learn of the leader and receive its no-op entry.
        world.RunFor(Second / 2);
        return world;
    }

    private static void Cut(World world, HashSet<uint> side)
    {
        foreach (SimulatedReplica from in world.Replicas)
        {
            foreach (SimulatedReplica to in world.Replicas)
            {
                if (side.Contains(from.Id) != side.Contains(to.Id))
                {
                    world.Network.Cut(from.Id, to.Id);
                }
            }
        }
    }
}
