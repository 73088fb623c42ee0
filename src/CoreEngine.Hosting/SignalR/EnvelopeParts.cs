using System;
using System.Buffers;
using System.Linq;
using CoreEngine.IO;
using static System.Buffers.Binary.BinaryPrimitives;

namespace CoreEngine.Hosting.SignalR;

/// <summary>Splits an envelope that is too large for one call, and joins the parts that come from one peer.</summary>
internal sealed class EnvelopeParts
{
    /// <summary>An envelope up to this size stays whole.</summary>
    internal const int WholeBytesMax = 760 * 1024;
    internal const int PartBytes = 256 * 1024;

    /// <summary>The envelope's random ID, its length and the part's offset.</summary>
    private const int HeaderBytes = 16;

    private ArrayBufferWriter<byte>? _bytes;
    private (ulong Id, int Length) _envelope;

    /// <returns>The encoded envelopes that carry this one, which must be sent with no other between them.</returns>
    internal static byte[][] Split(HubEnvelope envelope)
    {
        byte[] whole = envelope.Encode();
        return whole.Length <= WholeBytesMax ? [whole] : Split(whole, Ambient.NextRandom(), PartBytes);
    }

    internal static byte[][] Split(byte[] whole, ulong id, int partBytes)
    {
        return [.. Enumerable.Range(0, (whole.Length + partBytes - 1) / partBytes).Select(i => PartAt(i * partBytes))];

        byte[] PartAt(int offset)
        {
            byte[] header = new byte[HeaderBytes];
            WriteUInt64LittleEndian(header, id);
            WriteInt32LittleEndian(header.AsSpan(8), whole.Length);
            WriteInt32LittleEndian(header.AsSpan(12), offset);
            Memory<byte> part = whole.AsMemory(offset, int.Min(partBytes, whole.Length - offset));
            return new HubEnvelope(HubAction.Part, "", [], [], [new("", header), new("", part)]).Encode();
        }
    }

    /// <summary>Takes each envelope of the peer, in order.</summary>
    /// <param name="next">A part, or a whole envelope.</param>
    /// <param name="whole">The envelope to deliver; null while parts are missing.</param>
    /// <returns>False if the part is invalid, or one before it was lost.</returns>
    internal bool TryJoin(HubEnvelope next, out HubEnvelope? whole)
    {
        bool isPart = next.Action == HubAction.Part;
        bool isAppended = isPart && TryAppend(next);
        whole = isPart ? null : next;
        if (isAppended && _bytes!.WrittenCount < _envelope.Length)
        {
            return true;
        }

        if (isAppended && HubEnvelope.ReadAll(_bytes!.WrittenSpan) is [var joined])
        {
            whole = joined;
        }

        _bytes = null;
        return whole is not null;
    }

    private bool TryAppend(HubEnvelope part)
    {
        if (part.Payloads is not [{ Serialized: { Length: HeaderBytes } header }, { Serialized: var bytes }])
        {
            return false;
        }

        ulong id = ReadUInt64LittleEndian(header.Span);
        int length = ReadInt32LittleEndian(header.Span[8..]);
        int offset = ReadInt32LittleEndian(header.Span[12..]);
        if (offset == 0 && length is > 0 and <= HubEnvelope.BytesMax)
        {
            (_envelope, _bytes) = ((id, length), new());
        }

        if ((id, length) != _envelope || offset != _bytes?.WrittenCount || bytes.Length > length - offset)
        {
            return false;
        }

        _bytes.Write(bytes.Span);
        return true;
    }
}
