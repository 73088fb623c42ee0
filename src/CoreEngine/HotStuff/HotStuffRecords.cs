using System;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Recovery;

namespace CoreEngine.HotStuff;

/// <summary>Replays safety records, voted blocks, evidence and block markers.</summary>
internal sealed class HotStuffRecords : IProtocolRecovery
{
    public void OnRecord(RecoveredGroup group, in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.Type is RecordType.Safety or RecordType.Block)
        {
            RecoveredLedger.Of(group).Votes.Replay(header, record);
        }
        else if (header.Type == RecordType.Evidence)
        {
            RecoveredLedger.Of(group).Evidence.Replay(header, record);
        }
        else if (BlockMarker.TryRead(record, out _))
        {
            RecoveredLedger.Of(group).OnMarker(record, isCopy: group.CopiesLeft > 0);
        }
    }

    public void OnLost(RecoveredGroup group, in Run run)
    {
        (group.ProtocolState as RecoveredLedger)?.KeepLatestMarker();
        if (run.Type == RecordType.Safety || (run == default && group.ProtocolState is RecoveredLedger))
        {
            RecoveredLedger.Of(group).Votes.Lose();
        }
    }
}
