using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Text;

namespace CoreEngine.Simulation.Documents;

/// <summary>Clients that edit a text, a list and two trees at any replica. One tree lies in a map, whose key they
/// sometimes remove.</summary>
internal sealed class SequenceLoad(World world)
{
    internal static readonly byte[] Text = DocumentMap.PathOf(default, ObjectKind.Text, "story");
    internal static readonly byte[] List = DocumentMap.PathOf(default, ObjectKind.List, "queue");
    internal static readonly byte[] Tree = DocumentMap.PathOf(default, ObjectKind.Tree, "folders");
    internal static readonly byte[] NestedTree = DocumentMap.PathOf(DocumentObjects.Scores, ObjectKind.Tree, "key 0");

    /// <summary>Kept small so that concurrent edits conflict.</summary>
    private const int ItemsMax = 8;
    private const int CharactersMax = 40;

    /// <summary>Every item and character is new. The numbers are characters below the surrogates.</summary>
    private const long IdMax = 0xD000;

    private readonly Prng _random = new(unchecked((world.Options.Seed * 7) + 5));
    private readonly Dictionary<uint, Editor> _editors = [];
    private long _lastId = 0x100;
    private ulong _lastEditor;

    private SequenceChecker Checker => world.Monitors.Documents.Sequences;

    internal void Turn()
    {
        SimulatedReplica replica = world.Replicas[(int)_random.Between(0, world.Replicas.Length)];
        if (!_random.Chance(1, 3) || replica.Document is not { IsOpen: true } part || _lastId >= IdMax)
        {
            return;
        }

        switch (_random.Between(0, 16))
        {
            case < 3:
                Edit(replica, part.State.Store, List);
                break;
            case < 8:
                Edit(replica, part.State.Store, Tree);
                break;
            case < 10:
                Edit(replica, part.State.Store, NestedTree);
                break;
            case < 14:
                Type(replica, part.State);
                break;
            case 14:
                _ = CompactAsync(replica, part);
                break;
            default:
                Checker.Check(replica);
                break;
        }

        replica.Wake();
    }

    private static IEnumerable<SequenceNode> Below(SequenceNode node) =>
        SequenceChecker.ChildrenOf(node).SelectMany(child => Below(child).Prepend(child));

    private void Edit(SimulatedReplica replica, DotStore store, byte[] path)
    {
        var index = SequenceIndex.Of(store, store.Objects.Find(path));
        List<SequenceNode> nodes = [.. Below(index.Root)];
        OperationCode code = nodes.Count < 3 ? OperationCode.Insert : _random.Between(0, 10) switch
        {
            < 2 => nodes.Count < ItemsMax ? OperationCode.Insert : OperationCode.Remove,
            2 => OperationCode.Assign,
            _ => OperationCode.Move,
        };
        long item = code == OperationCode.Insert ? ++_lastId : Any(nodes);
        var kind = (AnchorKind)_random.Between(0, nodes.Count == 0 ? 2 : 4);
        bool hasAnchor = kind >= AnchorKind.After || (path != List && nodes.Count > 0 && _random.Chance(2, 3));
        byte[] element = new byte[SequenceTarget.Bytes];
        new SequenceTarget(item, kind, hasAnchor ? Any(nodes) : 0).Write(element);
        var edit = new SequenceEdit(path, code, item);
        Checker.Requested(edit);
        _ = CommitAsync(replica, new DocumentChange().Write(code, path, element, [(byte)(_lastId % 251)]), [edit]);
    }

    private long Any(List<SequenceNode> nodes) => nodes[(int)_random.Between(0, nodes.Count)].Id;

