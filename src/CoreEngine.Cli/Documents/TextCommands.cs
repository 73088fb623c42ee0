using System;
using System.Text;
using System.Text.Unicode;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;
using CoreEngine.Model;

namespace CoreEngine.Cli.Documents;

/// <summary>One connection's <c>C.SPLICE key offset count text</c>. It keeps an editor for the last key.</summary>
internal sealed class TextCommands
{
    private (string Key, TextEditor Editor)? _open;

    internal void Reset() => _open = null;

    /// <returns>A receipt whose result is the new length in code points.</returns>
    /// <exception cref="ArgumentException">The arguments are invalid, or the range is outside the text.</exception>
    internal async ValueTask<DocumentReceipt> SpliceAsync(RespReader reader, Document document)
    {
        if (!DocumentSession.TryNumber(reader, 2, out long offset) || offset is < 0 or > int.MaxValue
            || !DocumentSession.TryNumber(reader, 3, out long count) || count is < 0 or > int.MaxValue
            || !Utf8.IsValid(reader.Argument(4)))
        {
            throw new ArgumentException("C.SPLICE takes a key, an offset and a count in code points, and UTF-8 text");
        }

        string key = Encoding.UTF8.GetString(reader.Argument(1));
        string text = Encoding.UTF8.GetString(reader.Argument(4));
        TextEditor? editor = _open?.Key == key ? _open.Value.Editor : null;
        Refusal refusal;
        if (editor is null)
        {
            Reading<TextEditor> opened = await document.Text(key).OpenAsync();
            (editor, refusal) = (opened.IsGranted ? opened.Value : null, opened.Refusal);
        }
        else
        {
            refusal = (await editor.PullAsync()).Refusal;
        }

        if (editor is null || refusal.Code != RefusalCode.None)
        {
            return new DocumentReceipt { Outcome = Outcome.Refused, Refusal = refusal };
        }

        editor.Text.Replace((int)offset, (int)count, text, TextUnit.CodePoint);
        _open = null;
        DocumentReceipt receipt = await editor.FlushAsync();

        // After a failure, the editor would send the refused edit along with the next one.
        _open = receipt.Outcome is Outcome.Acknowledged or Outcome.LocalOnly ? (key, editor) : null;
        return receipt with { Result = editor.Text.CodePointCount };
    }
}
