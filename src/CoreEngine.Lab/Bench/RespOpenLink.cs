using System;
using System.IO;
using System.Net;
using System.Runtime.ExceptionServices;
using System.Threading;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Bench;

/// <summary>One connection of an open loop. The scheduler thread sends; a dedicated thread reads replies.</summary>
internal sealed class RespOpenLink : IDisposable
{
    private const int PlacesMax = 4096;

    private readonly RespConnection _link;
    private readonly SetLoad _load;
    private readonly Thread _receiver;
    private readonly Action<long, bool> _ended;
    private readonly long[] _intended = new long[PlacesMax];
    private readonly object _gate = new();
    private ExceptionDispatchInfo? _failure;
    private long _sent;

    /// <summary>Whether the sender is waiting for a free slot.</summary>
    private bool _isWaiting;
    private bool _isOver;

    /// <param name="address">The server's address.</param>
    /// <param name="payload">Bytes of a value.</param>
    /// <param name="local">The local address to bind to; null lets the system choose.</param>
    /// <param name="atStart">Called first by the receiving thread; may be null.</param>
    /// <param name="ended">Called for each reply: the intended start, and whether it was committed.</param>
    internal RespOpenLink(
        IPEndPoint address, int payload, IPAddress? local, Action? atStart, Action<long, bool> ended)
    {
        _link = RespConnection.Connect(address, local);
        _load = new SetLoad(payload);
        _ended = ended;
        _receiver = new Thread(() => Receive(atStart)) { IsBackground = true, Name = "resp-open" };
        _receiver.Start();
    }

    internal long Refused => _load.Refused;

    internal long Unknown => _load.Unknown;

    /// <summary>Queues a SET; waits if too many are in flight.</summary>
    /// <exception cref="IOException">The connection broke.</exception>
    internal void Add(long intended)
    {
        if (_sent - _load.Done >= PlacesMax)
        {
            _link.Flush();
            WaitForRoom();
        }

        _intended[_sent % PlacesMax] = intended;
        _load.AddTo(_link);
        _sent++;
    }

    internal void Flush() => _link.Flush();

    /// <summary>Waits until every reply has come.</summary>
    /// <exception cref="IOException">The connection broke.</exception>
    internal void Finish()
    {
        _link.Send("PING");
        _receiver.Join();
        _failure?.Throw();
    }

    public void Dispose() => _link.Dispose();

    private void WaitForRoom()
    {
        lock (_gate)
        {
            // Either the receiver sees the flag after freeing a slot, or this check sees the free slot.
            Volatile.Write(ref _isWaiting, true);
            Interlocked.MemoryBarrier();
            while (_sent - _load.Done >= PlacesMax && !_isOver)
            {
                Monitor.Wait(_gate);
            }

            Volatile.Write(ref _isWaiting, false);
        }

        _failure?.Throw();
    }

    private void Receive(Action? atStart)
    {
        try
        {
            atStart?.Invoke();
            while (TakeReply())
            {
                // Read until the reply to the final PING.
            }
        }
        catch (IOException error)
        {
            _failure = ExceptionDispatchInfo.Capture(error);
        }

        lock (_gate)
        {
            _isOver = true;
            Monitor.PulseAll(_gate);
        }
    }

    private bool TakeReply()
    {
        RespReply reply = _link.Read();
        if (reply.Text.Span.SequenceEqual("PONG"u8))
        {
            return false;
        }

        long intended = _intended[_load.Done % PlacesMax];
        bool isDone = _load.Account(reply);
        _ended(intended, isDone);
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _isWaiting))
        {
            lock (_gate)
            {
                Monitor.PulseAll(_gate);
            }
        }

        return true;
    }
}
