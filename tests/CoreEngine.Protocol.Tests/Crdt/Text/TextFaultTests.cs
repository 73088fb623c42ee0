using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Text;

/// <summary>Goal: no character is lost, repeated or resurrected while replicas compact under faults. Method: real logs,
/// anti-entropy and cuts on a lossy simulated network, with an event log so short that state transfer is common.
/// </summary>
public sealed class TextFaultTests
{
    private static readonly byte[] Path = CrdtReplica.Path((ObjectKind.Text, "note"));

    [Fact]
    public void CrashesAndPartitions_KeepExactlyTheUndeletedCharacters() => Run(0, 1);

    [Fact]
    [Trait("Category", "Long")]
    public void CrashesAndPartitions_WithManySeeds() => Run(1, 25);

    private static void Run(int from, int to)
    {
        int compactions = Enumerable.Range(from, to - from).Sum(Run);
        Assert.True(compactions >= to - from, $"only {compactions} compactions");
    }

    private static int Run(int seed)
    {
        var world = new SyncWorld((ulong)seed, 3, new(5, 5, 0, true), eventBytesMax: 512, hasControl: true);
        world.RunUntil(() => world.Nodes.TrueForAll(static node => node.Keeper!.MayWrite));
        TextSession[] sessions = [new(1), new(2), new(3)];
        (var random, var alive, char next, int compactions) = (new Random(seed), new SortedSet<char>(), '\u0100', 0);
        for (int step = 0; step < 300; step++)
        {
            SyncNode node = world.Nodes[random.Next(3)];
            SharedText text = sessions[node.Id - 1].Text;
            int offset = random.Next(text.Length + 1);
            int count = random.Next(int.Min(3, text.Length - offset + 1));
            string word = $"{next++}{next++}";
            alive.ExceptWith(text.Substring(offset, count));
            alive.UnionWith(word);
            text.Replace(offset, count, word);
            if (node.IsUp && node.Keeper!.MayWrite)
            {
                compactions += random.Next(4) == 0 && Compact(node) ? 1 : 0;
                _ = Exchange(node, sessions[node.Id - 1]);
            }

            Disturb(world, node, random.Next(40));
            world.Run(random.Next(random.Next(3) == 0 ? 500 : 3) * SyncWorld.Ms);
        }

        world.Nodes.ForEach(node => Disturb(world, node, int.MaxValue));
        for (bool isDone = false; !isDone;)
        {
            world.RunUntil(() => world.Nodes.TrueForAll(static node => node.Keeper!.MayWrite) && world.AreEqual());
            isDone = world.Nodes.Count(node => Exchange(node, sessions[node.Id - 1])) == 3;
        }

        world.Settle();
        string result = TextFeed.Read(world[1].State, RowOf(world[1])).Build(new EditorTable(), out _).ToString();
        Assert.True(alive.SequenceEqual(result.Order()), $"seed {seed}");
        Assert.True(sessions.All(session => session.Text.ToString() == result), $"seed {seed}");
        return compactions;
    }

    private static void Disturb(SyncWorld world, SyncNode node, int what)
    {
        if (what == 0 && node.IsUp)
        {
            node.Crash();
        }
        else if (what == 1)
        {
            world.Cut(node.Id);
        }
        else if (what == 2 && node.IsUp)
        {
            node.TakeSnapshot();
        }
        else if (what >= 25)
        {
            world.Join(node.Id);
            if (!node.IsUp)
            {
                node.Start();
            }
        }
    }

    /// <summary>Pulls, and sends every batch that it does not find stored. Some are therefore stored twice.</summary>
    /// <returns>Whether there was nothing to send.</returns>
    private static bool Exchange(SyncNode node, TextSession session)
    {
        int row = RowOf(node);
        while (row >= 0 && session.Pending.Count > 0 && node.State.Store.First(row, session.Pending.First().Key) >= 0)
        {
            session.Acknowledge();
        }

        session.Pull(TextFeed.Read(node.State, row, session.Position), null);
        session.Seal();
        foreach (TextEntry batch in session.Pending)
        {
            Propose(node, OperationCode.Add, batch.Key, batch.Value);
        }

        return session.Pending.Count == 0;
    }

    private static bool Compact(SyncNode node)
    {
        List<(OperationCode Code, byte[] Key, byte[] Value)> plan =
            TextCompaction.Plan(TextFeed.Read(node.State, RowOf(node)), isThorough: true);
        plan.ForEach(operation => Propose(node, operation.Code, operation.Key, operation.Value));
        return plan.Count > 0;
    }

    private static int RowOf(SyncNode node) => node.State.Store.Objects.Find(Path);

    private static void Propose(SyncNode node, OperationCode code, byte[] key, byte[] value)
    {
        var command = new ByteBuffer();
        command.Byte((byte)DocumentCommand.Operations);
        Operation.Write(command, code, Path, key, value);
        node.Propose(command.Written);
    }
}
