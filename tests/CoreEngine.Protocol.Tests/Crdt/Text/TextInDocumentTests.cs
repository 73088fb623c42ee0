using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Text;

/// <summary>Goal: every editor's text is a function of the document's entries, whatever is compacted, reset or
/// delivered late. Method: replicas that exchange deltas by hand, with cuts computed from their definition.</summary>
public sealed class TextInDocumentTests
{
    private static readonly (ObjectKind, string)[] Steps = [(ObjectKind.Map, "pages"), (ObjectKind.Text, "note")];
    private static readonly byte[] Path = CrdtReplica.Path(Steps);

    private readonly CrdtReplica[] _replicas = [new(1), new(2), new(3)];
    private readonly CrdtControl _control;

    public TextInDocumentTests() => _control = new CrdtControl(_replicas);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RandomHistories_Converge_AndKeepExactlyTheUndeletedCharacters(bool resets)
    {
        int compactions = 0;
        for (int seed = 0; seed < 40; seed++)
        {
            compactions += new TextInDocumentTests().RunRandomly(seed, resets);
        }

        Assert.True(compactions > 40, $"only {compactions} compactions");
    }

    [Fact]
    public void Compaction_DropsBatchesThenTombstones_AndKeepsCursors()
    {
        (Editor a, Editor b) = Start("abcdefgh");
        (TextCursor kept, TextCursor gone) = (b.Text.CursorAt(8), b.Text.CursorAt(3));
        a.Text.Delete(1, 5);
        a.Flush();
        CloseAndCompact();
        Assert.Equal(2, _replicas[1].State.Store.Count);
        Assert.Equal(("agh", 3, 1), (b.Pull(), b.Text.OffsetOf(kept), b.Text.OffsetOf(gone)));
        Assert.Equal(0, b.Text.CollectionCount);
        CloseAndCompact();
        Assert.Equal(("agh", 3, 1), (b.Pull(), b.Text.OffsetOf(kept), b.Text.OffsetOf(gone)));
        var late = new Editor(_replicas[2], 3);
        Assert.Equal(("agh", 3, null), (late.Pull(), late.Text.OffsetOf(kept), late.Text.OffsetOf(gone)));
        Assert.Equal((1, 0), (b.Text.CollectionCount, late.Text.CollectionCount));
        _control.Finish();
        Assert.False(Compact(_replicas[0]));
    }

