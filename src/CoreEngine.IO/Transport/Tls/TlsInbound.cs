using System;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Parses frames from the plaintext of a <see cref="RingConnection"/> that has TLS.</summary>
/// <remarks>
/// Records are decrypted only when the shard asks for a frame and none is complete. Until then they stay in the ring's
/// buffers, so back-pressure works as it does for plaintext. Shard's thread only.
/// </remarks>
/// <param name="source">The encrypted bytes of the socket being read.</param>
/// <param name="lane">Decides the initial size of the buffer.</param>
/// <param name="moved">Called when a new socket began with the right <see cref="MovePoint"/>.</param>
internal sealed class TlsInbound(RingInbound source, Lane lane, Action moved)
{
    private const int ControlBytes = 64 * 1024;
    private const int BulkBytes = 512 * 1024;

    private readonly byte[] _movePoint = new byte[MovePoint.Bytes];
    private int _movePointMissing;
    private TlsReader? _reader;

    /// <summary>Unread plaintext is at [start, end). Grows if one frame fills it.</summary>
    private byte[] _plain = GC.AllocateUninitializedArray<byte>(lane == Lane.Control ? ControlBytes : BulkBytes);
    private int _start;
    private int _end;

    /// <summary>Bytes of frames decrypted, on all sockets.</summary>
    private ulong _decrypted;

    /// <summary>The last <see cref="TryRead"/> used everything that had been received.</summary>
    private bool _isDrained = true;

    /// <summary>Whether <see cref="TryRead"/> may make progress.</summary>
    internal bool Waiting => !_isDrained || (_reader is not null && source.Waiting);

    /// <summary>A record or a move point was invalid, or the peer ended the session. Nothing follows.</summary>
    internal bool HasEnded { get; private set; }

    /// <summary>Starts to read a socket, after the previous one is drained.</summary>
    /// <param name="session">The socket's session.</param>
    /// <param name="isMove">The socket begins with a <see cref="MovePoint"/>.</param>
    internal void Begin(TlsSession session, bool isMove)
    {
        Invariant.Holds(!Waiting);
        _reader = new TlsReader(session, source);
        _movePointMissing = isMove ? MovePoint.Bytes : 0;
        _isDrained = false;
    }

    /// <summary>Discards what is unread and stops using the session.</summary>
    internal void Stop()
    {
        _reader = null;
        _start = _end;
        _isDrained = true;
    }

    /// <summary>Takes the next frame.</summary>
    /// <param name="body">Valid until the next call.</param>
    internal FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        while (true)
        {
            FrameStatus status =
                source.Parse(_plain.AsSpan(_start, _end - _start), out header, out body, out fault, out int wanted);
            _isDrained = status == FrameStatus.NeedMore && !TryFill(wanted);
            if (status != FrameStatus.NeedMore || _isDrained)
            {
                _start += status == FrameStatus.Frame ? wanted : 0;
                return status;
            }
        }
    }

    /// <summary>Decrypts all that has been received and fits.</summary>
    /// <returns>False if that was nothing.</returns>
    private bool TryFill(int frameBytes)
    {
        if (_movePointMissing > 0 && !TryReadMovePoint())
        {
            return false;
        }

        EnsureSpace(frameBytes);
        int before = _end;
        while (_end < _plain.Length && Read(_plain.AsMemory(_end)) is > 0 and int count)
        {
            _end += count;
        }

        _decrypted += (ulong)(_end - before);
        return _end > before;
    }

    private bool TryReadMovePoint()
    {
        while (_movePointMissing > 0 && Read(_movePoint.AsMemory(^_movePointMissing)) is > 0 and int count)
        {
            _movePointMissing -= count;
        }

        if (_movePointMissing > 0)
        {
            return false;
        }

        if (MovePoint.Decode(_movePoint) != _decrypted)
        {
            End();
            return false;
        }

        moved();
        return true;
    }

    private int Read(Memory<byte> target)
    {
        int count = _reader?.Read(target) ?? 0;
        if (count < 0)
        {
            End();
        }

        return count;
    }

    private void End()
    {
        _reader = null;
        HasEnded = true;
    }

    /// <summary>Leaves free space after the incomplete frame, and moves the frame only if it cannot end here.</summary>
    private void EnsureSpace(int frameBytes)
    {
        int unread = _end - _start;
        if (unread > 0 && _start + frameBytes <= _plain.Length)
        {
            return;
        }

        byte[] target = unread < _plain.Length ? _plain : GC.AllocateUninitializedArray<byte>(2 * _plain.Length);
        if (_start > 0 || target != _plain)
        {
            _plain.AsSpan(_start, unread).CopyTo(target);
            (_plain, _start, _end) = (target, 0, unread);
        }
    }
}