    /// <summary>An editor outlives its replica's restarts, and often types before it has pulled.</summary>
    private void Type(SimulatedReplica replica, DocumentState state)
    {
        if (!_editors.TryGetValue(replica.Id, out Editor? editor) || _random.Chance(1, 50))
        {
            _editors[replica.Id] = editor = new Editor(new TextSession(++_lastEditor));
            Pull(editor.Session, state);
        }

        bool isFlushing = editor.FlushingIn == replica.BootId;
        if (!isFlushing && _random.Chance(2, 3))
        {
            Pull(editor.Session, state);
        }

        SharedText text = editor.Session.Text;
        string before = text.ToString();
        int at = (int)_random.Between(0, before.Length + 1);
        int deleted = int.Min(before.Length - at, (int)_random.Between(0, before.Length > CharactersMax ? 8 : 2));
        string inserted = new([.. Enumerable.Range(0, (int)_random.Between(1, 4)).Select(_ => (char)++_lastId)]);
        text.Replace(at, deleted, inserted);
        Checker.Expect(before.Remove(at, deleted).Insert(at, inserted), text.ToString(), "a local edit");
        editor.Edits.AddRange(
            before.Substring(at, deleted).Select(c => new SequenceEdit(Text, OperationCode.Remove, c)));
        editor.Edits.AddRange(inserted.Select(c => new SequenceEdit(Text, OperationCode.Insert, c)));
        editor.Edits.ForEach(Checker.Requested);
        if (!isFlushing && _random.Chance(2, 3))
        {
            _ = FlushAsync(replica, editor);
        }
    }

    private void Pull(TextSession session, DocumentState state)
    {
        string patched = session.Text.ToString();
        var patches = new List<TextPatch>();
        session.Pull(TextFeed.Read(state, state.Store.Objects.Find(Text), session.Position), patches);
        patches.ForEach(patch =>
            patched = patched.Remove(patch.Offset, patch.Deleted).Insert(patch.Offset, patch.Inserted));
        Checker.Expect(patched, session.Text.ToString(), "the patches of a pull");
        if (!session.Text.HasUpdate && session.Pending.Count == 0)
        {
            Checker.Expect(SequenceChecker.TextOf(state), session.Text.ToString(), "an editor that has pulled");
        }
    }

    private async Task FlushAsync(SimulatedReplica replica, Editor editor)
    {
        editor.Session.Seal();
        var change = new DocumentChange();
        foreach (TextEntry batch in editor.Session.Pending)
        {
            _ = change.Write(OperationCode.Add, Text, batch.Key, batch.Value);
        }

        (int bootId, List<SequenceEdit> edits) = (replica.BootId, [.. editor.Edits]);
        editor.FlushingIn = bootId;
        if (await CommitAsync(replica, change, edits).ConfigureAwait(false))
        {
            editor.Edits.RemoveRange(0, edits.Count);
            for (int i = 0; i < change.Count; i++)
            {
                editor.Session.Acknowledge();
            }
        }

        editor.FlushingIn = editor.FlushingIn == bootId ? -1 : editor.FlushingIn;
    }

    private async Task CompactAsync(SimulatedReplica replica, DocumentPart part)
    {
        var feed = TextFeed.Read(part.State, part.State.Store.Objects.Find(Text));
        foreach ((OperationCode code, byte[] key, byte[] value) in TextCompaction.Plan(feed, Checker.CollectsText))
        {
            if (!await CommitAsync(replica, new DocumentChange().Write(code, Text, key, value), [])
                .ConfigureAwait(false))
            {
                return;
            }
        }
    }

    private async Task<bool> CommitAsync(SimulatedReplica replica, DocumentChange change, List<SequenceEdit> edits)
    {
        int bootId = replica.BootId;
        replica.Wake();
        DocumentReceipt receipt = await replica.Document!.Document!.CommitAsync(change, 1).ConfigureAwait(false);
        if (receipt.Outcome != Outcome.Acknowledged || replica.BootId != bootId)
        {
            return false;
        }

        Checker.Acknowledge(edits, receipt.Coordinate.Dot, replica.Document!.State);
        return true;
    }

    private sealed record Editor(TextSession Session)
    {
        /// <summary>Edits that have not been flushed yet.</summary>
        internal List<SequenceEdit> Edits { get; } = [];

        /// <summary>The boot of the replica in which a flush is in flight; -1 if there is none.</summary>
        internal int FlushingIn { get; set; } = -1;
    }
}
