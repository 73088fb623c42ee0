using System;
using System.Collections.Generic;
using System.Text;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;

namespace CoreEngine.Hosting.SignalR;

internal enum HubAction : byte
{
    SendToAll = 0,
    SendToConnections = 1,
    SendToGroups = 2,
    SendToUsers = 3,
    JoinGroup = 4,
    LeaveGroup = 5,

    /// <summary>Asks a client for a result.</summary>
    Invoke = 6,

    /// <summary>Carries that result, or no payload if the client has disconnected.</summary>
    Complete = 7,

    /// <summary>Asks whether the result is still awaited.</summary>
    Poll = 8,
    Cancel = 9,

    /// <summary>Carries a part of an envelope that is too large for one call.</summary>
    Part = 10,
}

/// <summary>What one instance asks of another's hub. See docs/internals/cache.md for the format.</summary>
/// <param name="Action">What to do. A receiver ignores actions that it does not know.</param>
/// <param name="Hub">The full name of the hub's type.</param>
/// <param name="Names">The receivers of a send; otherwise a connection, and a group or an invocation.</param>
/// <param name="Excluded">Connections that a send skips.</param>
/// <param name="Payloads">The message in each of the hub's protocols.</param>
internal sealed record HubEnvelope(
    HubAction Action,
    string Hub,
    IReadOnlyList<string> Names,
    IReadOnlyList<string> Excluded,
    SerializedMessage[] Payloads)
{
    internal const int BytesMax = 32 * 1024 * 1024;

    /// <summary>Replacing invalid text could deliver a message to another group.</summary>
    private static readonly UTF8Encoding Strict = new(false, throwOnInvalidBytes: true);

    /// <returns>Null if the bytes are not a sequence of envelopes.</returns>
    internal static List<HubEnvelope>? ReadAll(ReadOnlySpan<byte> bytes)
    {
        var reader = new Reader(bytes);
        List<HubEnvelope> all = [];
        try
        {
            while (!reader.IsAtEnd)
            {
                var action = (HubAction)reader.Take(1)[0];
                string hub = reader.Text(likely: all is [.., var last] ? last.Hub : "");
                all.Add(new(action, hub, reader.Names(), reader.Names(), reader.Payloads()));
            }

            return all;
        }
        catch (Exception error) when (error is FormatException or DecoderFallbackException)
        {
            return null;
        }
    }

    internal bool HasPayloadFor(IHubProtocol protocol)
    {
        foreach (SerializedMessage payload in Payloads)
        {
            if (payload.ProtocolName == protocol.Name)
            {
                return true;
            }
        }

        return false;
    }

    /// <exception cref="ArgumentException">It is too large, or a name is not valid text.</exception>
    internal byte[] Encode()
    {
        long length = Write([]);
        byte[] bytes = length <= BytesMax ? new byte[length] : throw new ArgumentException(
            $"The message has {length} bytes in all of the hub's protocols, with its receivers' names, and the "
            + $"backplane's limit is {BytesMax}. Nothing was sent. Split it, or send a link to the data.");
        _ = Write(bytes);
        return bytes;
    }

    private long Write(Span<byte> target)
    {
        var writer = new Writer(target);
        writer.Byte((byte)Action);
        writer.Text(Hub);
        writer.Names(Names);
        writer.Names(Excluded);
        writer.Count(Payloads.Length);
        foreach (SerializedMessage payload in Payloads)
        {
            writer.Text(payload.ProtocolName);
            writer.Bytes(payload.Serialized.Span);
        }

        return writer.Length;
    }

    /// <summary>Only measures if its target is empty.</summary>
    private ref struct Writer(Span<byte> target)
    {
        private readonly Span<byte> _target = target;

        internal long Length { get; private set; }

        internal void Byte(byte value) => _ = new ReadOnlySpan<byte>(in value).TryCopyTo(Take(1));

        internal void Count(int count)
        {
            for (; count >= 0x80; count >>= 7)
            {
                Byte((byte)((count & 0x7f) | 0x80));
            }

            Byte((byte)count);
        }

        internal void Bytes(ReadOnlySpan<byte> bytes)
        {
            Count(bytes.Length);
            _ = bytes.TryCopyTo(Take(bytes.Length));
        }

        internal void Text(string text)
        {
            int length = Strict.GetByteCount(text);
            Count(length);
            if (Take(length) is { IsEmpty: false } bytes)
            {
                _ = Strict.GetBytes(text, bytes);
            }
        }

        internal void Names(IReadOnlyList<string> names)
        {
            Count(names.Count);
            for (int i = 0; i < names.Count; i++)
            {
                Text(names[i]);
            }
        }

        private Span<byte> Take(int length)
        {
            Length += length;
            return _target.IsEmpty ? [] : _target.Slice((int)Length - length, length);
        }
    }

    private ref struct Reader(ReadOnlySpan<byte> bytes)
    {
        private ReadOnlySpan<byte> _left = bytes;

        internal readonly bool IsAtEnd => _left.IsEmpty;

        internal ReadOnlySpan<byte> Take(int length)
        {
            ReadOnlySpan<byte> taken = length <= _left.Length ? _left[..length] : throw new FormatException();
            _left = _left[length..];
            return taken;
        }

        /// <param name="likely">Is returned if it is equal, which saves a string for each message.</param>
        internal string Text(string likely = "")
        {
            ReadOnlySpan<byte> text = Take(Count());
            return Ascii.Equals(text, likely) ? likely : Strict.GetString(text);
        }

        internal string[] Names()
        {
            string[] names = Count() is > 0 and var count ? new string[count] : [];
            for (int i = 0; i < names.Length; i++)
            {
                names[i] = Text();
            }

            return names;
        }

        /// <summary>Copies them, so that a message that waits for a client does not keep its whole batch.</summary>
        internal SerializedMessage[] Payloads()
        {
            var payloads = new SerializedMessage[Count()];
            for (int i = 0; i < payloads.Length; i++)
            {
                payloads[i] = new(Text(likely: "json"), Take(Count()).ToArray());
            }

            return payloads;
        }

        /// <summary>Each item takes at least a byte, so no count exceeds the bytes that are left.</summary>
        private int Count()
        {
            long count = 0;
            for (int shift = 0; shift < 35; shift += 7)
            {
                byte next = Take(1)[0];
                count |= (long)(next & 0x7f) << shift;
                if (next < 0x80)
                {
                    return count <= _left.Length ? (int)count : throw new FormatException();
                }
            }

            throw new FormatException();
        }
    }
}
