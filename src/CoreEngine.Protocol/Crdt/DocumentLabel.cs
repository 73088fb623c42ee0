using System.Globalization;
using System.Text;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Names documents in messages, with control characters escaped.</summary>
internal static class DocumentLabel
{
    /// <summary>For example <c>document 7 'shop'</c>.</summary>
    internal static string Of(uint id, string name) =>
        string.Create(CultureInfo.InvariantCulture, $"document {id} {Quote(name)}");

    /// <summary>For example <c>document 'cart'</c>.</summary>
    internal static string Of(string name) => $"document {Quote(name)}";

    private static string Quote(string name)
    {
        var text = new StringBuilder("'");
        foreach (char c in name)
        {
            _ = char.IsControl(c) ? text.Append(CultureInfo.InvariantCulture, $"\\u{(int)c:x4}") : text.Append(c);
        }

        return text.Append('\'').ToString();
    }
}
