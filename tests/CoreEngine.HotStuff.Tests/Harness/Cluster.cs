using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>Decides whether a message gets through. Type 0 stands for catching up from the sender's log.</summary>
internal delegate bool LinkFilter(Node from, Node to, MessageType type, ReadOnlySpan<byte> body);

/// <summary>Runs cores on a simulated network and clock, deterministically.</summary>
internal sealed class Cluster
{
    internal const long Hop = 1_000_000;
    internal const long Timeout = 60 * Hop;
    internal const long Skew = 1000 * Hop;

    private readonly PriorityQueue<Action, (long Time, long Order)> _events = new();
    private long _order;
    private (int Height, ulong Terms) _lastRead;

    /// <param name="twins">The first members, which get a second node each after the others.</param>
    internal Cluster(int members = 4, int rounds = 0, int twins = 0, int[]? leaders = null, KeyRing? ring = null)
    {
        Ring = ring ?? RingOf(members);
        Options = new CoreOptions
        {
            BaseTimeoutNs = Timeout,
            MaxClockSkewNs = Skew,
            RoundsPerLeader = rounds,
            LeaderOrder = leaders,
        };
        Monitor = new SafetyMonitor(this);
        Nodes = new Node[Ring.Count + twins];
        for (int i = 0; i < Nodes.Length; i++)
        {
            Nodes[i] = new Node(this, i, i % Ring.Count) { IsHonest = i % Ring.Count >= twins };
        }

        After(Timeout, CatchUp);
    }

    internal KeyRing Ring { get; }

    internal CoreOptions Options { get; }

    internal SafetyMonitor Monitor { get; }

    internal Node[] Nodes { get; }

    internal long Now { get; private set; }

    internal long Wall => Now + (1_000_000 * Hop);

    internal long DiskLatency { get; init; } = Hop / 10;

    internal long Deadline { get; init; } = long.MaxValue;

    internal LinkFilter? Filter { get; set; }

    internal Func<Node, MessageType, long>? Latency { get; set; }

    /// <summary>Nodes that always keep a batch open.</summary>
    internal Node[] Busy { get; set; } = [];

    /// <summary>Nodes that start a read after each new commit, and whenever one of them changes its term.</summary>
    internal Node[] Readers { get; set; } = [];

    internal Node this[int index] => Nodes[index];

    internal static KeyRing RingOf(int members, ulong epoch = 1, uint first = 1)
    {
        MemberKey[] keys = [.. Enumerable.Range(0, members).Select(i => SimulatedSignatures.Member(first + (uint)i))];
        var scope = new SigningScope(new ClusterId(1, 1), 1, epoch);
        Assert.True(KeyRing.TryCreate(SimulatedSignatures.Instance, scope, keys, out KeyRing? ring, out _));
        return ring;
    }

    internal void After(long delay, Action action) => _events.Enqueue(action, (Now + delay, _order++));

    internal void Send(Node from, uint to, MessageType type, ReadOnlySpan<byte> body)
    {
        Monitor.OnSend(from, type, body);
        for (int i = Ring.IndexOf(to); i < Nodes.Length; i += Ring.Count)
        {
            if (Filter?.Invoke(from, Nodes[i], type, body) != false)
            {
                Post(from, Nodes[i], type, body.ToArray());
            }
        }
    }

    internal void Run(long duration) => _ = TryRun(static () => false, duration);

    internal void RunUntil(Func<bool> condition, long limit = 200 * Timeout) =>
        Assert.True(TryRun(condition, limit), "no progress");

    /// <summary>Runs until every honest running node has delivered a batch.</summary>
    internal void Commit((uint, ulong) batch, long limit = 200 * Timeout)
    {
        Predicate<Node> isDone = node => !node.IsUp || !node.IsHonest || node.Has(batch);
        RunUntil(() => Array.TrueForAll(Nodes, isDone), limit);
    }

    /// <summary>Alternates between the events and the ticks of one instant, testing the condition after each.</summary>
    internal bool TryRun(Func<bool> condition, long limit)
    {
        long end = Now + limit;
        while (!condition())
        {
            long next = TickAll();
            if (condition())
            {
                break;
            }

            _ = _events.TryPeek(out _, out (long Time, long) first);
            next = long.Min(next, first.Time);
            Now = long.Clamp(next, Now, end);
            if (next > end)
            {
                return false;
            }

            while (_events.TryPeek(out _, out first) && first.Time <= Now)
            {
                _events.Dequeue()();
            }
        }

        return true;
    }

    private long TickAll()
    {
        (int, ulong) progress = (Monitor.History.Count, Readers.Aggregate(0UL, (sum, node) => sum + node.Core.Term));
        Array.ForEach(progress == _lastRead ? [] : Readers, static node => node.Read());
        _lastRead = progress;
        foreach (Node node in Busy)
        {
            if (node.Core.OpenBatches == 0)
            {
                _ = node.Core.TrySubmit([(byte)node.Index], out _);
            }
        }

        long next = long.MaxValue;
        foreach (Node node in Nodes)
        {
            for (int ticks = 0; node.IsUp && node.Core.Deadline <= Now; ticks++)
            {
                Assert.True(ticks < 8, "the core spins");
                node.Core.Tick(Now, Wall);
                Assert.True(node.Core.Fault is null, "fork");
                node.CheckReads();
            }

            next = node.IsUp ? long.Min(next, node.Core.Deadline) : next;
        }

        return next;
    }

    private void Post(Node from, Node to, MessageType type, byte[] body) =>
        After(Latency?.Invoke(from, type) ?? Hop, () =>
        {
            DropReason reason = to.IsUp ? to.Core.Receive(from.Replica, type, body) : DropReason.None;
            Assert.False(reason is DropReason.Malformed or DropReason.Forged, "a core sent an invalid message");
            to.CheckReads();
        });

    private void CatchUp()
    {
        foreach (Node node in Nodes)
        {
            foreach (Node peer in Nodes)
            {
                if (node.IsUp && peer.IsUp && peer.Log.Count > node.Log.Count
                    && Filter?.Invoke(peer, node, 0, []) != false)
                {
                    node.ImportFrom(peer);
                }
            }
        }

        After(Timeout, CatchUp);
    }
}
