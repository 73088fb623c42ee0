using System.Collections.Generic;
using System.Text;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;

namespace CoreEngine.Cli.Documents;

/// <summary>Encodes document results as RESP.</summary>
internal static class DocumentReplies
{
    /// <summary>Writes the reply to an acknowledged change, as Redis does for the unprefixed command.</summary>
    internal static void Write(RespWriter output, CommandCode code, int operations, in DocumentReceipt receipt)
    {
        switch (code)
        {
            case CommandCode.DocumentWrite:
            case CommandCode.DocumentCopies:
                output.SimpleString("OK"u8);
                break;
            case CommandCode.DocumentAdd:
            case CommandCode.DocumentRemove:
            case CommandCode.DocumentRemoveFields:
                output.Integer(receipt.Sum);
                break;
            case CommandCode.DocumentSetFields:
                output.Integer(operations - receipt.Sum);
                break;
            case CommandCode.DocumentDel:
                output.Integer(receipt.Sum > 0 ? 1 : 0);
                break;
            default:
                output.Integer(receipt.Result);
                break;
        }
    }

    internal static void Write(RespWriter output, byte[]? value)
    {
        if (value is null)
        {
            output.Null();
        }
        else
        {
            output.Bulk(value);
        }
    }

    internal static void Write(RespWriter output, string text) => output.Bulk(Encoding.UTF8.GetBytes(text));

    internal static void Write(RespWriter output, BoundedValue value)
    {
        output.Array(2);
        output.Integer(value.Value);
        output.Integer(value.Rights);
    }

    internal static void Write(RespWriter output, IReadOnlyList<byte[]> elements)
    {
        output.Set(elements.Count);
        foreach (byte[] element in elements)
        {
            output.Bulk(element);
        }
    }

    internal static void Write(RespWriter output, IReadOnlyList<string> names)
    {
        output.Array(names.Count);
        foreach (string name in names)
        {
            output.Bulk(Encoding.UTF8.GetBytes(name));
        }
    }

    internal static void Write(RespWriter output, IReadOnlyDictionary<string, byte[]> fields)
    {
        output.Map(fields.Count);
        foreach ((string name, byte[] value) in fields)
        {
            output.Bulk(Encoding.UTF8.GetBytes(name));
            output.Bulk(value);
        }
    }
}
