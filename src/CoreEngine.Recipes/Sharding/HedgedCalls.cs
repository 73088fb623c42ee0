using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Sends a read to the replica that answers fastest, and to the next one if it fails or is late.</summary>
/// <remarks>Hedges alone cannot hide a replica that stays slow, so it also loses its rank. Probes, for which nobody
/// waits, show when it has recovered. Hedges and probes share one budget.</remarks>
internal sealed class HedgedCalls(IReplicaPort port)
{
    private const int CallsPerExtraRequest = 20;
    private const int SavedRequestsMax = 32;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly Dictionary<uint, ReplyTimes> _replicas = [];

    /// <summary>The calls that no extra request was charged to. Never negative.</summary>
    private int _credit;

    /// <summary>Asks each replica at most once. A request that loses finishes too, so that it is measured.</summary>
    internal async Task<GroupReply> SendAsync(IReadOnlyList<uint> replicas, GroupCall call)
    {
        (ReplyTimes[] ranked, TimeSpan hedgeAfter, ReplyTimes? probed) = Plan(replicas);
        if (ranked.Length == 0)
        {
            return new GroupReply(GroupOutcome.Refused);
        }

        Task<GroupReply> first = AskAsync(ranked[0], call);
        if (probed is not null)
        {
            _ = AskAsync(probed, call);
        }

        await ((Task)first).WaitAsync(hedgeAfter, port.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (first.IsCompleted || ranked.Length == 1 || !TrySpend(keeping: 0))
        {
            return await AskInTurnAsync(first, ranked[1..], call).ConfigureAwait(false);
        }

        Task<GroupReply> second = AskAsync(ranked[1], call);
        Task<GroupReply> winner = await Task.WhenAny(first, second).ConfigureAwait(false);
        GroupReply reply = await winner.ConfigureAwait(false);
        if (!IsAnswer(reply))
        {
            return await AskInTurnAsync(winner == first ? second : first, ranked[2..], call).ConfigureAwait(false);
        }

        lock (_lock)
        {
            if (!first.IsCompleted)
            {
                ranked[0].Demote();
            }
        }

        return reply;
    }

    private async Task<GroupReply> AskInTurnAsync(Task<GroupReply> pending, ReplyTimes[] others, GroupCall call)
    {
        GroupReply reply = await pending.ConfigureAwait(false);
        for (int i = 0; i < others.Length && !IsAnswer(reply); i++)
        {
            reply = await AskAsync(others[i], call).ConfigureAwait(false);
        }

        return reply;
    }

    private static bool IsAnswer(in GroupReply reply) =>
        reply.Outcome is GroupOutcome.Applied or GroupOutcome.WrongOwner;

    private (ReplyTimes[] Ranked, TimeSpan HedgeAfter, ReplyTimes? Probed) Plan(IReadOnlyList<uint> replicas)
    {
        lock (_lock)
        {
            IEnumerable<ReplyTimes> usable = replicas.Select(TimesOf).Where(static it => it.RoundTrip.HasValue);
            ReplyTimes[] ranked = [.. usable.OrderBy(static it => it.Expected)];
            if (ranked is not [var best, ..])
            {
                return ([], default, null);
            }

            _credit = int.Min(_credit + 1, SavedRequestsMax * CallsPerExtraRequest);
            best.AskedAt = port.Time.GetTimestamp();
            ReplyTimes? probed = ranked.Where(it => it.RoundTrip < best.Expected).MinBy(static it => it.AskedAt);
            if (probed is null || port.Time.GetElapsedTime(probed.AskedAt) < ProbeInterval
                || !TrySpend(keeping: SavedRequestsMax / 4))
            {
                return (ranked, best.HedgeAfter, null);
            }

            probed.AskedAt = best.AskedAt;
            return (ranked, best.HedgeAfter, probed);
        }
    }

    private ReplyTimes TimesOf(uint replica)
    {
        if (!_replicas.TryGetValue(replica, out ReplyTimes? times))
        {
            times = _replicas[replica] = new ReplyTimes(port, replica);
        }

        times.Refresh();
        return times;
    }

    /// <summary>Charges an extra request, if the budget then still allows so many more.</summary>
    private bool TrySpend(int keeping)
    {
        lock (_lock)
        {
            bool isAllowed = _credit >= (keeping + 1) * CallsPerExtraRequest;
            _credit -= isAllowed ? CallsPerExtraRequest : 0;
            return isAllowed;
        }
    }

    private async Task<GroupReply> AskAsync(ReplyTimes target, GroupCall call)
    {
        long start = port.Time.GetTimestamp();
        GroupReply reply = await port.CallAsync(target.Replica, call, CancellationToken.None).ConfigureAwait(false);
        lock (_lock)
        {
            if (IsAnswer(reply))
            {
                target.Record(port.Time.GetElapsedTime(start));
            }
            else
            {
                target.Demote();
            }
        }

        return reply;
    }
}
