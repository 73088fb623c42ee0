using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Finds out whose clock is wrong when a group refuses this replica's time as too far ahead.</summary>
/// <remarks>A command may advance a group's clock to any time that a majority of the cluster has reached. One slow
/// leader therefore refuses nobody, and one fast caller moves no clock.</remarks>
internal sealed partial class ClockPoll(IReplicaPort port, ILogger logger)
{
    private static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private Task<ulong> _poll = Task.FromResult(0UL);
    private long? _loggedAt;

    /// <summary>Returns a time that a majority has reached, or 0. Concurrent callers share one poll.</summary>
    internal Task<ulong> RunAsync(uint group, uint leader, ulong groupClock)
    {
        lock (_lock)
        {
            return _poll = _poll.IsCompleted ? PollAsync(group, leader, groupClock) : _poll;
        }
    }

    [LoggerMessage(5, LogLevel.Warning, "This replica's clock is {Milliseconds} ms ahead of the clock of data group "
        + "{Group}, which replica {Leader} leads. {Verdict} Synchronize the clocks of all nodes.")]
    private static partial void LogSkew(ILogger logger, long milliseconds, uint group, uint leader, string verdict);

    private async Task<ulong> PollAsync(uint group, uint leader, ulong groupClock)
    {
        ulong own = HybridTime.Of(port.Time.GetUtcNow());
        ulong close = HybridTime.Before(own, StoreLimits.ClockSkewMax / 2);
        List<Task<ulong>> pending = [.. (port.Members is { Count: > 0 } all ? all : port.Replicas).Select(AskAsync)];
        int majority = (pending.Count / 2) + 1;
        List<ulong> times = [];
        ulong agreed = 0;
        while (pending.Count > 0 && agreed < close)
        {
            Task<ulong> answered = await Task.WhenAny(pending).ConfigureAwait(false);
            _ = pending.Remove(answered);
            times.Add(await answered.ConfigureAwait(false));
            agreed = times.OrderDescending().ElementAtOrDefault(majority - 1);
        }

        if (groupClock < close && (_loggedAt is not { } last || port.Time.GetElapsedTime(last) >= LogInterval))
        {
            _loggedAt = port.Time.GetTimestamp();
            long ahead = (long)((own - groupClock) / HybridTime.Of(TimeSpan.FromMilliseconds(1)));
            LogSkew(logger, ahead, group, leader, agreed >= close
                ? "A majority confirms this replica's time, so the leader is slow or was paused. Calls continue."
                : "No majority confirms this replica's time, so its calls can be refused with ClockSkew.");
        }

        return agreed;
    }

    /// <returns>0 if the replica does not answer.</returns>
    private async Task<ulong> AskAsync(uint replica)
    {
        GroupReply reply = await port.CallAsync(replica, new(CallKind.Clock), CancellationToken.None)
            .ConfigureAwait(false);
        return reply.Outcome == GroupOutcome.Applied ? ulong.Min(reply.Stamp, HybridTime.CommandMax) : 0;
    }
}
