using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Sockets;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;

namespace CoreEngine.Cli.Server;

/// <summary>The reads of one connection's batch, which are answered in order.</summary>
/// <remarks>A run of consecutive reads among writes gets a <see cref="ReadMarkers">marker</see> in the log. The reads
/// after the last marker share a query. Buffers are reused. Loop's thread only, unless a member says otherwise.
/// </remarks>
internal sealed class PendingReads(ServerState server, CallBatch calls, ConnectionState connection, Wakeup wakeup)
{
    private readonly TaskWatch _watch = new(wakeup);

    /// <summary>Guards the commands, runs and replies, since a marker may be applied at any time.</summary>
    private readonly Lock _lock = new();
    private readonly ReadCommands _commands = new();
    private ArrayBufferWriter<byte> _replies = new(4096);
    private MarkedRun[] _runs = new MarkedRun[16];
    private int _runCount;
    private int _runsAnswered;

    /// <summary>The most that the replies of all runs were expected to take.</summary>
    private long _markedBytes;

    /// <summary>Reads whose replies are in the connection's output.</summary>
    private int _answered;

    /// <summary>The query advances this as it runs reads, up to <see cref="QueryEnd"/>.</summary>
    private int _done;

    /// <summary>The bytes that the query needed for its next reply and did not get; otherwise 0.</summary>
    private long _wantedBytes;

    /// <summary>Valid while <see cref="_isQuerying"/> is set.</summary>
    private ValueTask<QueryResult<bool>> _query;
    private bool _isQuerying;
    private long _queryStartMs;

    /// <summary>Whether this batch may still advance log time before it is answered.</summary>
    private bool _mayTick;

    /// <summary>The connection's share of the budget for replies, while its reads are being answered.</summary>
    private TransferShare? _share;
    private bool _isResp3;

    /// <summary>The number of reads in the batch.</summary>
    internal int Count => _commands.Count;

    /// <summary>True when the batch must be completed before another read is added.</summary>
    internal bool IsFull => Count == ServerLimits.PendingMax || _commands.KeyBytes >= ServerLimits.PendingBytesMax;

    /// <summary>Whether reads follow the last marker.</summary>
    internal bool HasUnmarked => StartOf(_runCount) < Count;

    /// <summary>A query answers the next run, whose marker was refused, or else the reads after all runs.</summary>
    private int QueryEnd => _runsAnswered < _runCount ? _runs[_runsAnswered].End : Count;

    internal void Add(CommandCode code, RespReader reader)
    {
        Invariant.Holds(!IsFull);
        Invariant.Holds(!_isQuerying);

        // A tick is a write, which would outlast a deadline or a fallback in a partition.
        _mayTick = connection.Level == Read.Linearizable;
        lock (_lock)
        {
            _commands.Add(code, reader);
        }
    }

    /// <summary>Makes a run of the unmarked reads, unless their replies may be too large to buffer at once.</summary>
    /// <param name="writtenBytes">The length that the batch's own writes may add to any value.</param>
    /// <param name="marker">Receives the entry to propose.</param>
    internal bool TryMark(RespWriter output, TransferShare share, int writtenBytes, Span<byte> marker)
    {
        Invariant.Holds(HasUnmarked);
        Invariant.Holds(!_isQuerying);
        ValueSizes sizes = server.Machine.Store.Sizes;
        long bytes = _markedBytes + _commands.BoundOfReplies(StartOf(_runCount), sizes, writtenBytes);
        if (bytes > ServerLimits.PendingBytesMax || !share.TryHold(bytes, isOptional: true))
        {
            return false;
        }

        ulong tag = server.Markers.Add(this, _runCount, marker);
        lock (_lock)
        {
            if (_runCount == _runs.Length)
            {
                Array.Resize(ref _runs, _runCount * 2);
            }

            _runs[_runCount++] = new MarkedRun(Count, tag, Replies: null);
            (_share, _isResp3, _markedBytes) = (share, output.IsResp3, bytes);
        }

        return true;
    }

    /// <summary>On the state machine's thread, at a run's marker.</summary>
    internal void RunMarked(int run, ulong tag, KeyValueStore store)
    {
        lock (_lock)
        {
            if (run >= _runCount || _runs[run].Tag != tag)
            {
                return;
            }

            int start = _replies.WrittenCount;
            var output = new RespWriter(_replies) { IsResp3 = _isResp3 };
            for (int read = StartOf(run); read < _runs[run].End; read++)
            {
                // The log cannot wait for memory, and afterwards the read could see the connection's later writes.
                if (!_commands.TryAnswer(read, store, output, new(_share!, _replies.WrittenCount, false), out _))
                {
                    output.Error("OOM the value grew while this read waited, and its reply does not fit; retry"u8);
                }
            }

            _runs[run] = _runs[run] with { Replies = start.._replies.WrittenCount };
        }
    }

