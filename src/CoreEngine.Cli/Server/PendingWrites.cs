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

/// <summary>The writes of one connection that were proposed together and are answered in order.</summary>
/// <remarks>
/// Arrays grow between batches up to <see cref="ServerLimits.PendingMax"/> and are then used again: a write allocates
/// nothing.
/// Loop's thread only.
/// </remarks>
internal sealed class PendingWrites(CallBatch calls, ServerCounters counters, ConnectionState connection, Wakeup wakeup)
{
    private const int FirstCapacity = 16;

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

    /// <summary>The writes of the open batch.</summary>
    internal int Count { get; private set; }

    /// <summary>True when the batch must be completed before another write is proposed.</summary>
    internal bool IsFull => Count == _receipts.Length || _bytes >= ServerLimits.PendingBytesMax
        || (connection.HasSession && Count >= ConnectionState.SessionWritesMax);

    /// <summary>Proposes a validated write.</summary>
    [SuppressMessage(
        "Reliability", "CA2012", Justification = "Each one is kept until its result is read once, in TryAnswer.")]
    internal void Propose(CommandCode code, in ParsedWrite write, RespReader reader)
    {
        Invariant.Holds(!IsFull);
        int size = WriteCommands.SizeMax(reader);
        if (_command.Length < size)
        {
            ArrayPool<byte>.Shared.Return(_command);
            _command = ArrayPool<byte>.Shared.Rent(size);
        }

        int length = WriteCommands.Encode(write, reader, _command);
        _codes[Count] = code;
        Memory<byte> reply =
            _replies.AsMemory(Count * KeyValueReply.CommandReplyBytesMax, KeyValueReply.CommandReplyBytesMax);
        _receipts[Count++] = connection.Propose(calls, _command.AsSpan(0, length), reply);
        _bytes += length;
    }

    /// <summary>Like <see cref="TryAnswer"/>, but answers nothing before the last write is decided. Writes are decided
    /// in their order, so this takes one wake-up instead of many.</summary>
    internal bool TryAnswerAll(RespWriter output) => _watch.HasEnded(_receipts[Count - 1]) && TryAnswer(output);

    /// <summary>Writes the replies of the leading writes that are decided.</summary>
    /// <returns>True if no write is left. Otherwise the wake-up is set at the next decision.</returns>
    internal bool TryAnswer(RespWriter output)
    {
        Invariant.Holds(_answered < Count);
        for (; _answered < Count; _answered++)
        {
            if (!_watch.HasEnded(_receipts[_answered]))
            {
                return false;
            }

            Answer(output, _receipts[_answered].Result, _answered);
        }

        Reset();
        return true;
    }

    /// <summary>Proposes an entry while no write is pending, and waits for it.</summary>
    /// <returns>The length of its reply; 0 if there is none, and an error has been written.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    internal async ValueTask<int> RunAloneAsync(ReadOnlyMemory<byte> entry, Memory<byte> reply, RespWriter output)
    {
        Invariant.Holds(Count == 0);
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

    private void Reset()
    {
        counters.AddWrites(_committed, _refused, _unknown);
        bool wasFull = Count == _receipts.Length;
        Array.Clear(_receipts, 0, Count);
        Count = 0;
        _answered = 0;
        _bytes = 0;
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
