using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt.Text;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Text;

public sealed class TextScenarioTests
{
    [Fact]
    public void Crdt_S28_ForwardTypingAtOnePlace_DoesNotInterleave()
    {
        (SharedText a, SharedText b) = Pair("[]");
        for (int i = 1; i <= 3; i++)
        {
            a.Insert(i, "a");
            b.Insert(i, "b");
        }

        Assert.Equal("[aaabbb]", Exchange(a, b));
    }

    [Fact]
    public void Crdt_S29_BackwardTypingAtOnePlace_DoesNotInterleave()
    {
        (SharedText a, SharedText b) = Pair("[]");
        for (int i = 2; i >= 0; i--)
        {
            a.Insert(1, "abc".AsSpan(i, 1));
            b.Insert(1, "xyz".AsSpan(i, 1));
        }

        Assert.Equal("[abcxyz]", Exchange(a, b));
    }

    [Fact]
    public void Crdt_S30_TwoInsertsAtOneIndex_PutTheLaterFirst()
    {
        (SharedText a, SharedText b) = Pair("XYZ");
        a.Insert(2, "A");
        a.Insert(2, "B");
        Assert.Equal("XYBAZ", Exchange(a, b));
    }

    [Fact]
    public void Crdt_S31_InsertInsideADeletedRun_Stays()
    {
        (SharedText a, SharedText b) = Pair("<abcdef>");
        a.Insert(4, "new");
        b.Delete(1, 6);
        Assert.Equal("<new>", Exchange(a, b));
    }

    [Fact]
    public void Crdt_S32_RangeDeletedTwice_GoesOnceAndUndoInsertsNewCharacters()
    {
        (SharedText a, SharedText b) = Pair("one two three");
        var undo = new TextUndo(a);
        TextCursor old = a.CursorAt(5);
        a.Delete(4, 4);
        b.Delete(4, 4);
        byte[] deletion = b.TakeUpdate();
        Assert.Equal(TextApplyResult.Applied, a.Apply(deletion));
        Assert.Equal("one three", Exchange(a, b));

        Assert.True(undo.Undo());
        Assert.Equal(TextApplyResult.Applied, a.Apply(deletion));
        Assert.Equal("one two three", Exchange(a, b));
        Assert.NotEqual(old, a.CursorAt(5));
    }

    [Fact]
    public void Crdt_S33_SplittingASurrogatePair_IsRefused()
    {
        (SharedText a, SharedText b) = Pair("a😀é😀");
        Assert.Throws<ArgumentException>(() => a.Insert(2, "x"));
        Assert.Throws<ArgumentException>(() => a.Delete(0, 2));
        Assert.Throws<ArgumentException>(() => a.Delete(2, 1));
        Assert.Throws<ArgumentException>(() => a.Replace(0, 1, "\uD83D"));
        Assert.Throws<ArgumentException>(() => a.CursorAt(5));
        Assert.Throws<ArgumentOutOfRangeException>(() => a.Delete(1, int.MaxValue));
        Assert.Throws<ArgumentOutOfRangeException>(() => a.Insert(5, "x", TextUnit.CodePoint));
        Assert.False(a.HasUpdate);
        Assert.Equal((6, 4), (a.Length, a.CodePointCount));
        int[] units = [0, 1, 3, 4, 6];
        for (int point = 0; point < units.Length; point++)
        {
            Assert.Equal(units[point], a.ConvertOffset(point, TextUnit.CodePoint, TextUnit.Utf16));
            Assert.Equal(point, a.ConvertOffset(units[point], TextUnit.Utf16, TextUnit.CodePoint));
        }

        Assert.Equal("😀é", a.Substring(1, 2, TextUnit.CodePoint));
        a.Replace(1, 1, "🎉", TextUnit.CodePoint);
        Assert.Equal("a🎉é😀", Exchange(a, b));
    }

