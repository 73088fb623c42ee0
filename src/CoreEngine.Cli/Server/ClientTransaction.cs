using System;
using System.Buffers;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>Queues one connection's commands after MULTI, and proposes them at EXEC as one log entry. A block
/// without writes is one linearizable read.</summary>
/// <remarks>For one task at a time, while no other command of the connection is pending.</remarks>
internal sealed class ClientTransaction(Group group, ConnectionState connection, PendingWrites writes)
{
    private const int KeptStepsMax = 1024;
    private const string TooLarge = "ERR a transaction is limited to 512 KiB of commands; split it, or use no MULTI";
    private const string ReplyTooLarge = "a transaction is limited to 64 KiB of replies; split it, or use no MULTI";

    private readonly List<Step> _steps = [];
    private readonly Dictionary<ulong, int> _lengths = [];
    private ArrayBufferWriter<byte> _entry = new();

    /// <summary>The encoded replies that do not depend on the store.</summary>
    private ArrayBufferWriter<byte> _known = new();
    private int _parts;
    private int _replyBytes;
    private bool _readsValues;
    private bool _hasWrites;
    private bool _hasFailed;

    /// <summary>A client may send its block before it reads that WATCH was refused, so that block must not run.
    /// Closing the connection would not do: a client that resends after reconnecting would run it unguarded.</summary>
    private bool _wantsWatch;

    internal bool IsOpen { get; private set; }

    /// <summary>Whether EXEC would propose an entry.</summary>
    internal bool IsReady => IsOpen && !_hasFailed && !_wantsWatch;

    /// <summary>Whether EXEC would change the store.</summary>
    internal bool IsReadyToWrite => IsReady && _hasWrites;

    internal int Bytes => _entry.WrittenCount + _known.WrittenCount;

    /// <summary>The memory to reserve for the queued writes.</summary>
    internal int Growth { get; private set; }

    /// <summary>Runs MULTI, EXEC, DISCARD, WATCH or UNWATCH.</summary>
    internal ValueTask RunAsync(CommandCode code, RespWriter output, TransferShare share)
    {
        if (code == CommandCode.Exec && IsReady)
        {
            return _hasWrites ? ExecuteAsync(output) : ReadAsync(output, share);
        }

        ReadOnlySpan<byte> error = code switch
        {
            CommandCode.Multi when IsOpen => "ERR MULTI calls can not be nested"u8,
            CommandCode.Discard when !IsOpen => "ERR DISCARD without MULTI"u8,
            CommandCode.Exec when !IsOpen => "ERR EXEC without MULTI"u8,
            CommandCode.Exec when _hasFailed => "EXECABORT Transaction discarded because of previous errors."u8,
            CommandCode.Exec => "EXECABORT an earlier WATCH on this connection was refused; replace it with CAS"u8,
            CommandCode.Watch => "ERR WATCH is not supported, and the next EXEC fails unless you UNWATCH; use CAS"u8,
            _ => default,
        };
        if (code is CommandCode.Watch or CommandCode.Unwatch)
        {
            _wantsWatch = code == CommandCode.Watch;
        }
        else if (code == CommandCode.Multi && !IsOpen)
        {
            IsOpen = true;
            _entry.Write([(byte)KeyValueOperation.Transaction]);
        }
        else if (code != CommandCode.Multi && IsOpen)
        {
            Reset();
        }

        output.Status(error);
        return default;
    }

    /// <summary>A command got an error instead of being queued or run.</summary>
    internal void Refused(CommandCode? code)
    {
        _hasFailed = IsOpen;
        if (code == CommandCode.Exec && IsOpen)
        {
            Reset();
        }
    }

    /// <summary>Queues a command and answers QUEUED, or refuses it.</summary>
    /// <param name="write">The parsed command, if it is a write.</param>
    internal void Queue(CommandEntry entry, in ParsedWrite write, RespReader reader, RespWriter output)
    {
        string? problem = entry.MayBeQueued ? null : $"ERR '{entry.Name}' cannot be part of a transaction";
        if (problem is null && !_hasFailed)
        {
            Add(entry, write, reader, output.To(_known));
            problem = Bytes > Limits.EntryBytesMax ? TooLarge
                : _replyBytes >= Limits.ReplyBytesMax ? $"ERR {ReplyTooLarge}"
                : null;
        }

        if (problem is null)
        {
            output.SimpleString("QUEUED"u8);
            return;
        }

        _hasFailed = true;
        output.Error(Encoding.UTF8.GetBytes(problem));
    }

