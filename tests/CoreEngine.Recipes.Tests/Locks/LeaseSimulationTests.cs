using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Recipes.Locks;
using Xunit;

namespace CoreEngine.Recipes.Tests.Locks;

/// <summary>The holder's rule, the expiry rule and the table, in virtual time with a hostile network.</summary>
public sealed class LeaseSimulationTests
{
    [Fact]
    public void Compose_LK05_Lost_late_and_duplicated_renewals_never_outlast_the_holder()
    {
        Run[] runs = [.. Enumerable.Range(1, 300).Select(static seed => new Run(seed, replicaRate: 1.05))];

        Assert.All(runs, static run => Assert.True(run.IsSafe(), $"seed {run.Seed} expired a running holder"));
        Assert.Contains(runs, static run => run.Confirmed > 10);
        Assert.Contains(runs, static run => run.RefusedExpiries > 0);
    }

    [Fact]
    public void Clocks_far_outside_the_rate_assumption_are_unsafe() =>
        Assert.Contains(Enumerable.Range(1, 300), static seed => !new Run(seed, replicaRate: 1.5).IsSafe());

    /// <summary>One holder, and three replicas that lag and restart. Stamps jump forward by up to a day.</summary>
    private sealed class Run(int seed, double replicaRate)
    {
        private const int LeaseMs = 1000;
        private const int StepMs = 10;

        private readonly Model.Prng _random = new((ulong)seed);
        private readonly PriorityQueue<Action, int> _network = new();
        private readonly List<(LockCommand Command, ulong Stamp)> _log = [];
        private readonly LockTable _committed = new();
        private readonly Replica[] _replicas = [new(), new(), new()];
        private readonly HolderLease _lease = new(TimeSpan.FromMilliseconds(LeaseMs), TimeSpan.Zero);
        private int _nowMs;
        private ulong _stamp;

        internal int Seed => seed;

        internal int Confirmed { get; private set; }

        internal int RefusedExpiries { get; private set; }

        private TimeSpan Now => TimeSpan.FromMilliseconds(_nowMs);

        /// <summary>Runs until the session expires, and returns whether the holder had had its time to stop.</summary>
        internal bool IsSafe()
        {
            var key = new SessionKey((ulong)Commit(new(LockOperation.Open, new(0, 7), LeaseMs)).Value, 7);
            for (; _committed.Sessions.Count > 0; _nowMs += StepMs)
            {
                Assert.True(_nowMs < 600_000, "the session never expired");
                if (Now < _lease.LostAt && _nowMs % (int)_lease.RenewalInterval.TotalMilliseconds == 0)
                {
                    Renew(key, Now);
                }

                Array.ForEach(_replicas, Step);
                while (_network.TryPeek(out _, out int due) && due <= _nowMs && _committed.Sessions.Count > 0)
                {
                    _network.Dequeue()();
                }
            }

            return Now > _lease.LostAt && Now > _lease.StopAt;
        }

        private void Renew(SessionKey key, TimeSpan sentAt) => Deliver(() =>
        {
            if (Commit(new LockCommand(LockOperation.Renew, key)).Status == LockStatus.Ok)
            {
                Deliver(() => Confirm(sentAt));
            }
        });

        private void Confirm(TimeSpan sentAt)
        {
            if (Now < _lease.LostAt)
            {
                _lease.Confirm(sentAt);
                Confirmed++;
            }
        }

        private void Step(Replica replica)
        {
            replica.LagsUntilMs = Next(300) == 0 ? _nowMs + Next(3 * LeaseMs) : replica.LagsUntilMs;
            replica.Tracker = Next(500) == 0 ? new ExpiryTracker() : replica.Tracker;
            for (; _nowMs >= replica.LagsUntilMs && replica.Applied < _log.Count; replica.Applied++)
            {
                (LockCommand command, ulong stamp) = _log[replica.Applied];
                replica.Table.Apply(command, (ulong)replica.Applied + 1, stamp);
            }

            foreach (LockCommand expire in replica.Tracker.Scan(replica.Table, Now * replicaRate, TimeSpan.Zero))
            {
                Deliver(() => RefusedExpiries += Commit(expire).Status == LockStatus.Superseded ? 1 : 0);
            }
        }

        private LockReply Commit(LockCommand command)
        {
            _stamp += Next(4) == 0 ? (ulong)Next(86_400_000) << 16 : 1;
            _log.Add((command, _stamp));
            return _committed.Apply(command, (ulong)_log.Count, _stamp);
        }

        /// <summary>Delivers zero, one or two copies, at once or up to two leases late.</summary>
        private void Deliver(Action message)
        {
            for (int copies = Next(8) switch { 0 => 0, 1 => 2, _ => 1 }; copies > 0; copies--)
            {
                _network.Enqueue(message, _nowMs + (Next(4) == 0 ? Next(2 * LeaseMs) : 0));
            }
        }

        private int Next(int bound) => (int)_random.Between(0, bound);
    }

    private sealed class Replica
    {
        internal LockTable Table { get; } = new();

        internal ExpiryTracker Tracker { get; set; } = new();

        internal int Applied { get; set; }

        internal int LagsUntilMs { get; set; }
    }
}
