using System;

namespace CoreEngine.Apply;

/// <summary>State that the snapshot format stores beside the state machine's.</summary>
internal interface ISnapshotSection
{
    /// <summary>Returns the section for a snapshot at the applied index.</summary>
    ReadOnlyMemory<byte> Capture();

    /// <summary>A snapshot has replaced the state. Returns false if its section is malformed.</summary>
    /// <param name="error">Set if the state machine could not read the snapshot, and is to be rebuilt.</param>
    bool TryRestore(ReadOnlySpan<byte> section, ulong index, Exception? error);
}
