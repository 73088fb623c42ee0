using System;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Releases;

/// <summary>The part of a group's protocol driver that the release stage uses too.</summary>
internal interface IReleaseDriver
{
    /// <summary>Takes a prefix of some proposals, usually those at the head of the queue.</summary>
    /// <param name="refusal">The reason, if none was taken. The queue is refused with it after a timeout.</param>
    /// <returns>The number of bytes taken.</returns>
    int Submit(Span<byte> batch, out Refusal refusal);

    /// <summary>Any thread: starts or refuses a leadership transfer. Target 0 means any other voter.</summary>
    ValueTask<TransferResult> TransferAsync(uint target, long withinNs);

    /// <summary>Asks for a feature level that groups enter on demand, if the protocol has levels.</summary>
    void RequestLevel(int level)
    {
    }
}
