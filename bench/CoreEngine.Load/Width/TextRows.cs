using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Load.Width;

/// <summary>A text in a named document, typed in words at random positions, against a field of that document.</summary>
internal static class TextRows
{
    private const string Word = "parcel ";

    private static readonly (string Verb, Func<Stage, Sample, Side[]> Open)[] Verbs =
        [("key", Keys), ("open", Opens), ("read", Reads)];

    internal static IEnumerable<WidthRow> All =>
        from length in (int[])[100_000, 1_000_000]
        from row in Verbs
        select new WidthRow(
            $"text/embedded/{row.Verb}-{WidthRow.Short(length)}",
            Figure.Cpu,
            async stage => row.Open(stage, await stage.OnceAsync($"text-{length}", () => TypeAsync(stage, length))));

    internal static Side FieldWrites(Stage stage, Document document)
    {
        DocumentFields fields = document.Fields("plain");
        return stage.Calls("a field", 1, _ => fields.SetAsync("key", "x"), it => it.Outcome == Outcome.Acknowledged);
    }

    private static async Task<Sample> TypeAsync(Stage stage, int length)
    {
        Document document = await (await stage.TrioAsync()).Engines[0].Documents.OpenAsync(stage.NewName(), stage.Stop);
        TextEditor editor = (await document.Text("note").OpenAsync()).Value!;
        for (var random = new Random(1); editor.Text.Length < length;)
        {
            for (int words = 0; words < 100; words++)
            {
                editor.Text.Insert(random.Next(editor.Text.Length + 1), Word);
            }

            _ = (await editor.FlushAsync()).EnsureSuccess();
        }

        return new(document, editor);
    }

    /// <summary>A keystroke is flushed to a majority, and another editor pulls it.</summary>
    private static Side[] Keys(Stage stage, Sample sample)
    {
        TextEditor? reader = null;
        return [stage.Calls(Side.Ours, 1, _ => PressAsync(), static it => it), FieldWrites(stage, sample.Document)];

        async ValueTask<bool> PressAsync()
        {
            reader ??= (await sample.Note.OpenAsync()).Value!;
            sample.Editor.Text.Insert(Random.Shared.Next(sample.Editor.Text.Length), "x");
            _ = (await sample.Editor.FlushAsync()).EnsureSuccess();
            _ = await reader.PullAsync();
            return reader.Text.Length == sample.Editor.Text.Length;
        }
    }

    private static Side[] Opens(Stage stage, Sample sample)
    {
        (byte[] saved, int length) = (sample.Editor.Text.Save(), sample.Editor.Text.Length);
        return
        [
            stage.Calls(Side.Ours, 1, _ => sample.Note.OpenAsync(), it => it.Value?.Text.Length == length),
            stage.Plain("SharedText.Load", () => SharedText.Load(saved, 1), text => text.Length == length),
        ];
    }

    private static Side[] Reads(Stage stage, Sample sample)
    {
        int length = sample.Editor.Text.Length;
        return
        [
            stage.Calls(Side.Ours, 1, _ => sample.Note.ReadAsync(), it => it.Value?.Length == length),
            stage.Plain("an open editor", sample.Editor.Text.ToString, text => text.Length == length),
        ];
    }

    private sealed record Sample(Document Document, TextEditor Editor)
    {
        internal DocumentText Note => Document.Text("note");
    }
}
