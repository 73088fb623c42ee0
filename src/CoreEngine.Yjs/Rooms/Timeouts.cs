using System;

namespace CoreEngine.Yjs.Rooms;

/// <summary>How long the endpoint waits. Tests lengthen these, so that a stalled machine does not fail them.</summary>
/// <param name="Close">For a client to complete the closing handshake.</param>
/// <param name="Peer">For another replica's presence.</param>
/// <param name="Renewal">For a client to renew its state. Clients do so every 15 s, and drop others' after 30 s.
/// </param>
internal sealed record Timeouts(TimeSpan Close, TimeSpan Peer, TimeSpan Renewal)
{
    internal static Timeouts Default { get; } =
        new(Close: TimeSpan.FromSeconds(5), Peer: TimeSpan.FromSeconds(5), Renewal: TimeSpan.FromSeconds(30));

    /// <summary>For what reachable peers have of a room.</summary>
    internal TimeSpan CatchUp { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Before dropping what the server has deleted in rooms without clients.</summary>
    internal TimeSpan Sweep { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Before asking Authorize about a connection again.</summary>
    internal TimeSpan Access { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>For the application's Seed and OnChange, and a repeated Authorize.</summary>
    internal TimeSpan Callback { get; init; } = TimeSpan.FromSeconds(30);
}