    internal void Reset()
    {
        _entry = _entry.Capacity > ServerLimits.KeptBytesMax ? new() : _entry;
        _known = _known.Capacity > ServerLimits.KeptBytesMax ? new() : _known;
        _entry.ResetWrittenCount();
        _known.ResetWrittenCount();
        _steps.Clear();
        _steps.Capacity = int.Min(_steps.Capacity, KeptStepsMax);
        _lengths.Clear();
        _lengths.TrimExcess(KeptStepsMax);
        (_parts, _replyBytes, Growth) = (0, 0, 0);
        (IsOpen, _readsValues, _hasWrites, _hasFailed, _wantsWatch) = (false, false, false, false, false);
    }

    private void Add(CommandEntry entry, in ParsedWrite write, RespReader reader, RespWriter known)
    {
        (int parts, int knownBytes) = (_parts, _known.WrittenCount);
        if (entry.Kind == CommandKind.Read)
        {
            AddRead(entry.Code, reader);
        }
        else if (entry.Kind != CommandKind.Write)
        {
            LocalCommands.AnswerConstant(entry.Code, reader, known);
        }
        else if (write.Problem is not null)
        {
            // Redis finds an invalid argument only when the command runs.
            known.Error(Encoding.UTF8.GetBytes(write.Problem));
        }
        else
        {
            Span<byte> room = _entry.GetSpan(KeyValueParts.LengthBytesMax + WriteCommands.SizeMax(reader));
            AddPart(room, WriteCommands.Encode(write, reader, room[KeyValueParts.LengthBytesMax..]));
            _hasWrites = true;
            Growth += entry.Code == CommandCode.Del ? 0 : KeyValueStore.ChargeOf(WriteCommands.BytesOf(write, reader));
        }

        _steps.Add(new Step(entry.Code, _parts - parts, _known.WrittenCount - knownBytes));
    }

    /// <summary>Adds a part for each key. EXISTS is answered from times to live.</summary>
    private void AddRead(CommandCode code, RespReader reader)
    {
        KeyValueOperation operation = code is CommandCode.Get or CommandCode.MGet ? KeyValueOperation.Get
            : code == CommandCode.DbSize ? KeyValueOperation.Count
            : KeyValueOperation.TimeToLive;
        _readsValues |= operation == KeyValueOperation.Get;
        for (int i = 1; i < int.Max(2, reader.Count); i++)
        {
            ReadOnlySpan<byte> key = i < reader.Count ? reader.Argument(i) : default;
            Span<byte> room = _entry.GetSpan(KeyValueParts.LengthBytesMax + 1 + key.Length);
            room[KeyValueParts.LengthBytesMax] = (byte)operation;
            key.CopyTo(room[(KeyValueParts.LengthBytesMax + 1)..]);
            AddPart(room, 1 + key.Length);
        }
    }

