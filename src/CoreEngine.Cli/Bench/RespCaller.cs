using System;
using System.Diagnostics;
using System.IO;
using System.Net;
using System.Runtime.ExceptionServices;
using System.Threading;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Cli.Bench;

/// <summary>One connection with a fixed number of SETs under way, on a thread of its own.</summary>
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

    /// <param name="address">Of the server.</param>
    /// <param name="payload">Bytes of a value.</param>
    /// <param name="pipeline">SETs under way.</param>
    /// <param name="local">Where the connection comes from; null: the system chooses.</param>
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

    internal long Refused => _load.Refused;

    internal long Unknown => _load.Unknown;

    /// <summary>The last error of the server; for people.</summary>
    internal string LastError => _load.LastError;

    internal void Measure(Latencies? latencies) => Volatile.Write(ref _latencies, latencies);

    internal void Start() => _thread.Start();

    /// <summary>Starts nothing anew; returns when all replies have come.</summary>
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

    /// <summary>Takes one reply, and the others that have come with it.</summary>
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
