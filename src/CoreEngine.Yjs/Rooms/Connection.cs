using System;
using System.Buffers;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Net.WebSockets;
using System.Threading.Tasks;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Reads one client's messages.</summary>
/// <remarks>Updates that have already arrived are merged into one write. Nothing is read during a write, so the socket
/// is the only queue, and a fast client is slowed down by it.</remarks>
internal sealed class Connection(
    WebSocket socket, SendQueue outbox, Room room, YjsAccess access, Confirmation confirmation)
{
    private const int BatchBytesMax = 64 << 10;
    private const int BufferBytes = 1 << 10;

    /// <summary>Only edits that may be stored are buffered beyond this size.</summary>
    private const int SmallMessageBytesMax = 1 << 20;

    private readonly List<byte[]> _batch = [];
    private ArrayBufferWriter<byte> _message = new();
    private int _batchBytes;

    /// <summary>The IDs under which this client has other content than the room.</summary>
    private readonly HashSet<long> _reused = [];

    /// <summary>The IDs that the last state vector omitted, and the number of state vectors without a reply.</summary>
    private (ImmutableHashSet<long> Ids, int Pending) _requested = ([], 0);

    /// <summary>Whether the rest of the current message is discarded.</summary>
    private bool _isSkipping;

    /// <summary>Whether the <see cref="RoomMark"/> has been sent.</summary>
    private bool _isMarked;

    /// <summary>Returns once the client has closed the connection, or has been too slow to.</summary>
    internal async Task ReceiveAsync()
    {
        try
        {
            await room.Loaded.ConfigureAwait(false);
            outbox.Add(room.Presence.EncodeAll());
            if (access == YjsAccess.ReadWrite)
            {
                RequestMissing();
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
            if (!_isSkipping && _message.WrittenCount > SmallMessageBytesMax)
            {
                LimitLargeMessage();
            }

            if (_isSkipping)
            {
                SkipFrame(frame.EndOfMessage);
            }
            else if (frame.EndOfMessage)
            {
                if (frame.MessageType != WebSocketMessageType.Binary)
                {
                    throw Messages.Malformed("it is text");
                }

                await HandleAsync(_message.WrittenSpan).ConfigureAwait(false);
                ResetMessage();
            }
        }
        catch (CloseException closure)
        {
            outbox.Close(closure);
            ResetMessage();
            RemovePresence();
        }

        return true;
    }

    /// <summary>Decides from its first bytes whether a large message is read on, skipped or refused.</summary>
    private void LimitLargeMessage()
    {
        int roomBytes = room.Server.Options.MaxRoomBytes;
        if (Messages.IsAwareness(_message.WrittenSpan))
        {
            room.Server.Telemetry.PresenceDropped(room.Name);
            _isSkipping = true;
        }
        else if (!Messages.HasEdits(_message.WrittenSpan))
        {
            throw new CloseException(CloseReason.TooLarge, "A message without edits exceeds 1 MiB.");
        }
        else if (access != YjsAccess.ReadWrite)
        {
            // A reader sends the whole room when it loads its saved copy, and must stay connected.
            outbox.Add(Messages.ReadOnly());
            _isSkipping = true;
        }
        else if (_message.WrittenCount > roomBytes + Messages.HeaderBytesMax)
        {
            throw new CloseException(CloseReason.TooLarge, $"An update exceeds {roomBytes} bytes (MaxRoomBytes).");
        }
        else if (_message.FreeCapacity < BufferBytes)
        {
            // The buffer doubles, and its content is copied at the end.
            using IDisposable? memory = room.Store.Control.Reserve(4L * _message.Capacity);
            _ = _message.GetMemory(BufferBytes);
        }
    }

    private void SkipFrame(bool isLast)
    {
        _message.ResetWrittenCount();
        if (isLast)
        {
            _isSkipping = false;
            ResetMessage();
        }
    }

    private void ResetMessage()
    {
        if (_message.Capacity > 4 * BufferBytes)
        {
            _message = new();
        }

        _message.ResetWrittenCount();
    }

    private Task HandleAsync(ReadOnlySpan<byte> message)
    {
        switch (Messages.Read(message, out byte[] payload))
        {
            case (MessageType.Sync, SyncStep.StateVector):
                return AnswerAsync(payload);
            case (MessageType.Sync, SyncStep step):
                _requested.Pending -= step == SyncStep.Missing && _requested.Pending > 0 ? 1 : 0;
                AddToBatch(payload);
                break;
            case (MessageType.Awareness, _):
                UpdatePresence(payload);
                break;
            case (MessageType.QueryAwareness, _):
                outbox.Add(room.Presence.EncodeAll());
                break;
            case (MessageType.Saved, _) when access == YjsAccess.ReadWrite:
                return ConfirmAsync();
        }

        return Task.CompletedTask;
    }

    private void AddToBatch(byte[] update)
    {
        if (!YjsUpdate.TryAccept(update, out string? error))
        {
            throw Messages.Refused(error);
        }

        update = room.Mark.Remove(update);
        _batch.Add(access == YjsAccess.ReadWrite ? WithoutForeignDeletions(update) : update);
        _batchBytes += update.Length;
    }

    /// <summary>Omits the reused IDs, so that the reply shows which version of them the client has.</summary>
    private void RequestMissing()
    {
        _requested = (room.Store.Reused.All, _requested.Pending + 1);
        outbox.Add(Messages.StateVector(room.Store.Read(content => content.StateVector(_requested.Ids))));
    }

    /// <summary>Drops deletions that may mean another version's text. A pending reply repeats all deletions.</summary>
    private byte[] WithoutForeignDeletions(byte[] update)
    {
        update = room.Store.Read(content => room.Store.KeepFirst(content, update, _reused));
        if (room.Store.Reused.All.Count > _requested.Ids.Count)
        {
            RequestMissing();
        }

        HashSet<long> spared = _requested.Pending > 0 ? [.. _reused, .. _requested.Ids] : _reused;
        return spared.Count == 0 ? update : room.Store.Read(content => content.NewIn(update, spared));
    }

    private byte[] MergeBatch()
    {
        if (_batch.Count == 1)
        {
            return _batch[0];
        }

        UpdateSet merged = new(room.Store.KeepsDeleted, room.Store.Control.Reserve);
        foreach (byte[] update in _batch)
        {
            _ = merged.Add(access == YjsAccess.ReadWrite ? room.Store.KeepFirst(merged, update, _reused) : update);
        }

        return merged.Encode();
    }

    private async Task AnswerAsync(byte[] vector)
    {
        if (!room.Mark.Check(vector) && !_isMarked)
        {
            outbox.Add(Messages.Update(room.Mark.Update));
            _isMarked = true;
        }

        await FlushAsync().ConfigureAwait(false);
        outbox.AddAnswer(room.Store.Read(content => content.TryEncodeSince(vector, out byte[] missing)
            ? Messages.Missing(missing)
            : throw Messages.Malformed("the state vector is invalid")));
    }

    /// <summary>A failed write closes the outbox, so no confirmation can follow it.</summary>
    private async Task ConfirmAsync()
    {
        await FlushAsync().ConfigureAwait(false);

        // The room will never have what this client holds under a reused ID.
        if (_reused.Count == 0)
        {
            confirmation.Request();
        }
        else
        {
            outbox.Add(Messages.NeverSaved());
        }
    }

    private async Task FlushAsync()
    {
        if (_batch.Count == 0)
        {
            return;
        }

        try
        {
            byte[] update = MergeBatch();
            if (access == YjsAccess.ReadWrite)
            {
                await room.AddAsync(update, outbox.User, isAcknowledged: false, _reused).ConfigureAwait(false);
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

        _batch.Clear();
        _batchBytes = 0;
    }

    private void UpdatePresence(byte[] states)
    {
        if (room.Presence.Update(this, states, outbox, out bool isDropped))
        {
            room.Exchange.Notify(hasChanged: true);
        }

        if (isDropped)
        {
            room.Server.Telemetry.PresenceDropped(room.Name);
        }
    }

    private void RemovePresence()
    {
        if (room.Presence.Replace(this, Presence.NoStates))
        {
            room.Exchange.Notify(hasChanged: true);
        }
    }
}