    [Fact]
    public void Crdt_S34_InsertBetweenDeletedNeighbours_LiesBetweenTheirTombstones()
    {
        (SharedText a, SharedText b) = Pair("1LR2");
        (TextCursor left, TextCursor right) = (a.CursorAt(2), a.CursorAt(3));
        a.Insert(2, "x");
        b.Delete(1, 2);
        Assert.Equal("1x2", Exchange(a, b));
        Assert.All([a, b], text => Assert.Equal((1, 2), (text.OffsetOf(left), text.OffsetOf(right))));
    }

    [Fact]
    public void Cursors_FollowTheirSideOnEveryReplica()
    {
        (SharedText a, SharedText b) = Pair("ab");
        TextCursor[] cursors = [a.CursorAt(0), a.CursorAt(1), a.CursorAt(1, true), a.CursorAt(2, true)];
        b.Insert(2, "3");
        b.Insert(1, "2");
        b.Insert(0, "1");
        Assert.Null(a.OffsetOf(b.CursorAt(1)));
        Assert.Equal("1a2b3", Exchange(a, b));
        Assert.All([a, b], text => Assert.Equal([0, 2, 3, 5], cursors.Select(text.OffsetOf)));
    }

    [Fact]
    public void Undo_KeepsOthersEditsAndFollowsRestoredText()
    {
        (SharedText a, SharedText b) = Pair("");
        var undo = new TextUndo(a);
        a.Insert(0, "abcd");
        undo.EndStep();
        Exchange(a, b);
        b.Insert(2, "X");
        a.Delete(1, 2);
        Assert.Equal("aXd", Exchange(a, b));
        Assert.True(undo.Undo());
        Assert.Equal("abXcd", Exchange(a, b));
        Assert.True(undo.Undo());
        Assert.Equal("X", Exchange(a, b));
        Assert.False(undo.Undo());
        Assert.True(undo.Redo() && undo.Redo());
        Assert.Equal("aXd", Exchange(a, b));
    }

