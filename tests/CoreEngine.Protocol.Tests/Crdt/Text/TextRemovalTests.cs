using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Tests.Crdt.Clients;
using CoreEngine.Protocol.Wire;
using Xunit;
using static CoreEngine.Protocol.Tests.Crdt.Clients.ClientSteps;

namespace CoreEngine.Protocol.Tests.Crdt.Text;

/// <summary>Goal: a removal deletes exactly what its author saw, reaches open editors and frees the space, whatever is
/// compacted meanwhile. Method: replicas and clients that exchange deltas by hand.</summary>
public sealed class TextRemovalTests
{
    private static readonly byte[] Note = CrdtReplica.Path((ObjectKind.Map, "pages"), (ObjectKind.Text, "note"));
    private static readonly byte[] ResetNote = Op(OperationCode.Reset, Note);
    private static readonly byte[] RemoveNote =
        Op(OperationCode.Remove, CrdtReplica.Path((ObjectKind.Map, "pages")), [.. "note"u8]);

    private readonly CrdtReplica[] _replicas = [new(1), new(2), new(3)];
    private readonly ClientState[] _clients = [new("doc", 11), new("doc", 12), new("doc", 13)];
    private readonly CrdtControl _control;
    private int _compactions;

    public TextRemovalTests() => _control = new CrdtControl(_replicas);

    private CrdtReplica Replica => _replicas[0];

    private ClientState Client => _clients[0];

