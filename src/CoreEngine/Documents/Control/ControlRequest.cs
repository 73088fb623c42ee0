using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Proposes one idempotent command at a time to the control group, and retries until it commits.</summary>
/// <remarks>
/// A lost forwarded proposal takes many seconds to time out, so the command is proposed again earlier and late replies
/// are discarded. Shard's thread only; never blocks.
/// </remarks>
internal sealed class ControlRequest(ShardContext shard, GroupRuntime control)
{
    /// <summary>The limit on superseded proposals that are still in flight.</summary>
    private const int UndecidedMax = 8;

    private readonly byte[] _reply = new byte[ControlReply.Bytes];
    private readonly List<ProposalTicket> _late = [];
    private byte[] _command = [];
    private ProposalTicket? _ticket;
    private long _retryNs;
    private long _lateNs;

    /// <summary>Whether a command is awaiting its reply.</summary>
    internal bool IsOpen => _command.Length > 0;

    /// <summary>The time of the next poll, in monotonic nanoseconds.</summary>
    internal long DeadlineNs => IsOpen ? _retryNs : long.MaxValue;

    internal void Start(byte[] command)
    {
        Invariant.Holds(!IsOpen);
        _command = command;
        Propose();
    }

    /// <summary>Returns the reply once the command has committed, and retries it when due.</summary>
    /// <param name="index">The command's index in the control log.</param>
    internal bool TryTake(out ControlReply reply, out ulong index)
    {
        reply = default;
        index = 0;
        DropLate();
        if (!IsOpen)
        {
            return false;
        }

        if (_ticket is not { } pending)
        {
            if (shard.Now >= _retryNs)
            {
                Propose();
            }

            return false;
        }

        if (!control.Slots.TryTake(pending, _reply, out Receipt receipt))
        {
            if (shard.Now >= _lateNs && _late.Count < UndecidedMax)
            {
                _late.Add(pending);
                Propose();
            }

            _retryNs = Soon();
            return false;
        }

        _ticket = null;
        if (receipt.Outcome != Outcome.Committed)
        {
            // There is no leader or no majority, so retry after a pause.
            _retryNs = Soon();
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
        _ticket = control.Inbox.TryEnqueue(_command, out ProposalTicket ticket, out _) ? ticket : null;
        _lateNs = shard.Now + (2 * shard.Options.ElectionMax.Ticks * 100);
        _retryNs = Soon();
    }

    private long Soon() => shard.Now + (shard.Options.Heartbeat.Ticks * 100);
}
