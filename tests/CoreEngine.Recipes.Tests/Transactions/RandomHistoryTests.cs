using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Storage;
using CoreEngine.Recipes.Tests.Sharding;
using CoreEngine.Recipes.Transactions;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Histories;
using Xunit;

namespace CoreEngine.Recipes.Tests.Transactions;

/// <summary>Random list-append transactions under kills, lost and late messages, moves and wrong clocks.</summary>
public sealed class RandomHistoryTests
{
    [Fact]
    public void Random_histories_are_serializable() => AssertSerializable(0, 12);

    [Fact]
    [Trait("Category", "Long")]
    public void Random_histories_are_serializable_over_many_seeds() => AssertSerializable(12, 1000);

    [Fact]
    public void Snapshot_isolation_shows_write_skew_and_no_other_anomaly()
    {
        IEnumerable<TransactionAnomaly> found = Enumerable.Range(0, 6)
            .SelectMany(static seed => Check(seed, Isolation.Snapshot).Anomalies).Select(static one => one.Kind);
        Assert.Equal([TransactionAnomaly.G2Item], found.Distinct());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Labels_hold_on_random_histories(bool waits)
    {
        for (int seed = 0; seed < 2; seed++)
        {
            var run = new ListAppendRun(Isolation.Serializable, skewMs: 40, waits);
            FakeBank.RunCostly(run.RunAsync, seed);
            Assert.Equal(Judgement.Holds, SerializabilityChecker.Check(run.History).Judgement);
            List<TimedResult> labelled = run.Commits.FindAll(static it => it.Result.Certificate is not null);
            Assert.InRange(labelled.Count, 20, int.MaxValue);
            Assert.All(labelled, it => Assert.Equal(waits, it.Result.Guarantee.Order.HasFlag(Order.RealTime)));
            bool isReversed = labelled.Exists(first =>
                labelled.Exists(next => first.End <= next.Start && first.Result.Timestamp >= next.Result.Timestamp));
            Assert.False(waits && isReversed, $"Seed {seed}: timestamps contradict real time.");
            Assert.Equal(waits, !run.HasEarlyRead);
        }
    }

    private static void AssertSerializable(int first, int count)
    {
        int transactions = 0;
        for (int seed = first; seed < first + count; seed++)
        {
            SerializabilityVerdict verdict = Check(seed, Isolation.Serializable);
            Assert.True(verdict.Judgement == Judgement.Holds, $"Seed {seed}: {verdict.Explanation}");
            transactions += verdict.Transactions;
        }

        Assert.True(transactions > 40 * count, $"Only {transactions} transactions committed.");
    }

    private static SerializabilityVerdict Check(int seed, Isolation isolation)
    {
        var run = new ListAppendRun(isolation, skewMs: (seed % 3) switch { 0 => 0, 1 => 240, _ => 600 });
        StoreLimits? tight = seed % 2 == 0 ? null : new StoreLimits { OldBytesMax = 600, DecisionsMax = 16 };
        FakeBank.RunCostly(run.RunAsync, seed, tight);
        return SerializabilityChecker.Check(run.History);
    }

    private sealed record TimedResult(TimeSpan Start, TimeSpan End, TransactionResult Result);

    private sealed class ListAppendRun(Isolation isolation, int skewMs, bool waits = false)
    {
        private static readonly string[] Keys = ["b", "c", "d", "i", "j", "l", "q", "r", "s"];

        private readonly List<(Transaction Transaction, TransactionStep[] Steps)> _unknown = [];
        private readonly List<(long Element, ulong Slowest)> _reads = [];
        private readonly Dictionary<long, ulong> _committedAt = [];
        private FakeBank _bank = null!;
        private int _processes;
        private int _element;

        internal List<TransactionEvent> History { get; } = [];

        internal List<TimedResult> Commits { get; } = [];

        /// <summary>Whether a read returned a commit that a snapshot on the slowest clock would then have missed.
        /// </summary>
        internal bool HasEarlyRead => _reads.Exists(it => _committedAt.GetValueOrDefault(it.Element) > it.Slowest);

        private TestCluster Cluster => _bank.Cluster;

        internal async Task RunAsync(FakeBank bank)
        {
            _bank = bank;
            Cluster.FaultRate = 0.03;
            var work = Task.WhenAll(Enumerable.Range(0, 5).Select(_ => WorkAsync()));
            await DisturbAsync(work);
            await work;
            Cluster.FaultRate = 0;
            Cluster.DataGroups.ToList().ForEach(static group => group.ClockOffset = TimeSpan.Zero);
            await MoveScenarioTests.SettleAsync(Cluster);
            await Cluster.DelayAsync(6000);

            FakeUser last = await bank.NewUserAsync();
            await last.Store.Resolver.SweepAsync(CancellationToken.None);
            await last.Store.Resolver.SweepAsync(CancellationToken.None);
            Assert.Equal((0, 0), (bank.Locks, bank.Unfinished));
            TransactionStep[] all = [.. Keys.Select(static key => Read(key, null))];
            Record(0, HistoryEventType.Invoke, all);
            await ExecuteAsync(last.Store.Begin(new() { Isolation = isolation }), all);
            Record(0, HistoryEventType.Ok, all);
            await CheckOutcomesAsync(last, [.. all.SelectMany(static step => step.List!)]);
        }

        private static TransactionStep Read(string key, byte[]? value) => new(
            TransactionFunction.Read, key, 0, value?.Chunk(4).Select(static it => (long)FakeBank.Number(it)).ToArray());

        /// <summary>The checker does not notice a committed append that nobody reads, nor check resolved outcomes.
        /// </summary>
        private async Task CheckOutcomesAsync(FakeUser user, HashSet<long> present)
        {
            Assert.All(
                History.Where(static it => it.Type == HistoryEventType.Ok).SelectMany(static it => it.Steps),
                step => Assert.True(step.Element == 0 || present.Contains(step.Element), $"Lost {step}."));
            foreach ((Transaction transaction, TransactionStep[] steps) in _unknown)
            {
                bool[] found =
                    [.. steps.Where(static it => it.Element != 0).Select(it => present.Contains(it.Element))];
                Assert.InRange(found.Distinct().Count(), 0, 1);
                if (transaction.Id.IsValid
                    && await user.Store.ResolveAsync(transaction.Id) is { Outcome: not Outcome.Unknown } result)
                {
                    Assert.Equal(found[0], result.IsCommitted);
                }
            }
        }

        private async Task DisturbAsync(Task work)
        {
            while (!work.IsCompleted)
            {
                Cluster.DataGroups.ToList().ForEach(group => group.ClockOffset = Skew());
                string key = Keys[Cluster.Random.Next(Keys.Length)];
                if (skewMs > 500 && Cluster.Random.Next(8) == 0 && Cluster.OwnerOf(key) is { } jumping)
                {
                    jumping.ClockOffset = TimeSpan.FromDays(Cluster.Random.Next(4000));
                }

                await Cluster[1].Map.SplitAsync(key, Cluster.Map.Version, null, default);
                await Cluster.DelayAsync(Cluster.Random.Next(1500));
                await Cluster[2].Map.MergeAsync(Keys[Cluster.Random.Next(Keys.Length)], Cluster.Map.Version, default);
            }
        }

        private async Task WorkAsync()
        {
            for (int left = 40; left > 0;)
            {
                FakeUser user = await _bank.NewUserAsync();
                user.Process.Clock.Offset = Skew();
                TimeSpan? bound = waits ? TimeSpan.FromMilliseconds(skewMs) : null;
                user = user with { Store = new StoreClient(user.Process.Router, TimeSpan.FromSeconds(10), bound) };
                int process = ++_processes;
                while (left-- > 0 && await TransactAsync(user, process))
                {
                    await Cluster.DelayAsync(Cluster.Random.Next(40));
                }
            }
        }

        /// <returns>False if the outcome is unknown, which ends a process.</returns>
        private async Task<bool> TransactAsync(FakeUser user, int process)
        {
            TransactionStep[] steps = [.. Enumerable.Range(0, Cluster.Random.Next(1, 5)).Select(_ => RandomStep())];
            Record(process, HistoryEventType.Invoke, steps);
            TransactionStep[] invoked = [.. steps];
            Transaction transaction = user.Store.Begin(new() { Isolation = isolation });
            Task<Outcome> run = ExecuteAsync(transaction, steps);
            if (Cluster.Random.Next(25) == 0)
            {
                await Task.WhenAny(run, Cluster.DelayAsync(Cluster.Random.NextDouble() * 8));
                Cluster.Kill(user.Process);
            }

            Outcome outcome = user.Process.IsAlive || run.IsCompleted ? await run : Outcome.Unknown;
            HistoryEventType type = outcome switch
            {
                Outcome.Committed => HistoryEventType.Ok,
                Outcome.Refused => HistoryEventType.Fail,
                _ => HistoryEventType.Info,
            };
            Record(process, type, outcome == Outcome.Committed ? steps : invoked);
            _unknown.AddRange(outcome == Outcome.Unknown ? [(transaction, invoked)] : []);
            return outcome != Outcome.Unknown && user.Process.IsAlive;
        }

        /// <summary>Fills in the reads. Some keys are read by a scan of their neighbourhood, or together with the
        /// others.</summary>
        private async Task<Outcome> ExecuteAsync(Transaction transaction, TransactionStep[] steps)
        {
            TimeSpan start = _bank.Now;
            try
            {
                for (int i = 0; i < steps.Length; i++)
                {
                    string key = steps[i].Key;
                    var around = new KeyRange($"{(char)(key[0] - 1)}~", $"{(char)(key[0] + 1)}");
                    byte[] list = Cluster.Random.Next(6) switch
                    {
                        < 2 => (await transaction.ScanAsync(around).SingleOrDefaultAsync()).Value,
                        2 => (await transaction.GetManyAsync([.. steps.Select(static it => (StoreKey)it.Key)]))[i],
                        _ => await transaction.GetAsync(key),
                    } ?? [];
                    RecordRead(list, steps);
                    if (steps[i].Function == TransactionFunction.Read)
                    {
                        steps[i] = Read(key, list);
                    }
                    else
                    {
                        transaction.Put(key, [.. list, .. FakeBank.Bytes((int)steps[i].Element)]);
                    }
                }
            }
            catch (StoreException)
            {
                return Outcome.Refused;
            }

            TransactionResult result = await transaction.CommitAsync();
            Visibility chosen = isolation == Isolation.Snapshot ? Visibility.Snapshot : Visibility.Serializable;
            Assert.Equal(result.IsCommitted ? chosen : Visibility.Fractured, result.Guarantee.Visibility);
            Array.ForEach(steps, step => _committedAt[step.Element] = result.IsCommitted ? result.Timestamp : 0);
            Commits.Add(new(start, _bank.Now, result));
            return result.Outcome;
        }

        private void RecordRead(byte[] list, TransactionStep[] own)
        {
            ulong slowest = HybridTime.Of(Cluster[1].Time.GetUtcNow().AddMilliseconds(-skewMs));
            _reads.AddRange(Read("", list).List!.Except(own.Select(static it => it.Element))
                .Select(element => (element, slowest)));
        }

        private TransactionStep RandomStep()
        {
            string key = Keys[Cluster.Random.Next(Keys.Length)];
            bool reads = Cluster.Random.Next(5) < 3;
            return reads ? Read(key, null) : new(TransactionFunction.Append, key, ++_element, null);
        }

        private TimeSpan Skew() => TimeSpan.FromMilliseconds(Cluster.Random.Next(-skewMs, skewMs + 1));

        private void Record(int process, HistoryEventType type, TransactionStep[] steps) =>
            History.Add(new TransactionEvent(History.Count, _bank.Now.Ticks * 100, process, type, [.. steps]));
    }
}