    [Fact]
    [Trait("Category", "Slow")]
    public void RandomRemovals_DeleteWhatTheirAuthorSaw_WithAndWithoutCompaction()
    {
        int compactions = 0;
        for (int seed = 0; seed < 60; seed++)
        {
            var compacting = new TextRemovalTests();
            List<string> expected = new TextRemovalTests().RunRandomly(seed, compacts: false);
            List<string> actual = compacting.RunRandomly(seed, compacts: true);
            int step = expected.Zip(actual).TakeWhile(static pair => pair.First == pair.Second).Count();
            Assert.True(step == expected.Count, $"seed {seed}: compaction changed what pull {step} showed");
            compactions += compacting._compactions;
        }

        Assert.True(compactions > 120, $"only {compactions} compactions");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AnOfflineRemoval_KeepsUnseenInsertionsInOrder(bool compacts)
    {
        Editor writer = Write("a-b-c");
        Client.Pull(Replica);
        Client.Do(RemoveNote);
        Assert.Equal(-1, Client.State.Store.Objects.Find(Note));
        writer.Type(5, "3");
        writer.Type(1, "1");
        writer.Type(4, "2");
        Assert.True(!compacts || CloseAndCompact());

        Client.Pull(Replica);
        Assert.Equal("123", Read(Client.State));
        Client.Sync(Replica);
        Assert.Equal(("123", "123"), (writer.Pull(), Read(Client.State)));
    }

    [Fact]
    public void AnOfflineRemoval_LeavesNoEntry_IfOnlyASnapshotWasUnseen()
    {
        Editor writer = Write("private");
        Client.Pull(Replica);
        Assert.True(CloseAndCompact());
        Client.Do(RemoveNote);
        Client.Sync(Replica);
        Assert.Equal((-1, ""), (Replica.State.Store.Objects.Find(Note), writer.Pull()));
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("!", false)]
    public void ASnapshotAlone_DoesNotKeepAKey(string unseen, bool isHidden)
    {
        byte[] path = CrdtReplica.Path((ObjectKind.UpdateWinsMap, "pages"), (ObjectKind.Text, "note"));
        var writer = new Editor(Replica, 1, path);
        writer.Type(0, "draft");
        Client.Pull(Replica);
        writer.Type(5, unseen);
        Assert.True(CloseAndCompact(path));
        Client.Do(Op(OperationCode.Remove, CrdtReplica.Path((ObjectKind.UpdateWinsMap, "pages")), [.. "note"u8]));
        Client.Sync(Replica);
        Assert.Equal(isHidden, UpdateWinsRule.IsHidden(Replica.State.Store, Replica.State.Store.Objects.Find(path)));
    }

    [Theory]
    [InlineData(false, true, " new")]
    [InlineData(true, true, "old new")]
    [InlineData(true, false, "")]
    public void ARemovalThatNamesEntries_SparesAnUnseenSnapshot_ExceptInAnOldLog(
        bool compacts, bool isGuarded, string expected)
    {
        Editor writer = Write("old");
        (var gaps, ulong last) = (new ByteBuffer(), 0UL);
        foreach (ulong dot in StateDelta.SlotsByDot(Replica.State.Store, 0).Select(s => Replica.State.Store[s].Dot))
        {
            gaps.Varint(dot - last);
            last = dot;
        }

        var change = new ByteBuffer();
        ClientChange.WriteHead(change, new ChangeId(11, 1), [], Replica.State.Vector);
        change.Raw(Op((OperationCode)ClientStep.Drop, Note, null, [.. gaps.Written]));
        writer.Type(3, " new");
        Assert.True(!compacts || CloseAndCompact());
        byte[] import = Op(OperationCode.Import, ClientLedger.PathUnder([]), [], [.. change.Written]);
        (byte[] prefix, var results) = (new byte[isGuarded ? 2 : 1], new ByteBuffer());
        Assert.Equal(default, Replica.State.Execute([.. prefix, .. import], Replica.Clock, results));
        long result = compacts && isGuarded ? 1 + ClientChangeRule.Partial : 1;
        Assert.Equal(CrdtReplica.Amount(result), results.Written.ToArray());
        Assert.Equal(expected, writer.Pull());
    }

    [Fact]
    public void RepeatedEmptyDrops_BuildTheTextABoundedNumberOfTimes()
    {
        string text = new Random(1).GetString("abcdefghijklmnopqrstuvwxyz", 50_000);
        Editor writer = Write(text);
        long few = BytesToImport(writer: 21, TextRemoval.BuildsMax);
        Assert.InRange(BytesToImport(writer: 22, drops: 1000), 1, 2 * few);
        Assert.Equal(text, writer.Pull());

        long BytesToImport(ulong writer, int drops)
        {
            var change = new ByteBuffer();
            ClientChange.WriteHead(change, new ChangeId(writer, 1), [], Replica.State.Vector);
            for (int i = 0; i < drops; i++)
            {
                change.Raw(Op((OperationCode)ClientStep.Drop, Note));
            }

            long before = GC.GetAllocatedBytesForCurrentThread();
            Assert.Equal(OperationRefusal.None, Replica.Import(ClientChange.Parse(change.Written)!));
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    [Fact]
    public void ASnapshotConcurrentWithAReset_LeavesEditors_AndIsFreed()
    {
        _ = Write("old");
        Assert.True(CloseAndCompact());
        Client.Pull(Replica);
        var reader = new Editor(Client, 2);
        Assert.Equal("old", reader.Pull());

        // Only the anchor goes, as when the reset had seen the batches instead of the snapshot.
        DotStore store = Client.State.Store;
        Assert.True(store.Remove(store[store.First(store.Objects.Find(Note), default)].Dot));
        store.Commit();
        Assert.Equal("", reader.Pull());

        new Editor(Replica, 3).Type(0, "more");
        _control.Finish();
        Assert.True(Compact(Replica, Note));
        _ = _replicas[1].Do(Note, OperationCode.Reset, [], []);
        CrdtReplica.Settle(_replicas);
        Assert.True(TextCompaction.IsDue(Replica.State, Replica.State.Store.Objects.Find(Note)));
        Assert.True(Compact(Replica, Note));
        Assert.Equal(0, Replica.State.Store.Count);
    }

    [Fact]
    public void ALargeDeletion_MakesACompactionDue_WhichFreesIt()
    {
        Editor writer = Write(new Random(1).GetString("abcdefghijklmnopqrstuvwxyz", 200_000));
        Assert.True(CloseAndCompact());
        writer.Text.Delete(0, 1000);
        Assert.False(IsDueAfterFlush());
        writer.Text.Delete(0, 198_000);
        Assert.True(IsDueAfterFlush());
        Assert.True(Compact(Replica, Note));
        Assert.InRange(Replica.State.Store.BytesInUse, 1, 5000);

        bool IsDueAfterFlush()
        {
            writer.Flush();
            _control.Finish();
            return TextCompaction.IsDue(Replica.State, Replica.State.Store.Objects.Find(Note));
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void AKeystrokeWithoutCompaction_AllocatesNoMoreAtTenTimesTheHistory(bool throughReplica)
    {
        // A client's version grows until it has all its ranges, at 2,048 entries.
        long small = new TextRemovalTests().BytesPerKeystroke(2000, throughReplica);
        Assert.InRange(BytesPerKeystroke(20_000, throughReplica), 1, small + (small / 10));
        Assert.InRange(small, 1, 64 * 1024);
    }

    /// <summary>From one client's editor to another's. No cut is closed, as while a member is down.</summary>
    private long BytesPerKeystroke(int earlier, bool throughReplica)
    {
        (Editor writer, Editor reader) = (new(Client, 1), new(_clients[1], 2));
        for (int i = 0; i < earlier; i++)
        {
            writer.Type(i, "x");
        }

        Pass();
        long bytes = AllocationMeter.Least(() =>
        {
            for (int i = 0; i < 10; i++)
            {
                writer.Type(writer.Text.Length, "y");
                Pass();
            }
        });
        Assert.Equal(writer.Text.ToString(), reader.Text.ToString());
        return bytes / 10;

        void Pass()
        {
            if (throughReplica)
            {
                Client.Sync(Replica);
                _clients[1].Pull(Replica);
            }
            else
            {
                _clients[1].Pull(Client);
            }

            writer.Merge(null);
            reader.Merge(null);
        }
    }

    /// <summary>Every inserted character is unique, so the end result shows any loss or return.</summary>
    /// <returns>What each pull showed.</returns>
    private List<string> RunRandomly(int seed, bool compacts)
    {
        (var random, var alive, char next) = (new Random(seed), new SortedSet<char>(), '\u0100');
        var shown = new List<string>();
        Editor[] editors =
        [
            .. _replicas.Select(replica => new Editor(replica, (ulong)random.Next())),
            .. _clients.Select(client => new Editor(client, (ulong)random.Next())),
        ];
        for (int step = 0; step < 400; step++)
        {
            (Editor editor, int one, int other) = (editors[random.Next(6)], random.Next(3), random.Next(3));
            switch (random.Next(100))
            {
                case < 22:
                    int offset = random.Next(editor.Text.Length + 1);
                    int count = random.Next(int.Min(3, editor.Text.Length - offset + 1));
                    string word = $"{next++}{next++}";
                    alive.ExceptWith(editor.Text.Substring(offset, count));
                    alive.UnionWith(word);
                    editor.Text.Replace(offset, count, word);
                    break;
                case < 37:
                    editor.Flush();
                    break;
                case < 55:
                    shown.Add(editor.Pull());
                    break;
                case < 58:
                    alive.ExceptWith(Read(editor.State));
                    editor.Do(one == 0 ? ResetNote : RemoveNote);
                    Assert.Empty(Read(editor.State));
                    break;
                default:
                    Exchange(random.Next(42), one, other, compacts);
                    break;
            }
        }

        Array.ForEach(editors, static editor => editor.Flush());
        Enumerable.Range(0, 3).ToList().ForEach(i => _clients[i].Sync(_replicas[i / 2]));
        _control.Finish();
        Array.ForEach(_clients, client => client.Pull(Replica));
        string text = Read(Replica.Restart().State);
        Assert.True(editors.All(editor => editor.Pull() == text), $"seed {seed}");
        Assert.True(alive.SequenceEqual(text.Order()), $"seed {seed}");
        return [.. shown, text];
    }

    /// <summary>The first two clients share a replica, so no change is imported twice.</summary>
    private void Exchange(int choice, int one, int other, bool compacts)
    {
        switch (choice)
        {
            case < 16:
                _replicas[one].Pull(_replicas[other]);
                break;
            case < 22:
                _clients[one].Sync(_replicas[one / 2]);
                break;
            case < 24:
                _clients[one].Pull(_replicas[one / 2]);
                break;
            case < 26:
                _clients[one % 2].Pull(_clients[1 - (one % 2)]);
                break;
            case < 31:
                _control.Cut(_replicas[one]);
                break;
            case < 33:
                _control.Finish();
                break;
            default:
                _compactions += compacts && Compact(_replicas[one], Note) ? 1 : 0;
                break;
        }
    }

    private Editor Write(string content)
    {
        var writer = new Editor(Replica, 1);
        writer.Type(0, content);
        return writer;
    }

    private bool CloseAndCompact(byte[]? path = null)
    {
        _control.Finish();
        return Compact(Replica, path ?? Note);
    }

    private static bool Compact(CrdtReplica replica, byte[] path)
    {
        List<(OperationCode Code, byte[] Key, byte[] Value)> plan =
            TextCompaction.Plan(TextFeed.Read(replica.State, replica.State.Store.Objects.Find(path)), false);
        plan.ForEach(operation => replica.Do(path, operation.Code, operation.Key, operation.Value));
        return plan.Count > 0;
    }

    private static string Read(DocumentState state) =>
        TextFeed.Read(state, state.Store.Objects.Find(Note)).Build(new EditorTable(), out _).ToString();

    private sealed class Editor(DocumentState state, Action<byte[]> commit, ulong id, byte[] path)
    {
        private readonly TextSession _session = new(id);
        private readonly bool _isAtClient;

        internal Editor(CrdtReplica replica, ulong id, byte[]? path = null)
            : this(replica.State, operation => Execute(replica, operation), id, path ?? Note)
        {
        }

        internal Editor(ClientState client, ulong id)
            : this(client.State, operation => client.Do(operation), id, Note) => _isAtClient = true;

        internal DocumentState State => state;

        internal SharedText Text => _session.Text;

        internal void Do(byte[] operation) => commit(operation);

        internal void Type(int offset, string text)
        {
            Text.Insert(offset, text);
            Flush();
        }

        internal void Flush()
        {
            for (_session.Seal(); _session.Pending.Count > 0; _session.Acknowledge())
            {
                commit(Op(OperationCode.Add, path, _session.Pending.First().Key, _session.Pending.First().Value));
            }
        }

        internal void Merge(List<TextPatch>? patches)
        {
            int row = state.Store.Objects.Find(path);
            _session.Pull(
                _isAtClient ? _session.ReadAtClient(state, row) : TextFeed.Read(state, row, _session.Position),
                patches);
        }

        /// <summary>Flushes and pulls, after which the editor must equal its document.</summary>
        internal string Pull()
        {
            Flush();
            (string before, var patches) = (Text.ToString(), new List<TextPatch>());
            Merge(patches);
            Assert.Equal(Text.ToString(), TextScenarioTests.Patched(before, patches));
            Assert.Equal(Read(state), Text.ToString());
            return Text.ToString();
        }

        private static void Execute(CrdtReplica replica, byte[] bytes)
        {
            var reader = new ByteReader(bytes);
            Assert.True(Operation.TryRead(ref reader, out Operation operation));
            _ = replica.Do([.. operation.Path], operation.Code, [.. operation.Element], [.. operation.Value]);
        }
    }
}
