using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Cli.Show;

/// <summary>A message that waits for the script to deliver it.</summary>
/// <param name="Header">The sender, receiver and type.</param>
/// <param name="Body">Fixed part and entries.</param>
internal sealed record Letter(MessageHeader Header, byte[] Body)
{
    /// <summary>Term of the newest entry that it carries; 0 when it carries none.</summary>
    internal ulong LastEntryTerm
    {
        get
        {
            ulong term = 0;
            if (Header.Type == MessageType.AppendEntries
                && AppendEntriesBody.TryRead(Body, Header.Group, out _, out ReadOnlySpan<byte> records))
            {
                while (RecordHeader.TryRead(records, out RecordHeader header, out ReadOnlySpan<byte> record))
                {
                    term = header.Term;
                    records = records[record.Length..];
                }
            }

            return term;
        }
    }
}

/// <summary>Raft cores driven only by a script, without a simulator. Writes are durable immediately.</summary>
internal sealed class CoreScript
{
    internal const uint Group = 1;
    private const int RoundsMax = 1000;

    // The first rejection reveals the newest term. After that, the logs decide the election.
    private const int CampaignsMax = 3;

    private readonly ScriptedCore[] _cores;
    private readonly List<Letter> _wire = [];

    internal CoreScript(int replicas, ulong seed)
    {
        uint[] voters = [.. Enumerable.Range(1, replicas).Select(static id => (uint)id)];
        _cores = Array.ConvertAll(voters, id => new ScriptedCore(_wire, new RaftOptions
        {
            Group = Group,
            Replica = id,
            First = Configuration.OfVoters(voters),
            Seed = unchecked((seed * 1000) + id),
            Contract = 1,
            Incarnation = id,
            AppendEntriesMax = 1,
        }));
    }

    internal IReadOnlyList<ScriptedCore> Cores => _cores;

    internal ScriptedCore this[uint replica] => _cores[replica - 1];

    /// <summary>Expires a replica's election timeout, just after the others' leader stickiness has ended.</summary>
    internal void TimeOut(uint replica)
    {
        Array.ForEach(PeersOf(replica), static peer => peer.ForgetLeader());
        this[replica].TimeOut();
    }

    /// <summary>Delivers the messages that pass the filter, and any that result, until none remain. The others are
    /// dropped.</summary>
    internal void Deliver(Func<Letter, bool> passes)
    {
        for (int round = 0; _wire.Count > 0 || TickDue(); round++)
        {
            Invariant.Holds(round < RoundsMax);
            Letter[] letters = [.. _wire];
            _wire.Clear();
            foreach (Letter letter in letters)
            {
                if (this[letter.Header.To].IsUp && passes(letter))
                {
                    this[letter.Header.To].Receive(letter);
                }
            }
        }
    }

    /// <summary>A replica campaigns until it leads or was refused in a term that nobody has used yet.</summary>
    /// <returns>True when it leads.</returns>
    internal bool Campaign(uint replica, Func<Letter, bool> passes)
    {
        for (int i = 0; i < CampaignsMax && this[replica].State.Role != Role.Leader; i++)
        {
            TimeOut(replica);
            Deliver(passes);
        }

        return this[replica].State.Role == Role.Leader;
    }

    /// <summary>Resets the links of a restarted replica, so that no core waits for lost messages.</summary>
    internal void Restart(uint replica)
    {
        this[replica].Restart();
        Array.ForEach(PeersOf(replica), peer => peer.Relink(replica));
    }

    private ScriptedCore[] PeersOf(uint replica) => Array.FindAll(_cores, core => core.IsUp && core.Replica != replica);

    /// <summary>Ticks the cores that have output due now.</summary>
    private bool TickDue()
    {
        bool any = false;
        foreach (ScriptedCore core in _cores)
        {
            any |= core.IsUp && core.TickIfDue();
        }

        return any;
    }
}

/// <summary>One core with its disk.</summary>
internal sealed class ScriptedCore
{
    private readonly List<Letter> _wire;
    private readonly RaftOptions _options;
    private readonly Outputs _outputs = new();
    private readonly List<byte[]> _records = [];
    private RaftCore _core;
    private ulong _term;
    private uint _vote;
    private ulong _commit;
    private long _now = 1_000_000_000;
    private ulong _life;

    internal ScriptedCore(List<Letter> wire, RaftOptions options)
    {
        _wire = wire;
        _options = options;
        _core = Recover();
    }

    internal uint Replica => _options.Replica;

    internal bool IsUp { get; private set; } = true;

    internal RaftState State => _core.State;

    /// <summary>Terms of the entries on disk, from index 1.</summary>
    internal ulong[] Terms => [.. _records.Select(static record => RecordHeader.Read(record).Term)];

    /// <summary>The command at a log index; null for a no-op entry or beyond the end.</summary>
    internal string? CommandAt(ulong index)
    {
        if (index == 0 || index > (ulong)_records.Count)
        {
            return null;
        }

        byte[] record = _records[(int)index - 1];
        bool isRead = EntryCodec.TryRead(RecordHeader.Read(record), record, out Entry entry);
        Invariant.Holds(isRead);
        return (entry.Flags & EntryFlags.NoOp) != 0 ? null : Encoding.UTF8.GetString(entry.Payload);
    }

