using System;

namespace CoreEngine.Proposals;

/// <summary>What only few proposals need: those of sessions and under keys, those that are handed to another leader,
/// and all that end otherwise than committed.</summary>
/// <remarks>Apart from the <see cref="ProposalSource"/>, so that the many others have less memory to go through.
/// </remarks>
internal sealed class ProposalDetails
{
    /// <summary>About what one takes.</summary>
    internal const int Bytes = 256;

    private const int KeptReplyBytesMax = 4096;

    /// <summary>Undecided: the one that is given up before it.</summary>
    internal ProposalSource? Earlier { get; set; }

    /// <summary>Undecided: the one that is given up after it.</summary>
    internal ProposalSource? Later { get; set; }

    /// <summary>When the loop gives up on it. Monotonic nanoseconds.</summary>
    internal long Deadline { get; set; }

    /// <summary>Number of the frame in which it was handed to another leader last.</summary>
    internal ulong ForwardedIn { get; set; }

    /// <summary>The term in which that frame was sent.</summary>
    internal ulong ForwardedTerm { get; set; }

    /// <summary>Since when this attempt appears to be lost; 0 if it does not. Monotonic nanoseconds.</summary>
    internal long SuspectedSince { get; set; }

    /// <summary>It was handed on and has come back: it keeps the deadline that it had.</summary>
    internal bool IsReturned { get; set; }

    /// <summary>Where it was appended last; one that is proposed again may stand in the log more than once.</summary>
    internal ulong LastIndex { get; set; }

    /// <summary>The term of that entry.</summary>
    internal ulong LastTerm { get; set; }

    /// <summary>What it takes to propose it again; null for one that is proposed once.</summary>
    internal RetryState? Retry { get; set; }

    /// <summary>To be used again.</summary>
    internal RetryState? KeptRetry { get; set; }

    /// <summary>Of all that is no plain commit.</summary>
    internal Receipt Receipt { get; set; }

    /// <summary>A reply that has no room in the <see cref="ProposalCell"/>.</summary>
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
