using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Lifecycle;
using CoreEngine.Peers;

namespace CoreEngine.Documents;

/// <summary>Keeps a retired replica from acknowledging changes of documents after it restarts.</summary>
/// <remarks>Documents need no quorum, and the log of a removed replica seldom has its removal.</remarks>
internal static class Retirement
{
    private const string FileName = "retired.txt";
    private const int RetryMs = 500;

    /// <summary>The epoch of the control group that last removed this replica, or 0.</summary>
    internal static ulong EpochOf(EngineOptions options)
    {
        string path = Path.Combine(options.Directory, FileName);
        return options.Memory is not null || !File.Exists(path) ? 0
            : ulong.TryParse(File.ReadAllText(path), CultureInfo.InvariantCulture, out ulong epoch) ? epoch
            : throw new EngineOpenException($"{path} is corrupt. This replica was retired; empty its data directory");
    }

    /// <summary>Records each removal, until the group stops.</summary>
    internal static async Task RecordAsync(Group control, RetirementFence fence, EngineOptions options, ulong recorded)
    {
        ulong reported = 0;
        while (options.Memory is null && await control.Runtime.Events
            .WaitAsync(state => state.Values.HasLeft && Epoch() > recorded, default).ConfigureAwait(false) is not null)
        {
            ulong epoch = Epoch();
            try
            {
                DurableFile.Write(options.Directory, FileName, $"{epoch}");
                recorded = epoch;
                fence.Lift();
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // The epoch needs a block of the disk, so this tries again until there is one.
                if (reported != epoch)
                {
                    reported = epoch;
                    options.Report(LogEvent.CallbackFailed, $"do not restart this retired replica: {error.Message}");
                }

                await Ambient.Delay(RetryMs).ConfigureAwait(false);
                if (control.Fault is not null)
                {
                    return;
                }
            }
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
            Read read = Read.Linearizable.Within(host.Options.ElectionMax);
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
