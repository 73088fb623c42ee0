using System;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace CoreEngine.Cli.Workload;

/// <summary>
/// A client process's report to its parent: one JSON object per line, covering the time since the previous line.
/// </summary>
internal sealed class ProgressLine
{
    internal TallyCounts Counts { get; set; }

    /// <summary>Latencies of single operations.</summary>
    internal Latencies Single { get; } = new();

    /// <summary>Latencies of pipelined operations.</summary>
    internal Latencies Loaded { get; } = new();

    /// <summary>The line, without its line feed.</summary>
    /// <param name="isBrief">For a terminal: percentiles in place of the histograms.</param>
    internal string Format(bool isBrief = false) => new JsonObject
    {
        ["ok"] = Counts.Ok,
        ["reads"] = Counts.Reads,
        ["fail"] = Counts.Fail,
        ["info"] = Counts.Unknown,
        ["load"] = Counts.Load,
        ["loadErrors"] = Counts.LoadErrors,
        ["single"] = isBrief ? Percentiles(Single) : Pairs(Single),
        ["loaded"] = isBrief ? Percentiles(Loaded) : Pairs(Loaded),
    }.ToJsonString();

    /// <summary>Reads a line. False when it is something else.</summary>
    internal bool TryRead(string line)
    {
        Single.Clear();
        Loaded.Clear();
        try
        {
            JsonObject json = JsonNode.Parse(line)?.AsObject() ?? throw new JsonException();
            Counts = new TallyCounts
            {
                Ok = (long?)json["ok"] ?? 0,
                Reads = (long?)json["reads"] ?? 0,
                Fail = (long?)json["fail"] ?? 0,
                Unknown = (long?)json["info"] ?? 0,
                Load = (long?)json["load"] ?? 0,
                LoadErrors = (long?)json["loadErrors"] ?? 0,
            };
            Read(json["single"], Single);
            Read(json["loaded"], Loaded);
            return true;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException or FormatException)
        {
            return false;
        }
    }

    private static string Percentiles(Latencies histogram) =>
        $"p50 {histogram.PercentileUs(0.5):0} us, p99 {histogram.PercentileUs(0.99):0} us";

    /// <summary>Pairs of bucket and count, flat; empty buckets are left out.</summary>
    private static JsonArray Pairs(Latencies histogram) =>
    [
        .. histogram.Buckets().GroupBy(static value => BucketOf(value.Nanoseconds), static value => value.Count)
            .SelectMany(static bucket => new JsonNode[] { bucket.Key, bucket.Sum() }),
    ];

    private static void Read(JsonNode? pairs, Latencies histogram)
    {
        foreach (JsonNode?[] pair in (pairs?.AsArray() ?? []).Chunk(2))
        {
            (int bucket, long count) = ((int?)pair[0] ?? -1, (long?)pair.ElementAtOrDefault(1) ?? -1);
            if (bucket < 0 || bucket > BucketOf(Latencies.NanosecondsMax) || count < 0)
            {
                throw new FormatException("no such bucket");
            }

            histogram.Record(UpperBoundOf(bucket), count);
        }
    }

    /// <summary>The output format numbers its buckets with 64 to each power of two.</summary>
    private static int BucketOf(long nanoseconds)
    {
        int shift = int.Max(0, (int)long.Log2(nanoseconds) - 6);
        return (shift * 64) + (int)(nanoseconds >> shift);
    }

    private static long UpperBoundOf(int bucket)
    {
        int shift = int.Max(0, (bucket / 64) - 1);
        return ((bucket - (shift * 64) + 1L) << shift) - 1;
    }
}
