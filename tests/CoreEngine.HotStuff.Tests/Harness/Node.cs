using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

/// <summary>A delivered block.</summary>
internal sealed record LogEntry(byte[] Encoded, byte[] Proof, byte[] State, BatchRange[] Batches);

/// <summary>A core with a simulated disk. Twins are two nodes with one member index.</summary>
internal sealed class Node : IHotStuffHost
{
    /// <summary>A batch that starts with this byte is invalid.</summary>
    internal const byte Invalid = 0xFF;

    /// <summary>A batch that starts with this byte ends the epoch.</summary>
    internal const byte EndEpoch = 0xFE;

    /// <summary>A batch of this byte is overdue from <see cref="Cluster.Deadline"/> on.</summary>
    internal const byte Perishable = 0xFD;

    private readonly Cluster _cluster;
    private readonly List<byte[]> _blocks = [];

    /// <summary>For each read since the start, the height that honest nodes had delivered when it began.</summary>
    private readonly List<int> _readFloors = [];
    private ulong _ticket;
    private uint _restarts;

    internal Node(Cluster cluster, int index, int member)
    {
        (_cluster, Index, Member) = (cluster, index, member);
        Committee = new Committee(cluster.Ring, Replica, SimulatedSignatures.Signer(Replica));
        Core = new HotStuffCore(cluster.Options, Committee, this, [], [], []);
    }

    public bool CanCommit { get; set; } = true;

    internal int Index { get; }

    internal int Member { get; }

    internal uint Replica => _cluster.Ring[Member].Replica;

    internal Committee Committee { get; }

    internal HotStuffCore Core { get; private set; }

    internal bool IsUp { get; set; } = true;

    internal bool IsHonest { get; set; } = true;

    internal bool IsReading => Core.Reads.Confirmed < (ulong)_readFloors.Count;

    internal bool HasEnded { get; private set; }

    /// <summary>What survives a power loss: a safety record, and prefixes of the saved blocks and the log.</summary>
    internal (byte[] Safety, int Blocks, int Log) Disk { get; set; } = ([], 0, 0);

    internal List<LogEntry> Log { get; } = [];

    internal List<(uint Replica, EvidenceKind Kind, byte[] Bytes)> Reports { get; } = [];

    public void Send(uint to, MessageType type, ReadOnlySpan<byte> body) => _cluster.Send(this, to, type, body);

    public bool IsOverdue(ReadOnlySpan<byte> body) => _cluster.Now >= _cluster.Deadline && body is [Perishable];

    public void SaveBlock(ulong height, ReadOnlySpan<byte> block) => _blocks.Add(block.ToArray());

    public ulong SaveSafety(ReadOnlySpan<byte> record)
    {
        (byte[], int, int) image = (record.ToArray(), _blocks.Count, Log.Count);
        (HotStuffCore core, ulong ticket) = (Core, ++_ticket);
        _cluster.After(_cluster.DiskLatency, () =>
        {
            if (IsUp && Core == core)
            {
                Disk = image;
                core.Persisted(ticket);
            }
        });
        return ticket;
    }

    public bool IsValidBatch(ReadOnlySpan<byte> body) => !body.StartsWith(Invalid);

    public bool Commit(in CommittedBlock block)
    {
        Log.Add(new(block.Encoded.ToArray(), block.Proof.ToArray(), block.State.ToArray(), block.Batches.ToArray()));
        _cluster.Monitor.OnCommit(this, Log[^1]);
        foreach (BatchRange batch in block.Batches)
        {
            HasEnded |= block.Encoded.Slice(batch.Offset, batch.Length).StartsWith(EndEpoch);
        }

        return !HasEnded;
    }

    public void Evidence(uint replica, EvidenceKind kind, ReadOnlySpan<byte> evidence)
    {
        Reports.Add((replica, kind, evidence.ToArray()));
        _cluster.Monitor.OnEvidence(replica, kind, evidence);
    }

    public void RollbackDetected()
    {
        if (IsHonest)
        {
            Core.StopVoting();
        }
    }

    /// <summary>Loses everything that is not durable and starts a new core.</summary>
    internal void Restart()
    {
        _blocks.RemoveRange(Disk.Blocks, _blocks.Count - Disk.Blocks);
        Log.RemoveRange(Disk.Log, Log.Count - Disk.Log);
        byte[] state = Log.Count == 0 ? [] : Log[^1].State;
        CoreOptions options = _cluster.Options with { BootId = ++_restarts };
        Core = new HotStuffCore(options, Committee, this, state, Disk.Safety, _blocks);
        _readFloors.Clear();
        IsUp = true;
    }

    internal void Read()
    {
        _readFloors.Add(_cluster.Monitor.History.Count);
        Core.Reads.Request((ulong)_readFloors.Count);
    }

    internal void CheckReads() => Assert.True(
        !IsHonest || Core.Reads.Confirmed == 0 || Log.Count >= _readFloors[(int)Core.Reads.Confirmed - 1],
        "stale read");

    internal (uint Origin, ulong Sequence) Submit(byte[]? body = null)
    {
        Invariant.Holds(Core.TrySubmit(body ?? [(byte)Index], out ulong sequence));
        return (Replica, sequence);
    }

    internal bool Has((uint, ulong) batch) => _cluster.Monitor.HeightOf(batch) <= Log.Count;

    /// <summary>Catches up from a peer's log, as the engine does.</summary>
    internal void ImportFrom(Node peer)
    {
        for (bool isMoving = true; isMoving && Log.Count < peer.Log.Count;)
        {
            isMoving = Core.Import(peer.Log[Log.Count].Encoded, peer.Log[Log.Count].Proof);
        }
    }
}
