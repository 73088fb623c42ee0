using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Exploration;

/// <summary>Encodes everything in a replica's state that can affect a later output.</summary>
/// <remarks>
/// Left out, because no decision of an exploration depends on them: clocks and deadlines (an input brings the time that
/// it needs), the seed, timestamps, voters of a kept certificate, the numbers of tickets (their order counts), what a
/// leader knows of followers while it does not lead, read rounds and notices unless followers make calls (other
/// notices wait for the heartbeat), the campaign when pre-votes are not explored.
/// </remarks>
internal static class LocalEncoding
{
    internal static void Write(CanonicalWriter writer, LocalReplica replica, bool preVotes)
    {
        writer.AddReplica(replica.Id);
        WriteDisk(writer, replica);
        WriteCore(writer, replica, preVotes);
        if (replica.HasFollowerCalls)
        {
            WriteCalls(writer, replica.State);
        }

        if (replica.State.Role == Role.Leader)
        {
            // Order by permuted ID, not member index, because a permutation reorders the peers.
            for (uint name = 1; name <= writer.Permutations.Replicas; name++)
            {
                uint peer = writer.Permutations.OriginOf(writer.Permutation, name);
                int place = replica.State.Quorum.IndexOf(peer);
                if (peer != replica.Id && place >= 0)
                {
                    writer.Add(name);
                    WritePeer(writer, replica.State.Peers[place], replica.HasFollowerCalls);
                }
            }
        }
    }

    /// <summary>The entries in memory, and those before them that the snapshot covers.</summary>
    internal static LogItem[] Memory(LocalReplica replica)
    {
        LogSuffix log = replica.Core.Log;
        var items = new LogItem[log.LastIndex];
        replica.Disk.Trimmed(log.BaseIndex).CopyTo(items);
        for (ulong i = log.BaseIndex; i < log.LastIndex; i++)
        {
            items[i] = EntryReader.Read(log.Record(i + 1), out _);
        }

        return items;
    }

    /// <summary>The entries on disk, and those before them that the snapshot covers.</summary>
    internal static LogItem[] Durable(DiskState disk) => [.. disk.Trimmed(disk.BaseIndex), .. Items(disk.Records)];

    /// <summary>The entries of records.</summary>
    internal static LogItem[] Items(IReadOnlyList<byte[]> records) =>
        [.. records.Select(static record => EntryReader.Read(record, out _))];

    private static void WriteDisk(CanonicalWriter writer, LocalReplica replica)
    {
        DiskState disk = replica.Disk;
        writer.Add(disk.Term);
        writer.AddReplica(disk.Vote);
        writer.Add(disk.Commit);
        writer.AddItems(Items(disk.Records));
        writer.Add(disk.BaseIndex);
        writer.Add(disk.BaseTerm);
        writer.Add(disk.Snapshot is not null);
        disk.Snapshot?.Write(writer);
        writer.Add(replica.Restoring?.Index ?? 0);
        writer.Add((ulong)disk.Pending.Count);
        foreach (PendingWrite write in disk.Pending)
        {
            PersistItem item = write.Item;
            writer.Add((ulong)item.Kind);
            writer.Add(item.Term);
            writer.AddReplica(item.Vote);
            writer.Add(item.Commit);
            writer.Add(item.First);
            writer.Add(item.Last);
            writer.AddItems(Items(write.Records));
        }

        writer.Add((ulong)replica.Held.Count);
        foreach (HeldLetter held in replica.Held)
        {
            writer.Add(WritesUntil(disk, held.Ticket));
            MessageTable.Write(writer, held.Header, held.Body);
        }
    }

    private static void WriteCore(CanonicalWriter writer, LocalReplica replica, bool preVotes)
    {
        RaftState state = replica.State;
        DiskState disk = replica.Disk;
        writer.Add(state.Term);
        writer.AddReplica(state.Vote);
        writer.Add((ulong)state.Role);
        writer.AddReplica(state.Leader);
        writer.AddReplica(state.LeaderOfTerm);
        CommitCertificate proof = state.CommitProof;
        writer.Add(proof.Index);
        writer.Add(proof.Term);
        writer.Add(proof.ConfigEpoch);
        CommitCertificate early = state.EarlyProof.Index > proof.Index ? state.EarlyProof : default;
        writer.Add(early.Index);
        writer.Add(early.Term);
        writer.Add(early.ConfigEpoch);
        writer.Add(state.CommitFloor);
        writer.Add(state.Frontiers.Durable);
        writer.Add(state.Frontiers.Applied);
        writer.Add(state.Log.BaseIndex);
        writer.Add(state.RemovedAt);
        writer.Add((ulong)ConfigurationCode.Of(state.Log.Configurations.Base));
        writer.Add((ulong)ConfigurationCode.Of(state.Configuration));
        writer.Add(state.Matched);
        writer.Add(state.Acknowledged);
        writer.Add(WritesUntil(disk, state.HardStateTicket));
        if (state.Role is Role.Candidate or Role.PreCandidate)
        {
            writer.AddReplicas(LocalReplica.Named(state.Configuration, state.Grants));
        }

        if (preVotes)
        {
            writer.Add(state.Campaign);
        }

        writer.AddItems(Memory(replica));
    }

    private static void WriteCalls(CanonicalWriter writer, RaftState state)
    {
        writer.Add(state.LeaderDurable);
        writer.Add(state.Role == Role.Leader ? state.Round : state.RoundSeen);
        writer.Add(state.Request);
        writer.Add(state.IsNoticeOwed);
        writer.Add(state.HeldReplies is { Count: > 0 } held ? held.Peek().Proof.Index : 0);

        // There is one read, so only a repeated request can wait behind the oldest.
        ReadQueue reads = state.Role == Role.Leader ? state.Reads : state.ForwardedReads;
        writer.Add((ulong)reads.Count);
        PendingRead[] ends = reads.Count == 0 ? [] : [reads.Oldest, reads.Newest];
        foreach (PendingRead read in ends)
        {
            writer.AddReplica(read.From);
            writer.Add(read.From == LeaderReads.LocalCaller ? read.ReadId : read.Sequence);
            writer.Add(read.Index);
            writer.Add(read.Round);
        }
    }

    private static void WritePeer(CanonicalWriter writer, Progress peer, bool hasCalls)
    {
        if (hasCalls)
        {
            writer.Add(peer.Awaited);
            writer.Add(peer.CommitSent);
            writer.Add(peer.RoundEchoed);
            writer.Add(peer.Noticed);
            writer.Add(peer.RoundCovered);
        }

        writer.Add((ulong)peer.State);
        writer.Add(peer.Match);
        writer.Add(peer.Next);
        writer.Add(peer.Received);
        writer.Add(peer.IsProbeSent);
        writer.Add(peer.State == ProgressState.Probe ? peer.ProbeLast : 0);
        writer.Add(peer.Incarnation != 0);

        // No window fills here. Read rounds split the same entries into appends in many ways.
        writer.Add(hasCalls ? 0 : (ulong)peer.Inflights.Count);
    }

    /// <summary>How many writes must complete until a ticket is durable.</summary>
    private static ulong WritesUntil(DiskState disk, ulong ticket) =>
        (ulong)disk.Pending.Count(write => write.Item.Ticket <= ticket);
}
