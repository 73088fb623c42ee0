using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Tests.Crdt.Clients;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Text;

/// <summary>Goal: snapshots change no text, cursor or undo. Method: two documents get the same random edits and
/// deliveries, and only one takes snapshots. Each has editors on three replicas and on two clients.</summary>
public sealed class TextHousekeepingTests
{
    private static readonly byte[] Pages = CrdtReplica.Path((ObjectKind.Map, "pages"));
    private static readonly byte[] Path = CrdtReplica.Path((ObjectKind.Map, "pages"), (ObjectKind.Text, "note"));

    public enum Removers
    {
        None,
        Replicas,
        All,
    }

    [Theory]
    [InlineData(Removers.None)]
    [InlineData(Removers.Replicas)]
    [InlineData(Removers.All)]
    public void RandomHistories_AreTheSameWithAndWithoutSnapshots(Removers removers) => Run(0, 8, 600, removers);

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(Removers.None)]
    [InlineData(Removers.Replicas)]
    [InlineData(Removers.All)]
    public void RandomHistories_WithManySeeds(Removers removers) => Run(100, 50, 1000, removers);

    private static void Run(int first, int seeds, int steps, Removers removers)
    {
        int snapshots = 0;
        for (int seed = first; seed < first + seeds; seed++)
        {
            (World plain, World compacted) = (new(seed, removers, false), new(seed, removers, true));
            for (int step = 0; step <= steps; step++)
            {
                (string expected, string actual) =
                    step < steps ? (plain.Step(), compacted.Step()) : (plain.Finish(), compacted.Finish());
                Assert.True(expected == actual, $"seed {seed}, step {step}:\n{expected}\nbut with snapshots\n{actual}");
            }

            snapshots += compacted.Snapshots;
        }

        Assert.True(snapshots > 3 * seeds, $"only {snapshots} snapshots");
    }

    private static TextFeed FeedOf(DocumentState state, TextPosition since = default) =>
        TextFeed.Read(state, state.Store.Objects.Find(Path), since);

    private static string Read(DocumentState state) => FeedOf(state).Build(new EditorTable(), out _).ToString();

    private sealed class World
    {
        private readonly CrdtReplica[] _replicas = [new(1), new(2), new(3)];
        private readonly List<TextCursor> _cursors = [];
        private readonly int _seed;
        private readonly Random _random;
        private readonly Removers _removers;
        private readonly bool _compacts;
        private readonly CrdtControl _control;
        private readonly Editor[] _editors;
        private char _next = '\u4E00';

        internal World(int seed, Removers removers, bool compacts)
        {
            (_seed, _random, _removers, _compacts) = (seed, new Random(seed), removers, compacts);
            _control = new CrdtControl(_replicas);
            _editors = [.. Enumerable.Range(0, 5).Select(n =>
                new Editor(_replicas[n % 3], n < 3 ? null : new ClientState("doc", (ulong)n), (ulong)_random.Next()))];
            Array.ForEach(_editors, static editor => _ = new TextUndo(editor.Text));
        }

        internal int Snapshots { get; private set; }

        /// <returns>What the step's editor and replica show afterwards.</returns>
        internal string Step()
        {
            (Editor editor, CrdtReplica replica) = (_editors[_random.Next(5)], _replicas[_random.Next(3)]);
            int choice = _random.Next(200);
            Action action = choice switch
            {
                < 56 => () => Edit(editor),
                < 68 => () => editor.Undo.Undo(),
                < 73 => () => editor.Undo.Redo(),
                < 100 => editor.Flush,
                < 126 => editor.Pull,
                < 136 => editor.Sync,
                < 170 => () => replica.Pull(_replicas[_random.Next(3)]),
                < 184 => () => _control.Cut(replica),
                < 198 => () => Compact(replica),
                _ => () => Remove(editor),
            };
            action();
            return $"{choice}: {Show(editor)}\n{Read(replica.State)}";
        }

        internal string Finish()
        {
            for (int round = 0; round < 2; round++)
            {
                Array.ForEach(_editors, static editor => editor.Flush());
                Array.ForEach(_editors, static editor => editor.Sync());
                _control.Finish();
                Compact(_replicas[round]);
            }

            string text = Read(_replicas[0].State);
            Array.ForEach(_editors, static editor => editor.Pull());
            Assert.True(_editors.All(editor => editor.Text.ToString() == text), $"seed {_seed}: the editors differ");
            return string.Join('\n', _editors.Select(Show));
        }

        private string Show(Editor editor) =>
            $"{editor.Text} {editor.Text.CollectionCount} {string.Join(',', _cursors.Select(editor.Text.OffsetOf))}";

        /// <summary>Favours the ends of the text, where edits conflict most. Every character is unique.</summary>
        private void Edit(Editor editor)
        {
            SharedText text = editor.Text;
            int offset = _random.Next(4) switch { 0 => 0, 1 => text.Length, _ => _random.Next(text.Length + 1) };
            int count = _random.Next(3) == 0 ? _random.Next(int.Min(12, text.Length - offset) + 1) : 0;
            text.Replace(offset, count, string.Concat(Enumerable.Range(0, _random.Next(5)).Select(_ => _next++)));
            if (_random.Next(2) == 0)
            {
                editor.Undo.EndStep();
                _cursors.Add(text.CursorAt(_random.Next(text.Length + 1), _random.Next(2) == 0));
            }
        }

        private void Compact(CrdtReplica replica)
        {
            List<(OperationCode Code, byte[] Key, byte[] Value)> plan =
                _compacts ? TextCompaction.Plan(FeedOf(replica.State)) : [];
            plan.ForEach(operation => replica.Do(Path, operation.Code, operation.Key, operation.Value));
            Snapshots += plan.Count > 0 ? 1 : 0;
        }

        private void Remove(Editor editor)
        {
            int choice = _random.Next(3);
            if (choice < 2 && _removers >= (editor.IsClient ? Removers.All : Removers.Replicas))
            {
                editor.Do(choice == 0
                    ? ClientSteps.Op(OperationCode.Remove, Pages, [.. "note"u8])
                    : ClientSteps.Op(OperationCode.Reset, Path));
            }
        }
    }

    /// <param name="client">Null if the editor works on the replica itself.</param>
    private sealed class Editor(CrdtReplica replica, ClientState? client, ulong id)
    {
        private readonly TextSession _session = new(id);

        internal SharedText Text => _session.Text;

        internal TextUndo Undo => Text.Undo!;

        internal bool IsClient => client is not null;

        internal void Do(byte[] operation) => Assert.Equal(
            OperationRefusal.None,
            client?.Commit(operation, 1, new ByteBuffer())
                ?? replica.State.Execute(operation, replica.Clock++, new ByteBuffer()));

        internal void Flush()
        {
            for (_session.Seal(); _session.Pending.Count > 0; _session.Acknowledge())
            {
                TextEntry batch = _session.Pending.First();
                Do(ClientSteps.Op(OperationCode.Add, Path, batch.Key, batch.Value));
            }
        }

        internal void Pull()
        {
            (string before, var patches) = (Text.ToString(), new List<TextPatch>());
            _session.Pull(client is null ? FeedOf(replica.State, _session.Position) : FeedOf(client.State), patches);
            Assert.Equal(Text.ToString(), TextScenarioTests.Patched(before, patches));
        }

        internal void Sync() => client?.Sync(replica);
    }
}