    /// <summary>Writes the replies of the next run, whose marker is decided.</summary>
    /// <returns>False if its reads have not run. The marker then no longer runs them.</returns>
    internal bool TryAnswerRun(RespWriter output, in Receipt receipt)
    {
        Invariant.Holds(_runsAnswered < _runCount);
        MarkedRun run;
        lock (_lock)
        {
            run = _runs[_runsAnswered];
            _runs[_runsAnswered] = run with { Tag = 0 };
            output.Encoded(run.Replies is { } replies ? _replies.WrittenSpan[replies] : default);
        }

        if (run.Replies is not null)
        {
            _answered = run.End;
            connection.Wrote(receipt.Token);
            connection.Seen(new ReadResult
            {
                Index = receipt.Coordinate.Index,
                Term = receipt.Coordinate.LeaderEpoch,
                Age = TimeSpan.Zero,
                Guarantee = Guarantee.LinearizableRead,
            });
        }
        else
        {
            server.Markers.Remove(run.Tag);
        }

        _runsAnswered += _answered == run.End ? 1 : 0;
        return _answered == run.End;
    }

    /// <summary>Answers the reads that a query would run next with an error.</summary>
    internal void Refuse(RespWriter output, Refusal refusal)
    {
        connection.Seen(ReadResult.Refused(refusal));
        for (; _answered < QueryEnd; _answered++)
        {
            RefusalReply.Write(output, refusal);
        }
    }

    /// <summary>Starts the query for the next unanswered reads, unless it runs already.</summary>
    /// <returns>True once it has ended, or if none is needed. Otherwise the wake-up is set then.</returns>
    [SuppressMessage("Reliability", "CA2012", Justification = "It is kept until its result is read, in QueryAsync.")]
    internal bool TryQuery(RespWriter output, TransferShare share)
    {
        if (!_isQuerying && _answered < QueryEnd && connection.Outage.Refuses(connection.Level))
        {
            Refuse(output, connection.Outage.Refusal);
        }

        if (!_isQuerying && _answered < QueryEnd)
        {
            _replies.ResetWrittenCount();
            (_share, _isResp3, _isQuerying) = (share, output.IsResp3, true);
            (_done, _wantedBytes, _queryStartMs) = (_answered, 0, Environment.TickCount64);
            _query = calls.QueryAsync(
                static (KeyValueMachine machine, PendingReads reads) => reads.Run(machine.Store), this,
                connection.Level);
        }

        return !_isQuerying || _watch.HasEnded(_query);
    }

    /// <summary>Waits for a read index, reads, and writes the replies in order. Large replies take several queries.
    /// No later write of the connection may be in flight.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    internal async ValueTask QueryAsync(ClientPipe pipe, RespWriter output, TransferShare share)
    {
        while (_answered < QueryEnd)
        {
            if (!TryQuery(output, share))
            {
                await wakeup;
            }
            else if (_isQuerying)
            {
                _isQuerying = false;
                await TakeAsync(await _query, pipe, output, share);
            }
        }
    }

    /// <summary>Ends the batch, once all reads are answered.</summary>
    internal void Reset()
    {
        Invariant.Holds(_answered == Count);
        Invariant.Holds(_runsAnswered == _runCount);
        server.Counters.AddReads(Count);
        lock (_lock)
        {
            (_answered, _runCount, _runsAnswered, _markedBytes, _share) = (0, 0, 0, 0, null);
        }

        _commands.Clear();
        _replies.ResetWrittenCount();
        if (_replies.Capacity > 2 * ServerLimits.OutputBytesMax)
        {
            _replies = new ArrayBufferWriter<byte>(4096);
        }
    }

    /// <summary>The connection has ended, and its markers may never be applied.</summary>
    internal void Abandon()
    {
        for (int run = _runsAnswered; run < _runCount; run++)
        {
            server.Markers.Remove(_runs[run].Tag);
        }
    }

    private int StartOf(int run) => run == 0 ? 0 : _runs[run - 1].End;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask TakeAsync(QueryResult<bool> result, ClientPipe pipe, RespWriter output, TransferShare share)
    {
        if (!result.Point.IsGranted)
        {
            connection.Outage.Record(result.Point.Refusal, _queryStartMs, connection.Level);
            Refuse(output, result.Point.Refusal);
            return;
        }

        connection.Seen(result.Point);
        _mayTick = false;
        if (!result.Value)
        {
            await ExpiryTicker.TickForReadAsync(server.Group, connection.Outage);
            return;
        }

        output.Encoded(_replies.WrittenSpan);
        _answered = _done;
        if (_answered < QueryEnd)
        {
            await pipe.FlushAsync();
            share.Release();
            await share.HoldAsync(_wantedBytes);
        }
    }

    /// <summary>On the state machine's thread: answers reads until enough bytes are buffered.</summary>
    /// <returns>False, with nothing answered, if log time should be advanced first.</returns>
    private bool Run(KeyValueStore store)
    {
        if (_mayTick && store.Deadlines.Count > 0 && _commands.HasOverdueKey(store))
        {
            return false;
        }

        var output = new RespWriter(_replies) { IsResp3 = _isResp3 };
        for (int end = QueryEnd; _done < end && _replies.WrittenCount < ServerLimits.OutputBytesMax; _done++)
        {
            if (!_commands.TryAnswer(_done, store, output, new(_share!, _replies.WrittenCount, true), out long bytes))
            {
                _wantedBytes = bytes;
                break;
            }
        }

        return true;
    }

    /// <param name="End">The number of reads before the marker.</param>
    /// <param name="Tag">The marker's tag; 0 once the connection no longer waits for it.</param>
    /// <param name="Replies">Their range in the buffer; null until the marker has been applied.</param>
    private readonly record struct MarkedRun(int End, ulong Tag, Range? Replies);
}
