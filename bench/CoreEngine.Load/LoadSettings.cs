using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load;

/// <summary>What a run of the load tool is to do.</summary>
internal sealed record LoadSettings
{
    internal const string EngineLayer = "engine";

    /// <summary>What a layer's twin in memory is called.</summary>
    private const string TwinSuffix = "-memory";

    /// <summary>What a cluster's rows are called when its links speak TLS.</summary>
    private const string TlsSuffix = "-tls";

    internal static readonly string[] AllLayers =
    [
        "disk", "tcp", "tcp-ring", "tcp-pipes", "log", EngineLayer, "cluster", "cluster-inline", "cluster-ticket",
        "cluster-resp",
    ];

    /// <summary>
    /// Measured seconds of one repetition of a cluster row; raw and log rows take a sixth, served rows two thirds.
    /// </summary>
    internal required double Seconds { get; init; }

    internal required int Repetitions { get; init; }

    /// <summary>
    /// Seconds of heavy load before the first row of a fresh cluster: the JIT compiles anew what has become hot.
    /// </summary>
    internal double WarmSeconds { get; init; } = 2;

    internal required IReadOnlyList<string> Layers { get; init; }

    internal required IReadOnlyList<int> Payloads { get; init; }

    internal required IReadOnlyList<int> Outstanding { get; init; }

    /// <summary>Rows to run, by name; empty for all.</summary>
    internal required IReadOnlyList<string> Only { get; init; }

    /// <summary>Where data directories are made; they are removed at the end.</summary>
    internal required string Directory { get; init; }

    /// <summary>The disk backend, transport and delays of log and cluster rows.</summary>
    internal required ReplicaShape Shape { get; init; }

    /// <summary>Beside each layer its twin, which waits for no medium.</summary>
    internal bool WithTwins { get; init; }

    /// <summary>Beside the cluster in plaintext the same whose links speak TLS.</summary>
    internal bool WithTls { get; init; }

    /// <summary>The command-line tool that serves RESP; null when there is none.</summary>
    internal string? RespTool { get; init; }

    internal double RawSeconds => Seconds / 6;

    internal double LogSeconds => Seconds / 6;

    internal double RespSeconds => Seconds * 2 / 3;

    /// <summary>A layer's name, or its twin's.</summary>
    internal static string Named(string layer, bool isInMemory) => isInMemory ? layer + TwinSuffix : layer;

    /// <summary>As <see cref="Named(string, bool)"/>, of a cluster whose links speak TLS or plaintext.</summary>
    internal static string Named(string layer, bool isTls, bool isInMemory) =>
        Named(isTls ? layer + TlsSuffix : layer, isInMemory);

    /// <summary>Where a layer's rows stand in the table: a twin behind its own, TLS behind plaintext.</summary>
    internal static int PlaceOf(string layer) =>
        (4 * Array.IndexOf(AllLayers, OwnLayer(layer)))
        + (layer.Contains(TlsSuffix, StringComparison.Ordinal) ? 2 : 0)
        + (layer.EndsWith(TwinSuffix, StringComparison.Ordinal) ? 1 : 0);

    /// <summary>Is this row wanted?</summary>
    internal bool Wants(RowKey key) =>
        Layers.Contains(OwnLayer(key.Layer))
        && (Only.Count == 0 || Only.Contains(key.ToString(), StringComparer.Ordinal));

    /// <summary>The rows of a layer that depends on payload and outstanding.</summary>
    internal IEnumerable<RowKey> RowsOf(string layer, int payload) =>
        Outstanding.Select(outstanding => new RowKey(layer, payload, outstanding)).Where(Wants);

    private static string OwnLayer(string layer) => Without(Without(layer, TwinSuffix), TlsSuffix);

    private static string Without(string layer, string suffix) =>
        layer.EndsWith(suffix, StringComparison.Ordinal) ? layer[..^suffix.Length] : layer;
}
