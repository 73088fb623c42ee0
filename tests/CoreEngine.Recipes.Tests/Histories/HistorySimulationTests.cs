using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Recipes.Tests.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Histories;

/// <summary>Goal: nothing outside a cluster confuses two of its histories. Method: a seed orders restores, a new format
/// and a forced recovery, and the work of sinks, feed consumers, token holders and clients that live through them all.
/// The engines run in real time, so a seed fixes the steps but not their timing.</summary>
public sealed class HistorySimulationTests(ITestOutputHelper output)
{
    public static TheoryData<int> ManySeeds => [.. Enumerable.Range(2, 30)];

    [Fact]
    [Trait("Category", "Slow")]
    public Task Outsiders_survive_restores_formats_and_forced_recoveries() => RunAsync(1);

    /// <summary>Both restores continue the same data, so only the history distinguishes them.</summary>
    [Fact]
    public async Task A_client_notices_each_restore_of_one_backup()
    {
        await using var simulation = new Simulation(0, output);
        await simulation.RestoreTwiceAsync();
    }

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(ManySeeds))]
    public Task Many_seeds(int seed) => RunAsync(seed);

    private async Task RunAsync(int seed)
    {
        await using var simulation = new Simulation((ulong)seed, output);
        await simulation.RunAsync();
    }

    private enum Change
    {
        RestoreOlder,
        RestoreNewer,
        RestoreAny,
        Format,
        ForceRecovery,
    }

    private sealed class Simulation : IAsyncDisposable
    {
        private const int StepsPerHistory = 40;

        private readonly Prng _random;
        private readonly ITestOutputHelper _output;
        private readonly MailDatabase _database = new();
        private readonly FencingEndpoint _endpoint = new();
        private readonly RestoredCluster _cluster;
        private readonly List<byte[]> _backups = [];
        private readonly FeedConsumer[] _consumers = [new(), new(), new()];
        private readonly Shopper[] _shoppers = [new(), new(), new()];
        private readonly List<(SessionToken Token, string Text)> _sessionTokens = [];
        private readonly List<(DocumentToken Token, string Text, int History)> _documentTokens = [];
        private readonly ConcurrentDictionary<(string Id, string Text), bool> _delivered = [];
        private volatile bool _areSinksDown;
        private int _history;
        private int _next;

        internal Simulation(ulong seed, ITestOutputHelper output)
        {
            (_random, _output) = (new Prng(seed), output);
            IEffectSink[] sinks = [_database.CreateSink(RestoredCluster.Id), new DelegateSink(_endpoint.Deliver)];
            _cluster = new([.. sinks.Select(sink => new DelegateSink((batch, stop) => DeliverAsync(sink, batch, stop))
            {
                MaxBatchSize = sink.MaxBatchSize,
                MaxConcurrency = sink.MaxConcurrency,
            })]);
        }

        private int Copies => _cluster.Running.Count;

        internal async Task RunAsync()
        {
            List<Change> plan = [Change.RestoreNewer, Change.RestoreNewer, Change.RestoreOlder];
            foreach (Change change in (Change[])[Change.Format, Change.ForceRecovery, Change.RestoreAny])
            {
                plan.Insert((int)_random.Between(0, plan.Count + 1), change);
            }

            await _cluster.ReplaceAsync(null, SizeBefore(plan, 0));
            for (int i = 0; i < 3; i++)
            {
                await WorkAsync(StepsPerHistory / 2);
                await BackUpAsync();
            }

            for (int i = 0; i < plan.Count; i++)
            {
                _output.WriteLine($"{plan[i]} at step {_next}");
                await ChangeHistoryAsync(plan[i], SizeBefore(plan, i + 1));
                _history++;
                await WorkAsync(StepsPerHistory / 2);
                await BackUpAsync();
                await WorkAsync(StepsPerHistory / 2);
            }

            await CheckSinksAsync();
            foreach ((Shopper shopper, FeedConsumer consumer) in _shoppers.Zip(_consumers))
            {
                await shopper.SyncAsync(Any(_cluster.Running).Notes, Copies, _history);
                await ConsumeAsync(consumer, Any(_cluster.Running).Groups[0]);
            }

            int carried = _shoppers.Sum(shopper => shopper.Carried);
            _output.WriteLine($"{_delivered.Count} effects; unsent edits were carried over {carried} times");
            Assert.True(carried > 0 && !_delivered.IsEmpty);
        }

        internal async Task RestoreTwiceAsync()
        {
            Shopper shopper = _shoppers[0];
            await _cluster.ReplaceAsync(null, 1);
            await EditAndSyncAsync();
            await BackUpAsync();
            for (_history = 1; _history <= 2; _history++)
            {
                await _cluster.ReplaceAsync(_backups[0], 1);
                await EditAndSyncAsync();
            }

            Assert.Equal(2, shopper.Noticed);

            Task EditAndSyncAsync()
            {
                shopper.Edit(_next++, _random);
                return shopper.SyncAsync(_cluster.Running[0].Notes, Copies, _history);
            }
        }

        public async ValueTask DisposeAsync()
        {
            await _cluster.DisposeAsync();
            _database.Dispose();
        }

        private static async Task<List<string>> StateOfAsync(IGroup<Mailer> group)
        {
            List<string>? texts = null;
            await UntilAsync(async () => null !=
                (texts = (await group.QueryAsync(mailer => mailer.State.ToList())).ValueOrDefault()));
            return texts!;
        }

        private static async Task ConsumeAsync(FeedConsumer consumer, IGroup<Mailer> group)
        {
            List<string> expected = await StateOfAsync(group);
            await UntilAsync(() => consumer.TryCatchUpAsync(group.Group));
            Assert.True(expected.SequenceEqual(consumer.Texts), "A feed consumer keeps a wrong state.");
        }

        private int SizeBefore(List<Change> plan, int change) =>
            plan.ElementAtOrDefault(change) == Change.ForceRecovery || _random.Chance(1, 4) ? 3 : 1;

        private T Any<T>(IReadOnlyList<T> items) => items[(int)_random.Between(0, items.Count)];

        private Task ChangeHistoryAsync(Change change, int size) => change switch
        {
            Change.RestoreOlder => _cluster.ReplaceAsync(_backups[0], size),
            Change.RestoreNewer => _cluster.ReplaceAsync(_backups[1], size),
            Change.RestoreAny => _cluster.ReplaceAsync(Any(_backups), size),
            Change.Format => _cluster.ReplaceAsync(null, size),
            _ => _cluster.LoseMajorityAsync(Any(_cluster.Running), () => WorkAsync(StepsPerHistory / 2)),
        };

        private async Task WorkAsync(int steps)
        {
            for (int i = 0; i < steps; i++, _next++)
            {
                (Replica replica, Shopper shopper) = (Any(_cluster.Running), Any(_shoppers));
                await (_random.Between(0, 24) switch
                {
                    < 6 => MailAsync(replica),
                    < 8 => ConsumeAsync(Any(_consumers), replica.Groups[0]),
                    < 10 => ReadWithTokensAsync(replica),
                    < 12 => shopper.SyncAsync(replica.Notes, Copies, _history),
                    12 => shopper.SendAsync(replica.Notes, Copies),
                    13 => CheckSinksAsync(),
                    14 => replica.Groups[0].Group.SnapshotAsync().AsTask(),
                    15 => Run(shopper.Reload),
                    16 => Run(() => _areSinksDown = true),
                    _ => Run(() => shopper.Edit(_next, _random)),
                });
            }

            static Task Run(Action step)
            {
                step();
                return Task.CompletedTask;
            }
        }

        private async Task BackUpAsync()
        {
            Replica replica = Any(_cluster.Running);
            await UntilAsync(async () =>
            {
                using var backup = new MemoryStream();
                try
                {
                    _ = await replica.Engine.BackupAsync(backup);
                    _backups.Add(backup.ToArray());
                    return true;
                }
                catch (BackupException error) when (error.Refusal.IsTransient)
                {
                    return false;
                }
            });
        }

        private async Task MailAsync(Replica replica)
        {
            char key = Any(['a', 'b', 'c']);
            var mail = new Mail($"{key}", $"{key}{_next}");
            foreach (IGroup<Mailer> group in replica.Groups)
            {
                var once = IdempotencyKey.Of(Guid.NewGuid(), TimeSpan.FromHours(1));
                await UntilAsync(async () => (await group.ProposeAsync(mail, once)).Status == CommandStatus.Applied);
            }

            ReadResult point = default;
            Group first = replica.Groups[0].Group;
            await UntilAsync(async () => (point = await first.ReadAsync(Read.Linearizable)).IsGranted);
            _sessionTokens.Add((point.Token, mail.Text));
            DocumentChange change = new DocumentChange().Add(replica.Notes.Set("mail"), mail.Text);
            DocumentReceipt receipt = await replica.Notes.CommitAsync(change, Copies);
            if (receipt.Outcome == Outcome.Acknowledged)
            {
                _documentTokens.Add((receipt.Token, mail.Text, _history));
            }
        }

        /// <summary>Every token that was ever issued shows its write, or is refused for its history.</summary>
        private async Task ReadWithTokensAsync(Replica replica)
        {
            IGroup<Mailer> group = replica.Groups[0];
            _ = await StateOfAsync(group);
            foreach ((SessionToken token, string text) in _sessionTokens)
            {
                QueryResult<bool> read =
                    await group.QueryAsync(mailer => mailer.State.Contains(text), Read.AtLeast(token));
                bool isTold = read.Point.Refusal.Code == RefusalCode.NoHistory && token.History != group.Group.History;
                Assert.True(isTold || read.Value, $"The session token of {text} misleads: {read.Point.Refusal}");
            }

            foreach ((DocumentToken token, string text, int history) in _documentTokens)
            {
                Reading<bool> read = await replica.Notes.Set("mail").ContainsAsync(text, DocumentRead.AtLeast(token));
                bool isTold = read.Refusal.Code == RefusalCode.AnotherHistory && history != _history;
                Assert.True(isTold || read.Value, $"The document token of {text} misleads: {read.Refusal}");
            }
        }

        private ValueTask<DeliveryResult> DeliverAsync(IEffectSink sink, EffectBatch batch, CancellationToken stop)
        {
            foreach (CertifiedEffect effect in batch)
            {
                _delivered[(effect.Certificate.Id, effect.Text)] = true;
            }

            return _areSinksDown ? new(new DeliveryResult(DeliveryStatus.Unavailable)) : sink.DeliverAsync(batch, stop);
        }

        /// <summary>Once a backlog is empty, every effect of this history has been acknowledged.</summary>
        private async Task CheckSinksAsync()
        {
            _areSinksDown = false;
            Replica replica = _cluster.Running[0];
            Assert.True(_delivered.Keys.CountBy(seen => seen.Id).All(id => id.Value == 1), "An ID names two effects.");
            for (int i = 0; i < replica.Groups.Length; i++)
            {
                List<string> emitted = await StateOfAsync(replica.Groups[i]);
                await UntilAsync(async () =>
                    (await replica.Outboxes[i].GetStatusAsync()).ValueOrDefault()?.PendingEffects == 0);
                List<string> applied = i == 0 ? _database.Texts : _endpoint.Texts;
                Assert.True(applied.Distinct().Count() == applied.Count, $"Sink {i} applied an effect twice.");
                Assert.True(
                    !emitted.Except(applied).Any(),
                    $"Sink {i} acknowledged {string.Join(", ", emitted.Except(applied))} without applying it.");
            }
        }
    }
}
