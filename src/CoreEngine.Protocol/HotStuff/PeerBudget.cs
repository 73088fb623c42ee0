namespace CoreEngine.Protocol.HotStuff;

/// <summary>A token bucket per peer for work that does not advance the protocol.</summary>
/// <remarks>A token is one signature check, one reply, or 16 KiB hashed or served. A peer earns one per millisecond.
/// Useful work is free, because the protocol itself limits it.</remarks>
internal sealed class PeerBudget(int members)
{
    internal const int BytesPerToken = 16 * 1024;

    private const long NsPerToken = 1_000_000;

    /// <summary>When each peer's bucket is full again.</summary>
    private readonly long[] _fullAt = new long[members];

    internal int Burst { get; } = 128 + (8 * members);

    internal bool IsExhausted(int member, long now) => _fullAt[member] - now >= Burst * NsPerToken;

    internal bool IsHalfUsed(int member, long now) => _fullAt[member] - now >= Burst * NsPerToken / 2;

    internal void Charge(int member, long tokens, long now) =>
        _fullAt[member] = long.Max(_fullAt[member], now) + (tokens * NsPerToken);
}
