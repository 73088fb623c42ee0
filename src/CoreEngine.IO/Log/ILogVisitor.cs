using System;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Receives every intact record and all corruption, in log order, while a log opens.</summary>
internal interface ILogVisitor
{
    /// <param name="header">Already validated.</param>
    /// <param name="record">Header, body and padding; valid during the call only.</param>
    void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record);

    /// <summary>Reports unreadable records at their position in the log.</summary>
    void OnCorruption(LogCorruption corruption);
}
