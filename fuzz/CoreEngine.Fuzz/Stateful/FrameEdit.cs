using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Fuzz.Targets;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>A change to one frame in flight, read from five input bytes.</summary>
/// <param name="Type">The frame's message type.</param>
/// <param name="Ordinal">Selects among the frames of that type.</param>
/// <param name="Kind">Selects the change, and holds two flags in its top bits.</param>
/// <param name="Position">Selects a header field or an offset in the body.</param>
/// <param name="Value">The new value.</param>
internal readonly record struct FrameEdit(byte Type, byte Ordinal, byte Kind, byte Position, Operand Value)
{
    internal const int Bytes = 5;

    /// <summary>Whether the unaltered frame arrives too.</summary>
    internal bool KeepsOriginal => Kind >= 128;

    /// <summary>Inputs that precede frames of these types with copies that have one word zeroed.</summary>
    internal static byte[][] Seeds(IEnumerable<MessageType> types) =>
        [.. types.SelectMany(static type => new byte[] { (byte)type, 0, 128 + 64 + 6, 0, 0 }).Chunk(4 * Bytes)];

    /// <param name="counts">By type, the number of frames that the workload sends.</param>
    internal static MessageType[] SentTypes(int[] counts) =>
        [.. Enum.GetValues<MessageType>().Where(type => counts[(int)type] > 0)];

    /// <summary>Maps each edit to a frame that the workload sends.</summary>
    internal static FrameEdit[] Parse(ReadOnlySpan<byte> input, int[] counts)
    {
        // An intent is selected only by its own number, so that the saved inputs keep their types.
        MessageType[] types = [.. SentTypes(counts).Except([MessageType.Intent])];
        List<FrameEdit> edits = [];
        for (; input.Length >= Bytes; input = input[Bytes..])
        {
            byte type = counts[input[0]] > 0 ? input[0] : (byte)types[input[0] % types.Length];
            edits.Add(new FrameEdit(type, (byte)(input[1] % counts[type]), input[2], input[3], new(input[4])));
        }

        return [.. edits.SelectMany(static edit => edit.Sweep())];
    }

    /// <returns>The altered body, or null if no edit selects the frame.</returns>
    internal static byte[]? ApplyAll(
        FrameEdit[] edits, int ordinal, ref FrameHeader header, ReadOnlySpan<byte> body, out bool keepsOriginal)
    {
        byte type = header.Type;
        byte[]? bytes = null;
        keepsOriginal = true;
        foreach (FrameEdit edit in edits)
        {
            if (edit.Type == type && edit.Ordinal == ordinal)
            {
                bytes ??= body.ToArray();
                edit.Apply(ref header, ref bytes);
                keepsOriginal = edit.KeepsOriginal;
            }
        }

        return bytes;
    }

    /// <summary>This edit, repeated at successive positions of the following frames if its flag says so.</summary>
    internal IEnumerable<FrameEdit> Sweep()
    {
        for (int i = 0; i < ((Kind & 64) == 0 ? 1 : 12); i++)
        {
            yield return unchecked(this with { Ordinal = (byte)(Ordinal + i), Position = (byte)(Position + i) });
        }
    }

    internal void Apply(ref FrameHeader header, ref byte[] body)
    {
        switch (Kind % 8)
        {
            case 0:
                header = Apply(header);
                break;
            case 1:
                Array.Resize(ref body, Position);
                break;
            case 2:
                Overwrite(body, [Value.Code]);
                break;
            case 3:
                Overwrite(body, BitConverter.GetBytes(Value.Signed32));
                break;
            case 4 when body.Length > 0:
                body[Position % body.Length] ^= (byte)(1 << (Value.Code % 8));
                break;
            case 5:
                Overwrite(body, BitConverter.GetBytes(Value.Signed % 16));
                break;
            default:
                Overwrite(body, BitConverter.GetBytes(Value.Signed));
                break;
        }

        if (header.Type == (byte)MessageType.AppendEntries && body.Length > AppendEntriesBody.Bytes)
        {
            LogTargets.SealRecords(body.AsSpan(AppendEntriesBody.Bytes));
        }
    }

    /// <summary>Leaves the sender and receiver alone, because the transport verifies them.</summary>
    private FrameHeader Apply(FrameHeader header) => (Position % 6) switch
    {
        0 => header with { Term = Value.Unsigned },
        1 => header with { Sequence = Value.Unsigned },
        2 => header with { Correlation = Value.Unsigned },
        3 => header with { Group = Value.Unsigned32 },
        4 => header with { Flags = Value.Code },
        _ => header with { Type = (byte)(Value.Code % 128) },
    };

    private void Overwrite(Span<byte> body, ReadOnlySpan<byte> field)
    {
        if (body.Length >= field.Length)
        {
            field.CopyTo(body[(Position % (body.Length / field.Length) * field.Length)..]);
        }
    }
}
