using System;
using System.Text;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Server;

/// <summary>A command's arguments as text of bounded length.</summary>
internal static class CommandText
{
    private const int ShownBytesMax = 64;
    private const int ShownArgumentsMax = 8;

    /// <summary>The error reply to a command that is not in the table.</summary>
    internal static string Unknown(RespReader reader)
    {
        var text = new StringBuilder("ERR unknown command '").Append(Shown(reader.Argument(0)));
        text.Append("', with args beginning with: ");
        for (int i = 1; i < int.Min(reader.Count, ShownArgumentsMax); i++)
        {
            text.Append('\'').Append(Shown(reader.Argument(i))).Append("' ");
        }

        return text.ToString();
    }

    /// <summary>The arguments after the name.</summary>
    internal static string[] Words(RespReader reader, int bytesMax = ShownBytesMax)
    {
        string[] words = new string[reader.Count - 1];
        for (int i = 0; i < words.Length; i++)
        {
            // The mark keeps the start of an overlong number from being parsed as the whole.
            ReadOnlySpan<byte> word = reader.Argument(i + 1);
            words[i] = word.Length > bytesMax ? Shown(word) + "..." : Encoding.UTF8.GetString(word);
        }

        return words;
    }

    private static string Shown(ReadOnlySpan<byte> argument) =>
        Encoding.UTF8.GetString(argument[..int.Min(argument.Length, ShownBytesMax)]);
}
