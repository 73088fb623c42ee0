using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Simulation.Documents;

/// <summary>A value file in memory, which fails any use of a freed value or a closed file.</summary>
internal sealed class SimulatedValueFile : IValueFile
{
    private const int RefusedEvery = 7;

    private Dictionary<uint, byte[]>? _values = [];
    private uint _writes;

    internal static ValuePlacement Placement { get; } = new(static () => new SimulatedValueFile(), 0, 0);

    public void Dispose() => _values = null;

    public uint Write(ReadOnlySpan<byte> value)
    {
        if (++_writes % RefusedEvery == 0)
        {
            return 0;
        }

        _values!.Add(_writes, value.ToArray());
        return _writes;
    }

    public void Read(uint address, uint checksum, Span<byte> value)
    {
        _values![address].CopyTo(value);
        Invariant.Holds(Crc32C.Compute(value) == checksum);
    }

    public void Free(uint address, int length)
    {
        _ = _values!.Remove(address, out byte[]? value);
        Invariant.Holds(value?.Length == length);
    }
}
