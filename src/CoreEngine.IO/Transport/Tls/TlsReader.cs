using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading.Tasks;
using System.Threading.Tasks.Sources;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Decrypts what the ring has received on one socket, without blocking. Shard's thread only.</summary>
/// <remarks>
/// SslStream has no call that says "not yet", so a zero-byte read stays pending in it while it lacks a whole record.
/// This class is the source of the read that SslStream awaits in turn, and completes it when bytes have arrived. The
/// continuations run inline and their state is pooled, so no other thread is involved and nothing is allocated.
/// </remarks>
internal sealed class TlsReader : IValueTaskSource<int>
{
    private readonly TlsSession _session;
    private readonly RingInbound _source;
    private ManualResetValueTaskSourceCore<int> _starved;

    /// <summary>Where SslStream wants the next bytes, while <see cref="_isStarved"/>.</summary>
    private Memory<byte> _wanted;
    private bool _isStarved;

    /// <summary>The zero-byte read, while <see cref="_isProbing"/>. It completes when there is plaintext.</summary>
    private ValueTask<int> _probe;
    private bool _isProbing;

    /// <summary>Takes over the session's reading, including what the handshake's thread read ahead.</summary>
    internal TlsReader(TlsSession session, RingInbound source)
    {
        _session = session;
        _source = source;
        session.Wire.Reader = this;
    }

    /// <summary>Decrypts into a buffer that is not empty.</summary>
    /// <returns>The bytes decrypted; 0: more must be received first; -1: the session has ended.</returns>
    [SuppressMessage("Reliability", "CA2012", Justification = "the probe is kept until it completes, and read once")]
    internal int Read(Memory<byte> target)
    {
        try
        {
            if (!_isProbing)
            {
                _probe = _session.Stream.ReadAsync(Memory<byte>.Empty);
                _isProbing = true;
            }

            if (_isStarved && _source.Waiting)
            {
                _isStarved = false;
                _starved.SetResult(_source.Read(_wanted.Span));
            }

            if (_isStarved)
            {
                return 0;
            }

            _isProbing = false;
            _ = ResultOf(_probe);
            int count = ResultOf(_session.Stream.ReadAsync(target));
            return count > 0 ? count : -1;
        }
        catch (Exception error) when (TlsSession.IsFailure(error))
        {
            // A TLS failure ends only this connection, and is logged.
            _session.Failure = TlsSession.Innermost(error);
            return -1;
        }
    }

    /// <summary>SslStream's read of encrypted bytes.</summary>
    internal ValueTask<int> ReadEncryptedAsync(Memory<byte> target)
    {
        if (_source.Waiting)
        {
            return new ValueTask<int>(_source.Read(target.Span));
        }

        _starved.Reset();
        _wanted = target;
        _isStarved = true;
        return new ValueTask<int>(this, _starved.Version);
    }

    int IValueTaskSource<int>.GetResult(short token) => _starved.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<int>.GetStatus(short token) => _starved.GetStatus(token);

    void IValueTaskSource<int>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _starved.OnCompleted(continuation, state, token, flags & ~ValueTaskSourceOnCompletedFlags.UseSchedulingContext);

    private static int ResultOf(ValueTask<int> read)
    {
        Invariant.Holds(read.IsCompleted);
        return read.GetAwaiter().GetResult();
    }
}
