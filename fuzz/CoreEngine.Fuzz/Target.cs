using System;
using System.Collections.Generic;

namespace CoreEngine.Fuzz;

/// <summary>Processes one input. It may reject any input, but must not throw.</summary>
/// <returns>Whether the input was accepted as valid.</returns>
internal delegate bool Decoder(ReadOnlySpan<byte> bytes);

/// <summary>Repairs an input's checksums, so that it reaches the code behind them.</summary>
internal delegate void Seal(Span<byte> bytes);

/// <summary>Code to fuzz.</summary>
/// <param name="Name">The name on the command line and in the corpus.</param>
/// <param name="Decode">Runs one input.</param>
/// <param name="Seeds">Valid inputs to start from.</param>
/// <param name="Seal">Null if the format has no checksum.</param>
internal sealed record Target(string Name, Decoder Decode, IReadOnlyList<byte[]> Seeds, Seal? Seal = null)
{
    internal const int DefaultInputBytesMax = 16 * 1024;

    /// <summary>Whether it runs whole replicas, which have no allocation limit and a smaller corpus.</summary>
    internal bool IsStateful { get; init; }

    /// <summary>The longest input to generate.</summary>
    internal int InputBytesMax { get; init; } = DefaultInputBytesMax;

    /// <summary>ASCII tokens that the fuzzer inserts into inputs.</summary>
    internal IReadOnlyList<string> Tokens { get; init; } = [];

    /// <summary>Releases what the target keeps between inputs; null if it keeps nothing.</summary>
    internal Action? Reset { get; init; }
}
