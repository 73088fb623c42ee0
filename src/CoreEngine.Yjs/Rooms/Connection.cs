using System;
using System.Buffers;
using System.Collections.Generic;
using System.Net.WebSockets;
using System.Threading.Tasks;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Reads one client's messages.</summary>
/// <remarks>Updates that have already arrived are merged into one write. Nothing is read during a write, so the socket
/// is the only queue, and a fast client is slowed down by it.</remarks>
internal sealed class Connection(WebSocket socket, SendQueue outbox, Room room, YjsAccess access)
{
    private const int BatchBytesMax = 64 << 10;
    private const int BufferBytes = 1 << 10;

    private readonly List<byte[]> _batch = [];
    private ArrayBufferWriter<byte> _message = new();
    private int _batchBytes;

    /// <summary>Returns once the client has closed the connection, or has been too slow to.</summary>
    internal async Task ReceiveAsync()
    {
        try
        {
            await room.Loaded.ConfigureAwait(false);
            outbox.Add(room.Presence.EncodeAll());
            if (access == YjsAccess.ReadWrite)
            {
                outbox.Add(Messages.StateVector(room.Store.Read(static content => content.StateVector())));
            }

            while (await ReceiveFrameAsync().ConfigureAwait(false))
            {
            }
        }
        catch (Exception error) when (SendQueue.IsDisconnect(error))
        {
            // A lost connection is an ordinary end.
            outbox.Close(new(CloseReason.ClientLeft, error.Message));
        }
        finally
        {
            RemovePresence();
            await FlushAsync().ConfigureAwait(false);
            outbox.Close(new(CloseReason.ClientLeft, ""));
        }
    }

    private async ValueTask<bool> ReceiveFrameAsync()
    {
        ValueTask<ValueWebSocketReceiveResult> next =
            socket.ReceiveAsync(_message.GetMemory(BufferBytes), outbox.Aborted);
        if (!next.IsCompleted || _batchBytes >= BatchBytesMax)
        {
            await FlushAsync().ConfigureAwait(false);
        }

        ValueWebSocketReceiveResult frame = await next.ConfigureAwait(false);
        if (frame.MessageType == WebSocketMessageType.Close || outbox.Closure is not null)
        {
            return frame.MessageType != WebSocketMessageType.Close;
        }

        _message.Advance(frame.Count);
        try
        {
            if (room.Server.Options.MaxMessageBytes is var max && _message.WrittenCount > max)
            {
                throw new CloseException(CloseReason.TooLarge, $"A message exceeds {max} bytes (MaxMessageBytes).");
            }

            if (frame.EndOfMessage)
            {
                await (frame.MessageType == WebSocketMessageType.Binary
                    ? HandleAsync(_message.WrittenSpan)
                    : throw Messages.Malformed("it is text")).ConfigureAwait(false);
                _message = _message.Capacity > 4 * BufferBytes ? new() : _message;
                _message.ResetWrittenCount();
            }
        }
        catch (CloseException closure)
        {
            outbox.Close(closure);
            RemovePresence();
        }

        return true;
    }

    private Task HandleAsync(ReadOnlySpan<byte> message)
    {
        switch (Messages.Read(message, out byte[] payload))
        {
            case (0, 0):
                return AnswerAsync(payload);
            case (0, _):
                _batch.Add(YjsUpdate.TryAccept(payload, out string? why) ? payload : throw Messages.Malformed(why));
                _batchBytes += payload.Length;
                break;
            case (1, _) when room.Presence.Update(this, payload):
                room.Exchange.Notify(hasChanged: true);
                break;
            case (3, _):
                outbox.Add(room.Presence.EncodeAll());
                break;
        }

        return Task.CompletedTask;
    }

    private async Task AnswerAsync(byte[] vector)
    {
        await FlushAsync().ConfigureAwait(false);
        outbox.Add(Messages.Missing(room.Store.Read(content => content.TryEncodeSince(vector, out byte[] missing)
            ? missing
            : throw Messages.Malformed("the state vector is invalid"))));
    }

    private async Task FlushAsync()
    {
        if (_batch.Count == 0)
        {
            return;
        }

        UpdateSet merged = new();
        _batch.ForEach(update => _ = _batch.Count > 1 && merged.Add(update));
        byte[] update = _batch.Count > 1 ? merged.Encode() : _batch[0];
        _batch.Clear();
        _batchBytes = 0;
        try
        {
            if (access == YjsAccess.ReadWrite)
            {
                await room.Store.AddAsync(update, room.Server.Options).ConfigureAwait(false);
            }
            else if (!room.Store.Read(content => content.Contains(update)))
            {
                outbox.Add(Messages.ReadOnly());
            }
        }
        catch (CloseException closure)
        {
            outbox.Close(closure);
        }
        catch (Exception error)
        {
            // Whatever prevents a write must close the connection, so that the client sends the update again.
            room.Server.Telemetry.RoomFailed(error, room.Name);
            outbox.Close(new(CloseReason.RoomFailed, "The write failed. The replica's log has the cause."));
        }
    }

    private void RemovePresence()
    {
        if (room.Presence.Replace(this, [0]))
        {
            room.Exchange.Notify(hasChanged: true);
        }
    }
}
