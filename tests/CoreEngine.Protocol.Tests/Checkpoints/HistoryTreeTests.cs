using System;
using System.Collections.Generic;
using System.Numerics;
using System.Security.Cryptography;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Checkpoints;

public sealed class HistoryTreeTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(5)]
    [InlineData(8)]
    public void RetainedLeaves_LeadToTheRfc6962RootOfEveryLaterVersion(int window)
    {
        var tree = new HistoryTree(1, window);
        List<byte[]> leaves = [];
        List<(TreeVersion Version, Digest Root)> versions = [];
        for (ulong index = 1; index <= 70; index++)
        {
            byte[] record = new byte[EntryCodec.RecordSize(EntryFlags.None, HistoryLeaf.TargetBytes)];
            EntryCodec.WriteCommand(record, 1, index, 1, index, new byte[HistoryLeaf.TargetBytes]);
            var leaf = new HistoryLeaf(index);
            leaf.Add(record, out _);
            leaves.Add(SHA256.HashData(leaf.Bytes));
            tree.Add(record, out _);
            tree = RoundTrip(tree, window);
            versions.Add((tree.Version(), Digest.Read(Root([.. leaves, SHA256.HashData(tree.Tail.Bytes)]))));

            Assert.Equal(versions[^1].Root, tree.RootOf(tree.Version()));
            Assert.Equal(ulong.Min(index, (ulong)window), index + 1 - tree.OldestIndex);
            for (ulong old = tree.OldestIndex; old <= index; old++)
            {
                foreach ((TreeVersion version, Digest root) in versions[(int)(old - 1)..])
                {
                    List<PathStep> path = tree.PathOf(tree.LeafOf(old), version);
                    Assert.Equal(root, HistoryTree.Fold(Digest.Read(leaves[(int)old - 1]), path));
                }
            }
        }
    }

    [Fact]
    public void CommandsAddedInRuns_GiveTheSameTreeAsOneByOne()
    {
        var single = new HistoryTree(1);
        var records = new ByteBuffer();
        for (ulong index = 1; index <= 3000; index++)
        {
            byte[] command = new byte[index % 500 == 0 ? 9000 : index % 70];
            Array.Fill(command, (byte)(index % 251));
            Span<byte> record = records.Take(EntryCodec.RecordSize(EntryFlags.None, command.Length));
            EntryCodec.WriteCommand(record, 1, index, 1 + (index / 700), index, command);
            single.Add(record, out _);
        }

        var batched = new HistoryTree(1);
        int inRuns = 0;
        for (ReadOnlySpan<byte> rest = records.Written; !rest.IsEmpty;)
        {
            rest = rest[batched.Add(rest, out _)..];
            rest = rest[batched.Tail.AddCommands(rest, out int count)..];
            inRuns += count;
        }

        Assert.InRange(inRuns, 2900, 2999);
        Assert.Equal(single.Tail.Next, batched.Tail.Next);
        Assert.Equal(single.RootOf(single.Version()), batched.RootOf(batched.Version()));
    }

    private static HistoryTree RoundTrip(HistoryTree tree, int window)
    {
        var bytes = new ByteBuffer();
        tree.Write(bytes);
        var reader = new FieldReader(bytes.Written);
        return HistoryTree.Read(ref reader, window)!;
    }

    private static byte[] Root(ReadOnlySpan<byte[]> leaves)
    {
        int split = 1 << BitOperations.Log2((uint)leaves.Length - 1);
        return leaves.Length == 1
            ? leaves[0]
            : SHA256.HashData([1, .. Root(leaves[..split]), .. Root(leaves[split..])]);
    }
}
