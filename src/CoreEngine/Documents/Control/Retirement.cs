using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Founding;
using CoreEngine.Members.Records;
using CoreEngine.Members.Standings;

namespace CoreEngine.Documents;

/// <summary>Keeps a retired replica from acknowledging changes of documents after it restarts.</summary>
/// <remarks>Documents need no quorum, and the log of a removed replica seldom has its removal.</remarks>
internal static class Retirement
{
    /// <summary>Records each removal, until the group stops.</summary>
    internal static async Task RecordAsync(Group control, RetirementFence fence, ulong recorded)
    {
        while (await control.Runtime.Events
            .WaitAsync(state => state.Values.HasLeft && Epoch() > recorded, default).ConfigureAwait(false) is not null)
        {
            recorded = Epoch();
            fence.Lift(new RecordEvent.Retired(recorded));
        }

        ulong Epoch() => control.Runtime.View.Read().Status.RemovedAt;
    }

    /// <summary>Gives the members time to say that this replica was retired or replaced while it was down.</summary>
    internal static async Task AwaitVerdictAsync(Group control, IEngineHost host)
    {
        long startNs = MonotonicClock.Now();
        while (control is { HasLeft: false, Fault: null } && !host.Standing.IsExcluded)
        {
            // A leader's heartbeats also reach a replaced directory.
            Read read = Read.Probe.Within(host.Options.ElectionMax);
            if (control.Status.Leader != 0 && (await control.ReadAsync(read).ConfigureAwait(false)).IsGranted)
            {
                return;
            }

            // A member that rejects this directory asks the others about it, and only then lets it connect.
            bool isRejected = host.Loop.Peers.KnownBy != 0
                || host.Loop.Peers.Seen.Any(id => host.Loop.PeerMonitor?.StatusOf(id).IsReachable == false);
            TimeSpan limit = LoneStart.DefaultWait(host.Options) * (isRejected ? 3 : 1);
            if (MonotonicClock.Now() - startNs >= limit.Ticks * 100)
            {
                return;
            }

            await Ambient.Delay(host.Options.Heartbeat / 4).ConfigureAwait(false);
        }
    }
}
