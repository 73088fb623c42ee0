using System;
using System.Buffers;
using System.IO;
using System.IO.Pipelines;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Http;

namespace CoreEngine.Clients.Transport;

/// <summary>Finds the length of a message before gRPC buffers it.</summary>
internal static class GrpcFraming
{
    /// <summary>A flag for compression, and the length in big-endian order.</summary>
    private const int PrefixBytes = 5;

    /// <summary>Waits for the next message's prefix, and leaves it unread.</summary>
    /// <returns>Zero if gRPC will buffer nothing: the request has ended or broken, or the message is too large.
    /// </returns>
    internal static async ValueTask<int> PeekLengthAsync(HttpContext context)
    {
        PipeReader body = context.Request.BodyReader;
        try
        {
            ReadOnlySequence<byte> bytes = (await body.ReadAtLeastAsync(PrefixBytes).ConfigureAwait(false)).Buffer;
            int length = LengthOf(bytes);

            // The next read returns at once only if a byte has not been examined.
            body.AdvanceTo(bytes.Start, bytes.GetPosition(long.Min(bytes.Length, PrefixBytes - 1)));
            return length;
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            // gRPC's own read fails in the same way, and ends the call.
            return 0;
        }
    }

    private static int LengthOf(in ReadOnlySequence<byte> bytes)
    {
        var reader = new SequenceReader<byte>(bytes);
        return reader.TryRead(out _) && reader.TryReadBigEndian(out int length)
            && length is > 0 and <= ClientLimits.MessageBytesMax ? length : 0;
    }
}
