using System;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Members.Records;
using CoreEngine.Peers;

namespace CoreEngine.Members.Founding;

/// <summary>Keeps a grown cluster's founder, whose settings name no peer, from starting again on an empty disk.
/// </summary>
/// <remarks>It listens before it opens a group. Members dial it, and ask about its new incarnation.</remarks>
internal static class LoneStart
{
    /// <summary>A member asks its other peers first, and then dials again.</summary>
    private const int WaitsForQuestion = 3;

    /// <summary>Members begin to dial within two election timeouts, and then pause for at most a second.</summary>
    internal static TimeSpan DefaultWait(EngineOptions options) => (2 * options.ElectionMax) + TimeSpan.FromSeconds(1);

    /// <summary>Whether a member knows this replica under an earlier incarnation, now or at an earlier start.</summary>
    internal static async Task<bool> HasClusterAsync(
        EngineOptions options, RecordKeeper record, PeerIncarnations peers, TimeSpan wait)
    {
        long start = MonotonicClock.Now();
        while (!record.Current.HasHeardCluster && MustListen(peers, wait, new((MonotonicClock.Now() - start) / 100)))
        {
            await Ambient.Delay(options.Heartbeat).ConfigureAwait(false);
        }

        if (peers.KnownBy != 0)
        {
            record.Apply(new RecordEvent.HeardCluster());
        }

        return record.Current.HasHeardCluster;
    }

    /// <summary>Whether a member may yet say that it knows this replica. A caller may also be a newcomer.</summary>
    private static bool MustListen(PeerIncarnations peers, TimeSpan wait, TimeSpan uptime) =>
        peers.KnownBy == 0 && uptime < wait * (peers.HasSeenAny ? WaitsForQuestion : 1);
}
