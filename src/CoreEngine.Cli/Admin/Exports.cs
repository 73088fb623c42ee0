using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Nodes;
using CoreEngine.Model;

namespace CoreEngine.Cli.Admin;

/// <summary>Saves the proofs and evidence in a reply, and returns the reply with file names in their place.</summary>
internal static class Exports
{
    private const string Content = "base64";

    internal static string SaveProof(string reply, string path) => Rewrite(reply, root => [root], _ => path);

    /// <param name="directory">Null only lists the evidence.</param>
    internal static string SaveEvidence(string reply, string? directory) => Rewrite(
        reply,
        root => root?["evidence"]?.AsArray() ?? throw new JsonException(),
        bytes => directory is null ? null : EvidencePath(directory, bytes));

    /// <summary>Names a file by its content, so that a faulty replica cannot choose the path.</summary>
    private static string EvidencePath(string directory, byte[] bytes) =>
        Path.Combine(directory, $"evidence-{Digest.Of(bytes).First:x16}.bin");

    private static string Rewrite(
        string reply, Func<JsonNode?, IEnumerable<JsonNode?>> select, Func<byte[], string?> pathOf)
    {
        try
        {
            JsonNode root = JsonNode.Parse(reply) ?? throw new JsonException();
            foreach (JsonNode? item in select(root))
            {
                byte[] bytes = Convert.FromBase64String((string?)item?[Content] ?? throw new JsonException());
                item!.AsObject().Remove(Content);
                if (pathOf(bytes) is { } path)
                {
                    Save(path, bytes);
                    item["file"] = path;
                }
            }

            return root.ToJsonString();
        }
        catch (Exception error) when (error is JsonException or FormatException or InvalidOperationException)
        {
            throw new BadInputException("the replica's reply is malformed; ask another replica", error);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new BadInputException($"--out: {error.Message} Choose another path.", error);
        }
    }

    private static void Save(string path, byte[] bytes)
    {
        var file = new FileInfo(path);
        if (!file.Exists || file.Length != bytes.Length || !File.ReadAllBytes(path).SequenceEqual(bytes))
        {
            file.Directory?.Create();
            using FileStream stream = file.Open(FileMode.CreateNew, FileAccess.Write);
            stream.Write(bytes);
        }
    }
}
