using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Documents;
using CoreEngine.Simulation.Histories;
using CoreEngine.Simulation.Monitoring;
using CoreEngine.Simulation.Tests.Checkers;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: results keep what their labels promise. Method: clients that move between replicas under partitions and
/// crashes, whose histories are filtered by label and checked; and planted false labels.
/// </summary>
public sealed class LabelTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void DocumentReadsLabelledCausal_AreCausallyConsistent(ulong seed)
    {
        using var clients = new RoamingClients(seed);
        clients.Run(300);

        Assert.InRange(clients.Reads.Count(static read => read.IsCausal && read.Value is not null), 50, int.MaxValue);
        CausalVerdict verdict = CausalConsistencyChecker.Check(clients.HistoryOf(static read => read.IsCausal));
        Assert.True(verdict.Judgement == Judgement.Holds, verdict.Explanation);
    }

    [Theory]
    [InlineData(Level.Local)]
    [InlineData(Level.Quorum)]
    public void ACausalLabelOnAReadWithoutAToken_IsCaught(Level mislabelled)
    {
        using var clients = new RoamingClients(1);
        clients.Run(300);

        CausalVerdict verdict =
            CausalConsistencyChecker.Check(clients.HistoryOf(read => read.IsCausal || read.Level == mislabelled));
        Assert.Equal(Judgement.Violated, verdict.Judgement);
    }

    [Fact]
    public void ASignedLabelInARaftGroup_IsCaught()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        Receipt receipt = script.Commit(1);
        ulong signed = Contract.HotStuff.Fingerprint();
        receipt = receipt with { Certificate = receipt.Certificate with { Contract = signed } };

        script.World.Answered(script[1], script.World.NextValue(), receipt);
        AssertCaught(script.World, Monitor.ReceiptEvidence, "Auth(cert)");
    }

    [Fact]
    public void ARepeatLabelledFresh_IsCaught()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        Receipt receipt = script.Commit(1);
        World world = script.World;
        _ = world.Committed.Acknowledged.Remove(world.Proposed);
        var checker = new SessionChecker(world);
        checker.Answered(script[1], session: 1, sequence: 1, world.Proposed, receipt, reply: 0);
        Receipt repeat = receipt with { IsRepeat = true };
        checker.Answered(script[1], session: 1, sequence: 1, world.Proposed, repeat, reply: 0);
        Assert.Null(world.Violation);

        checker.Answered(script[1], session: 1, sequence: 1, world.Proposed, receipt, reply: 0);
        AssertCaught(world, Monitor.SessionResult, "labelled fresh twice");
    }

    private static void AssertCaught(World world, Monitor monitor, string words)
    {
        InvariantException caught = Assert.Throws<InvariantException>(world.ThrowIfBroken);
        Assert.Equal(monitor, world.Violation!.Monitor);
        Assert.Contains(words, caught.Message, StringComparison.Ordinal);
    }

    public enum Level
    {
        Local,
        Quorum,
        Token,
    }

    private sealed record LabelledRead(int Position, Level Level, bool IsCausal, string? Value);

    /// <summary>Clients that write unique values to few registers, each time at a random replica.</summary>
    private sealed class RoamingClients(ulong seed) : IDisposable
    {
        private const int Clients = 3;

        private readonly Script _script = new(new WorldOptions
        {
            Seed = seed,
            ProposalTimeoutMs = 300,
            Document = new DocumentOptions { Number = DocumentPart.Number, Copies = 1 },
        });

        private readonly Prng _random = new(seed);
        private readonly DocumentToken[] _tokens = new DocumentToken[Clients];
        private readonly List<HistoryOperation> _operations = [];

        internal List<LabelledRead> Reads { get; } = [];

        private World World => _script.World;

        public void Dispose() => _script.Dispose();

        /// <summary>All writes, and the chosen reads.</summary>
        internal List<HistoryOperation> HistoryOf(Func<LabelledRead, bool> isIncluded)
        {
            HashSet<int> included = [.. Reads.Where(isIncluded).Select(static read => read.Position)];
            return [.. _operations.Where((it, at) => it.Function == HistoryFunction.Write || included.Contains(at))];
        }

        internal void Run(int steps)
        {
            World.StartAll();
            for (int step = 0; step < steps; step++)
            {
                _script.Until(
                    () => World.Replicas.All(static it => it.Document is { IsOpen: true, State.Actor: not 0 }),
                    "all replicas can write");
                SimulatedReplica replica = World[(uint)_random.Between(1, 4)];
                int client = (int)_random.Between(0, Clients);
                string key = $"key {_random.Between(0, 2)}";
                if (step % 20 == 19)
                {
                    Disturb(replica);
                }
                else if (_random.Chance(1, 2))
                {
                    Read(replica, client, key, (Level)_random.Between(0, 3));
                }
                else if (Read(replica, client, key, Level.Token))
                {
                    // A write follows the client's past only at a replica that has reached the client's token.
                    Write(replica, client, key, $"value {step}");
                    Read(World[(replica.Id % 3) + 1], client, key, (Level)_random.Between(0, 3));
                }
            }
        }

        private void Disturb(SimulatedReplica replica)
        {
            World.Network.Heal();
            if (_random.Chance(1, 3))
            {
                replica.PowerCut();
                replica.Start();
            }

            World.RunFor(Script.Second);
            if (_random.Chance(2, 3))
            {
                World.Network.Isolate(replica.Id);
            }
        }

        private bool Read(SimulatedReplica replica, int client, string key, Level level)
        {
            DocumentRead read = level switch
            {
                Level.Token => DocumentRead.AtLeast(_tokens[client]),
                Level.Quorum => DocumentRead.Quorum(2),
                _ => DocumentRead.Local,
            };
            Reading<string?> reading = Await(replica, replica.Document!.Document!.Register(key).ReadAsync(read));
            if (!reading.IsGranted)
            {
                Assert.Equal(Guarantee.Bottom, reading.Guarantee);
                return false;
            }

            Assert.True(reading.Guarantee.IsAtLeast(Guarantee.DocumentWrite));
            bool isCausal = reading.Guarantee.Order.HasFlag(Order.Causal);
            Reads.Add(new LabelledRead(_operations.Count, level, isCausal, reading.Value));
            Record(client, HistoryFunction.Read, key, reading.Value, reading.Token);
            return true;
        }

        private void Write(SimulatedReplica replica, int client, string key, string value)
        {
            DocumentReceipt receipt = Await(replica, replica.Document!.Document!.Register(key).SetAsync(value));
            Assert.True(receipt.Guarantee == Guarantee.DocumentWrite, $"{value}: {receipt}");
            Record(client, HistoryFunction.Write, key, value, receipt.Token);
        }

        private void Record(int client, HistoryFunction function, string key, string? value, in DocumentToken token)
        {
            _tokens[client] = _tokens[client].Join(token);
            int invoked = 2 * _operations.Count;
            _operations.Add(new HistoryOperation(invoked, invoked + 1, client, function, key, value, null));
        }

        private T Await<T>(SimulatedReplica replica, ValueTask<T> call)
        {
            Task<T> task = call.AsTask();
            replica.Wake();
            _script.Until(() => task.IsCompleted, "the call ends");
            return task.Result;
        }
    }
}
