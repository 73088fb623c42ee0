using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Sockets;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>One connection's writes and read markers, which are proposed together and answered in order.</summary>
/// <remarks>
/// Arrays grow between batches up to <see cref="ServerLimits.PendingMax"/> and are then used again: a write allocates
/// nothing.
/// Loop's thread only.
/// </remarks>
internal sealed class PendingWrites(
    CallBatch calls, ServerCounters counters, ConnectionState connection, PendingReads reads, Wakeup wakeup)
{
    private const int FirstCapacity = 32;

    /// <summary>Stands for a marker among the codes of writes.</summary>
    private const CommandCode Marker = CommandCode.Get;

    private readonly TaskWatch _watch = new(wakeup);
    private ValueTask<Receipt>[] _receipts = new ValueTask<Receipt>[FirstCapacity];

    /// <summary>Space for every write's reply. Replaced only while no write is pending.</summary>
    private byte[] _replies = new byte[FirstCapacity * KeyValueReply.CommandReplyBytesMax];
    private CommandCode[] _codes = new CommandCode[FirstCapacity];
    private byte[] _command = ArrayPool<byte>.Shared.Rent(1024);
    private int _bytes;
    private int _committed;
    private int _refused;
    private int _unknown;

    /// <summary>The leading writes of the batch that have been answered. Less than a nonzero count.</summary>
    private int _answered;

    /// <summary>After a marker has failed: the proposals that are decided, and the last that was not refused.</summary>
    private int _decided;
    private int _lastUnrefused;
    private long _startMs;

    /// <summary>The writes and markers of the open batch.</summary>
    internal int Count { get; private set; }

    /// <summary>The most that the batch's writes add to the length of any one value.</summary>
    internal int ValueBytesMax { get; private set; }

    /// <summary>True unless a marker and a write still fit the batch.</summary>
    internal bool IsFull => Count >= _receipts.Length - 1 || _bytes >= ServerLimits.PendingBytesMax
        || (connection.HasSession && Count >= ConnectionState.SessionWritesMax);

    /// <summary>Proposes a validated write.</summary>
    internal void Propose(CommandCode code, in ParsedWrite write, RespReader reader)
    {
        int size = WriteCommands.SizeMax(reader);
        if (_command.Length < size)
        {
            ArrayPool<byte>.Shared.Return(_command);
            _command = ArrayPool<byte>.Shared.Rent(size);
        }

        int length = WriteCommands.Encode(write, reader, _command);
        ValueBytesMax = code == CommandCode.Append ? ValueBytesMax + length : int.Max(ValueBytesMax, length);
        Propose(code, _command.AsSpan(0, length));
    }

    internal void ProposeMarker(ReadOnlySpan<byte> marker) => Propose(Marker, marker);

    /// <summary>Writes the replies of the leading writes and marked reads that are decided.</summary>
    /// <returns>True if the wake-up is set at the next decision. Otherwise either nothing is left, or the next reads
    /// need a query, because their marker and all later writes were refused.</returns>
    internal bool IsWaiting(RespWriter output)
    {
        for (; _answered < Count; _answered++)
        {
            if (!_watch.HasEnded(_receipts[_answered]))
            {
                return true;
            }

            Receipt receipt = _receipts[_answered].Result;
            if (_codes[_answered] != Marker)
            {
                Answer(output, receipt, _answered);
            }
            else if (!reads.TryAnswerRun(output, receipt) && !TryRefuseRun(output, receipt))
            {
                return _decided < Count;
            }
        }

        if (Count > 0)
        {
            Reset();
        }

        return false;
    }

    /// <summary>Proposes an entry while no write is pending, and waits for it.</summary>
    /// <returns>The length of its reply; 0 if there is none, and an error has been written.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    internal async ValueTask<int> RunAloneAsync(ReadOnlyMemory<byte> entry, Memory<byte> reply, RespWriter output)
    {
        Invariant.Holds(Count == 0);
        _startMs = Environment.TickCount64;
        Receipt receipt = await connection.Propose(calls, entry.Span, reply);
        bool hasReply = Record(output, receipt);
        Reset();
        return hasReply ? receipt.WrittenReplyLength : 0;
    }

    internal void Dispose()
    {
        byte[] command = _command;
        _command = [];
        ArrayPool<byte>.Shared.Return(command);
    }

    [SuppressMessage("Reliability", "CA2012", Justification = "Each is kept until its result is read once.")]
    private void Propose(CommandCode code, ReadOnlySpan<byte> command)
    {
        Invariant.Holds(Count < _receipts.Length);
        _startMs = Count == 0 ? Environment.TickCount64 : _startMs;
        _codes[Count] = code;
        Memory<byte> reply =
            _replies.AsMemory(Count * KeyValueReply.CommandReplyBytesMax, KeyValueReply.CommandReplyBytesMax);
        _receipts[Count++] = connection.Propose(calls, command, reply);
        _bytes += command.Length;
    }

    /// <summary>Refuses the reads of a marker that was not applied, if a query could show them a later write.
    /// Otherwise they can still be answered, for example while the disk is full.</summary>
    private bool TryRefuseRun(RespWriter output, in Receipt marker)
    {
        _receipts[_answered] = new(marker);
        for (_decided = int.Max(_decided, _answered + 1); _decided < Count; _decided++)
        {
            if (!_watch.HasEnded(_receipts[_decided]))
            {
                return false;
            }

            Receipt later = _receipts[_decided].Result;
            _receipts[_decided] = new(later);
            _lastUnrefused = later.Outcome == Outcome.Refused ? _lastUnrefused : _decided;
        }

        Refusal cause = Outage.CauseOf(marker, _startMs);
        connection.Outage.Record(cause, _startMs);
        if (_lastUnrefused <= _answered)
        {
            return false;
        }

        reads.Refuse(output, cause);
        return reads.TryAnswerRun(output, marker);
    }

    private void Reset()
    {
        counters.AddWrites(_committed, _refused, _unknown);
        bool wasFull = Count >= _receipts.Length - 1;
        Array.Clear(_receipts, 0, Count);
        Count = 0;
        _answered = 0;
        (_bytes, _decided, _lastUnrefused, ValueBytesMax) = (0, 0, 0, 0);
        _committed = 0;
        _refused = 0;
        _unknown = 0;
        if (wasFull && _receipts.Length < ServerLimits.PendingMax)
        {
            int capacity = int.Min(_receipts.Length * 4, ServerLimits.PendingMax);
            _receipts = new ValueTask<Receipt>[capacity];
            _codes = new CommandCode[capacity];
            _replies = new byte[capacity * KeyValueReply.CommandReplyBytesMax];
        }

        if (_command.Length > ServerLimits.KeptBytesMax)
        {
            ArrayPool<byte>.Shared.Return(_command);
            _command = ArrayPool<byte>.Shared.Rent(1024);
        }
    }

    private void Answer(RespWriter output, in Receipt receipt, int slot)
    {
        if (Record(output, receipt))
        {
            int length = int.Min(receipt.WrittenReplyLength, KeyValueReply.CommandReplyBytesMax);
            WriteReply(output, _replies.AsSpan(slot * KeyValueReply.CommandReplyBytesMax, length), _codes[slot]);
        }
    }

    /// <summary>Counts an outcome. Returns true if it has a reply, and otherwise writes the error.</summary>
    private bool Record(RespWriter output, in Receipt receipt)
    {
        if (receipt.Outcome != Outcome.Committed)
        {
            connection.Outage.Record(Outage.CauseOf(receipt, _startMs), _startMs);
        }

        switch (receipt.Outcome)
        {
            case Outcome.Committed when receipt.IsReplyEvicted:
                _committed++;
                connection.Wrote(receipt.Token);
                output.Error("APPLIED this sequence took effect earlier, and its reply is no longer cached"u8);
                return false;
            case Outcome.Committed:
                _committed++;
                connection.Wrote(receipt.Token);
                connection.LastWrite = receipt.Token.Index;
                return true;
            case Outcome.Refused:
                _refused++;
                RefusalReply.Write(output, receipt.Refusal);
                return false;
            default:
                _unknown++;
                output.Error(connection.TextOfUnknown(receipt));
                return false;
        }
    }

    internal static void WriteReply(RespWriter output, ReadOnlySpan<byte> bytes, CommandCode code)
    {
        bool read = KeyValueReply.TryRead(bytes, out KeyValueReply reply);
        Invariant.Holds(read);
        switch (reply.Type)
        {
            case KeyValueReplyType.Ok or KeyValueReplyType.Nil when code is CommandCode.SetNx or CommandCode.MSetNx:
                output.Integer(reply.Type == KeyValueReplyType.Ok ? 1 : 0);
                break;
            case KeyValueReplyType.Ok:
                output.SimpleString("OK"u8);
                break;
            case KeyValueReplyType.Nil:
                output.Null();
                break;
            case KeyValueReplyType.Integer:
                output.Integer(reply.Integer);
                break;
            case KeyValueReplyType.Bulk:
                output.Bulk(reply.Bulk);
                break;
            default:
                Invariant.Holds(reply.Type == KeyValueReplyType.Error);
                output.Error(KeyValueReply.TextOf(reply.Error));
                break;
        }
    }
}

/// <summary>A refusal as an error line.</summary>
internal static class RefusalReply
{
    /// <summary>NOLEADER has its own error code, so that a client knows to wait or to try another replica. Allocates:
    /// refusals are rare.</summary>
    internal static string TextOf(Refusal refusal) => refusal.Code switch
    {
        RefusalCode.NoLeader => $"NOLEADER {refusal.Statement}",
        RefusalCode.MemoryFull => $"OOM {refusal.Statement}",
        _ => $"ERR refused {refusal}",
    };

    internal static void Write(RespWriter output, Refusal refusal) =>
        output.Error(Encoding.UTF8.GetBytes(TextOf(refusal)));
}
