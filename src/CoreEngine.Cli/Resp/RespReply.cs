using System;
using System.Collections.Generic;
using System.Text;

namespace CoreEngine.Cli.Resp;

/// <summary>The kinds of RESP2 replies that this client understands.</summary>
internal enum RespReplyType : byte
{
    Simple,
    Error,
    Integer,
    Bulk,
    Nil,

    /// <summary>An array header. Its integer is the number of replies that follow, each read separately.</summary>
    Array,
}

/// <summary>One reply of a server. Its text is valid until the connection's next read.</summary>
internal readonly record struct RespReply(RespReplyType Type, long Integer, ReadOnlyMemory<byte> Text)
{
    /// <summary>The text of a simple, error or bulk reply; null for nil.</summary>
    internal string? String => Type == RespReplyType.Nil ? null : Encoding.UTF8.GetString(Text.Span);

    /// <summary>True for an error that begins with this word.</summary>
    internal bool IsError(ReadOnlySpan<byte> word) => Type == RespReplyType.Error && Text.Span.StartsWith(word);

    /// <summary>Reads the <c>name:value</c> lines of a reply to INFO.</summary>
    internal static Dictionary<string, string> FieldsOf(string info)
    {
        var fields = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (string line in info.Split('\n', StringSplitOptions.TrimEntries))
        {
            if (line.Split(':', 2) is [not "" and var name, var value])
            {
                fields[name] = value;
            }
        }

        return fields;
    }
}
