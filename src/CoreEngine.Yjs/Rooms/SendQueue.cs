using System;
using System.IO;
using System.Linq;
using System.Net.WebSockets;
using System.Threading;
using System.Threading.Channels;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Yjs.Rooms;

/// <summary>The messages that wait to be sent to one client, and why its connection ends. Thread-safe.</summary>
internal sealed class SendQueue(int bytesMax, TimeSpan closeTimeout) : IDisposable
{
    private const int OverheadBytes = 32;
    private const int CloseTextBytesMax = 123;

    /// <summary>The socket makes a copy of each frame.</summary>
    private const int FrameBytesMax = 64 << 10;

    private readonly Lock _gate = new();
    private readonly Channel<byte[]> _messages = Channel.CreateUnbounded<byte[]>(new() { SingleReader = true });
    private readonly CancellationTokenSource _abort = new();

    /// <summary>Queued or being sent. It exceeds the limit by at most <see cref="_largest"/>.</summary>
    private long _bytes;

    /// <summary>The largest message since the queue was last empty. It is exempt, so that any update fits.</summary>
    private long _largest;

    /// <summary>The one answer that is queued outside <see cref="_bytes"/>.</summary>
    private byte[]? _answer;

    internal string? User { get; init; }

    /// <summary>Null while the connection is open.</summary>
    internal CloseException? Closure { get; private set; }

    /// <summary>Fires if the client does not complete the closing handshake in time.</summary>
    internal CancellationToken Aborted => _abort.Token;

    public void Dispose()
    {
        Close(new(CloseReason.ClientLeft, "The handshake failed."));
        _abort.Dispose();
    }

    internal static bool IsDisconnect(Exception error) =>
        error is WebSocketException or IOException or OperationCanceledException or ObjectDisposedException;

    internal void Add(byte[] message)
    {
        lock (_gate)
        {
            _largest = long.Max(_bytes == 0 ? 0 : _largest, message.Length);
            _bytes += message.Length + OverheadBytes;
            if (_bytes - _largest > bytesMax && Closure is null)
            {
                Close(new(CloseReason.SlowReader, $"The client is over {bytesMax} bytes behind (MaxQueuedBytes)."));
            }

            _ = _messages.Writer.TryWrite(message);
        }
    }

    /// <summary>Queues what the client asked for. One answer is exempt, because it can repeat a large update that is
    /// still queued, however fast the client reads.</summary>
    internal void AddAnswer(byte[] message)
    {
        lock (_gate)
        {
            if (_answer is not null)
            {
                Add(message);
                return;
            }

            _answer = message;
            _ = _messages.Writer.TryWrite(message);
        }
    }

    /// <summary>The first reason counts.</summary>
    internal void Close(CloseException closure)
    {
        lock (_gate)
        {
            if (Closure is null)
            {
                Closure = closure;
                _messages.Writer.Complete();
                Ambient.CancelAfter(_abort, closeTimeout);
            }
        }
    }

    internal async Task SendAsync(WebSocket socket)
    {
        try
        {
            while (await _messages.Reader.WaitToReadAsync().ConfigureAwait(false) && Closure is null)
            {
                _ = _messages.Reader.TryRead(out byte[]? message);
                for (Memory<byte> rest = message; !rest.IsEmpty;)
                {
                    Memory<byte> frame = rest[..int.Min(rest.Length, FrameBytesMax)];
                    rest = rest[frame.Length..];
                    await socket.SendAsync(frame, WebSocketMessageType.Binary, rest.IsEmpty, Aborted)
                        .ConfigureAwait(false);
                }

                lock (_gate)
                {
                    if (message == _answer)
                    {
                        _answer = null;
                    }
                    else
                    {
                        _bytes -= message!.Length + OverheadBytes;
                    }
                }
            }

            string text = string.Concat(Closure!.Message.Where(char.IsAscii).Take(CloseTextBytesMax));
            await socket.CloseOutputAsync((WebSocketCloseStatus)Closure.Reason, text, Aborted).ConfigureAwait(false);
        }
        catch (Exception error) when (IsDisconnect(error))
        {
            // A lost connection is an ordinary end.
            Close(new(CloseReason.ClientLeft, error.Message));
        }
    }
}
