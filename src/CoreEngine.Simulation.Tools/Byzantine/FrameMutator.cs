using System;
using System.Buffers.Binary;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Produces nearly valid input.</summary>
internal sealed class FrameMutator(Prng random)
{
    internal Frame Mutate(Frame frame) => random.Below(10) switch
    {
        0 => frame with { Header = frame.Header with { Type = (byte)random.Pick<MessageType>() } },
        1 => frame with { Header = frame.Header with { Sequence = Mutate(frame.Header.Sequence) } },
        2 => frame with { Header = frame.Header with { Term = Mutate(frame.Header.Term) } },
        3 => frame with { Body = frame.Body[..random.Below(frame.Body.Length + 1)] },
        4 => frame with { Body = [.. frame.Body, .. Forger.Words(random.EdgeValue())] },
        _ => frame with { Body = Corrupt(frame) },
    };

    internal Statement Mutate(Statement statement) => random.Below(6) switch
    {
        0 => statement with { View = Mutate(statement.View) },
        1 => statement with { Justify = Mutate(statement.Justify) },
        2 => statement with { Justify = default },
        3 => statement with { Height = Mutate(statement.Height) },
        4 => statement with { ParentId = statement.BlockId },
        _ => statement with { BlockId = statement.ParentId },
    };

    /// <summary>A batch that honest replicas accept, with arbitrary numbers in its identity and payload.</summary>
    internal byte[] CreateBatchBody()
    {
        EntryFlags kind = random.Pick([EntryFlags.None, EntryFlags.Session, EntryFlags.Key, EntryFlags.SessionControl]);
        bool isControl = kind == EntryFlags.SessionControl;
        var identity = new EntryIdentity(
            kind,
            random.Chance(1, 3) ? 0 : random.EdgeValue(),
            random.EdgeValue(),
            isControl ? (ulong)random.Pick<SessionControl>() : random.EdgeValue());
        ulong[] words = [.. Enumerable.Range(0, 1 + random.Below(24)).Select(_ => random.EdgeValue())];
        words[0] |= isControl ? 0 : HistoryMonitor.FaultyValues;
        return Forger.BatchBody(identity, Forger.Words(words));
    }

    /// <summary>Changes one bit or word. Log records get new checksums, so only signatures can reveal it.</summary>
    private byte[] Corrupt(Frame frame)
    {
        byte[] body = [.. frame.Body];
        if (body.Length >= sizeof(ulong) && random.Chance(1, 2))
        {
            Span<byte> word = body.AsSpan(sizeof(ulong) * random.Below(1 + random.Below(body.Length / sizeof(ulong))));
            BinaryPrimitives.WriteUInt64LittleEndian(word, Mutate(BinaryPrimitives.ReadUInt64LittleEndian(word)));
        }
        else if (body.Length > 0)
        {
            body[random.Below(body.Length)] ^= (byte)(1 << random.Below(8));
        }

        if (frame.Type == MessageType.HotStuffSyncReply)
        {
            SealRecords(frame.Body, body);
        }

        return body;
    }

    /// <summary>Gives altered log records the headers of the originals and matching checksums.</summary>
    internal static void SealRecords(ReadOnlySpan<byte> original, Span<byte> altered)
    {
        while (RecordHeader.TryRead(original, out RecordHeader header, out ReadOnlySpan<byte> record))
        {
            RecordHeader.Seal(
                altered[..record.Length], header.BodyLength, header.Type, header.Flags, header.Group, header.Index,
                header.Term);
            original = original[record.Length..];
            altered = altered[record.Length..];
        }
    }

    private View Mutate(View view) =>
        random.Chance(1, 2) ? view with { Term = Mutate(view.Term) } : view with { Round = Mutate(view.Round) };

    private ulong Mutate(ulong value) => random.Pick([unchecked(value + 1), unchecked(value - 1), random.EdgeValue()]);
}
