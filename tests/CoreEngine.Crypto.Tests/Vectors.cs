using System;
using System.IO;
using System.Text.Json.Nodes;
using CoreEngine.Crypto.Frost;
using Xunit;

namespace CoreEngine.Crypto.Tests;

/// <summary>Reads published test vectors from the directory named by COREENGINE_DATA.</summary>
internal static class Vectors
{
    internal static string? Folder => Environment.GetEnvironmentVariable("COREENGINE_DATA");

    internal static JsonNode Load(string name) => JsonNode.Parse(File.ReadAllText(Path.Combine(Folder!, name)))!;

    internal static byte[] Hex(this JsonNode? node) => Convert.FromHexString((string)node!);

    internal static Scalar ToScalar(this JsonNode? node)
    {
        Assert.True(Scalar.TryRead(node.Hex(), out Scalar scalar));
        return scalar;
    }
}

public sealed class VectorTheoryAttribute : TheoryAttribute
{
    public VectorTheoryAttribute() =>
        Skip = string.IsNullOrEmpty(Vectors.Folder) ? "COREENGINE_DATA does not name the test vectors" : null;
}
