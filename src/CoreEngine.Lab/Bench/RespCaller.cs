using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Runtime.ExceptionServices;
using System.Threading;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Bench;

/// <summary>One connection with a fixed number of SETs in flight, on a thread of its own.</summary>
internal sealed class RespCaller : IDisposable
{
    private readonly RespConnection _link;
    private readonly SetLoad _load;
    private readonly long[] _started;
    private readonly Thread _thread;
    private readonly Action? _atStart;
    private ExceptionDispatchInfo? _failure;
    private Latencies? _latencies;
    private bool _stopping;
    private long _sent;

    /// <param name="address">The server's address.</param>
    /// <param name="payload">Bytes of a value.</param>
    /// <param name="pipeline">SETs in flight.</param>
    /// <param name="local">The local address to bind to; null lets the system choose.</param>
    /// <param name="atStart">Called first by the caller's thread; may be null.</param>
    internal RespCaller(
        IPEndPoint address, int payload, int pipeline, IPAddress? local = null, Action? atStart = null)
    {
        _link = RespConnection.Connect(address, local);
        _load = new SetLoad(payload);
        _started = new long[pipeline];
        _atStart = atStart;
        _thread = new Thread(Run) { IsBackground = true, Name = "resp" };
    }

    internal long Done => _load.Done;

    /// <summary>The last error of the server; for display.</summary>
    internal string LastError => _load.LastError;

    /// <summary>Runs a closed loop on several connections, and disposes of them. Only commits count.</summary>
    /// <param name="key">The row; it gets the number that the connections really have in flight.</param>
    /// <param name="callers">Not started yet.</param>
    /// <param name="warmSeconds">The warm-up time.</param>
    /// <param name="seconds">The measured time.</param>
    /// <param name="serverCosts">Reads the servers' counters; null if they are on other machines.</param>
    /// <param name="cancellationToken">Ends the run.</param>
    internal static Measurement Measure(
        RowKey key,
        RespCaller[] callers,
        double warmSeconds,
        double seconds,
        Func<Counters>? serverCosts,
        CancellationToken cancellationToken)
    {
        try
        {
            Array.ForEach(callers, static caller => caller.Start());
            var latencies = new Latencies();
            Stretch.Pass(warmSeconds, cancellationToken);
            Counters? costs = serverCosts?.Invoke();
            long before = Committed();
            long started = Stopwatch.GetTimestamp();
            Array.ForEach(callers, caller => Volatile.Write(ref caller._latencies, latencies));
            Stretch.Pass(seconds, cancellationToken);
            Array.ForEach(callers, static caller => Volatile.Write(ref caller._latencies, null));
            double elapsed = Stopwatch.GetElapsedTime(started).TotalSeconds;
            long done = Committed() - before;
            Usage? usage = serverCosts?.Invoke().Since(costs!.Value);
            Array.ForEach(callers, static caller => caller.Stop());
            string error = Array.Find(callers, static caller => caller.LastError.Length > 0)?.LastError ?? "";
            int pipeline = callers[0]._started.Length;
            return Measurement.Of(key with { Outstanding = callers.Length * pipeline }, done / elapsed, latencies) with
            {
                CpuUsPerOp = (usage?.CpuUs / done) ?? -1,
                WritesPerSecond = (usage?.Writes / elapsed) ?? -1,
                Refused = callers.Sum(static caller => caller._load.Refused),
                Unknown = callers.Sum(static caller => caller._load.Unknown),
                Remark = $"{callers.Length} connections x {pipeline} pipelined {error}".Trim(),
            };
        }
        finally
        {
            Array.ForEach(callers, static caller => caller.Dispose());
        }

        long Committed() => callers.Sum(static caller => caller.Done - caller._load.Refused - caller._load.Unknown);
    }

    internal void Start() => _thread.Start();

    /// <summary>Stops sending and waits for all outstanding replies.</summary>
    internal void Stop()
    {
        Volatile.Write(ref _stopping, true);
        _thread.Join();
        _failure?.Throw();
    }

    public void Dispose() => _link.Dispose();

    private void Run()
    {
        try
        {
            _atStart?.Invoke();
            int pending = 0;
            for (; pending < _started.Length; pending++)
            {
                AddSet();
            }

            while (pending > 0)
            {
                _link.Flush();
                pending -= TakeReplies();
                for (; pending < _started.Length && !Volatile.Read(ref _stopping); pending++)
                {
                    AddSet();
                }
            }
        }
        catch (IOException error)
        {
            _failure = ExceptionDispatchInfo.Capture(error);
        }
    }

    /// <summary>Reads one reply, and any others that are already buffered.</summary>
    private int TakeReplies()
    {
        int count = 0;
        RespReply reply = _link.Read();
        do
        {
            long started = _started[_load.Done % _started.Length];
            _ = _load.Account(reply);
            Volatile.Read(ref _latencies)?.RecordSince(started);
            count++;
        }
        while (_link.TryRead(out reply));

        return count;
    }

    private void AddSet()
    {
        _started[_sent++ % _started.Length] = Stopwatch.GetTimestamp();
        _load.AddTo(_link);
    }
}
