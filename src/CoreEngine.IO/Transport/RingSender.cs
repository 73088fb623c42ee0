using System;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport.Tls;

namespace CoreEngine.IO.Transport;

/// <summary>Moves a <see cref="RingConnection"/>'s queue to its socket, encrypting it if the socket has TLS.</summary>
/// <remarks>
/// Plaintext is sent from the queue. With TLS, one batch at a time is encrypted into the session's buffer and sent from
/// there, so a full socket leaves the rest in the bounded queue. Shard's thread only, except for <see cref="Socket"/>.
/// </remarks>
internal sealed class RingSender(TransportState state, RingOutbound queue, RingSocket first, bool sendsFirst)
{
    /// <summary>The most that one call sends, so that other connections get their turn.</summary>
    private const int SendBytesMax = 1024 * 1024;

    private volatile RingSocket _socket = first;
    private TlsSession? _tls = first.Port.Tls;

    /// <summary>The socket to continue on after the records that are already encrypted.</summary>
    private RingSocket? _next;

    /// <summary>Bytes of frames encrypted, on all sockets.</summary>
    private ulong _encrypted;

    /// <summary>Whether a ring send is in flight. At most one is.</summary>
    private bool _isSending;

    /// <summary>Set permanently if encryption fails.</summary>
    private bool _hasFailed;

    /// <summary>The socket being written.</summary>
    internal RingSocket Socket => _socket;

    /// <summary>Sends what is queued, and gives the ring what the socket does not take at once.</summary>
    /// <returns>False if the connection has failed.</returns>
    internal bool Flush()
    {
        if (_isSending)
        {
            // Its completion sends what has been queued since.
            Interlocked.Increment(ref state.Counters.SendsDeferred);
            return true;
        }

        if (sendsFirst && !TrySendNow())
        {
            return false;
        }

        if (TryPeek(out nint address, out int length))
        {
            _isSending = true;
            _socket.Send(address, length);
        }

        return !_hasFailed;
    }

    /// <summary>Handles the completion of the ring's send, and continues.</summary>
    /// <returns>False if the connection has failed.</returns>
    internal bool Sent(int result)
    {
        _isSending = false;
        if (result > 0)
        {
            Consume(result);
        }

        return result is > 0 or -Errno.WouldBlock or -Errno.Interrupted or -Errno.Cancelled && Flush();
    }

    /// <summary>Continues on another socket.</summary>
    /// <returns>False if the connection has failed, or the peer began a move before the previous one ended.</returns>
    internal bool TryMoveTo(RingSocket next)
    {
        if (_next is not null)
        {
            return false;
        }

        _next = next;
        return Flush();
    }

    private bool TrySendNow()
    {
        for (int sent = 0; sent < SendBytesMax && TryPeek(out nint address, out int length);)
        {
            nint count = Ring.NativeMethods.SendNow(_socket.Port.Descriptor, address, length);
            if (count < 0)
            {
                int error = Marshal.GetLastPInvokeError();
                if (error == Errno.Interrupted)
                {
                    continue;
                }

                Interlocked.Increment(ref state.Counters.SendsDeferred);
                return error == Errno.WouldBlock;
            }

            Consume((int)count);
            sent += (int)count;
        }

        return true;
    }

    /// <summary>The next bytes for the socket. They stay in place until they are consumed.</summary>
    private bool TryPeek(out nint address, out int length)
    {
        if (_tls is null)
        {
            return queue.TryPeek(SendBytesMax, out address, out length);
        }

        if (!_tls.IsPending && !_hasFailed)
        {
            _hasFailed = !(_next is null ? TryEncryptBatch(_tls) : TryMove(_next));
        }

        return _tls.Wire.TryPeek(out address, out length) && !_hasFailed;
    }

    private void Consume(int bytes)
    {
        if (_tls is null)
        {
            queue.Consume(bytes);
        }
        else
        {
            _tls.Wire.Consume(bytes);
        }
    }

    private bool TryEncryptBatch(TlsSession tls)
    {
        if (queue.QueuedBytes == 0)
        {
            return true;
        }

        ReadOnlyMemory<byte> batch = queue.Peek(TlsSession.BatchBytes);
        bool isEncrypted = tls.TryEncrypt(batch);
        queue.Consume(batch.Length);
        _encrypted += (ulong)batch.Length;
        return isEncrypted;
    }

    private bool TryMove(RingSocket next)
    {
        RingSocket old = _socket;
        old.Port.EndSending();
        _socket = next;
        _tls = next.Port.Tls!;
        _next = null;
        old.Leave();
        return _tls.TryEncrypt(MovePoint.Encode(_encrypted));
    }
}
