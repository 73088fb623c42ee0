using System;
using System.Buffers.Text;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Unicode;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;
using CoreEngine.Model;

namespace CoreEngine.Cli.Documents;

/// <summary>One connection's document state: its changes in flight and its session token.</summary>
/// <remarks>For one task at a time. Changes that follow each other are made durable together, and answered in order.
/// </remarks>
internal sealed class DocumentSession
{
    /// <summary>The maximum key length in bytes.</summary>
    internal const int KeyBytesMax = 1024;

    private readonly DocumentChange _change = new();
    private readonly TextCommands _texts = new();
    private Pending[] _pending = new Pending[16];
    private DocumentToken _seen;
    private DocumentToken _written;

    /// <summary>The number of pending changes.</summary>
    internal int Count { get; private set; }

    internal bool IsFull => Count == ServerLimits.PendingMax;

    /// <summary>Whether the bytes are a valid key.</summary>
    internal static bool IsKey(ReadOnlySpan<byte> key) => key.Length <= KeyBytesMax && Utf8.IsValid(key);

    /// <summary>Prepares a command that changes the document.</summary>
    /// <returns>The text of the error; null when it can be done.</returns>
    internal string? Prepare(CommandCode code, RespReader reader, Document document)
    {
        string? problem = FindProblem(code, reader) ?? FindInvalidField(code, reader);
        if (problem is not null)
        {
            return problem;
        }

        try
        {
            DocumentCommands.Fill(_change.Clear(), code, reader, document);
            return null;
        }
        catch (ArgumentException error)
        {
            // An argument exceeds a document limit. The message names both.
            return $"ERR {error.Message}";
        }
    }

    /// <summary>Begins the change that was prepared last.</summary>
    [SuppressMessage(
        "Reliability", "CA2012", Justification = "Each one is kept until it is awaited once, in SettleAsync.")]
    internal void Commit(CommandCode code, Document document)
    {
        Invariant.Holds(!IsFull);
        if (Count == _pending.Length)
        {
            Array.Resize(ref _pending, 2 * Count);
        }

        _pending[Count++] = new Pending(document.CommitAsync(_change), code, _change.Count);
    }

    /// <summary>Waits for the outcomes of all, and writes their replies in order.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    internal async ValueTask SettleAsync(RespWriter output)
    {
        for (int i = 0; i < Count; i++)
        {
            Answer(output, _pending[i], await _pending[i].Receipt);
        }

        Array.Clear(_pending, 0, Count);
        Count = 0;
    }

    /// <summary>Edits a text, and answers once the edit has its outcome.</summary>
    internal async ValueTask SpliceAsync(RespReader reader, Document document, RespWriter output) => Answer(
        output, new Pending(default, CommandCode.DocumentSplice, 1), await _texts.SpliceAsync(reader, document));

    /// <summary>Answers a command that changes nothing.</summary>
    internal ValueTask ReadAsync(CommandCode code, RespReader reader, Document document, RespWriter output)
    {
        if (FindInvalidField(code, reader) is { } problem)
        {
            output.Error(Encoding.UTF8.GetBytes(problem));
            return default;
        }

        if (code == CommandCode.DocumentToken)
        {
            WriteToken(output);
            return default;
        }

        return code == CommandCode.DocumentCopies
            ? WaitForCopiesAsync(document, output)
            : ExecuteReadAsync(code, reader, document, output);
    }

    private async ValueTask WaitForCopiesAsync(Document document, RespWriter output)
    {
        // An empty change stands for all that this replica has, whichever connection wrote it.
        DocumentReceipt all = await document.CommitAsync(_change.Clear(), copies: 1);
        Answer(output, new Pending(default, CommandCode.DocumentCopies, 0), await document.WaitForCopiesAsync(all));
    }

    private async ValueTask ExecuteReadAsync(CommandCode code, RespReader reader, Document document, RespWriter output)
    {
        string key = reader.Count > 1 ? Encoding.UTF8.GetString(reader.Argument(1)) : string.Empty;
        byte[] element = reader.Count > 2 ? reader.Argument(2).ToArray() : [];
        switch (code)
        {
            case CommandCode.DocumentGet:
                Answer(output, await document.Counter(key).ReadAsync(), static (to, value) => to.Integer(value));
                break;
            case CommandCode.DocumentLeft:
                Answer(output, await document.BoundedCounter(key).ReadAsync(), DocumentReplies.Write);
                break;
            case CommandCode.DocumentMembers:
                Answer(output, await document.Set(key).ReadBytesAsync(), DocumentReplies.Write);
                break;
            case CommandCode.DocumentIsMember:
                Answer(
                    output,
                    await document.Set(key).ContainsAsync(element),
                    static (to, isIn) => to.Integer(isIn ? 1 : 0));
                break;
            case CommandCode.DocumentCard:
                Answer(output, await document.Set(key).CountAsync(), static (to, count) => to.Integer(count));
                break;
            case CommandCode.DocumentField:
                Answer(
                    output,
                    await document.Fields(key).ReadAsync(Encoding.UTF8.GetString(element)),
                    DocumentReplies.Write);
                break;
            case CommandCode.DocumentFields:
                Answer(output, await document.Fields(key).ReadAsync(), DocumentReplies.Write);
                break;
            case CommandCode.DocumentRead:
                Answer(output, await document.Register(key).ReadBytesAsync(), DocumentReplies.Write);
                break;
            case CommandCode.DocumentText:
                Answer(output, await document.Text(key).ReadAsync(), DocumentReplies.Write);
                break;
            case CommandCode.DocumentKeys:
                Answer(output, await document.KeysAsync(), DocumentReplies.Write);
                break;
            default:
                Invariant.Holds(code == CommandCode.DocumentWait);
                await WaitAsync(key, document, output);
                break;
        }
    }

