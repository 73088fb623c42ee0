using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.IO.Pipelines;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using CoreEngine.Typed;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The links after a JSON snapshot. Whatever they say, they are refused or leave every value as it is.
/// </summary>
internal static partial class StateLinksTarget
{
    private const int HeaderBytes = 8;

    private static readonly State Sample = CreateSample();
    private static readonly string Json = JsonSerializer.Serialize(Sample, LinkJson.Default.State);
    private static readonly StateSnapshots<State> Snapshots = new(new JsonFormat<State>(LinkJson.Default), Sample);
    private static readonly byte[] Snapshot = Write();
    private static readonly int LinksAt = Snapshot.AsSpan().LastIndexOf("TSML"u8);

    internal static Target Target { get; } = new("state-links", Restore, [Snapshot[LinksAt..]], SetLength);

    private static State CreateSample()
    {
        byte[] page = [1, 1, 3];
        decimal[] prices = [1.0m, 1.00m, 0];
        JsonNode tree = JsonNode.Parse("""{"a":[1,{"b":2},{"b":2,"c":0}]}""")!;
        return new(
            new() { ["a"] = page, ["b"] = [4] },
            [page],
            page.AsMemory(1),
            [prices, prices.AsMemory(1, 1)],
            [tree, tree["a"]![1]!]);
    }

    private static byte[] Write()
    {
        using var bytes = new MemoryStream();
        Snapshots.Capture(Sample, 0, new(true, 0, false)).WriteAsync(PipeWriter.Create(bytes), default)
            .AsTask().GetAwaiter().GetResult();
        return bytes.ToArray();
    }

    private static bool Restore(ReadOnlySpan<byte> links)
    {
        byte[] bytes = [.. Snapshot.AsSpan(0, LinksAt), .. links];
        try
        {
            (State copy, _) = Snapshots.ReadAsync(PipeReader.Create(sequence: new(bytes)), [json => json], default)
                .GetAwaiter().GetResult();
            Model.Invariant.Holds(JsonSerializer.Serialize(copy, LinkJson.Default.State) == Json);
            return true;
        }
        catch (InvalidDataException)
        {
            return false;
        }
    }

    private static void SetLength(Span<byte> links)
    {
        if (links.Length >= HeaderBytes)
        {
            BinaryPrimitives.WriteInt32LittleEndian(links[4..], links.Length - HeaderBytes);
        }
    }

    internal sealed record State(
        Dictionary<string, byte[]> Map,
        ImmutableList<byte[]> Pages,
        ReadOnlyMemory<byte> View,
        Memory<decimal>[] Prices,
        List<JsonNode> Nodes)
    {
        public string Owner { get => field ?? ""; set; }
    }

    [JsonSerializable(typeof(State))]
    internal sealed partial class LinkJson : JsonSerializerContext;
}
