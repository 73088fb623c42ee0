using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Custom;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>The sample's document: every kind of object, with removals and an ordered change.</summary>
internal static class SampleDocument
{
    private static readonly Note Custom = new();
    private static readonly DocumentOptions Options = new() { Number = 9, Types = [Custom] };

    internal static async Task WriteAsync(Engine engine, bool withSnapshots)
    {
        Document shop = await engine.OpenDocumentAsync(
            "shop", withSnapshots ? Options with { Snapshots = new SnapshotOptions { LogBytes = 1 << 16 } } : Options);
        await WriteObjectsAsync(shop, "früh");
        for (int i = 0; withSnapshots && i < 100; i++)
        {
            // Enough log for a snapshot by policy.
            Expect(Outcome.Acknowledged, (await shop.Register("filler").SetAsync(new string('x', 1000))).Outcome);
        }

        Expect(true, !withSnapshots || (await shop.Control.SnapshotAsync()).IsTaken);
        await WriteObjectsAsync(shop, "late");
    }

    internal static async Task CheckAsync(Engine engine, int restarts)
    {
        Document shop = await engine.OpenDocumentAsync("shop", Options);
        await CheckObjectsAsync(shop, "früh");
        await CheckObjectsAsync(shop, "late");
        await (restarts == 0 ? WriteObjectsAsync(shop, "new") : CheckObjectsAsync(shop, "new"));
    }

    private static async Task WriteObjectsAsync(Document shop, string name)
    {
        var change = new DocumentChange();
        ForEach<DocumentCounterKind>(kind => change.Add(shop.Counter(name, kind), 40 + (int)kind));
        ForEach<DocumentFlagKind>(kind => change.Set(shop.Flag(name, kind), true));
        ForEach<DocumentRegisterKind>(kind => change.Set(shop.Register(name, kind), $"{kind}"));
        ForEach<DocumentSetKind>(kind => change.Add(shop.Set(name, kind), "kept").Add(shop.Set(name, kind), "gone"));
        ForEach<DocumentMapKind>(kind =>
            change.Add(shop.Map(name, kind).Counter("kept"), 3).Add(shop.Map(name, kind).Counter("gone"), 4));
        change.Add(shop.GrowingSet(name), "kept").Add(shop.BoundedCounter(name), 10)
            .Set(shop.Fields(name), "kept", "1").Set(shop.Fields(name), "gone", "2")
            .Do(shop.Object(Custom, name), 0, "note"u8);
        Expect(Outcome.Acknowledged, (await shop.CommitAsync(change)).Outcome);

        change.Clear().Remove(shop.Fields(name), "gone");
        ForEach<DocumentSetKind>(kind => change.Remove(shop.Set(name, kind), "gone"));
        ForEach<DocumentMapKind>(kind => change.Remove(shop.Map(name, kind), "gone"));
        Expect(Outcome.Acknowledged, (await shop.CommitAsync(change)).Outcome);

        // Taking needs the rights lease, which arrives after the document has opened.
        await UntilAsync(async () => (await shop.BoundedCounter(name).AddAsync(-3)).Outcome != Outcome.Refused);
        change.Clear().Add(shop.Set("ordered"), name);
        Expect(Outcome.Committed, (await shop.CommitInOrderAsync(change)).Outcome);
    }

    private static async Task CheckObjectsAsync(Document shop, string name)
    {
        foreach (DocumentCounterKind kind in Enum.GetValues<DocumentCounterKind>())
        {
            Expect(40 + (int)kind, (await shop.Counter(name, kind).ReadAsync()).Value);
        }

        foreach (DocumentFlagKind kind in Enum.GetValues<DocumentFlagKind>())
        {
            Expect(true, (await shop.Flag(name, kind).ReadAsync()).Value);
        }

        foreach (DocumentRegisterKind kind in Enum.GetValues<DocumentRegisterKind>())
        {
            Expect($"{kind}", (await shop.Register(name, kind).ReadAsync()).Value);
        }

        foreach (DocumentSetKind kind in Enum.GetValues<DocumentSetKind>())
        {
            Expect("kept", (await shop.Set(name, kind).ReadAsync()).Value!.Single());
        }

        foreach (DocumentMapKind kind in Enum.GetValues<DocumentMapKind>())
        {
            Expect("kept", (await shop.Map(name, kind).KeysAsync()).Value!.Single());
            Expect(3, (await shop.Map(name, kind).Counter("kept").ReadAsync()).Value);
        }

        KeyValuePair<string, byte[]> field = (await shop.Fields(name).ReadAsync()).Value!.Single();
        Expect("kept=1", $"{field.Key}={Encoding.UTF8.GetString(field.Value)}");
        Expect("kept", (await shop.GrowingSet(name).ReadAsync()).Value!.Single());
        Expect(new BoundedValue(7, 7), (await shop.BoundedCounter(name).ReadAsync()).Value);
        Expect("note", Encoding.UTF8.GetString((await shop.Object(Custom, name).ReadAsync()).Value!));
        Expect(true, (await shop.Set("ordered").ContainsAsync(name)).Value);
    }

    private static void ForEach<TKind>(Action<TKind> action)
        where TKind : struct, Enum => Array.ForEach(Enum.GetValues<TKind>(), action);

    /// <summary>A custom type that collects its arguments.</summary>
    private sealed class Note : IObjectType
    {
        public byte Kind => 64;

        public OperationOrder OrderOf(byte operation) => OperationOrder.Commuting;

        public bool TryExecute(byte operation, ReadOnlySpan<byte> argument, in ObjectPen pen, out long result)
        {
            pen.Add(argument, []);
            result = 0;
            return true;
        }

        public void Read(ObjectEntries entries, IBufferWriter<byte> value)
        {
            foreach (ObjectEntry entry in entries)
            {
                value.Write(entry.Element);
            }
        }
    }
}
