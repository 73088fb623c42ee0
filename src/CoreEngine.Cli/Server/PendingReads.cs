using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Sockets;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>The reads of one connection that share a read index and are answered in order.</summary>
/// <remarks>Keys are copied, because the reader reuses its buffer. Buffers are reused. Loop's thread only.
/// </remarks>
internal sealed class PendingReads(ServerState server, CallBatch calls, ConnectionState connection, Wakeup wakeup)
{
    private readonly TaskWatch _watch = new(wakeup);
    private readonly ArrayBufferWriter<byte> _keys = new(1024);
    private ArrayBufferWriter<byte> _replies = new(4096);
    private Entry[] _entries = new Entry[16];

    /// <summary>Where each key ends in the buffer; it begins where the one before it ends.</summary>
    private int[] _ends = new int[16];
    private int _keyCount;

    /// <summary>Reads whose replies are in the connection's output.</summary>
    private int _answered;

    /// <summary>Reads that have run. The query advances it.</summary>
    private int _done;

    /// <summary>Valid while <see cref="_isQuerying"/> is set.</summary>
    private ValueTask<QueryResult<bool>> _query;
    private bool _isQuerying;

    /// <summary>Whether this batch may still advance log time before it is answered.</summary>
    private bool _mayTick;

    /// <summary>The connection's permit, while its reads are being answered.</summary>
    private TransferPermit? _permit;
    private bool _isResp3;

    /// <summary>The number of pending reads.</summary>
    internal int Count { get; private set; }

    /// <summary>True when the batch must be completed before another read is added.</summary>
    internal bool IsFull => Count == ServerLimits.PendingMax || _keys.WrittenCount >= ServerLimits.PendingBytesMax;

    /// <summary>Adds a read; its keys follow.</summary>
    internal void Add(CommandCode code)
    {
        Invariant.Holds(!IsFull);
        Invariant.Holds(!_isQuerying);

        // A tick is a write, which would outlast a deadline or a fallback in a partition.
        _mayTick = connection.Level == Read.Linearizable;
        if (Count == _entries.Length)
        {
            Array.Resize(ref _entries, Count * 2);
        }

        _entries[Count++] = new Entry(code, _keyCount, 0);
    }

    /// <summary>Adds a key to the last read.</summary>
    internal void AddKey(ReadOnlySpan<byte> key)
    {
        if (_keyCount == _ends.Length)
        {
            Array.Resize(ref _ends, _keyCount * 2);
        }

        _keys.Write(key);
        _ends[_keyCount++] = _keys.WrittenCount;
        ref Entry entry = ref _entries[Count - 1];
        entry = entry with { KeyCount = entry.KeyCount + 1 };
    }

    /// <summary>Starts the query for the unanswered reads, unless it runs already.</summary>
    /// <returns>True once it has ended. Otherwise the wake-up is set then.</returns>
    [SuppressMessage("Reliability", "CA2012", Justification = "It is kept until its result is read, in SettleAsync.")]
    internal bool TryQuery(RespWriter output, TransferPermit permit)
    {
        Invariant.Holds(_answered < Count);
        if (!_isQuerying)
        {
            (_permit, _isResp3, _isQuerying) = (permit, output.IsResp3, true);
            _query = calls.QueryAsync(
                static (KeyValueMachine machine, PendingReads reads) => reads.Run(machine.Store), this,
                connection.Level);
        }

        return _watch.HasEnded(_query);
    }

    /// <summary>
    /// Waits for a read index, reads, and writes the replies in order. Large replies take several queries.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    internal async ValueTask SettleAsync(ClientPipe pipe, RespWriter output, TransferPermit permit)
    {
        while (_answered < Count)
        {
            while (!TryQuery(output, permit))
            {
                await wakeup;
            }

            _isQuerying = false;
            QueryResult<bool> result = await _query;
            connection.Seen(result.Point);
            if (!result.Point.IsGranted)
            {
                // A stale read is checked again after it has run, so there may be replies to discard.
                _replies.ResetWrittenCount();
                Refuse(output, result.Point.Refusal);
                break;
            }

            _mayTick = false;
            if (!result.Value)
            {
                _ = await ExpiryTicker.TickAsync(server.Group);
                continue;
            }

            output.Encoded(_replies.WrittenSpan);
            _replies.ResetWrittenCount();
            _answered = _done;
            if (_answered < Count)
            {
                await pipe.FlushAsync();
                await permit.AcquireAsync();
            }
        }

        Reset();
    }

    private void Refuse(RespWriter output, Refusal refusal)
    {
        for (; _answered < Count; _answered++)
        {
            RefusalReply.Write(output, refusal);
        }
    }

