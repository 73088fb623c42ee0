using System;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>Derives a cluster ID from its configured name. Stored data depends on this function.</summary>
internal static class ClusterName
{
    internal const string Expected = "a name or exactly 32 hexadecimal digits";

    /// <returns>Null for blank text, and for what looks like an ID with a digit too many or too few.</returns>
    internal static ClusterId? Parse(string text)
    {
        text = text.Trim();
        if (ClusterId.TryParse(Guid.TryParse(text, out Guid guid) ? guid.ToString("N") : text, out ClusterId id))
        {
            return id;
        }

        bool isInvalid = text.Length is 0 or >= 24 && text.All(char.IsAsciiHexDigit);
        return isInvalid ? null : ClusterId.Read(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
    }
}
