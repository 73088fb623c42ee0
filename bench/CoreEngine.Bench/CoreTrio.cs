using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Bench;

/// <summary>Three Raft cores that pass messages through buffers made beforehand; media and network take no
/// time.</summary>
internal sealed class CoreTrio
{
    private const uint Group = 1;
    private const int Replicas = 3;
    private const int Slots = 512;
    private const int SlotBytes = 64 * 1024;
    private const long TurnNs = 1_000_000;

    private readonly RaftCore[] _cores = new RaftCore[Replicas];
    private readonly Outputs[] _outputs = new Outputs[Replicas];
    private readonly ulong[] _tickets = new ulong[Replicas];
    private readonly MessageHeader[] _headers = new MessageHeader[Slots];
    private readonly byte[][] _bodies = [.. Enumerable.Range(0, Slots).Select(static _ => new byte[SlotBytes])];
    private readonly int[] _lengths = new int[Slots];
    private readonly byte[] _proposals;
    private int _head;
    private int _count;
    private long _now = 1_000_000_000;

    /// <param name="proposals">Of 16 bytes, in each turn of the leader.</param>
    internal CoreTrio(int proposals)
    {
        for (uint i = 0; i < Replicas; i++)
        {
            var options = new RaftOptions
            {
                Group = Group,
                Replica = i + 1,
                First = Configuration.OfVoters([1, 2, 3]),
                Seed = i + 1,
                Contract = 1,
                Incarnation = i + 1,
            };
            var log = new LogSuffix(Group, 1024 * 1024, 64 * 1024);
            _cores[i] = new RaftCore(options, new RaftRecovery(0, 0, 0, log));
            _outputs[i] = new Outputs();
        }

        int size = ProposalReader.SizeOf(16);
        _proposals = new byte[proposals * size];
        for (int i = 0; i < proposals; i++)
        {
            ProposalReader.Write(_proposals.AsSpan(i * size, size), default, new byte[16]);
        }
    }

    /// <summary>The highest commit index that any of the three knows.</summary>
    internal ulong Committed => _cores.Max(static core => core.Frontiers.Committed);

    /// <summary>Turns until a leader is there and its memory has been used again.</summary>
    internal void WarmUp()
    {
        for (int turn = 0; turn < 6_000; turn++)
        {
            Turn();
        }
    }

    /// <summary>One turn of each: what was sent before arrives, what was written before is durable.</summary>
    internal void Turn()
    {
        _now += TurnNs;
        for (int at = 0; at < Replicas; at++)
        {
            Turn(at);
        }
    }

    private void Turn(int at)
    {
        RaftCore core = _cores[at];
        Outputs outputs = _outputs[at];
        core.Tick(_now, _now, outputs);
        if (_tickets[at] != 0)
        {
            core.Persisted(_tickets[at], outputs);
        }

        for (int arrived = _count; arrived > 0; arrived--)
        {
            int slot = _head;
            _head = (_head + 1) % Slots;
            _count--;
            ReadOnlySpan<byte> body = _bodies[slot].AsSpan(0, _lengths[slot]);
            if (_headers[slot].To == (uint)at + 1)
            {
                ReceiveResult result = core.Receive(new Message(_headers[slot], body), outputs);
                Invariant.Holds(result is ReceiveResult.Accepted or ReceiveResult.Stale);
            }
            else
            {
                Put(_headers[slot], body, default);
            }
        }

        if (core.Status.Role == Role.Leader)
        {
            _ = core.Propose(new ProposalReader(_proposals), outputs);
        }

        Drain(at, core, outputs);
    }

    private void Drain(int at, RaftCore core, Outputs outputs)
    {
        foreach (ref readonly PersistItem item in outputs.Persist)
        {
            _tickets[at] = item.Ticket;
        }

        foreach (ref readonly OutboundMessage message in outputs.SendNow)
        {
            Send(core, message);
        }

        // What was written in this turn is durable in the next one: what waits for it may be handed over now.
        foreach (ref readonly OutboundMessage message in outputs.SendAfterDurable)
        {
            Send(core, message);
        }

        core.Log.ReleaseThrough(core.Log.LastIndex);
        if (outputs.CommitProof.IsValid)
        {
            core.Applied(outputs.CommitProof.Index, outputs);
        }

        outputs.Clear();
    }

    private void Send(RaftCore core, in OutboundMessage message)
    {
        ReadOnlySpan<byte> entries = message.Source == EntrySource.Suffix
            ? core.Log.Bytes(message.FirstEntry, message.EntryCount)
            : default;
        MessageBody body = message.Body;
        ReadOnlySpan<byte> head = body;
        Put(message.Header, head[..message.BodyLength], entries);
    }

    private void Put(in MessageHeader header, ReadOnlySpan<byte> head, ReadOnlySpan<byte> entries)
    {
        Invariant.Holds(_count < Slots);
        int slot = (_head + _count) % Slots;
        _headers[slot] = header;
        _lengths[slot] = head.Length + entries.Length;
        head.CopyTo(_bodies[slot]);
        entries.CopyTo(_bodies[slot].AsSpan(head.Length));
        _count++;
    }
}
