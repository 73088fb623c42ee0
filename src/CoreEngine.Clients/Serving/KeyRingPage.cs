using System;
using System.Collections.Immutable;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Serialization;
using CoreEngine.Hosting.DataProtection;

namespace CoreEngine.Clients.Serving;

/// <summary>The arguments of the key ring's query.</summary>
/// <param name="From">The index of a page's first element. Null asks for the whole ring, as an array.</param>
internal sealed record KeyRingRange(int? From);

/// <summary>A part of a key ring, which as a whole can exceed the limit of a query's result.</summary>
/// <param name="Version">A hash of the whole ring, so every change shows in every page.</param>
/// <param name="Count">The elements of the whole ring.</param>
internal sealed record KeyRingPage(string Version, int Count, ImmutableList<string> Elements)
{
    /// <summary>JSON needs up to six bytes for a character, and one more element may follow.</summary>
    private const int CharsMax = ClientLimits.ResultBytesMax / 8;

    private static readonly ConditionalWeakTable<ImmutableList<string>, string> Versions = [];

    internal static KeyRingPage Of(ImmutableList<string> ring, int from)
    {
        int chars = 0;
        return new(Versions.GetValue(ring, HashOf), ring.Count, [.. ring.Skip(from).TakeWhile(Fits)]);

        bool Fits(string element) => (chars += element.Length) - element.Length < CharsMax;
    }

    private static string HashOf(ImmutableList<string> ring)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (string element in ring)
        {
            // XML cannot contain this separator.
            hash.AppendData(Encoding.UTF8.GetBytes(element));
            hash.AppendData([0]);
        }

        return Convert.ToHexString(hash.GetHashAndReset());
    }
}

[JsonSerializable(typeof(KeyRingChange))]
[JsonSerializable(typeof(KeyRingRange))]
[JsonSerializable(typeof(KeyRingPage))]
internal sealed partial class KeyRingJson : JsonSerializerContext;
