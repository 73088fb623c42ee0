using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Text;

public sealed class TextPropertyTests
{
    private static readonly string[] Words = ["a", "b", "é", "😀", "hello ", "x🎉y", "\n"];

    [Theory]
    [InlineData(60, 200)]
    [InlineData(1, 3000)]
    public void RandomSessions_ConvergeAndReportExactPatches(int seeds, int steps)
    {
        // Each replica is mirrored in a string that sees only its own edits and the patches.
        for (int seed = 0; seed < seeds; seed++)
        {
            var random = new Random(seed);
            SharedText[] texts = [new(3), new(1), new(2)];
            string[] mirrors = ["", "", ""];
            List<byte[]>[] inboxes = [[], [], []];
            for (int step = 0; step < steps + 6; step++)
            {
                int at = step < steps ? random.Next(3) : step % 3;
                mirrors[at] = step < steps ? Edit(random, texts[at], mirrors[at]) : mirrors[at];
                if (step >= steps || random.Next(6) == 0)
                {
                    if (texts[at].HasUpdate)
                    {
                        byte[] update = texts[at].TakeUpdate();
                        Array.ForEach(inboxes, inbox => inbox.Insert(random.Next(inbox.Count + 1), update));
                    }

                    var patches = new List<TextPatch>();
                    Deliver(texts[at], inboxes[at], patches);
                    mirrors[at] = TextScenarioTests.Patched(mirrors[at], patches);
                    Assert.Equal(mirrors[at], texts[at].ToString());
                    bool reloads = random.Next(steps / 20) == 0;
                    texts[at] = reloads ? SharedText.Load(texts[at].Save(), texts[at].Editor) : texts[at];
                }
            }

            Assert.True(mirrors.Distinct().Count() == 1 && inboxes.All(inbox => inbox.Count == 0), $"seed {seed}");
        }
    }

    [Fact]
    public void Undo_RetracesEveryStepAndRedoReturns()
    {
        for (int seed = 0; seed < 40; seed++)
        {
            var random = new Random(seed);
            var text = new SharedText(1);
            var undo = new TextUndo(text);
            List<string> history = [""];
            while (history.Count < 30)
            {
                history.Add(Edit(random, text, Edit(random, text, history[^1])));
                undo.EndStep();
            }

            for (int i = 1; i < 3 * 29; i++)
            {
                (string before, var patches) = (text.ToString(), new List<TextPatch>());
                bool isBack = (i - 1) / 29 != 1;
                Assert.True(isBack ? undo.Undo(patches) : undo.Redo(patches));
                Assert.Equal(history[isBack ? 28 - ((i - 1) % 29) : i - 29], text.ToString());
                Assert.Equal(text.ToString(), TextScenarioTests.Patched(before, patches));
            }
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void CrowdedInsertions_MergeAlike_WithAndWithoutResumedScans(bool isCollected)
    {
        for (int seed = 0; seed < 60; seed++)
        {
            var random = new Random(seed);
            var start = new SharedText(9);
            Array.ForEach(["ef", "cd", "ab"], word => start.Insert(0, word));
            byte[] saved = isCollected ? start.SaveCollected() : start.Save();
            SharedText[] texts = [.. Enumerable.Range(1, 4).Select(n => SharedText.Load(saved, (ulong)n))];
            (List<byte[]> updates, SharedText reloaded) = ([], SharedText.Load(saved, 8));
            for (char next = '\u0100'; updates.Count < 60; next++)
            {
                SharedText text = texts[random.Next(4)];
                Deliver(text, random.Next(6) == 0 ? updates[..random.Next(updates.Count)] : [], null);
                text.Insert(random.Next(2) == 0 ? 0 : random.Next(4), $"{next}");
                updates.Add(text.TakeUpdate());

                // A loaded text remembers no scan.
                reloaded = SharedText.Load(reloaded.Save(), 8);
                Assert.Equal(TextApplyResult.Applied, reloaded.Apply(updates[^1]));
            }

            Array.ForEach(texts, text => Deliver(text, [.. updates.OrderBy(_ => random.Next())], null));
            Assert.True(texts.All(text => text.ToString() == reloaded.ToString()), $"seed {seed}");
        }
    }

    [Fact]
    public void ArbitraryOrigins_ConvergeInAnyOrder()
    {
        // No honest editor sends these: each character names two random earlier ones as its origins.
        for (int seed = 0; seed < 1500; seed++)
        {
            var random = new Random(seed);
            ulong[] editors = [.. Enumerable.Range(1, 12).Select(n => (ulong)n).OrderBy(_ => random.Next())];
            byte[][] updates = [.. editors.Select((_, i) => Forge(random, editors, i))];
            string[] results = new string[3];
            for (int i = 0; i < results.Length; i++)
            {
                var text = new SharedText(99);
                Deliver(text, [.. updates.OrderBy(_ => random.Next())], null);
                results[i] = text.ToString();
            }

            Assert.True(results[0].Length == 24 && results.Distinct().Count() == 1, $"seed {seed}");
        }
    }

    /// <summary>Makes one edit in the text and returns the same edit's result on the string.</summary>
    internal static string Edit(Random random, SharedText text, string mirror)
    {
        int offset = Align(random.Next(3) == 0 ? mirror.Length : random.Next(mirror.Length + 1));
        int count = random.Next(3) == 0 ? Align(int.Min(mirror.Length, offset + random.Next(8))) - offset : 0;
        string word = count > 0 && random.Next(2) == 0 ? "" : Words[random.Next(Words.Length)];
        text.Replace(offset, count, word);
        return mirror.Remove(offset, count).Insert(offset, word);

        int Align(int at) => at < mirror.Length && char.IsLowSurrogate(mirror[at]) ? at - 1 : at;
    }

    private static void Deliver(SharedText text, List<byte[]> inbox, List<TextPatch>? patches)
    {
        for (int before = -1; before != inbox.Count;)
        {
            before = inbox.Count;
            inbox.RemoveAll(update => text.Apply(update, patches) == TextApplyResult.Applied);
        }
    }

    private static byte[] Forge(Random random, ulong[] editors, int index)
    {
        var update = new ByteBuffer();
        update.Raw([1, (byte)(index + 1), (byte)editors[index], .. editors[..index].Select(n => (byte)n)]);
        update.Raw([0, 1, 2 << 2]);
        for (int origin = 0; origin < 2; origin++)
        {
            int editor = random.Next(index + 1);
            update.Raw(editor == 0 ? [0] : [(byte)(editor + 1), (byte)random.Next(2)]);
        }

        update.Raw([(byte)('a' + index), (byte)('A' + index)]);
        return update.Written.ToArray();
    }
}
