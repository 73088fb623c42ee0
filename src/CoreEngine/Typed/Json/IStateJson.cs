using System;
using System.Buffers;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Json;

/// <summary>The JSON of a state, from a JSON context or from the fields of a replicated class.</summary>
internal interface IStateJson
{
    /// <summary>The structure by which the JSON is hashed.</summary>
    Shape Shape { get; }

    /// <summary>The structure that a snapshot stores.</summary>
    byte[] ShapeBytes { get; }

    /// <summary>A hash of what a state's hash depends on besides its data, such as initial values, or zero.</summary>
    ulong Defaults { get; }

    bool KeepsReferences { get; }

    /// <summary>Returns a state that later commands cannot change, or null if that would need a deep copy.</summary>
    object? Freeze(object? state) => null;

    /// <summary>Whether a stored shape is this release's.</summary>
    bool IsOwn(ReadOnlySpan<byte> shape);

    /// <param name="isOld">It must also survive on a replica that runs 0.2.0.</param>
    /// <param name="links">See <see cref="StateLinks"/>.</param>
    /// <returns>The first part of the state that the JSON lacks, with the remedy, or null.</returns>
    string? Write(object? state, IBufferWriter<byte> output, bool isOld, out string links);

    /// <summary>Returns a copy of what was written, or throws if a part would be lost.</summary>
    object? ReadBack(ReadOnlySpan<byte> json, string links, bool isOld);

    /// <param name="json">Holds the unsorted text meanwhile.</param>
    void WriteSorted(object? state, IBufferWriter<byte> output, ArrayBufferWriter<byte> json);

    /// <param name="shape">The writer's shape, which is empty for 0.2.0.</param>
    object? Restore(ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations, string links);
}