    private void Reset()
    {
        server.Counters.AddReads(Count);
        (Count, _answered, _done) = (0, 0, 0);
        _permit = null;
        _keyCount = 0;
        _keys.ResetWrittenCount();
        if (_replies.Capacity > 2 * ServerLimits.OutputBytesMax)
        {
            _replies = new ArrayBufferWriter<byte>(4096);
        }
    }

    /// <summary>On the state machine's thread: answers reads until enough bytes are buffered.</summary>
    /// <returns>False, with nothing answered, if log time should be advanced first.</returns>
    private bool Run(KeyValueStore store)
    {
        if (_mayTick && store.Deadlines.Count > 0 && HasOverdueKey(store))
        {
            return false;
        }

        var output = new RespWriter(_replies) { IsResp3 = _isResp3 };
        while (_done < Count && _replies.WrittenCount < ServerLimits.OutputBytesMax)
        {
            Entry entry = _entries[_done++];
            switch (entry.Code)
            {
                case CommandCode.Get when store.TryGet(Key(entry.FirstKey), out ReadOnlySpan<byte> value):
                    if (_replies.WrittenCount + value.Length > ServerLimits.KeptBytesMax && !_permit!.TryAcquire())
                    {
                        // The next round answers this read, after waiting for a permit.
                        _done--;
                        return true;
                    }

                    output.Bulk(value);
                    break;
                case CommandCode.Get:
                    output.Null();
                    break;
                case CommandCode.MGet:
                    if (!TryGetMany(store, entry, output))
                    {
                        _done--;
                        return true;
                    }

                    break;
                case CommandCode.Ttl or CommandCode.PTtl:
                    output.Integer(TimeToLive(store, entry));
                    break;
                case CommandCode.Exists:
                    output.Integer(CountPresent(store, entry));
                    break;
                default:
                    Invariant.Holds(entry.Code == CommandCode.DbSize);
                    output.Integer(store.LiveCount);
                    break;
            }
        }

        return true;
    }

    /// <summary>Whether a key has expired by this replica's clock, but not yet by the log's.</summary>
    private bool HasOverdueKey(KeyValueStore store)
    {
        long wallMs = ExpiryTicker.WallMs;
        for (int i = 0; i < _keyCount && store.Deadlines.NextMs <= wallMs; i++)
        {
            long deadline = store.Deadlines.Of(Key(i));
            if (deadline > store.NowMs && deadline <= wallMs)
            {
                return true;
            }
        }

        return false;
    }

    /// <returns>False if the reply must wait for a permit.</returns>
    private bool TryGetMany(KeyValueStore store, in Entry entry, RespWriter output)
    {
        long bytes = 0;
        for (int i = 0; i < entry.KeyCount; i++)
        {
            bytes += store.TryGet(Key(entry.FirstKey + i), out ReadOnlySpan<byte> value) ? value.Length : 0;
        }

        if (bytes > ServerLimits.MultiGetBytesMax)
        {
            output.Error("ERR the values exceed the limit of 4 MiB for one MGET; read fewer keys at a time"u8);
            return true;
        }

        if (_replies.WrittenCount + bytes > ServerLimits.KeptBytesMax && !_permit!.TryAcquire())
        {
            return false;
        }

        output.Array(entry.KeyCount);
        for (int i = 0; i < entry.KeyCount; i++)
        {
            if (store.TryGet(Key(entry.FirstKey + i), out ReadOnlySpan<byte> value))
            {
                output.Bulk(value);
            }
            else
            {
                output.Null();
            }
        }

        return true;
    }

    /// <summary>Counts down by this replica's clock, because log time does not advance in an idle group.</summary>
    private long TimeToLive(KeyValueStore store, in Entry entry)
    {
        long deadline = store.Deadlines.Of(Key(entry.FirstKey));
        long leftMs = long.Max(0, deadline - long.Max(store.NowMs, ExpiryTicker.WallMs));
        return !store.TryGet(Key(entry.FirstKey), out _) ? -2
            : deadline == Deadlines.Never ? -1
            : entry.Code == CommandCode.PTtl ? leftMs
            : (leftMs + 500) / 1000;
    }

    private int CountPresent(KeyValueStore store, in Entry entry)
    {
        int present = 0;
        for (int i = 0; i < entry.KeyCount; i++)
        {
            present += store.TryGet(Key(entry.FirstKey + i), out _) ? 1 : 0;
        }

        return present;
    }

    private ReadOnlySpan<byte> Key(int number)
    {
        int from = number == 0 ? 0 : _ends[number - 1];
        return _keys.WrittenSpan[from.._ends[number]];
    }

    private readonly record struct Entry(CommandCode Code, int FirstKey, int KeyCount);
}
