// Goal: a group's commands and token reads are sequentially consistent, and local reads are not.
// Method: clients move between real replicas on virtual time, while each replica is cut off in turn.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Histories;
using CoreEngine.Simulation.Tests.Checkers;
using Xunit;

namespace CoreEngine.Simulation.Tests;

public sealed partial class TokenReadTests
{
    private const int Clients = 4;
    private const int CutMs = 2500;

    private readonly List<HistoryOperation> _history = [];
    private int _events;
    private int _processes;

    [SimulatedTheory]
    [InlineData("linearizable", true, true)]
    [InlineData("token", true, false)]
    [InlineData("local", false, false)]
    public async Task TheCheckers_TellTheLevelsApart(string level, bool isSequential, bool isLinearizable)
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        IReadOnlyDictionary<uint, Group> groups = await cluster.OpenGroupAsync("cells", static () => new Cells());
        IGroup<Cells>[] replicas = [.. groups.Values.Select(static group => group.As<Cells>())];
        Task faults = CutEachAsync(cluster);

        // The first client only reads, at one replica. So its token does not tell it of the others' writes.
        await Task.WhenAll(Enumerable.Range(0, Clients)
            .Select(seed => RoamAsync(seed == 0 ? replicas[..1] : replicas, level, seed, faults)));

        List<HistoryOperation> history = [.. _history.OrderBy(static it => it.Invoked)];
        Assert.InRange(history.Count(static it => it is { Function: HistoryFunction.Read, Value: not null }), 50, 5000);
        Assert.Equal(
            isSequential ? Judgement.Holds : Judgement.Violated, SequentialConsistencyChecker.Check(history).Judgement);
        Assert.Equal(!isLinearizable, LinearizabilityChecker.Check(history).Verdict == Verdict.Violation);
    }

    private static async Task CutEachAsync(InMemoryCluster cluster)
    {
        for (uint replica = 1; replica <= 3; replica++)
        {
            await Ambient.Delay(CutMs);
            cluster.Partition(replica);
            await Ambient.Delay(CutMs);
            cluster.Heal();
        }
    }

    /// <summary>After a write whose outcome is unknown, the client counts as a new one.</summary>
    private async Task RoamAsync(IGroup<Cells>[] replicas, string level, int seed, Task end)
    {
        (Random random, int process, SessionToken token) = (new(seed), _processes++, default);
        while (!end.IsCompleted)
        {
            await Ambient.Delay(random.Next(1, 200));
            (IGroup<Cells> cells, string key) = (replicas[random.Next(replicas.Length)], $"{random.Next(2)}");
            int invoked = _events++;
            if (replicas.Length > 1 && random.Next(3) == 0)
            {
                CommandResult<string> write = await cells.SetAsync(key, $"{invoked}");
                bool isUnknown = write.Status == CommandStatus.Unknown;
                Record(write.Status != CommandStatus.Refused, isUnknown, HistoryFunction.Write, $"{invoked}");
                token = write.Status == CommandStatus.Applied ? token.Join(write.Receipt.Token) : token;
                process = isUnknown ? _processes++ : process;
                continue;
            }

            Read read = level == "local" ? Read.Local
                : level == "token" && token.IsValid ? Read.AtLeast(token)
                : Read.Linearizable;
            QueryResult<string?> seen = await cells.GetAsync(key, read.Within(TimeSpan.FromMilliseconds(100)));
            Record(seen.IsGranted, isUnknown: false, HistoryFunction.Read, seen.IsGranted ? seen.Value : null);
            token = seen.IsGranted ? token.Join(seen.Point.Token) : token;

            void Record(bool counts, bool isUnknown, HistoryFunction function, string? value)
            {
                int returned = isUnknown ? HistoryOperation.Never : _events++;
                _history.AddRange(counts ? [new(invoked, returned, process, function, key, value, null)] : []);
            }
        }
    }

    [Replicated]
    internal sealed partial class Cells
    {
        private readonly Table<string, string> _cells = [];

        [Command]
        public string Set(string key, string value) => _cells[key] = value;

        [Query]
        public string? Get(string key) => _cells.GetValueOrDefault(key);
    }
}
