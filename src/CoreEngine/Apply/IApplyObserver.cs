using System;

namespace CoreEngine.Apply;

/// <summary>Lets a protocol follow what is applied. Called per batch, never per entry.</summary>
internal interface IApplyObserver
{
    /// <summary>Chooses the highest index of the next batch, within the given range.</summary>
    ulong EndOfBatch(ulong first, ulong last);

    /// <summary>On the state machine's thread: its state now reflects exactly <paramref name="last"/>.</summary>
    void Executed(ReadOnlySpan<byte> records, ulong last);

    /// <summary>On the shard's thread, after the batch's proposals have been completed.</summary>
    void Applied(ReadOnlySpan<byte> records, ulong last);

    /// <summary>A snapshot has replaced the state.</summary>
    void Restored();
}
