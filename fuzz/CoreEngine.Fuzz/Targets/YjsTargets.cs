using System;
using System.Collections.Generic;
using System.IO;
using CoreEngine.Yjs.Format;
using CoreEngine.Yjs.Rooms;

namespace CoreEngine.Fuzz.Targets;

/// <summary>What a Yjs client sends: updates, state vectors, and the messages that carry them and presence.</summary>
internal static class YjsTargets
{
    /// <summary>Client 1 has text with a surrogate pair, a gap, values and a deletion.</summary>
    private static readonly byte[] Stored = Convert.FromHexString(
        "01040100" + "040101740661F09F988062" + "0A02" + "88010502787D05" + "0002" + "0101010301");

    /// <summary>Client 2 has one item of each other kind.</summary>
    private static readonly byte[] Kinds = Convert.FromHexString(
        "01070200" + "2701016D016B030170" + "0200020001027B7D" + "83020101FF" + "C5020201000131" + "860203016201"
        + "31" + "8902040167760101617E" + "81020503" + "00");

    internal static IReadOnlyList<Target> List { get; } =
    [
        new("yjs-update", Update, [Stored, Kinds]) { Tokens = ["__proto__", "undefined", "guid"], InputBytesMax = 512 },
        new("yjs-state-vector", StateVector, [[2, 1, 2, 2, 3]]),
        new("yjs-message", Message,
            [Messages.Update(Kinds), Messages.StateVector([0]), Messages.Awareness([1, 7, 1, 2, .. "{}"u8]), [3]]),
    ];

    /// <summary>A valid update merges to a valid one, whichever of the two came first.</summary>
    private static bool Update(ReadOnlySpan<byte> bytes)
    {
        if (!YjsUpdate.TryValidate(bytes, out _))
        {
            return false;
        }

        UpdateSet forward = Merge(Stored, bytes);
        bool contains = forward.Contains(bytes);
        byte[] merged = forward.Encode();
        bool agrees = merged.AsSpan().SequenceEqual(Merge(bytes, Stored).Encode());
        forward.Collect();
        UpdateSet history = Merge(Stored, bytes, keepsDeleted: true);
        UpdateSet room = Merge(Stored, Kinds);
        byte[][] results =
            [merged, forward.Encode(), history.Encode(), room.WithoutRewrites(bytes) ?? room.NewIn(bytes, [])];
        return contains && agrees && forward.Contains(bytes) && history.Contains(bytes)
            && Array.TrueForAll(results, it => YjsUpdate.TryValidate(it, out _))
            ? true
            : throw new InvalidDataException("the merged update is incomplete, invalid or depends on the order");
    }

    private static bool StateVector(ReadOnlySpan<byte> bytes) =>
        Merge(Stored, Kinds).TryEncodeSince(bytes, out byte[] missing)
        && (YjsUpdate.TryValidate(missing, out string? error) ? true : throw new InvalidDataException(error));

    private static bool Message(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return Messages.Read(bytes, out byte[] payload) switch
            {
                (MessageType.Sync, SyncStep.StateVector) => StateVector(payload),
                (MessageType.Sync, _) => YjsUpdate.TryAccept(payload, out _),
                (MessageType.Awareness, _) =>
                    new Presence(static _ => { }, Timeouts.Default.Renewal).Replace(new object(), payload),
                _ => true,
            };
        }
        catch (CloseException)
        {
            return false;
        }
    }

    private static UpdateSet Merge(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second, bool keepsDeleted = false)
    {
        var set = new UpdateSet(keepsDeleted) { BlockStructs = 2 };
        _ = set.Add(first);
        _ = set.Add(second);
        return set;
    }
}
