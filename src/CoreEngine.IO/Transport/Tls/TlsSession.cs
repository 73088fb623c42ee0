using System;
using System.ComponentModel;
using System.IO;
using System.Net.Security;
using System.Security.Authentication;
using System.Threading.Tasks;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>TLS of one connection whose handshake is done: encrypts and decrypts between queue and socket.</summary>
/// <remarks>
/// As <see cref="SocketPort"/>: one thread receives, one at a time sends. Neither allocates: the stream completes every
/// call at once, for the wire below it does. On a ring, <see cref="TlsReader"/> does the receiving.
/// </remarks>
internal sealed class TlsSession : IDisposable
{
    /// <summary>Plain bytes that are encrypted before the socket is asked again.</summary>
    internal const int BatchBytes = 64 * 1024;

    private const int RecordBytes = 16 * 1024;
    private const int BlockBytes = 16;

    /// <summary>
    /// AES-GCM may encrypt 2^24.5 full records under one key (RFC 8446, 5.5): some 2^34 blocks of 16 bytes, taken a
    /// third lower. Then the link is made anew.
    /// </summary>
    private const long BlocksMax = 1L << 34;

    private readonly SslStream _stream;
    private readonly TlsWire _wire;
    private long _blocks;

    /// <summary>Takes over a stream that is authenticated.</summary>
    /// <param name="replica">Whom the other side's certificate names.</param>
    /// <param name="generation">Of the credentials that this side has shown.</param>
    internal TlsSession(SslStream stream, TlsWire wire, uint replica, long generation)
    {
        _stream = stream;
        _wire = wire;
        Replica = replica;
        Generation = generation;
        wire.LiftLimit();
        wire.BeginCarrying();
    }

    /// <summary>Whom the other side's certificate names.</summary>
    internal uint Replica { get; }

    /// <summary>Of the credentials that this side has shown.</summary>
    internal long Generation { get; }

    /// <summary>Encrypted bytes wait for room in the socket.</summary>
    internal bool IsPending => _wire.IsPending;

    /// <summary>Why it ended, when TLS is the reason.</summary>
    internal string? Failure { get; set; }

    /// <summary>The plaintext side, for a <see cref="TlsReader"/>.</summary>
    internal SslStream Stream => _stream;

    /// <summary>The encrypted side, for a ring.</summary>
    internal TlsWire Wire => _wire;

    /// <summary>Waits for bytes.</summary>
    /// <returns>Bytes received; 0: the connection has ended.</returns>
    internal int Receive(Memory<byte> target)
    {
        try
        {
            // Complete already, for the wire below waits by itself; a task is made of a failure alone.
            ValueTask<int> reading = _stream.ReadAsync(target);
            return reading.IsCompletedSuccessfully ? reading.Result : reading.AsTask().GetAwaiter().GetResult();
        }
        catch (Exception error) when (IsFailure(error))
        {
            Failure = Innermost(error);
            return 0;
        }
    }

    /// <summary>Waits for bytes, not for ever.</summary>
    /// <returns>Bytes received; 0: the connection has ended; -1: the time is over, and nothing can follow.</returns>
    internal int Receive(Memory<byte> target, TimeSpan timeout)
    {
        _wire.LimitBy(timeout);
        int count = Receive(target);
        _wire.LiftLimit();
        return count == 0 && _wire.Refusal == HelloRefusal.Timeout ? -1 : count;
    }

    /// <summary>Encrypts some bytes and hands them to the socket, as far as it takes them.</summary>
    /// <returns>Plain bytes taken, which may still be <see cref="IsPending"/>; 0: the socket is full; -1: the
    /// connection has ended.</returns>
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

    /// <summary>Gives back what the library below holds, after the threads that used it have left.</summary>
    public void Dispose() => _stream.Dispose();

    /// <summary>Hands over what is <see cref="IsPending"/>.</summary>
    /// <returns>1: all; 0: the socket is full; -1: the connection has ended.</returns>
    internal int Push(bool wait) => _wire.Push(wait);

    /// <summary>The deepest of an error's messages: what the library below has said.</summary>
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
            Failure = Innermost(error);
            return false;
        }
        finally
        {
            _wire.EndWriting();
        }
    }
}
