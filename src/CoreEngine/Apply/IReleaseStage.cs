using System;

namespace CoreEngine.Apply;

/// <summary>Executes a typed group's entries about releases, in order with its commands.</summary>
internal interface IReleaseStage
{
    /// <summary>Set if the batch that was taken last raises the application version.</summary>
    VersionRise? Rise { get; }

    /// <summary>Returns the prefix of the records to apply next: other entries, or one about releases.</summary>
    /// <returns>Nothing if the replica has paused or stopped at the first record.</returns>
    ReadOnlySpan<byte> Take(ReadOnlySpan<byte> records, bool arePlain, ref int count);

    /// <summary>On the state machine's thread: its state now reflects the batch that was taken last.</summary>
    void Executed();

    /// <summary>The state machine threw: pauses the replica, or stops the group.</summary>
    /// <returns>False if no single entry is the cause.</returns>
    bool TryHandle(Exception error, ulong lastIndex);

    /// <summary>Returns the section for a snapshot at the applied index.</summary>
    ReadOnlyMemory<byte> Capture();

    /// <summary>A snapshot has replaced the state. Returns false if its section is malformed.</summary>
    /// <param name="error">Set if the state machine could not read the snapshot, and is to be rebuilt.</param>
    bool TryRestore(ReadOnlySpan<byte> section, ulong index, Exception? error);
}