    [Fact]
    public void Undo_OfManyReplacements_ThenOfTheInsertion_LeavesNothing()
    {
        var text = new SharedText(1);
        var undo = new TextUndo(text);
        string original = string.Concat(Enumerable.Repeat("a😀,", 20_000));
        text.Insert(0, original);
        undo.EndStep();
        for (int i = 3; i < text.Length; i += 4)
        {
            text.Replace(i, 1, ";");
        }

        undo.EndStep();
        text.Delete(0, text.Length);
        Assert.True(undo.Undo() && undo.Undo());
        Assert.Equal(original, text.ToString());
        Assert.True(undo.Undo() && text.Length == 0 && undo.Redo());
        Assert.Equal(original, text.ToString());
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void ConcurrentLinesAtOnePlace_AreScannedOnce(bool firstPrepends, bool secondPrepends)
    {
        const int Lines = 2000;
        (SharedText a, SharedText b, SharedText both) = (new(1), new(2), new(3));
        List<byte[]> updates = [];
        for (int i = 0; i < 2 * Lines; i++)
        {
            (SharedText text, bool prepends) = i % 2 == 0 ? (a, firstPrepends) : (b, secondPrepends);
            text.Insert(prepends ? 0 : text.Length, $"{i}\n");
            updates.Add(text.TakeUpdate());
        }

        string expected = $"{a}{b}";
        Assert.All([a, b, both], text =>
        {
            updates.ForEach(update => Assert.Equal(TextApplyResult.Applied, text.Apply(update)));
            Assert.Equal(expected, text.ToString());
            Assert.InRange(text.Sequence.Order.Scanned, 0, 3 * Lines);
        });
    }

    [Fact]
    public void Apply_RefusesWhatItCannotMergeAndChangesNothing()
    {
        (SharedText a, SharedText b) = Pair("text");
        a.Insert(4, "!");
        byte[] first = a.TakeUpdate();
        a.Delete(0, 1);
        a.Insert(4, "é?");
        byte[] second = a.TakeUpdate();
        Assert.Equal(TextApplyResult.MissingUpdate, b.Apply(second));
        Assert.Equal(TextApplyResult.DuplicateEditor, new SharedText(a.Editor).Apply(first));
        for (int length = 0; length < second.Length; length++)
        {
            Assert.Equal(TextApplyResult.Invalid, b.Apply(second.AsSpan(0, length)));
        }

        Assert.Equal("text", b.ToString());
        Assert.All([first, second, first], update => Assert.Equal(TextApplyResult.Applied, b.Apply(update)));
        Assert.Equal("ext!é?", b.ToString());
    }

    [Fact]
    public void Load_RefusesEveryTruncationAndBitFlip()
    {
        byte[] saved = Pair("some 😀 text").A.Save();
        for (int i = 0; i < saved.Length; i++)
        {
            byte[] flipped = [.. saved];
            flipped[i] ^= 4;
            Assert.Throws<FormatException>(() => SharedText.Load(flipped, 9));
            Assert.Throws<FormatException>(() => SharedText.Load(saved.AsSpan(0, i), 9));
        }
    }

    [Fact]
    public void Formats_AreStable()
    {
        var text = new SharedText(7);
        text.Insert(0, "abc");
        text.Insert(1, "é");
        text.Delete(3, 1);
        Assert.Equal(
            "0101070004040000610401000062050100000801020101C3A9", Convert.ToHexString(text.TakeUpdate()));
        byte[] saved = Convert.FromHexString("021214F0030107000461C3A96204010300410C11060904FB924365");
        Assert.Equal(saved, text.Save());
        SharedText loaded = SharedText.Load(saved, 8);
        Assert.Equal(("aéb", text.CursorAt(2)), (loaded.ToString(), loaded.CursorAt(2)));
    }

    [Fact]
    public void SaveCollected_DropsTombstonesAndStillMerges()
    {
        var text = new SharedText(1);
        for (int i = 0; i < 3000; i++)
        {
            text.Insert(i * 7919 % (text.Length + 1), "ab");
        }

        byte[] history = text.TakeUpdate();
        text.Delete(1, text.Length - 2);
        byte[] saved = text.SaveCollected();
        Assert.InRange(saved.Length, 1, 64);
        (SharedText a, SharedText b) = (SharedText.Load(saved, 1), SharedText.Load(saved, 2));
        Assert.Equal(TextApplyResult.Applied, b.Apply(history));
        a.Insert(1, "1");
        b.Insert(1, "2");
        Assert.Equal(text.ToString().Insert(1, "12"), Exchange(a, b));
    }

    [Fact]
    public void LongAndRepetitiveText_SurvivesUpdatesAndSaving()
    {
        string content = string.Concat(Enumerable.Repeat("a😀", 40 * TextRun.LengthMax));
        (SharedText a, SharedText b) = Pair(content);
        b.Delete(3, content.Length - 6);
        Assert.Equal(content, SharedText.Load(a.Save(), 3).ToString());
        Assert.Equal("a😀a😀", Exchange(a, b));
    }

    [Fact]
    public void Typing_AllocatesOnlyForGrowth()
    {
        (SharedText a, SharedText b) = Pair(new string('x', 100_000));
        var update = new ArrayBufferWriter<byte>();
        long bytes = AllocationMeter.Least(() =>
        {
            for (int i = 0; i < 20; i++)
            {
                a.Insert(a.Length - 10, "y");
                update.ResetWrittenCount();
                a.WriteUpdate(update);
                _ = b.Apply(update.WrittenSpan);
            }
        });
        Assert.Equal(0, bytes);
        Assert.Equal(a.ToString(), b.ToString());
    }

    internal static string Patched(string text, IEnumerable<TextPatch> patches) => patches.Aggregate(
        text, static (text, patch) => text.Remove(patch.Offset, patch.Deleted).Insert(patch.Offset, patch.Inserted));

    private static (SharedText A, SharedText B) Pair(string content)
    {
        (SharedText a, SharedText b) = (new(1), new(2));
        a.Insert(0, content);
        Exchange(a, b);
        return (a, b);
    }

    private static string Exchange(SharedText a, SharedText b)
    {
        (byte[] fromA, byte[] fromB) = (a.TakeUpdate(), b.TakeUpdate());
        Assert.Equal(TextApplyResult.Applied, a.Apply(fromB));
        Assert.Equal(TextApplyResult.Applied, b.Apply(fromA));
        Assert.Equal(a.ToString(), b.ToString());
        return a.ToString();
    }
}