    internal void Receive(Letter letter) => Turn((core, outputs) =>
        Invariant.Holds(core.Receive(new Message(letter.Header, letter.Body), outputs)
            is ReceiveResult.Accepted or ReceiveResult.Stale));

    internal void Propose(string command) => Turn((core, outputs) =>
    {
        byte[] payload = Encoding.UTF8.GetBytes(command);
        byte[] batch = new byte[ProposalReader.SizeOf(payload.Length)];
        ProposalReader.Write(batch, default, payload);
        Invariant.Holds(core.Propose(new ProposalReader(batch), outputs).Accepted == 1);
    });

    internal void TimeOut()
    {
        Turn(static (_, _) => { });
        _now = long.Max(_now, _core.Deadline);
        Turn(static (_, _) => { });
    }

    /// <summary>Advances time until this replica may vote for another candidate.</summary>
    internal void ForgetLeader()
    {
        Turn(static (_, _) => { });
        if (_core.Status.Role != Role.Leader)
        {
            _now = long.Max(_now, State.LeaderContactNs + _options.ElectionMinNs);
        }
    }

    /// <returns>True when something was due.</returns>
    internal bool TickIfDue()
    {
        bool isDue = _core.Deadline <= _now;
        if (isDue)
        {
            Turn(static (_, _) => { });
        }

        return isDue;
    }

    internal void Relink(uint peer) => Turn((core, outputs) =>
    {
        core.LinkChanged(peer, false, outputs);
        core.LinkChanged(peer, true, outputs);
    });

    internal void Crash()
    {
        Invariant.Holds(IsUp);
        IsUp = false;
    }

    internal void Restart()
    {
        Invariant.Holds(!IsUp);
        _core = Recover();
        IsUp = true;
    }

    private RaftCore Recover()
    {
        _life++;
        var log = new LogSuffix(CoreScript.Group);
        foreach (byte[] record in _records)
        {
            bool isTaken = RecordHeader.TryRead(record, out RecordHeader header, out ReadOnlySpan<byte> whole)
                && log.AppendRecord(header, whole);
            Invariant.Holds(isTaken);
            log.ReleaseThrough(header.Index);
        }

        RaftOptions options = _options with { Seed = unchecked((_options.Seed * 1000) + _life) };
        return new RaftCore(options, new RaftRecovery(_term, _vote, _commit, log));
    }

    private void Turn(Action<RaftCore, Outputs> step)
    {
        Invariant.Holds(IsUp);
        _core.Tick(_now, _now, _outputs);
        step(_core, _outputs);
        while (Honour() is { } ticket)
        {
            _core.Persisted(ticket, _outputs);
        }
    }

    /// <summary>Executes the core's outputs, in the order of <see cref="Outputs"/>.</summary>
    /// <returns>The newest ticket written; null when nothing was.</returns>
    private ulong? Honour()
    {
        ulong? ticket = null;
        foreach (ref readonly PersistItem item in _outputs.Persist)
        {
            Write(item);
            ticket = item.Ticket;
        }

        foreach (ref readonly OutboundMessage message in _outputs.SendNow)
        {
            _wire.Add(Gather(message));
        }

        // Writes are durable immediately, so messages that wait for them can be sent now.
        foreach (ref readonly OutboundMessage message in _outputs.SendAfterDurable)
        {
            _wire.Add(Gather(message));
        }

        Invariant.Holds(_outputs.Loads.Length == 0);
        ulong committed = _outputs.CommitProof.Index;
        _outputs.Clear();
        if (committed > 0)
        {
            _core.Applied(committed, _outputs);
        }

        return ticket;
    }

    private void Write(in PersistItem item)
    {
        switch (item.Kind)
        {
            case PersistKind.HardState:
                (_term, _vote, _commit) = (item.Term, item.Vote, item.Commit);
                break;
            case PersistKind.Truncate:
                _records.RemoveRange((int)item.Last, int.Max(0, _records.Count - (int)item.Last));
                break;
            default:
                Invariant.Holds(item.First == (ulong)_records.Count + 1);
                for (ulong i = item.First; i <= item.Last; i++)
                {
                    _records.Add(_core.Log.Record(i).ToArray());
                }

                _core.Log.ReleaseThrough(item.Last);
                break;
        }
    }

    private Letter Gather(in OutboundMessage message)
    {
        MessageBody whole = message.Body;
        ReadOnlySpan<byte> body = whole;
        ReadOnlySpan<byte> entries = message.Source == EntrySource.Suffix
            ? _core.Log.Bytes(message.FirstEntry, message.EntryCount)
            : default;
        Invariant.Holds(message.Source != EntrySource.Window);
        return new Letter(message.Header, [.. body[..message.BodyLength], .. entries]);
    }
}
