using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The windows and timeouts for replicating one document.</summary>
internal sealed class SyncOptions
{
    private const long NsPerMs = 1_000_000;

    /// <summary>Bytes of events in one message; a longer transaction goes alone.</summary>
    internal int MessageBytesMax { get; init; } = 64 * 1024;

    /// <summary>On a path that carries more, the windows for events and states grow up to this multiple.</summary>
    internal const int WindowGrowthMax = 8;

    /// <summary>Bytes of pushed, unacknowledged events per peer, before the window grows.</summary>
    internal int PushBytesMax { get; init; } = 512 * 1024;

    /// <summary>Small unacknowledged messages per peer. At the limit, new events accumulate into a batch.</summary>
    internal int PushMessagesMax { get; init; } = 8;

    /// <summary>The wait for an acknowledgement before a probe, which doubles with each retransmission.</summary>
    internal long ResendNs { get; init; } = 500 * NsPerMs;

    /// <summary>The longest such wait, and the wait for a peer that answers no probe.</summary>
    internal long ResendNsMax { get; init; } = 16_000 * NsPerMs;

    /// <summary>The digest interval for a peer not known to be equal. Doubles while nothing changes.</summary>
    internal long DigestNs { get; init; } = 1000 * NsPerMs;

    /// <summary>The longest digest interval.</summary>
    internal long DigestNsMax { get; init; } = 32_000 * NsPerMs;

    /// <summary>The delay before pulling events that a peer has, because they are usually already in flight.</summary>
    internal long PullDelayNs { get; init; } = 50 * NsPerMs;

    /// <summary>How long a connected writer may push nothing before its events are pulled from others.</summary>
    internal long PushPauseNsMax { get; init; } = 3000 * NsPerMs;

    /// <summary>The timeout of a pull or transfer request.</summary>
    internal long PullNs { get; init; } = 1000 * NsPerMs;

    /// <summary>Bytes of events in the reply to one pull.</summary>
    internal int PullBytesMax { get; init; } = 1024 * 1024;

    /// <summary>Actors per pull request.</summary>
    internal int PullActorsMax { get; init; } = 64;

    /// <summary>Buffered intervals that wait for their dependencies.</summary>
    internal int EarlyMax { get; init; } = 64;

    /// <summary>Their bytes. Several writers' windows must fit, because the rest is dropped and sent again.</summary>
    internal int EarlyBytesMax { get; init; } = 16 * 1024 * 1024;

    /// <summary>How far a timestamp may be ahead of our wall clock.</summary>
    internal long DriftMs { get; init; } = 500;

    /// <summary>The retry delay after backpressure from the port.</summary>
    internal long RetryNs { get; init; } = NsPerMs;

    /// <summary>The time after which an unapplied proposal to the local log counts as lost.</summary>
    internal long ApplyNs { get; init; } = 10_000 * NsPerMs;

    /// <summary>Concurrent outgoing state transfers.</summary>
    internal int ViewsMax { get; init; } = 2;

    /// <summary>The idle timeout of an outgoing transfer.</summary>
    internal long ViewNs { get; init; } = 30_000 * NsPerMs;

    /// <summary>
    /// Removed entries kept for an outgoing transfer. Beyond this it closes, and the peer must reopen it.
    /// </summary>
    internal int RetiredMax { get; init; } = 1 << 20;

    /// <summary>Bytes of a state in flight to one peer, before the window grows.</summary>
    internal int StateBytesMax { get; init; } = 512 * 1024;

    /// <summary>The transfer rate limit per peer, which leaves bandwidth for new events.</summary>
    internal long StateBytesPerSecond { get; init; } = 64 * 1024 * 1024;

    /// <summary>Symbols to receive before falling back to a range comparison.</summary>
    internal int SymbolsMax { get; init; } = 128 * 1024;

    /// <summary>Retries without progress before another peer may be tried.</summary>
    internal int FetchTriesMax { get; init; } = 5;

    /// <summary>Asserts the relations between the options.</summary>
    internal void Verify()
    {
        Invariant.Holds(MessageBytesMax <= PushBytesMax);
        Invariant.Holds(MessageBytesMax <= PullBytesMax);
        Invariant.Holds(2 * MessageBytesMax <= StateBytesMax);
        Invariant.Holds(EarlyBytesMax >= CrdtLimits.IntervalBytesMax);
        Invariant.Holds(ResendNs <= ResendNsMax);
        Invariant.Holds(DigestNs <= DigestNsMax);
        Invariant.Holds(DigestNs > PullDelayNs);
        Invariant.Holds(PushMessagesMax is > 0 and <= SyncPeer.PushSlots);
    }
}
