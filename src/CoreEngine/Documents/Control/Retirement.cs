using System;
using System.Globalization;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Peers;

namespace CoreEngine.Documents;

/// <summary>Keeps a retired replica from acknowledging changes of documents after it restarts.</summary>
/// <remarks>Documents need no quorum, and the log of a removed replica seldom has its removal.</remarks>
internal static class Retirement
{
    private const string FileName = "retired.txt";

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
        while (options.Memory is null && await control.Runtime.Events
            .WaitAsync(state => state.Values.HasLeft && Epoch() > recorded, default).ConfigureAwait(false) is not null)
        {
            try
            {
                DurableFile.Write(options.Directory, FileName, $"{recorded = Epoch()}");
                fence.Lift();
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                options.Report(LogEvent.CallbackFailed, $"do not restart this retired replica: {error.Message}");
            }
        }

        ulong Epoch() => control.Runtime.View.Read().Status.RemovedAt;
    }

    /// <summary>Gives the members time to say that this replica was retired while it was down.</summary>
    internal static async Task AwaitVerdictAsync(Group control, EngineOptions options)
    {
        long endNs = MonotonicClock.Now() + (LoneStart.DefaultWait(options).Ticks * 100);
        while (control is { Status.Leader: 0, HasLeft: false, Fault: null } && MonotonicClock.Now() < endNs)
        {
            await Task.Delay(options.Heartbeat / 4).ConfigureAwait(false);
        }
    }
}
