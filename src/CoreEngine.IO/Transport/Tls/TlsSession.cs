using System;
using System.ComponentModel;
using System.IO;
using System.Net.Security;
using System.Security.Authentication;
using System.Threading.Tasks;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Encrypts and decrypts one connection's bytes after its TLS handshake.</summary>
/// <remarks>
/// One thread receives, and one thread at a time sends. Neither allocates, because <see cref="TlsWire"/> completes
/// every call synchronously. With io_uring, <see cref="TlsReader"/> receives.
/// </remarks>
internal sealed class TlsSession : IDisposable
{
    /// <summary>The most plaintext that is encrypted per send.</summary>
    internal const int BatchBytes = 64 * 1024;

    private const int RecordBytes = 16 * 1024;
    private const int BlockBytes = 16;

    /// <summary>
    /// AES-GCM may encrypt 2^24.5 full records under one key (RFC 8446, 5.5). This limit, in 16-byte blocks, is about a
    /// third lower. Reaching it ends the connection, which is then redialed.
    /// </summary>
    private const long BlocksMax = 1L << 34;

    private readonly SslStream _stream;
    private readonly TlsWire _wire;
    private long _blocks;

    internal TlsSession(SslStream stream, TlsWire wire, uint replica, long generation)
    {
        _stream = stream;
        _wire = wire;
        Replica = replica;
        Generation = generation;
        wire.ClearTimeout();
        wire.EndHandshake();
    }

    /// <summary>The replica ID in the peer's certificate.</summary>
    internal uint Replica { get; }

    /// <summary>The generation of the credentials that this side presented.</summary>
    internal long Generation { get; }

    /// <summary>Whether buffered ciphertext has yet to be sent.</summary>
    internal bool IsPending => _wire.IsPending;

    /// <summary>The TLS error that ended the session, if any.</summary>
    internal string? Failure { get; set; }

    /// <summary>The plaintext side, for a <see cref="TlsReader"/>.</summary>
    internal SslStream Stream => _stream;

    /// <summary>The encrypted side, for a ring.</summary>
    internal TlsWire Wire => _wire;

    /// <summary>Blocks until bytes arrive.</summary>
    /// <returns>Bytes received; 0: the connection has ended.</returns>
    internal int Receive(Memory<byte> target)
    {
        try
        {
            // Already complete, because the wire blocks. Only a failure allocates a task.
            ValueTask<int> reading = _stream.ReadAsync(target);
            return reading.IsCompletedSuccessfully ? reading.Result : reading.AsTask().GetAwaiter().GetResult();
        }
        catch (Exception error) when (IsFailure(error))
        {
            // A TLS failure ends only this connection, and is logged.
            Failure = Innermost(error);
            return 0;
        }
    }

    /// <summary>Blocks until bytes arrive or the timeout expires.</summary>
    /// <returns>Bytes received; 0: the connection has ended; -1: timed out, and the session is unusable.</returns>
    internal int Receive(Memory<byte> target, TimeSpan timeout)
    {
        _wire.SetTimeout(timeout);
        int count = Receive(target);
        _wire.ClearTimeout();
        return count == 0 && _wire.Refusal == HelloRefusal.Timeout ? -1 : count;
    }

    /// <summary>Encrypts up to one batch and sends it; some of it may remain <see cref="IsPending"/>.</summary>
    /// <returns>Plaintext bytes consumed; 0: the socket is full; -1: the connection has ended.</returns>
    internal int Send(ReadOnlyMemory<byte> source, bool wait)
    {
        int pushed = Push(wait);
        if (pushed <= 0)
        {
            return pushed;
        }

        ReadOnlyMemory<byte> part = source[..int.Min(source.Length, BatchBytes)];
        return TryEncrypt(part) && _wire.Push(wait) >= 0 ? part.Length : -1;
    }

    /// <summary>Frees the TLS state. Call only after all threads have stopped using the session.</summary>
    public void Dispose() => _stream.Dispose();

    /// <summary>Sends the buffered ciphertext.</summary>
    /// <returns>1: all; 0: the socket is full; -1: the connection has ended.</returns>
    internal int Push(bool wait) => _wire.Push(wait);

    /// <summary>The innermost exception's message, which is usually the TLS library's.</summary>
    internal static string Innermost(Exception error)
    {
        while (error.InnerException is { } inner)
        {
            error = inner;
        }

        return error.Message;
    }

    /// <summary>Whether SslStream reports a failed session with this exception.</summary>
    internal static bool IsFailure(Exception error) => error
        is IOException
        or AuthenticationException
        or InvalidOperationException
        or NotSupportedException
        or Win32Exception;

    /// <summary>Encrypts at most <see cref="BatchBytes"/> into the wire, while nothing is pending there.</summary>
    /// <returns>False if the session has failed.</returns>
    internal bool TryEncrypt(ReadOnlyMemory<byte> part)
    {
        _blocks += (part.Length / BlockBytes) + (2 * ((part.Length / RecordBytes) + 1));
        if (_blocks > BlocksMax)
        {
            Failure = "the session keys reached their usage limit";
            return false;
        }

        try
        {
            _wire.BeginWriting();

            // As in Receive.
            ValueTask writing = _stream.WriteAsync(part);
            if (!writing.IsCompletedSuccessfully)
            {
                writing.AsTask().GetAwaiter().GetResult();
            }

            return true;
        }
        catch (Exception error) when (IsFailure(error))
        {
            // A TLS failure ends only this connection, and is logged.
            Failure = Innermost(error);
            return false;
        }
        finally
        {
            _wire.EndWriting();
        }
    }
}
