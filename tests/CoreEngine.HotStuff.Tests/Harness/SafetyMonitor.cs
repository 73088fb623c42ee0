using System;
using System.Collections.Generic;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>Checks the invariants on everything that honest nodes send and deliver.</summary>
internal sealed class SafetyMonitor(Cluster cluster)
{
    private const int VoteOffset = 32;

    private readonly Dictionary<(uint, ulong), int> _heights = [];
    private readonly Dictionary<uint, ulong> _sequences = [];

    /// <summary>The longest log that any honest node has ever delivered.</summary>
    internal List<LogEntry> History { get; } = [];

    internal int HeightOf((uint, ulong) batch) => _heights.GetValueOrDefault(batch, int.MaxValue);

    internal void OnSend(Node node, MessageType type, ReadOnlySpan<byte> body)
    {
        ReadOnlySpan<byte> record = node.Disk.Safety;
        if (type is MessageType.HotStuffVote or MessageType.HotStuffTimeout)
        {
            int offset = VoteOffset + (type == MessageType.HotStuffVote ? 0 : Statement.Bytes);
            ReadOnlySpan<byte> statement = body[^SignedStatement.Bytes..^Signature.Bytes];
            Assert.True(!record.IsEmpty && record[offset..].StartsWith(statement), "sent before it was durable");
        }
        else if (type == MessageType.HotStuffProposal)
        {
            ulong ledTerm = record.IsEmpty ? 0 : BitConverter.ToUInt64(record[16..]);
            Assert.True(ledTerm == node.Core.Term, "proposed before the term was durable");
        }
        else if (type == MessageType.HotStuffBatch && new BatchHeader(body).Origin == node.Member)
        {
            ulong boot = record.IsEmpty ? 0 : BitConverter.ToUInt64(record[8..]);
            Assert.True(boot == new BatchHeader(body).Sequence >> BatchHeader.CounterBits, "boot count not durable");
        }
    }

    internal void OnCommit(Node node, LogEntry entry)
    {
        if (!node.IsHonest)
        {
            return;
        }

        int height = node.Log.Count;
        Assert.True(new Block(entry.Encoded).Height == (ulong)height, "delivered out of order");
        if (height <= History.Count)
        {
            Assert.True(History[height - 1].Encoded.AsSpan().SequenceEqual(entry.Encoded), "fork");
            Assert.True(History[height - 1].State.AsSpan().SequenceEqual(entry.State), "states differ");
            return;
        }

        History.Add(entry);
        foreach (BatchRange batch in entry.Batches)
        {
            Assert.True(_heights.TryAdd((batch.Origin, batch.Sequence), height), "executed twice");
            Assert.True(batch.Sequence > _sequences.GetValueOrDefault(batch.Origin), "batches were reordered");
            _sequences[batch.Origin] = batch.Sequence;
        }
    }

    internal void OnEvidence(uint replica, EvidenceKind kind, ReadOnlySpan<byte> evidence)
    {
        Assert.True(Equivocation.Verify(evidence, new Committee(cluster.Ring), out uint named, out EvidenceKind found));
        Assert.True(named == replica && found == kind);
        Assert.False(cluster[cluster.Ring.IndexOf(replica)].IsHonest, "an honest replica equivocated");
    }
}
