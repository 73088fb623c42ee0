using CoreEngine.Protocol;

namespace CoreEngine.Context;

/// <summary>Totals since the shard started. Its thread writes them, and others read them unsynchronized.</summary>
internal sealed class LoopCounters
{
    internal long Turns;
    internal long BusyNs;
    internal long Proposals;
    internal long Applied;
    internal long FramesSent;
    internal long FramesDropped;
    internal long BeatsSent;
    internal long FramesForUnknownGroup;
    internal long MessagesStale;
    internal long MessagesFromNonMembers;
    internal long MessagesMalformed;
    internal long Contradictions;
    internal long ViewChanges;
    internal long Elections;
    internal long ReadRounds;
    internal long ReadsDegraded;
    internal long Superseded;
    internal long SnapshotChunksCorrupt;
    internal long SnapshotBytesCaptured;
    internal long SnapshotBytesWritten;
    internal long ScrubbedBytes;
    internal long ScrubPasses;
    internal long CorruptionsFound;
    internal long CorruptionsRepaired;
    internal long DigestDivergences;
    internal long DigestTies;

    /// <summary>Adds what a group did in one turn. A core counts read rounds per term.</summary>
    internal void Count(in CoreProgress before, in CoreProgress after)
    {
        Elections += Increase(before.Elections, after.Elections);
        ReadRounds += Increase(before.ReadRounds, after.ReadRounds);

        static long Increase(ulong before, ulong after) => (long)(after >= before ? after - before : after);
    }

    internal void Count(ReceiveResult result)
    {
        switch (result)
        {
            case ReceiveResult.Stale:
                MessagesStale++;
                break;
            case ReceiveResult.Stranger:
                MessagesFromNonMembers++;
                break;
            case ReceiveResult.Malformed:
                MessagesMalformed++;
                break;
            case ReceiveResult.Contradiction:
                Contradictions++;
                break;
            default:
                break;
        }
    }
}
