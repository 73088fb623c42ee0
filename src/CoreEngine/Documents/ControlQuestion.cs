using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>What a document asks of the control group: one command at a time, proposed until the group's log has
/// decided it. Whatever is asked may be asked again.</summary>
/// <remarks>
/// A proposal that is handed to a leader and lost is decided by its timeout only, after many seconds: the question is
/// put again before that, and late answers are passed over. Shard's thread only; nothing blocks.
/// </remarks>
internal sealed class ControlQuestion(ShardContext shard, GroupRuntime control)
{
    /// <summary>Proposals of one question that may be undecided at a time.</summary>
    private const int UndecidedMax = 8;

    private readonly byte[] _reply = new byte[ControlReply.Bytes];
    private readonly List<ProposalTicket> _late = [];
    private byte[] _command = [];
    private ProposalTicket? _asked;
    private long _againNs;
    private long _lateNs;

    /// <summary>An answer is waited for.</summary>
    internal bool IsOpen => _command.Length > 0;

    /// <summary>When to look again, at the latest. Monotonic nanoseconds.</summary>
    internal long DeadlineNs => IsOpen ? _againNs : long.MaxValue;

    /// <summary>Asks.</summary>
    internal void Ask(byte[] command)
    {
        Invariant.Holds(!IsOpen);
        _command = command;
        Propose();
    }

    /// <summary>Takes the answer when it is there.</summary>
    /// <param name="index">Where in the group's log the command stands.</param>
    internal bool TryTake(out ControlReply reply, out ulong index)
    {
        reply = default;
        index = 0;
        DropLate();
        if (!IsOpen)
        {
            return false;
        }

        if (_asked is not { } asked)
        {
            if (shard.Now >= _againNs)
            {
                Propose();
            }

            return false;
        }

        if (!control.Slots.TryTake(asked, _reply, out Receipt receipt))
        {
            if (shard.Now >= _lateNs && _late.Count < UndecidedMax)
            {
                _late.Add(asked);
                Propose();
            }

            _againNs = Soon();
            return false;
        }

        _asked = null;
        if (receipt.Outcome != Outcome.Committed)
        {
            // No leader, or no majority: it is asked again, but not in one breath.
            _againNs = Soon();
            return false;
        }

        _command = [];
        reply = ControlReply.Read(_reply);
        index = receipt.Coordinate.Index;
        return true;
    }

    private void DropLate()
    {
        for (int i = _late.Count - 1; i >= 0; i--)
        {
            if (control.Slots.TryTake(_late[i], _reply, out _))
            {
                _late.RemoveAt(i);
            }
        }
    }

    private void Propose()
    {
        _asked = control.Inbox.TryEnqueue(_command, out ProposalTicket ticket, out _) ? ticket : null;
        _lateNs = shard.Now + (2 * shard.Options.ElectionMax.Ticks * 100);
        _againNs = Soon();
    }

    private long Soon() => shard.Now + (shard.Options.Heartbeat.Ticks * 100);
}
