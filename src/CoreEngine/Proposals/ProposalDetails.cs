using System;

namespace CoreEngine.Proposals;

/// <summary>The state of a proposal off the fast path: one that has a session or key, is forwarded, or fails.</summary>
/// <remarks>Separate from <see cref="ProposalSource"/>, so that the fast path touches less memory.</remarks>
internal sealed class ProposalDetails
{
    /// <summary>The approximate size of an instance, for prefetching.</summary>
    internal const int Bytes = 256;

    private const int KeptReplyBytesMax = 4096;

    /// <summary>The previous proposal in its <see cref="UndecidedProposals"/> list, if any.</summary>
    internal ProposalSource? Earlier { get; set; }

    /// <summary>The next proposal in that list; null if last or unlisted.</summary>
    internal ProposalSource? Later { get; set; }

    /// <summary>When the proposal times out. Monotonic nanoseconds.</summary>
    internal long Deadline { get; set; }

    /// <summary>Since when its caller has waited, over all attempts. Monotonic nanoseconds.</summary>
    internal long SinceNs { get; set; }

    /// <summary>The sequence number of the frame that last forwarded it.</summary>
    internal ulong ForwardedIn { get; set; }

    /// <summary>The term in which that frame was sent.</summary>
    internal ulong ForwardedTerm { get; set; }

    /// <summary>Since when this attempt appears to be lost; 0 if it does not. Monotonic nanoseconds.</summary>
    internal long SuspectedSince { get; set; }

    /// <summary>Its place in the <see cref="ProposalOrder"/>, once it has left the queue.</summary>
    internal ulong Number { get; set; }

    /// <summary>The route of its open attempt; 0 if it has none.</summary>
    internal ulong Route { get; set; }

    /// <summary>The last <see cref="CallDeadline"/> in this slot, and the proposal to which it applies.</summary>
    internal (ulong Correlation, long Deadline) Call { get; set; }

    /// <summary>The term of the last <see cref="JobFence"/> in this slot, and the proposal to which it applies.
    /// </summary>
    internal (ulong Correlation, ulong Term) Job { get; set; }

    /// <summary>The index of its newest entry. A retried proposal may be in the log more than once.</summary>
    internal ulong LastIndex { get; set; }

    /// <summary>The term of that entry.</summary>
    internal ulong LastTerm { get; set; }

    /// <summary>Null unless the proposal may be retried.</summary>
    internal RetryState? Retry { get; set; }

    /// <summary>A cached instance for the slot's later uses.</summary>
    internal RetryState? KeptRetry { get; set; }

    /// <summary>Valid if <see cref="ProposalCell.HasReceipt"/> is set, or the source has been detached.</summary>
    internal Receipt Receipt { get; set; }

    /// <summary>A reply too long for the <see cref="ProposalCell"/>. The array may be longer still.</summary>
    internal byte[] LongReply { get; private set; } = [];

    internal void KeepReply(ReadOnlySpan<byte> reply)
    {
        if (reply.Length > LongReply.Length || LongReply.Length > KeptReplyBytesMax)
        {
            LongReply = new byte[reply.Length];
        }

        reply.CopyTo(LongReply);
    }
}
