using System;
using System.Collections.Generic;
using System.IO;
using System.IO.Compression;
using System.Linq;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Cli.Traces;

/// <summary>Reads the JSON formats of the editing-traces collection and of the Eg-walker conformance tests.</summary>
internal static class TraceFile
{
    private const int CharactersMax = 256 * 1024 * 1024;

    /// <summary>Bounds the steps that a short list of long deletions expands to.</summary>
    private const int OperationsMax = 1_000_000;

    private static readonly JsonDocumentOptions Lenient = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
        AllowDuplicateProperties = false,
    };

    /// <param name="file">One trace or a list of them, optionally gzipped.</param>
    /// <exception cref="InvalidDataException">The file is not valid; the message says where.</exception>
    internal static IReadOnlyList<EditingTrace> Read(byte[] file)
    {
        try
        {
            using JsonDocument json = JsonDocument.Parse(Decode(file), Lenient);
            JsonElement root = json.RootElement;
            return root.ValueKind != JsonValueKind.Array ? [ReadTrace(root, "$")]
                : root.GetArrayLength() == 0 ? throw new InvalidDataException("the list of traces is empty")
                : [.. root.EnumerateArray().Select(static (trace, index) => ReadTrace(trace, $"$[{index}]"))];
        }
        catch (JsonException error)
        {
            throw new InvalidDataException($"invalid JSON: {error.Message}", error);
        }
        catch (Exception error) when (error is DecoderFallbackException or InvalidOperationException)
        {
            throw new InvalidDataException($"invalid Unicode; save the file as UTF-8. {error.Message}", error);
        }
    }

    private static string Decode(byte[] file)
    {
        using var bytes = new MemoryStream(file);
        using Stream source = file is [0x1F, 0x8B, ..] ? new GZipStream(bytes, CompressionMode.Decompress) : bytes;
        using var reader = new StreamReader(source, new UTF8Encoding(false, throwOnInvalidBytes: true));
        (var text, char[] buffer) = (new StringBuilder(), new char[16 * 1024]);
        for (int count; (count = reader.Read(buffer)) > 0;)
        {
            _ = text.Length <= CharactersMax - count
                ? text.Append(buffer, 0, count)
                : throw new InvalidDataException($"it has more than {CharactersMax} characters; split the trace");
        }

        return text.ToString();
    }

    private static EditingTrace ReadTrace(JsonElement trace, string path)
    {
        string end = Field(trace, "endContent", JsonValueKind.String, path).GetString()!;
        string start = Has(trace, "startContent")
            ? Field(trace, "startContent", JsonValueKind.String, path).GetString()!
            : "";
        JsonElement[] transactions = [.. Field(trace, "txns", JsonValueKind.Array, path).EnumerateArray()];
        if (transactions.Any(static transaction => Has(transaction, "ops")))
        {
            return new(start, end, IsConcurrent: true, ReadOperations(transactions, path));
        }

        bool isConcurrent = transactions.Any(static transaction => Has(transaction, "parents"));
        (var steps, var counts) = (new List<TraceStep>(), new Dictionary<int, int>());
        foreach (JsonElement transaction in transactions)
        {
            string at = $"{path}.txns[{steps.Count}]";
            int agent = isConcurrent ? Number(Field(transaction, "agent", JsonValueKind.Number, at), at, "agent") : 0;
            int[] parents = isConcurrent ? ReadParents(transaction, at, steps.Count) : [];
            counts[agent] = counts.GetValueOrDefault(agent) + 1;
            steps.Add(new(steps.Count, agent, counts[agent], parents, ReadPatches(transaction, "patches", at)));
        }

        return new(start, end, isConcurrent, steps);
    }

    /// <summary>In this format a parent can be any one character's operation, so each becomes a step.</summary>
    private static List<TraceStep> ReadOperations(JsonElement[] transactions, string path)
    {
        string[] names = [.. transactions.Select((transaction, index) =>
            Field(transaction, "agent", JsonValueKind.String, $"{path}.txns[{index}]").GetString()!)];
        string[] agents = [.. names.Distinct().Order(StringComparer.Ordinal)];
        (var steps, var used) = (new List<TraceStep>(), new HashSet<(int, long)>());
        for (int index = 0; index < transactions.Length; index++)
        {
            JsonElement transaction = transactions[index];
            (string at, int first) = ($"{path}.txns[{index}]", steps.Count);
            int agent = Array.BinarySearch(agents, names[index], StringComparer.Ordinal);
            long sequence = Number(Field(transaction, "seqStart", JsonValueKind.Number, at), at, "seqStart");
            int[] parents = ReadParents(transaction, at, first);
            foreach (TracePatch patch in ReadPatches(transaction, "ops", at).SelectMany(Expand))
            {
                if (steps.Count == OperationsMax || sequence >= int.MaxValue || !used.Add((agent, sequence)))
                {
                    throw new InvalidDataException(steps.Count == OperationsMax
                        ? $"{at}: a history can have at most {OperationsMax} operations"
                        : $"{at}.seqStart: agent \"{names[index]}\" cannot use sequence number {sequence} again");
                }

                steps.Add(new(index, agent, (int)sequence++, parents, [patch]));
                parents = [steps.Count - 1];
            }

            JsonElement span = Field(transaction, "span", JsonValueKind.Array, at);
            if (!span.EnumerateArray().Select(bound => Number(bound, at, "span")).SequenceEqual([first, steps.Count]))
            {
                throw new InvalidDataException($"{at}.span: its operations are [{first}, {steps.Count}]");
            }
        }

        return steps;
    }

    private static IEnumerable<TracePatch> Expand(TracePatch patch) =>
        Enumerable.Repeat(new TracePatch(patch.Position, 1, ""), patch.Deleted).Concat(
            patch.Inserted.EnumerateRunes().Select((rune, index) =>
                new TracePatch(int.CreateSaturating((long)patch.Position + index), 0, rune.ToString())));

    private static int[] ReadParents(JsonElement transaction, string at, int limit)
    {
        int[] parents = [.. Field(transaction, "parents", JsonValueKind.Array, at).EnumerateArray()
            .Select(parent => Number(parent, at, "parents"))];
        return parents.All(parent => parent < limit)
            ? parents
            : throw new InvalidDataException($"{at}.parents: {parents.Max()} does not come earlier in the trace");
    }

    private static TracePatch[] ReadPatches(JsonElement transaction, string name, string at) =>
    [
        .. Field(transaction, name, JsonValueKind.Array, at).EnumerateArray().Select(patch =>
            patch.ValueKind == JsonValueKind.Array && patch.GetArrayLength() >= 3
                && patch[2].ValueKind == JsonValueKind.String
                ? new TracePatch(Number(patch[0], at, name), Number(patch[1], at, name), patch[2].GetString()!)
                : throw new InvalidDataException($"{at}.{name}: each must be [position, deleted, \"inserted\"]")),
    ];

    private static bool Has(JsonElement owner, string name) =>
        owner.ValueKind == JsonValueKind.Object && owner.TryGetProperty(name, out JsonElement value)
        && value.ValueKind != JsonValueKind.Null;

    private static JsonElement Field(JsonElement owner, string name, JsonValueKind kind, string at) =>
        Has(owner, name) && owner.GetProperty(name) is var value && value.ValueKind == kind
            ? value
            : throw new InvalidDataException($"{at}: expected an object whose \"{name}\" is of type {kind}");

    private static int Number(JsonElement value, string at, string name) =>
        value.ValueKind == JsonValueKind.Number && value.TryGetDouble(out double number)
        && number is >= 0 and <= int.MaxValue && double.IsInteger(number)
            ? (int)number
            : throw new InvalidDataException($"{at}.{name}: expected whole numbers from 0 to {int.MaxValue}");
}
