using System;
using System.Collections.Generic;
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
