using System;
using CoreEngine.IO.Log;
using CoreEngine.Model;

namespace CoreEngine.Recovery;

/// <summary>Replays the record types that belong to one protocol, and ignores all others.</summary>
/// <remarks>Replay cannot be chosen by group: a descriptor that was carried forward follows the group's other
/// records. Implementations are shared between shards and keep their state in the group.</remarks>
internal interface IProtocolRecovery
{
    /// <summary>Replays an intact record, in log order. Of the entries, only no-ops are passed.</summary>
    void OnRecord(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record);

    /// <summary>Corrupt records, of which only a summary is left. The run is default if not even that is.</summary>
    void OnLost(RecoveredGroup group, in Run run);
}
