using System.Collections.Generic;
using System.Text;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>Records and applies a client's removal of a text.</summary>
/// <remarks>Replicas do not wait for clients, so a snapshot can mix what a client saw with what it did not. A removal
/// therefore names characters, not entries: it adds batches that delete them, and then an empty
/// <see cref="ClientStep.Drop"/> removes all entries if no character is left.</remarks>
internal sealed class TextRemoval(Mutation mutation, ClientChange change)
{
    /// <summary>How often a transaction builds a text without removing it. After that the text's key stays, as it does
    /// after a concurrent edit. Its characters are deleted all the same.</summary>
    internal const int BuildsMax = 8;

    private Dictionary<int, bool>? _hasUnseenSnapshot;

    internal bool HasProtected => _hasUnseenSnapshot?.ContainsValue(true) == true;

    /// <summary>Writes the steps that remove a text.</summary>
    /// <param name="slots">All its entries, which the open transaction may have removed.</param>
    /// <param name="editor">An editor ID that was never used before.</param>
    internal static void Write(DotStore store, List<int> slots, ulong editor, ByteBuffer steps)
    {
        var editors = new EditorTable();
        _ = editors.Add(editor);
        RunTree tree = Build(store, slots, editors, out ulong time).Tree;

        // With the tombstones, and sorted, each editor's characters form a few long ranges.
        var runs = new List<(ulong Id, int Length)>();
        for (RunSpot spot = tree.First; !spot.IsNone; spot = spot.Next)
        {
            runs.Add((spot.Id, spot.Remaining));
        }

        runs.Sort();
        var outbox = new TextOutbox();
        runs.ForEach(run => outbox.AddDeletion(run.Id, run.Length));
        (ByteBuffer path, ByteBuffer batch) = (new(64), new(64));
        store.Objects.WritePath(store[slots[0]].Object, path);
        for (; !outbox.IsEmpty; batch.Clear())
        {
            outbox.Take(tree, editors, batch, TextSession.BatchBytes);
            byte[] key = TextKey.OfBatch(++time, editor);
            Operation.Write(steps, (OperationCode)ClientStep.Put, path.Written, key, batch.Written);
        }

        Operation.Write(steps, (OperationCode)ClientStep.Drop, path.Written, default, default);
    }

    /// <summary>A hash of a text's name and characters, which a snapshot does not change.</summary>
    internal static ulong HashOf(DotStore store, int row) =>
        StateHash.Of(Encoding.UTF8.GetBytes(Build(store, row).ToString()), StateHash.Of(store.Objects.NameOf(row)));

    /// <summary>Removes all entries of the current object if it is a text without characters.</summary>
    internal void DropIfEmpty()
    {
        int row = mutation.Object;
        if (mutation.Store.Objects[row].Kind == ObjectKind.Text && TryCountBuild(row)
            && Build(mutation.Store, row).Tree.Units == 0)
        {
            _ = mutation.TextBuilds.Remove(mutation.Store.Objects[row].Path);
            _ = ResetRule.Reset(mutation, row);
        }
    }

    /// <summary>Whether an object is a text with a snapshot that the client had not seen. A client of 0.2.0 removes a
    /// text by naming its entries, which would then delete other editors' characters too.</summary>
    internal bool Protects(int row)
    {
        DotStore store = mutation.Store;
        bool isUnseen = false;
        if (store.Objects[row].Kind == ObjectKind.Text && !(_hasUnseenSnapshot ??= []).TryGetValue(row, out isUnseen))
        {
            for (int slot = store.FirstOf(row); slot >= 0 && !isUnseen; slot = store[slot].NextInObject)
            {
                isUnseen = TextRule.IsPart(store, slot) && !change.HasSeen(store[slot].Dot);
            }

            _hasUnseenSnapshot[row] = isUnseen;
        }

        return isUnseen;
    }

    /// <summary>Whether an entry is part of a snapshot of a text that reads as the client saw it. The first part
    /// answers for all.</summary>
    /// <param name="seen">Includes the <see cref="HashOf"/> of each text that the client saw.</param>
    internal bool ShowsOnly(HashSet<ulong> seen, int slot) => TextRule.IsPart(mutation.Store, slot)
        && (mutation.Store.ElementOf(slot) is not [.., 0, 0]
            || (TryCountBuild(mutation.Store[slot].Object)
                && seen.Contains(HashOf(mutation.Store, mutation.Store[slot].Object))));

    private bool TryCountBuild(int row)
    {
        ulong path = mutation.Store.Objects[row].Path;
        mutation.TextBuilds[path] = mutation.TextBuilds.GetValueOrDefault(path) + 1;
        return mutation.TextBuilds[path] <= BuildsMax;
    }

    private static TextSequence Build(DotStore store, int row)
    {
        var slots = new List<int>();
        EntryContent.Collect(store, row, slots);
        return Build(store, slots, new EditorTable(), out _);
    }

    private static TextSequence Build(DotStore store, List<int> slots, EditorTable editors, out ulong time)
    {
        List<TextEntry> entries = slots.ConvertAll(slot => TextEntry.At(store, slot));
        return new TextFeed(entries.FindAll(static entry => entry.IsValid), true, default, 0).Build(editors, out time);
    }
}
