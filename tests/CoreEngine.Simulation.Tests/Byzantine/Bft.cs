using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>Steps for scenarios with whole HotStuff replicas. The world's monitors check each of them.</summary>
internal static class Bft
{
    internal const long Millisecond = ByzantineWorld.Millisecond;
    internal const long Second = ByzantineWorld.Second;

    /// <summary>A command that no client proposes. The monitors report it if it is applied.</summary>
    internal const ulong Invented = HistoryMonitor.FaultyValues - 1;

    /// <summary>Starts four replicas and commits a command. Replica 1 leads.</summary>
    internal static ByzantineWorld Start(params uint[] faulty) => Start(new ByzantineOptions { Faulty = faulty });

    internal static ByzantineWorld Start(ByzantineOptions options)
    {
        var world = new ByzantineWorld(options);
        world.StartAll();
        world.CommitEverywhere();
        return world;
    }

    internal static T Await<T>(this ByzantineWorld world, Task<T> call)
    {
        world.RunUntil(() => call.IsCompleted);
        return call.Result;
    }

    internal static Receipt Commit(this ByzantineWorld world, uint replica, int padding = 0)
    {
        Receipt receipt = world.Await(world.Clients.WriteAsync(world[replica], padding));
        Assert.True(receipt.Outcome == Outcome.Committed, $"{receipt}; {world}");
        return receipt;
    }

    /// <summary>Commits a command and waits until every running honest replica has applied it.</summary>
    internal static void CommitEverywhere(this ByzantineWorld world)
    {
        ByzantineReplica[] running = Array.FindAll(world.Honest, replica => replica.IsHealthy);
        world.Commit(running[0].Id);
        world.RunUntil(() => running.All(replica => replica.Machine.Entries.Count == world.History.Entries.Count));
    }

    internal static Session OpenSession(this ByzantineWorld world, uint replica, SessionOptions? options = null)
    {
        Session session = world.Await(CheckedClients.OpenSessionAsync(world[replica], options ?? new()));
        Assert.True(session.IsOpen, session.Opening.ToString());
        return session;
    }

    internal static Receipt WriteOnce(this ByzantineWorld world, uint replica, EntryIdentity identity) =>
        world.Await(world.Clients.WriteAsync(world[replica], world.Clients.NextValue(), identity));

    /// <summary>Has a faulty replica order a batch of its own, and waits until it is committed.</summary>
    internal static void Order(this ByzantineWorld world, uint liar, byte[] batchBody)
    {
        Assert.True(new Forger(world[liar]).TrySubmit(batchBody));
        world.RunUntil(() => world[liar].Driver.Consensus.Core.OpenBatches == 0);
    }

    /// <summary>Sends a dishonest frame and waits until its recipient's engine has read it.</summary>
    internal static void Deliver(this ByzantineWorld world, Frame frame)
    {
        ByzantineReplica victim = world[frame.Header.To];
        long before = victim.Lies(frame.Type);
        world[frame.Header.From].Endpoint.Send(frame);
        world.RunUntil(() => victim.Lies(frame.Type) > before);
    }

    internal static long Lies(this ByzantineReplica replica, MessageType type) => replica.LiesReceived[(int)type];

    /// <summary>Every honest replica saw the faulty leader's proposal, rejected it and moved to a later term.</summary>
    internal static void AssertLeaderRejected(this ByzantineWorld world, Func<DroppedMessages, long> reason) =>
        Assert.All(world.Honest, replica =>
        {
            Assert.NotEqual(0, replica.Lies(MessageType.HotStuffProposal));
            Assert.NotEqual(0, reason(replica.Status.Dropped));
            Assert.NotEqual(1u, replica.Group.Status.Leader);
        });
}
