using System;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;

namespace CoreEngine.Loop;

/// <summary>Work that runs in a shard's turns but belongs to no single group. Shard's thread only.</summary>
internal interface IShardService
{
    /// <summary>When the service needs a turn. Monotonic nanoseconds.</summary>
    long NextDeadline => long.MaxValue;

    /// <summary>The service acts on unproven claims of peers, so it runs only while they are trusted.</summary>
    bool TrustsPeers => false;

    /// <summary>Whether the service also takes frames of this type from a rejected incarnation.</summary>
    bool AdmitsRejected(MessageType type) => false;

    /// <summary>Whether frames of this type go to <see cref="Receive"/> instead of a group.</summary>
    bool Handles(MessageType type) => false;

    /// <returns>The result, which the loop counts.</returns>
    ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body) => ReceiveResult.Malformed;

    /// <summary>A frame was dropped, because its group is not open.</summary>
    void GroupMissing(in FrameHeader header)
    {
    }

    /// <summary>Runs after frames have been received. Returns true if any work was done.</summary>
    bool Turn() => false;

    /// <summary>Runs before the turn's writes are staged.</summary>
    void BeforeWrite()
    {
    }

    /// <summary>A group has begun to close, or has stopped.</summary>
    void GroupStopping(GroupRuntime group)
    {
    }

    /// <summary>A group has left the shard from this position in <see cref="EngineLoop.Groups"/>.</summary>
    void GroupRemoved(GroupRuntime group, int position)
    {
    }

    /// <summary>A connection to an accepted peer came up or went down.</summary>
    void LinkChanged(in LinkEvent change)
    {
    }
}
