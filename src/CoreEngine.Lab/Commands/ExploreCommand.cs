using System;
using System.Collections.Generic;
using System.CommandLine;
using System.Linq;
using CoreEngine.Simulation.Exploration;

namespace CoreEngine.Cli.Commands;

/// <summary>
/// <c>coreengine-lab explore</c>: every reachable state of a few real cores within bounds, breadth first.
/// </summary>
internal static class ExploreCommand
{
    private static readonly ExplorerBounds Defaults = new();

    internal static Command Create()
    {
        var terms = Syntax.Option("--terms", Defaults.TermMax, "Highest term of an election, 1 to 7.");
        var timeouts = Syntax.Option("--timeouts", Defaults.Timeouts, "Election timeouts and step-downs.");
        var entries = Syntax.Option("--entries", Defaults.Entries, "Commands, not counting no-op entries.");
        var crashes = Syntax.Option("--crashes", Defaults.Crashes, "Crashes that lose unwritten state.");
        var duplicates = Syntax.Option("--duplicates", Defaults.Duplicates, "Messages that arrive twice.");
        var drops = Syntax.Option("--drops", Defaults.Drops, "Explicit drops (any message may also never arrive).");
        var heartbeats = Syntax.Option("--heartbeats", Defaults.Heartbeats, "Leader heartbeats.");
        var resends = Syntax.Option("--resends", Defaults.Resends, "Retransmissions.");
        var members = Syntax.Option<string>(
            "--members", MemberPlan.Fixed.Name, $"Membership scenario: {string.Join(", ", PlanNames())}.");
        var changes = Syntax.Option("--changes", Defaults.Changes, "Membership changes.");
        var snapshots = Syntax.Option("--snapshots", Defaults.Snapshots, "Snapshots; each trims the log.");
        var transfers = Syntax.Option("--transfers", Defaults.Transfers, "Snapshots that a leader sends.");
        var flight = Syntax.Option("--in-flight", Defaults.InFlightMax, "Messages in flight, 2 to 48.");
        var batch = Syntax.Option("--batch", Defaults.AppendEntriesMax, "Entries in one message.");
        var depth = Syntax.Option("--depth", int.MaxValue, "Maximum search depth.");
        var states = Syntax.Option("--states-max", Defaults.StatesMax, "Distinct states.");
        var minutes = Syntax.Option<double?>("--minutes", "Time limit in minutes.");
        var writes = Syntax.Option<bool>("--writes-apart", "Every completion of a write is a step.");
        var preVotes = Syntax.Option<bool>("--pre-votes", "Explores the messages of pre-votes too.");
        var calls = Syntax.Option<bool>("--follower-calls", "Followers propose and commit, and one replica reads.");
        var command = new Command("explore", "Tries every order of events on a few real Raft cores, within bounds.")
        {
            terms, timeouts, entries, crashes, duplicates, drops, heartbeats, resends, flight, batch, depth, states,
            minutes, writes, preVotes, members, changes, snapshots, transfers, calls,
        };
        command.SetAction(parsed => Run(new ExplorerBounds
        {
            TermMax = In("--terms", parsed.GetValue(terms), 1, 7),
            Timeouts = In("--timeouts", parsed.GetValue(timeouts), 0, 15),
            Entries = In("--entries", parsed.GetValue(entries), 0, 8 - parsed.GetValue(terms)),
            Crashes = In("--crashes", parsed.GetValue(crashes), 0, 15),
            Duplicates = In("--duplicates", parsed.GetValue(duplicates), 0, 15),
            Drops = In("--drops", parsed.GetValue(drops), 0, 15),
            Heartbeats = In("--heartbeats", parsed.GetValue(heartbeats), 0, 15),
            Resends = In("--resends", parsed.GetValue(resends), 0, 15),
            Members = PlanOf(parsed.GetValue(members)!),
            Changes = In("--changes", parsed.GetValue(changes), 0, 15),
            Snapshots = In("--snapshots", parsed.GetValue(snapshots), 0, 15),
            Transfers = In("--transfers", parsed.GetValue(transfers), 0, 15),
            InFlightMax = In("--in-flight", parsed.GetValue(flight), 2, 48),
            AppendEntriesMax = In("--batch", parsed.GetValue(batch), 1, 8),
            DepthMax = In("--depth", parsed.GetValue(depth), 1, int.MaxValue),
            StatesMax = In("--states-max", parsed.GetValue(states), 1, 400_000_000),
            TimeMax = parsed.RequireRange(minutes, 0, OptionRange.MinutesMax) is { } limit
                ? TimeSpan.FromMinutes(limit)
                : TimeSpan.MaxValue,
            WritesApart = parsed.GetValue(writes),
            PreVotes = parsed.GetValue(preVotes),
            FollowerCalls = parsed.GetValue(calls),
        }));
        return command;
    }

    private static IEnumerable<string> PlanNames() => MemberPlan.All.Select(static plan => plan.Name);

    private static MemberPlan PlanOf(string name) =>
        MemberPlan.All.FirstOrDefault(plan => plan.Name == name)
        ?? throw new BadInputException($"--members is \"{name}\": it must be one of {string.Join(", ", PlanNames())}");

    private static int In(string name, int value, int low, int high) =>
        value >= low && value <= high
            ? value
            : throw new BadInputException(
                $"{name} is {value}: it must be from {low} to {high} (a log holds at most 8 entries, no-ops included)");

    private static int Run(ExplorerBounds bounds)
    {
        ExplorerReport report = Explorer.Run(bounds, Console.WriteLine);
        foreach (string line in report.Lines())
        {
            Console.WriteLine(line);
        }

        return report.Violation is null ? ExitCode.Ok : ExitCode.Fault;
    }
}
