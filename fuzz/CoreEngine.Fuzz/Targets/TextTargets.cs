using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using CoreEngine.Cli.Traces;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Targets;

/// <summary>Text updates, saved texts, a text's entries in a document, and editing traces.</summary>
internal static class TextTargets
{
    private static readonly byte[] Path = [1, (byte)ObjectKind.Text, 1, (byte)'t'];

    internal static IReadOnlyList<Target> List { get; } =
    [
        new("text-update", Update, [Concurrent().TakeUpdate()]),
        new("text-snapshot", Snapshot, [Concurrent().Save(), Concurrent().SaveCollected()], Seal),
        new("text-runs", Runs, [Convert.FromHexString("0107000461C3A96204010300410C11060904")]),
        new("text-entries", Entries, [EntrySeed()]),
        new("editing-trace", Trace, [.. Traces()])
        {
            Tokens = ["\"txns\"", "\"parents\"", "\"patches\"", "\"startContent\"", "\\ud83d", "null", "1e9"],
            InputBytesMax = 1024,
            IsStateful = true,
        },
    ];

    private static SharedText Draft()
    {
        var text = new SharedText(1);
        text.Insert(0, "a shared 😀 draft");
        text.Replace(2, 3, "é");
        return text;
    }

    private static SharedText Concurrent()
    {
        var text = SharedText.Load(Draft().Save(), 2);
        text.Insert(3, "typed");
        text.Replace(0, 5, "🎉");
        return text;
    }

    private static bool Update(ReadOnlySpan<byte> bytes)
    {
        SharedText text = Draft();
        (string mirror, var patches) = (text.ToString(), new List<TextPatch>());
        bool isApplied = text.Apply(bytes, patches) == TextApplyResult.Applied;
        Invariant.Holds(isApplied || patches.Count == 0);
        _ = text.Apply(bytes, patches);
        patches.ForEach(
            patch => mirror = mirror.Remove(patch.Offset, patch.Deleted).Insert(patch.Offset, patch.Inserted));
        Invariant.Holds(mirror == text.ToString());
        return Use(text.Sequence) && isApplied;
    }

    private static bool Snapshot(ReadOnlySpan<byte> bytes) => Use(TextSnapshot.Read(bytes, new EditorTable()));

    private static bool Runs(ReadOnlySpan<byte> bytes) => Use(TextSnapshot.ReadBody(bytes, new EditorTable()));

    /// <summary>An accepted text can be saved, loaded and merged into.</summary>
    private static bool Use(TextSequence? text)
    {
        if (text is null)
        {
            return false;
        }

        Invariant.Holds(TextSnapshot.Read(TextSnapshot.Write(text), new EditorTable())?.ToString() == text.ToString());
        var update = new TextUpdate();
        Invariant.Holds(update.TryRead(Concurrent().TakeUpdate()));
        _ = text.Merge(update, []);
        Invariant.Holds(CodePoints.Count(text.ToString()) == text.Tree.Points);
        return true;
    }

    /// <summary>The input is a series of keys and values, each stored and pulled in turn.</summary>
    private static bool Entries(ReadOnlySpan<byte> bytes)
    {
        (var state, var session, var operation) = (new DocumentState(), new TextSession(7), new ByteBuffer());
        state.Begin(1, 1001);
        var reader = new ByteReader(bytes);
        for (int i = 0; i < 8 && reader.TryBytes(64, out ReadOnlySpan<byte> key)
            && reader.TryBytes(4096, out ReadOnlySpan<byte> value); i++)
        {
            operation.Clear();
            Operation.Write(operation, i == 7 ? OperationCode.Remove : OperationCode.Add, Path, key, value);
            _ = state.Execute(operation.Written, 1, new ByteBuffer());
            session.Pull(TextFeed.Read(state, state.Store.Objects.Find(Path), session.Position), []);
            session.Text.Insert(session.Text.Length, "x");
        }

        return state.Store.Count > 0;
    }

    private static byte[] EntrySeed()
    {
        var seed = new ByteBuffer();
        seed.Bytes(TextKey.OfBatch(1, 1));
        seed.Bytes(Draft().TakeUpdate());
        seed.Bytes(TextKey.OfPart(1, 0, TextKey.OfBatch(1, 1), 1, 1, 0));
        seed.Bytes(Draft().SaveCollected());
        seed.Bytes(TextKey.OfBatch(2, 2));
        seed.Bytes(Concurrent().TakeUpdate());
        return [.. seed.Written];
    }

    private static void Seal(Span<byte> bytes)
    {
        if (bytes.Length >= sizeof(uint))
        {
            BinaryPrimitives.WriteUInt32LittleEndian(bytes[^sizeof(uint)..], Crc32C.Compute(bytes[..^sizeof(uint)]));
        }
    }

    private static bool Trace(ReadOnlySpan<byte> bytes)
    {
        try
        {
            foreach (EditingTrace trace in TraceFile.Read(bytes.ToArray()))
            {
                _ = TraceReplay.Run(trace);
            }

            return true;
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }

    private static IEnumerable<byte[]> Traces() =>
    [
        """{"endContent":"b","txns":[{"patches":[[0,0,"ab"],[0,1,""]]}]}"""u8.ToArray(),
        """{"endContent":"","txns":[{"agent":0,"parents":[],"patches":[]},{"agent":1,"parents":[0],"patches":[]}]}"""u8
            .ToArray(),
        """[{"endContent":"a","txns":[{"span":[0,1],"parents":[],"agent":"a","seqStart":0,"ops":[[0,0,"a"]]}]}]"""u8
            .ToArray(),
    ];
}
