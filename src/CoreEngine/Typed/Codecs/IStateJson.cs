using System;
using System.Buffers;
using System.Text.Json.Nodes;

namespace CoreEngine.Typed.Codecs;

/// <summary>The JSON of a replicated class's fields.</summary>
internal interface IStateJson
{
    /// <summary>The structure by which the JSON is hashed.</summary>
    Shape Shape { get; }

    /// <summary>The structure that a snapshot stores.</summary>
    /// <param name="isExact">No member runs 0.6.0, which could not parse or sign an exact shape.</param>
    byte[] ShapeBytes(bool isExact);

    /// <summary>A hash of what a state's hash depends on besides its data.</summary>
    /// <param name="isExact">No member runs 0.6.0.</param>
    /// <param name="isUnsettled">See <see cref="Shape.IsUnsettled"/>.</param>
    ulong FormatOf(bool isExact, bool isUnsettled);

    /// <summary>On the state machine's thread. It is cheap for a state of any size.</summary>
    FieldSummary HashFields();

    /// <summary>Returns a state that later commands cannot change, or null if that would need a deep copy.</summary>
    object? Freeze(object? state);

    /// <summary>Whether a stored shape is this release's.</summary>
    bool IsOwn(ReadOnlySpan<byte> shape);

    /// <returns>The first part of the state that the JSON lacks, with the remedy, or null.</returns>
    string? Write(object? state, IBufferWriter<byte> output, bool isExact);

    /// <summary>Returns a copy of what was written, or throws if a part would be lost.</summary>
    object? ReadBack(ReadOnlySpan<byte> json);

    /// <param name="capacity">Bytes for the unsorted text.</param>
    /// <param name="isExact">No member runs 0.6.0, which could not read the name of a static instance.</param>
    void WriteSorted(object? state, IBufferWriter<byte> output, int capacity, bool isExact);

    /// <param name="shape">The writer's shape, which is empty for 0.2.0.</param>
    /// <param name="hasLinks">A JSON context recorded that members share an array or a JSON node.</param>
    object? Restore(ReadOnlySpan<byte> json, byte[] shape, Func<JsonNode?, JsonNode?>[] migrations, bool hasLinks);
}
