using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>Member 0 as a Byzantine leader that also controls the network. It signs with its own key only.</summary>
internal sealed class Adversary
{
    private readonly Dictionary<Digest, byte[]> _blocks = [];
    private readonly Dictionary<(int Member, View View), SignedStatement> _timeouts = [];
    private readonly Dictionary<(int Member, Statement Vote), SignedStatement> _votes = [];

    /// <param name="terms">How many terms it leads before honest members do.</param>
    internal Adversary(int terms = 1, int rounds = 0)
    {
        Cluster = new Cluster(rounds: rounds, leaders: [.. new int[terms], 1, 2, 3]) { Filter = Intercept };
        (Cluster[0].IsUp, Cluster[0].IsHonest) = (false, false);
        Forge = new Forger(Cluster);
    }

    internal Cluster Cluster { get; }

    internal Forger Forge { get; }

    internal List<(int From, MessageType Type, byte[] Body)> Intercepted { get; } = [];

    internal List<Certificate> QCs { get; } = [Forger.Genesis];

    internal DropReason Send(int to, MessageType type, byte[] body, int from = 0)
    {
        DropReason reason = Cluster[to].Core.Receive(Cluster[from].Replica, type, body);
        Cluster.Run(Cluster.Hop);
        return reason;
    }

    internal DropReason Propose(int to, Draft draft) => Send(to, MessageType.HotStuffProposal, Forge.Proposal(draft));

    internal bool HasVoted(int member, Draft draft) => _votes.ContainsKey((member, draft.Statement));

    /// <summary>Proposes to some members and returns the QC, if their votes and its own make one.</summary>
    internal Certificate? Certify(Draft draft, params int[] members)
    {
        _ = _blocks.TryAdd(draft.Statement.BlockId, draft.Block);
        Certificate qc = Forge.QC(draft.Statement, [0]);
        foreach (int member in members)
        {
            _ = Propose(member, draft);
            SupplyBlocks(member, draft.QC);
            if (HasVoted(member, draft))
            {
                qc.Add(member, _votes[(member, draft.Statement)]);
            }
        }

        if (qc.Count < Cluster[1].Committee.Quorum)
        {
            return null;
        }

        Assert.False(QCs.Exists(other => other.View == qc.View && other.Statement != qc.Statement), "fork");
        QCs.Add(qc);
        return qc;
    }

    /// <summary>Gets a child certified. After a TC it first tries to skip certifying the parent again.</summary>
    internal Certificate? Extend(Certificate? qc, Certificate? tc, params int[] members) => qc is null
        ? null
        : Certify(Forge.Child(qc, tc), members)
            ?? (tc is null ? null : Extend(Certify(Forger.Again(qc, tc), members), null, members));

    /// <summary>Lets a member commit what a QC proves.</summary>
    internal void Reveal(Certificate? qc, int member)
    {
        if (qc is not null)
        {
            _ = Send(member, MessageType.HotStuffCertificates, Forger.Certificates(qc));
            SupplyBlocks(member, qc);
        }
    }

    /// <summary>Pauses the others until some members time out, and adds a timeout that reports no QC.</summary>
    internal Certificate? TimeOut(ulong term, params int[] members)
    {
        Certificate tc = Forger.NoTC;
        tc.Reset(Statement.ForTimeout(term, default));
        tc.Add(0, Forge.Sign(0, SignatureDomain.Timeout, tc.Statement));
        Array.ForEach(Cluster.Nodes, node => node.IsUp = members.Contains(node.Index));
        Array.ForEach(members, member => Cluster[member].Core.TrySubmit([], out _));
        bool isComplete = Cluster.TryRun(
            () => members.All(member => _timeouts.ContainsKey((member, tc.View))), 20 * Cluster.Timeout);
        Cluster.Run(Cluster.Hop);
        Array.ForEach(Cluster.Nodes, node => node.IsUp = node.Index != 0);
        Array.ForEach(isComplete ? members : [], member => tc.Add(member, _timeouts[(member, tc.View)]));
        return isComplete ? tc : null;
    }

    /// <summary>Starts a read, answers it with height 0, and lets one honest member answer too.</summary>
    /// <returns>Whether the read was confirmed.</returns>
    internal bool Read(int reader, int other)
    {
        byte[] query = StartRead(reader);
        _ = Send(reader, MessageType.HotStuffReadAnswer, Forge.ReadAnswer(0, query));
        int before = Intercepted.Count;
        _ = Send(other, MessageType.HotStuffReadQuery, query, reader);
        foreach (var sent in Intercepted[before..].Where(static it => it.Type == MessageType.HotStuffReadAnswer))
        {
            _ = Send(reader, sent.Type, sent.Body, other);
        }

        return !Cluster[reader].IsReading;
    }

    /// <returns>The query.</returns>
    internal byte[] StartRead(int reader)
    {
        Cluster[reader].Read();
        Cluster.Run(2 * Cluster.Hop);
        return Intercepted.FindLast(static sent => sent.Type == MessageType.HotStuffReadQuery).Body;
    }

    /// <summary>Falls silent and releases the network. The three honest members must then commit.</summary>
    internal void Heal()
    {
        Cluster.Filter = null;
        Cluster.Commit(Cluster[3].Submit());
    }

    private void SupplyBlocks(int member, Certificate qc)
    {
        foreach (Digest id in (Digest[])[qc.Statement.ParentId, qc.Statement.BlockId])
        {
            if (_blocks.GetValueOrDefault(id) is { Length: > 0 } block)
            {
                _ = Send(member, MessageType.HotStuffBlock, Forger.BlockReply(block));
            }
        }
    }

    private bool Intercept(Node from, Node to, MessageType type, ReadOnlySpan<byte> body)
    {
        Intercepted.Add((from.Member, type, body.ToArray()));
        if (type is MessageType.HotStuffVote or MessageType.HotStuffTimeout)
        {
            body = body[^SignedStatement.Bytes..];
            Assert.True(SignedStatement.TryRead(ref body, out SignedStatement signed));
            _ = type == MessageType.HotStuffVote
                ? _votes.TryAdd((from.Member, signed.Statement), signed)
                : _timeouts.TryAdd((from.Member, signed.Statement.View), signed);
        }

        return false;
    }
}
