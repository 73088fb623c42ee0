using System;

namespace CoreEngine.Apply;

/// <summary>Sees every batch before it is applied, and may end it early. Only groups with keys have one.</summary>
internal interface IHistoryRecorder
{
    /// <summary>Takes the outcomes of each batch whose replies are all known.</summary>
    OutcomeLog Outcomes { get; }

    /// <summary>The highest index that may be applied now.</summary>
    ulong Limit { get; }

    /// <summary>Returns the leading records that form the next batch. They must then be applied.</summary>
    ReadOnlySpan<byte> Take(ReadOnlySpan<byte> records, out int count);

    /// <inheritdoc cref="IApplyObserver.Executed"/>
    void Executed(ulong last);

    /// <inheritdoc cref="IApplyObserver.Applied"/>
    void Applied();
}