    private void AddPart(Span<byte> room, int length)
    {
        _parts++;
        _replyBytes += KeyValueTransaction.ReplyBytesOf((KeyValueOperation)room[KeyValueParts.LengthBytesMax]);
        _entry.Advance(KeyValueCommandWriter.Frame(room, length));
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask ExecuteAsync(RespWriter output)
    {
        // A repeated transaction may have been applied already, so it is never refused here.
        if (!_readsValues || connection.IsRepeating || Admits(output, await QueryAsync(
            static (KeyValueMachine machine, ClientTransaction self) => self.ValuesFit(machine.Store), this)))
        {
            byte[] reply = ArrayPool<byte>.Shared.Rent(Limits.ReplyBytesMax);
            if (await writes.RunAloneAsync(_entry.WrittenMemory, reply, output) is > 0 and var length)
            {
                Answer(reply.AsSpan(0, length), output);
            }

            ArrayPool<byte>.Shared.Return(reply);
        }

        Reset();
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask ReadAsync(RespWriter output, TransferShare share)
    {
        QueryResult<BlockRead> read;
        for (bool mayTick = true; ; mayTick = false)
        {
            read = await QueryAsync(
                static (KeyValueMachine machine, (ClientTransaction Self, TransferShare Share, bool MayTick) it) =>
                    it.Self.ReadAll(machine.Store, it.Share, it.MayTick),
                (this, share, mayTick));
            if (read.IsGranted && read.Value.NeedsTick)
            {
                await ExpiryTicker.TickForReadAsync(group, connection.Outage);
            }
            else if (read.IsGranted && read.Value.WantedBytes > 0)
            {
                share.Release();
                await share.HoldAsync(read.Value.WantedBytes);
            }
            else
            {
                break;
            }
        }

        connection.Seen(read.Point);
        if (!read.Point.IsGranted)
        {
            connection.SkipSequence();
            RefusalReply.Write(output, read.Point.Refusal);
        }
        else if (read.Value.Reply is { } reply)
        {
            connection.SkipSequence();
            Answer(reply.AsSpan(0, read.Value.Length), output);
            ArrayPool<byte>.Shared.Return(reply);
        }
        else
        {
            connection.Repeat(0);
            output.Error("EXECABORT a transaction is limited to 4 MiB of values; read fewer keys at a time"u8);
        }

        Reset();
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<QueryResult<TResult>> QueryAsync<TArgument, TResult>(
        Func<KeyValueMachine, TArgument, TResult> query, TArgument argument)
    {
        if (connection.Outage.IsActive)
        {
            return new(ReadResult.Refused(connection.Outage.Refusal), default);
        }

        long startMs = Environment.TickCount64;
        QueryResult<TResult> result = await group.QueryAsync(query, argument, Read.Linearizable);
        if (!result.IsGranted)
        {
            connection.Outage.Record(result.Point.Refusal, startMs);
        }

        return result;
    }

    /// <summary>On the state machine's thread. The default result means that the values are too large.</summary>
    private BlockRead ReadAll(KeyValueStore store, TransferShare share, bool mayTick)
    {
        var parts = new KeyValueParts(_entry.WrittenSpan[1..]);
        (long wallMs, long bytes) = (ExpiryTicker.WallMs, KeyValueTransaction.ValueBytesOf(store, parts, _lengths));
        bool needsTick = mayTick && store.Deadlines.Count > 0 && store.Deadlines.NextMs <= wallMs;
        if (needsTick || bytes > ServerLimits.MultiGetBytesMax)
        {
            return new() { NeedsTick = needsTick };
        }

        if (!share.TryHold(bytes))
        {
            return new() { WantedBytes = bytes };
        }

        byte[] reply = ArrayPool<byte>.Shared.Rent(KeyValueTransaction.BufferBytes + (int)bytes);
        return new() { Reply = reply, Length = KeyValueTransaction.Apply(store, parts, (int)bytes, reply, wallMs) };
    }

    private bool ValuesFit(KeyValueStore store) =>
        KeyValueTransaction.TryRead(_entry.WrittenSpan, out KeyValueParts parts, out int spareBytes)
        && KeyValueTransaction.ValueBytesOf(store, parts, _lengths) <= spareBytes;

    private bool Admits(RespWriter output, in QueryResult<bool> fits)
    {
        if (!fits.Point.IsGranted)
        {
            connection.SkipSequence();
            RefusalReply.Write(output, fits.Point.Refusal);
        }
        else if (!fits.Value)
        {
            output.Error(Encoding.UTF8.GetBytes($"EXECABORT {ReplyTooLarge}"));
        }

        return fits.Point.IsGranted && fits.Value;
    }

    private void Answer(ReadOnlySpan<byte> reply, RespWriter output)
    {
        var parts = new KeyValueParts(reply[1..]);
        ReadOnlySpan<byte> known = _known.WrittenSpan;
        output.Array(_steps.Count);
        foreach (Step step in _steps)
        {
            output.Encoded(known[..step.KnownBytes]);
            known = known[step.KnownBytes..];
            Answer(step, ref parts, output);
        }
    }

    private static void Answer(Step step, ref KeyValueParts parts, RespWriter output)
    {
        if (step.Code == CommandCode.MGet)
        {
            output.Array(step.Parts);
        }

        int present = 0;
        for (int i = 0; i < step.Parts; i++)
        {
            bool isValid = parts.TryRead(out ReadOnlySpan<byte> part) & KeyValueReply.TryRead(part, out var reply);
            Invariant.Holds(isValid);
            present += reply.Integer == -2 ? 0 : 1;
            if (step.Code == CommandCode.Ttl && reply.Integer > 0)
            {
                output.Integer(((reply.Integer / 500) + 1) / 2);
            }
            else if (step.Code != CommandCode.Exists)
            {
                PendingWrites.WriteReply(output, part, step.Code);
            }
        }

        if (step.Code == CommandCode.Exists)
        {
            output.Integer(present);
        }
    }

    private readonly record struct BlockRead(byte[]? Reply, int Length, bool NeedsTick, long WantedBytes);

    /// <summary>A queued command. Its reply comes either from parts of the entry or from known bytes.</summary>
    private readonly record struct Step(CommandCode Code, int Parts, int KnownBytes);
}