    /// <summary>Clears the session state for the next connection.</summary>
    internal void Reset()
    {
        _seen = default;
        _written = default;
        _texts.Reset();
    }

    private static string? FindProblem(CommandCode code, RespReader reader)
    {
        int amountAt = code switch
        {
            CommandCode.DocumentIncrBy or CommandCode.DocumentFill or CommandCode.DocumentTake => 2,
            CommandCode.DocumentGrant => 3,
            _ => 0,
        };
        if (amountAt > 0 && (!TryNumber(reader, amountAt, out long amount)
            || (amount < 0 && code != CommandCode.DocumentIncrBy)))
        {
            return "ERR the amount must be a 64-bit integer, and only C.INCRBY accepts a negative one";
        }

        if (code == CommandCode.DocumentGrant
            && (!TryNumber(reader, 2, out long actor) || actor is < 1 or > ushort.MaxValue))
        {
            return "ERR C.GRANT takes the other replica's actor ID: see 'actor' in its INFO documents";
        }

        return code == CommandCode.DocumentSetFields && reader.Count % 2 != 0
            ? "ERR C.HSET takes a value after every field"
            : null;
    }

    /// <summary>Field names are decoded as text, which would merge different invalid byte sequences.</summary>
    private static string? FindInvalidField(CommandCode code, RespReader reader)
    {
        bool hasFields = code
            is CommandCode.DocumentSetFields or CommandCode.DocumentRemoveFields or CommandCode.DocumentField;
        for (int i = 2; hasFields && i < reader.Count; i += code == CommandCode.DocumentSetFields ? 2 : 1)
        {
            if (!Utf8.IsValid(reader.Argument(i)))
            {
                return "ERR a field name must be valid UTF-8";
            }
        }

        return null;
    }

    /// <summary>Reads an argument as a number.</summary>
    internal static bool TryNumber(RespReader reader, int argument, out long number)
    {
        ReadOnlySpan<byte> text = reader.Argument(argument);
        return Utf8Parser.TryParse(text, out number, out int used) && used == text.Length;
    }

    /// <summary>Writes the token. The last change and last read suffice, because both are monotonic.</summary>
    private void WriteToken(RespWriter output)
    {
        DocumentToken token = _seen.Join(_written);
        if (token.IsValid)
        {
            output.Bulk(Encoding.ASCII.GetBytes(token.ToString()));
        }
        else
        {
            output.Null();
        }
    }

    private async ValueTask WaitAsync(string text, Document document, RespWriter output)
    {
        if (!DocumentToken.TryParse(text, out DocumentToken token) || token.Document != document.Number)
        {
            output.Error("ERR invalid token for this document: C.WAIT takes a reply of C.TOKEN"u8);
            return;
        }

        Refusal refusal = await document.WaitAsync(DocumentRead.AtLeast(token));
        if (refusal.Code != RefusalCode.None)
        {
            output.Error(Encoding.UTF8.GetBytes($"BEHIND {refusal}"));
            return;
        }

        _seen = _seen.Join(token);
        output.SimpleString("OK"u8);
    }

    private void Answer<T>(RespWriter output, in Reading<T> reading, Action<RespWriter, T> write)
    {
        if (reading.IsGranted)
        {
            _seen = reading.Token;
            write(output, reading.Value!);
        }
        else
        {
            RefusalReply.Write(output, reading.Refusal);
        }
    }

    private void Answer(RespWriter output, in Pending change, in DocumentReceipt receipt)
    {
        switch (receipt.Outcome)
        {
            case Outcome.Acknowledged:
                _written = receipt.Token.IsValid ? receipt.Token : _written;
                DocumentReplies.Write(output, change.Code, change.Operations, receipt);
                break;
            case Outcome.LocalOnly:
                _written = receipt.Token.IsValid ? receipt.Token : _written;
                output.Error(
                    "LOCALONLY the change is stored here, but too few replicas have it; do not repeat it: "u8
                    + "C.COPIES waits for them"u8);
                break;
            case Outcome.Refused:
                RefusalReply.Write(output, receipt.Refusal);
                break;
            default:
                output.Error("UNKNOWN the change timed out; it may or may not take effect, so read before retrying"u8);
                break;
        }
    }

    private readonly record struct Pending(ValueTask<DocumentReceipt> Receipt, CommandCode Code, int Operations);
}
