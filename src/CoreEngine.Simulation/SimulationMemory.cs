using System;
using System.Collections.Generic;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>
/// Buffers reused across simulations. Allocating and clearing them at every replica start would cost more than running
/// the replica.
/// </summary>
/// <remarks>For one simulation at a time; not thread-safe. Its contents do not affect a run.</remarks>
internal sealed class SimulationMemory : IDisposable
{
    private readonly List<byte[]> _scratch = [];

    /// <summary>Buffers of the logs.</summary>
    internal SlabPool Slabs { get; } = new();

    /// <summary>Pages of the simulated disks.</summary>
    internal PageArena Pages { get; } = new();

    /// <summary>A buffer for a frame body of one replica's loop; a replica has one loop at a time.</summary>
    internal byte[] ScratchOf(uint replica)
    {
        while (_scratch.Count < replica)
        {
            _scratch.Add(new byte[Limits.FrameBytesMax]);
        }

        return _scratch[(int)replica - 1];
    }

    /// <summary>Forgets the pages of the world that has ended.</summary>
    internal void Reset() => Pages.Reset();

    public void Dispose() => Slabs.Dispose();
}
