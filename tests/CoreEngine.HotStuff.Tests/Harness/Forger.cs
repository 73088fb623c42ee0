using System;
using System.Linq;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.HotStuff.Tests;

/// <summary>A proposal before it is signed. The block is empty if it is certified again.</summary>
internal sealed record Draft(Certificate QC, Certificate TC, Statement Statement, byte[] Block);

/// <summary>Builds messages with any member's key, to test what a single core accepts.</summary>
internal sealed class Forger(Cluster cluster, KeyRing? ring = null)
{
    private long _blocks;

    internal static Certificate Genesis => new(SignatureDomain.Vote);

    internal static Certificate NoTC => new(SignatureDomain.Timeout);

    internal static byte[] Bytes(Action<ByteList> write)
    {
        var list = new ByteList();
        write(list);
        return list.Span.ToArray();
    }

    internal static byte[] Certificates(Certificate qc, Certificate? tc = null) =>
        [.. Bytes(qc.WriteTo), .. Bytes((tc ?? NoTC).WriteTo)];

    internal static byte[] BlockReply(byte[] block, params byte[] proof) =>
        [.. BitConverter.GetBytes((long)block.Length), .. block, .. proof];

    internal static Draft Again(Certificate qc, Certificate tc) =>
        new(qc, tc, qc.Statement with { View = new View(tc.View.Term + 1, 0), Justify = qc.View }, []);

    /// <summary>Overwrites a word of the block's head and updates the ID to match.</summary>
    internal static Draft Edit(Draft draft, int offset, long value)
    {
        byte[] block = [.. draft.Block];
        BitConverter.GetBytes(value).CopyTo(block, offset);
        var id = Model.Digest.Of(block.AsSpan(0, new Block(draft.Block).HeadBytes));
        return draft with { Block = block, Statement = draft.Statement with { BlockId = id } };
    }

    internal SignedStatement Sign(int member, SignatureDomain domain, in Statement statement) =>
        As(member).Sign(domain, statement);

    internal byte[] Batch(int origin, int counter, params byte[] body) => BatchOfBoot(origin, 1, counter, body);

    internal byte[] BatchOfBoot(int origin, ulong boot, int counter, params byte[] body) =>
        Bytes(list => BatchHeader.Write(list, As(origin), (boot << BatchHeader.CounterBits) + (ulong)counter, body));

    /// <summary>A new, distinct child of a certified block: in the next view, or directly after a TC.</summary>
    internal Draft Child(Certificate qc, Certificate? tc = null, params byte[][] batches)
    {
        View view = tc is null ? qc.View.Next(cluster.Options.RoundsPerLeader) : new View(tc.View.Term + 1, 0);
        Statement parent = qc.Statement;
        byte[] block =
        [
            .. Bytes(list => Block.WriteHeader(
                list, parent.Height + 1, view.Term, cluster.Wall + ++_blocks, parent.BlockId, batches.Length)),
            .. batches.SelectMany(batch => batch[..BatchHeader.Bytes]),
            .. batches.SelectMany(batch => batch[BatchHeader.Bytes..]),
        ];
        var statement = new Statement(view, qc.View, parent.Height + 1, new Block(block).ComputeId(), parent.BlockId);
        return new Draft(qc, tc ?? NoTC, statement, block);
    }

    internal byte[] Proposal(Draft draft, int leader = 0) =>
    [
        .. Certificates(draft.QC, draft.TC),
        .. Bytes(Sign(leader, SignatureDomain.Proposal, draft.Statement).WriteTo),
        .. draft.Block,
    ];

    internal byte[] Vote(int member, in Statement vote) => Bytes(Sign(member, SignatureDomain.Vote, vote).WriteTo);

    /// <summary>An answer that names height 0.</summary>
    internal byte[] ReadAnswer(int member, ReadOnlySpan<byte> query)
    {
        _ = Statement.TryRead(ref query, out Statement statement);
        return Bytes(Sign(member, SignatureDomain.Read, statement).WriteTo);
    }

    internal byte[] Timeout(int member, ulong term, View reported = default) =>
    [
        .. Certificates(Genesis),
        .. Bytes(Sign(member, SignatureDomain.Timeout, Statement.ForTimeout(term, reported)).WriteTo),
    ];

    /// <summary>A QC, by default of members 0, 1 and 2.</summary>
    internal Certificate QC(in Statement vote, int[]? signers = null, SignatureDomain domain = SignatureDomain.Vote)
    {
        Certificate qc = Genesis;
        qc.Reset(vote);
        foreach (int member in signers ?? [0, 1, 2])
        {
            qc.Add(member, Sign(member, domain, vote));
        }

        return qc;
    }

    /// <summary>A TC of members 0, 1 and 2, of which member 2 reports a QC.</summary>
    internal Certificate TC(ulong term, View reported = default)
    {
        Certificate tc = NoTC;
        tc.Reset(Statement.ForTimeout(term, default));
        for (int i = 0; i < 3; i++)
        {
            tc.Add(i, Sign(i, SignatureDomain.Timeout, Statement.ForTimeout(term, i == 2 ? reported : default)));
        }

        return tc;
    }

    private Committee As(int member)
    {
        KeyRing keys = ring ?? cluster.Ring;
        return new Committee(keys, keys[member].Replica, SimulatedSignatures.Signer(keys[member].Replica));
    }
}
