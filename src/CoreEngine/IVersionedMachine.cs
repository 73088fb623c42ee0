using System;

namespace CoreEngine;

/// <summary>A state machine that keeps earlier versions for historical reads.</summary>
public interface IVersionedMachine : IStateMachine
{
    /// <summary>The oldest available index, or 0 if only the current state is available. It never decreases.</summary>
    ulong OldestVersion { get; }

    /// <summary>Returns the state just after the entry at an index.</summary>
    /// <remarks>Called on the machine's own thread, between batches, for an index that was applied; the query runs on
    /// the view before the next batch. An exception from this method or from <see cref="OldestVersion"/> goes to the
    /// caller of that read only.</remarks>
    /// <param name="index">At least <see cref="OldestVersion"/>.</param>
    /// <returns>A read-only state machine of the type that queries expect, or null if the version is gone.</returns>
    IStateMachine? ViewAsOf(ulong index);
}

/// <summary>A state machine that can determine which keys a command affects, for <see cref="Read.ForKey"/>.</summary>
public interface IKeyedMachine : IStateMachine
{
    /// <summary>True when applying the command might change what a read of the key returns.</summary>
    /// <remarks>It runs on the shard's thread, possibly during Apply, so it must not block or read the state. Return
    /// true if unsure. An exception counts as true.</remarks>
    /// <param name="command">The command's bytes, as proposed; valid during the call only.</param>
    /// <param name="key">The key passed to <see cref="Read.ForKey"/>.</param>
    bool MayTouch(ReadOnlySpan<byte> command, ulong key);
}
