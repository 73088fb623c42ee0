using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using Microsoft.AspNetCore.SignalR;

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
    internal const int BytesMax = 760 * 1024;

    /// <summary>Replacing invalid text could deliver a message to another group.</summary>
    private static readonly UTF8Encoding Strict = new(false, throwOnInvalidBytes: true);

    /// <returns>Null if the bytes are not a sequence of envelopes.</returns>
    internal static List<HubEnvelope>? ReadAll(ReadOnlySpan<byte> bytes)
    {
        using var reader = new BinaryReader(new MemoryStream(bytes.ToArray()));
        try
        {
            Func<string> text = Text;
            Func<SerializedMessage> payload = Payload;
            List<HubEnvelope> all = [];
            while (reader.BaseStream.Position < bytes.Length)
            {
                all.Add(new((HubAction)reader.ReadByte(), Text(), Many(text), Many(text), Many(payload)));
            }

            return all;
        }
        catch (Exception error) when (error is EndOfStreamException or FormatException or DecoderFallbackException)
        {
            return null;
        }

        int Count()
        {
            int count = reader.Read7BitEncodedInt();
            long left = reader.BaseStream.Length - reader.BaseStream.Position;
            return count >= 0 && count <= left ? count : throw new EndOfStreamException();
        }

        string Text() => Strict.GetString(reader.ReadBytes(Count()));

        SerializedMessage Payload() => new(Text(), reader.ReadBytes(Count()));

        T[] Many<T>(Func<T> read)
        {
            var items = new T[Count()];
            for (int i = 0; i < items.Length; i++)
            {
                items[i] = read();
            }

            return items;
        }
    }

    /// <exception cref="ArgumentException">It is too large, or a name is not valid text.</exception>
    internal byte[] Encode()
    {
        using var bytes = new MemoryStream(128 + Payloads.Sum(static it => it.Serialized.Length));
        using var writer = new BinaryWriter(bytes, Strict);
        writer.Write((byte)Action);
        writer.Write(Hub);
        foreach (IReadOnlyList<string> names in (ReadOnlySpan<IReadOnlyList<string>>)[Names, Excluded])
        {
            writer.Write7BitEncodedInt(names.Count);
            for (int i = 0; i < names.Count; i++)
            {
                writer.Write(names[i]);
            }
        }

        writer.Write7BitEncodedInt(Payloads.Length);
        foreach (SerializedMessage payload in Payloads)
        {
            writer.Write(payload.ProtocolName);
            writer.Write7BitEncodedInt(payload.Serialized.Length);
            writer.Write(payload.Serialized.Span);
        }

        return bytes.Length <= BytesMax ? bytes.ToArray() : throw new ArgumentException(
            $"The message has {bytes.Length} bytes in all of the hub's protocols, with its receivers' names, and the "
            + $"backplane's limit is {BytesMax}. Nothing was sent. Split it, or send a link to the data.");
    }
}