    [Theory]
    [InlineData(1, 2, "aXdef")]
    [InlineData(2, 1, "aXdef")]
    [InlineData(2, 3, "aXdef")]
    [InlineData(2, 4, "adXef")]
    [InlineData(2, 2, "adefX")]
    public void AnEditorThatLags_LosesNothing_AndStaysBesideASurvivor(int compactions, int offset, string expected)
    {
        (Editor a, Editor b) = Start("abcdef");
        a.Text.Delete(1, 2);
        a.Flush();
        for (int i = 0; i < compactions; i++)
        {
            CloseAndCompact();
        }

        b.Text.Insert(offset, "X");
        b.Flush();
        CrdtReplica.Settle(_replicas);
        Assert.Equal((expected, expected, compactions - 1), (a.Pull(), b.Pull(), b.Text.CollectionCount));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(249_999, 0)]
    [InlineData(250_000, 1)]
    public void Tombstones_AreCollectedOnlyFromTheBoundOn(int runs, int collections)
    {
        (Editor a, _) = Start("[]");
        for (int i = 0; i < runs; i++)
        {
            a.Text.Insert(1, "x");
            a.Text.Delete(1, 1);
        }

        for (int i = 0; i < 2; i++)
        {
            a.Text.Insert(0, "+");
            a.Flush();
            _control.Finish();
            TextCompaction.Plan(TextFeed.Read(_replicas[0].State, _replicas[0].Row(Steps)))
                .ForEach(operation => _replicas[0].Do(Path, operation.Code, operation.Key, operation.Value));
        }

        Assert.Equal(("++[]", collections), (a.Pull(), a.Text.CollectionCount));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Undo_AfterCollections_RestoresInPlace(bool backspaces)
    {
        (Editor a, Editor b) = Start("one two three");
        var undo = new TextUndo(a.Text);
        for (int i = 0; i < 3; i++)
        {
            a.Text.Delete(backspaces ? 6 - i : 4, 1);
            undo.EndStep();
        }

        a.Flush();
        foreach ((int offset, int count, string text) in new[] { (0, 0, "zero "), (8, 1, "") })
        {
            b.Text.Replace(offset, count, text);
            b.Flush();
            CloseAndCompact();
            CloseAndCompact();
            _ = a.Pull();
        }

        Assert.Equal(("zero one three", 2), (a.Text.ToString(), a.Text.CollectionCount));
        Assert.True(undo.Undo() && undo.Undo() && undo.Undo());
        Assert.Equal("zero onetwo three", a.Text.ToString());
    }

    [Fact]
    public void ASnapshotWithoutOrigins_AsReleased_IsReportedAndCanBeEditedAndCompacted()
    {
        (Editor a, Editor b) = Start("abcd");
        _control.Finish();
        var settled = new TextSequence(new EditorTable(), new RunTree());
        var run = new TextRun { Id = CharId.Of(settled.Editors.Add(1), 0), Left = TextRun.Settled, Length = 4 };
        settled.Tree.Append(ref run, "abcd");
        TextCompaction.Plan(TextFeed.Read(_replicas[0].State, _replicas[0].Row(Steps))).ForEach(step => _replicas[0].Do(
            Path, step.Code, step.Key, step.Code == OperationCode.Add ? TextSnapshot.Write(settled) : step.Value));
        Assert.Equal(("abcd", 1), (a.Pull(), a.Text.CollectionCount));
        a.Text.Insert(2, "1");
        b.Text.Insert(2, "2");
        a.Flush();
        b.Flush();
        CloseAndCompact();
        Assert.Equal(("ab12cd", "ab12cd", 1), (a.Pull(), b.Pull(), a.Text.CollectionCount));
    }

    [Fact]
    public void ARemovalConcurrentWithACompaction_KeepsOnlyTheConcurrentEdit()
    {
        (Editor a, Editor b) = Start("old text");
        _control.Finish();
        Assert.True(Compact(_replicas[0]));
        a.Text.Insert(3, "new");
        a.Flush();
        RemoveKey(_replicas[1]);
        CrdtReplica.Settle(_replicas);
        Assert.Equal(("new", "new"), (a.Pull(), b.Pull()));
    }

    [Fact]
    public void ABatchThatArrivesAfterItsDependents_TakesItsPlace()
    {
        // As when two removed replicas replay their changes in the other order.
        (Editor a, Editor b) = Start("[]");
        var batches = new List<TextEntry>();
        foreach ((int offset, int count, string text) in new[] { (1, 0, "abc"), (2, 1, "X") })
        {
            a.Text.Replace(offset, count, text);
            a.Session.Seal();
            batches.Insert(0, a.Session.Pending.Last());
        }

        foreach (TextEntry batch in batches)
        {
            _ = _replicas[1].Do(Path, OperationCode.Add, batch.Key, batch.Value);
            Assert.Equal(Read(_replicas[1]), b.Pull());
        }

        Assert.Equal("[aXc]", b.Text.ToString());
    }

    [Fact]
    public void ABatchRepeatedAfterCollection_DoesNotComeBack()
    {
        (Editor a, Editor b) = Start("keep");
        a.Text.Insert(4, " drop");
        a.Session.Seal();
        TextEntry batch = a.Session.Pending.Single();
        a.Text.Delete(4, 5);
        a.Flush();
        CloseAndCompact();
        CloseAndCompact();
        _ = _replicas[1].Do(Path, OperationCode.Add, batch.Key, batch.Value);
        Assert.Equal("keep", b.Pull());
    }

    [Fact]
    public void ABatchRepeatedByAnEditorWithNoCharactersLeft_DoesNotComeBack()
    {
        (Editor a, Editor b) = Start("keep");
        b.Text.Insert(4, " drop");
        b.Session.Seal();
        TextEntry batch = b.Session.Pending.Single();
        b.Text.Delete(4, 5);
        b.Flush();
        for (int i = 0; i < 5; i++)
        {
            a.Text.Insert(0, "+");
            a.Flush();
            CloseAndCompact();
        }

        _ = _replicas[1].Do(Path, OperationCode.Add, batch.Key, batch.Value);
        Assert.Equal("+++++keep", b.Pull());
    }

    [Fact]
    public void ASnapshotOfSeveralParts_CountsOnlyWhenComplete()
    {
        var random = new Random(1);
        string content = string.Concat(Enumerable.Range(0, 200_000).Select(_ => (char)random.Next(0x4E00, 0x9000)));
        (_, Editor b) = Start(content);
        _control.Finish();
        CrdtReplica replica = _replicas[1];
        List<(OperationCode Code, byte[] Key, byte[] Value)> plan =
            TextCompaction.Plan(TextFeed.Read(replica.State, replica.Row(Steps)), false);
        Assert.True(plan.Count > 3);
        foreach ((OperationCode code, byte[] key, byte[] value) in plan.Skip(1).Concat(plan))
        {
            _ = replica.Do(Path, code, key, value);
            Assert.Equal(content, Read(replica));
        }

        Assert.Equal((content, plan.Count), (b.Pull(), replica.State.Store.Count));
    }

    [Fact]
    public void MalformedEntries_AreRefused()
    {
        byte[][] keys = [[], [1], TextKey.OfBatch(1, 1), TextKey.OfPart(1, 1, TextKey.OfBatch(1, 1), 1, 1, 1)];
        Assert.All(keys, key => Assert.Equal(
            OperationRefusal.Malformed, _replicas[0].TryDo(out _, (Path, OperationCode.Add, key, [1, 2, 3]))));
        Assert.Equal(0, _replicas[0].State.Store.Count);
    }

    /// <summary>Every inserted character is unique, so the end result shows any loss or repetition.</summary>
    private int RunRandomly(int seed, bool resets)
    {
        (var random, var alive, char next, int compactions) = (new Random(seed), new SortedSet<char>(), '\u0100', 0);
        Editor[] editors = [.. Enumerable.Range(0, 4).Select(n => new Editor(_replicas[n % 3], (ulong)random.Next()))];
        for (int step = 0; step < 300; step++)
        {
            (Editor editor, CrdtReplica replica) = (editors[random.Next(4)], _replicas[random.Next(3)]);
            switch (random.Next(100))
            {
                case < 30:
                    int offset = random.Next(editor.Text.Length + 1);
                    int count = random.Next(int.Min(3, editor.Text.Length - offset + 1));
                    string word = $"{next++}{next++}";
                    alive.ExceptWith(editor.Text.Substring(offset, count));
                    alive.UnionWith(word);
                    editor.Text.Replace(offset, count, word);
                    break;
                case < 45:
                    editor.Flush();
                    break;
                case < 60:
                    _ = editor.Pull();
                    break;
                case < 82:
                    replica.Pull(_replicas[random.Next(3)]);
                    break;
                case < 90:
                    _control.Cut(replica);
                    break;
                case 99 when resets:
                    RemoveKey(replica);
                    break;
                default:
                    compactions += Compact(replica) ? 1 : 0;
                    break;
            }
        }

        Array.ForEach(editors, static editor => editor.Flush());
        _control.Finish();
        string text = Read(_replicas[0].Restart());
        Assert.True(editors.All(editor => editor.Pull() == text), $"seed {seed}");
        Assert.True(
            resets ? text.Distinct().Count() == text.Length : alive.SequenceEqual(text.Order()), $"seed {seed}");
        return compactions;
    }

    private (Editor, Editor) Start(string content)
    {
        (Editor a, Editor b) = (new(_replicas[0], 1), new(_replicas[1], 2));
        a.Text.Insert(0, content);
        a.Flush();
        CrdtReplica.Settle(_replicas);
        Assert.Equal(content, b.Pull());
        return (a, b);
    }

    private void CloseAndCompact()
    {
        _control.Finish();
        Assert.True(Compact(_replicas[0]));
        CrdtReplica.Settle(_replicas);
    }

    private static bool Compact(CrdtReplica replica)
    {
        string before = Read(replica);
        List<(OperationCode Code, byte[] Key, byte[] Value)> plan =
            TextCompaction.Plan(TextFeed.Read(replica.State, replica.Row(Steps)), isThorough: true);
        plan.ForEach(operation => replica.Do(Path, operation.Code, operation.Key, operation.Value));
        Assert.Equal(before, Read(replica));
        return plan.Count > 0;
    }

    private static void RemoveKey(CrdtReplica replica) =>
        replica.Do(ObjectKind.Map, "pages", OperationCode.Remove, "note");

    private static string Read(CrdtReplica replica) =>
        TextFeed.Read(replica.State, replica.Row(Steps)).Build(new EditorTable(), out _).ToString();

    private sealed class Editor(CrdtReplica replica, ulong id)
    {
        internal TextSession Session { get; } = new(id);

        internal SharedText Text => Session.Text;

        internal void Flush()
        {
            for (Session.Seal(); Session.Pending.Count > 0; Session.Acknowledge())
            {
                _ = replica.Do(Path, OperationCode.Add, Session.Pending.First().Key, Session.Pending.First().Value);
            }
        }

        internal string Pull()
        {
            (string before, var patches) = (Text.ToString(), new List<TextPatch>());
            Session.Pull(TextFeed.Read(replica.State, replica.Row(Steps), Session.Position), patches);
            Assert.Equal(Text.ToString(), TextScenarioTests.Patched(before, patches));
            Assert.True(Text.HasUpdate || Session.Pending.Count > 0 || Read(replica) == Text.ToString());
            return Text.ToString();
        }
    }
}
