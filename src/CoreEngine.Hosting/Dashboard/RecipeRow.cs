using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Feed;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Outbox;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting.Dashboard;

/// <summary>A group's outbox, locks and feed. It has no payloads.</summary>
/// <param name="Locks">The total, then the locks with the most waiters. Null if they cannot be read.</param>
internal sealed record RecipeRow(
    string Name, OutboxStatus? Outbox, double? Age, KeyRow[] Keys, LockRow[]? Locks, int Consumers, long Lag)
{
    private const int ItemsMax = 5;
    private const int KeyCharsMax = 256;

    internal static async Task<RecipeRow> ReadAsync(Group group, IServiceProvider services, CancellationToken timeout)
    {
        OutboxDispatcher? outbox = services.GetKeyedService<OutboxDispatcher>(group.Name);
        OutboxStatus? status = outbox?.GetLocalStatus();
        KeyRow[] keys = [.. (outbox?.GetLargestKeys(ItemsMax) ?? []).Select(static it => new KeyRow(
            string.Concat(it.Key.EnumerateRunes().Take(KeyCharsMax)), it.KeyEffects, it.KeyBytes, it.Age.TotalSeconds,
            it.ParkedReason))];
        LockRow[]? locks = services.GetKeyedService<LockProvider>(group.Name) is { } provider
            ? await ReadAsync(group, provider, timeout).ConfigureAwait(false)
            : [];
        (int consumers, long lag) = GroupFeed.Of(group.Runtime)?.Measure() ?? default;
        return new(group.Name, status, status?.OldestEffectAge.TotalSeconds, keys, locks, consumers, lag);
    }

    private static async Task<LockRow[]?> ReadAsync(Group group, LockProvider provider, CancellationToken timeout)
    {
        try
        {
            // Without a quorum, the listing would count as a failed call of the application.
            if (!(await group.ReadAsync(Read.Probe, timeout).ConfigureAwait(false)).IsGranted)
            {
                return null;
            }

            IReadOnlyList<LockRequest> all = await provider.ListAsync(timeout).ConfigureAwait(false);
            return [Sum(null, all), .. all.GroupBy(static it => it.Name, Sum)
                .OrderByDescending(static row => row.Waiters).Take(ItemsMax)];
        }
        catch (Exception error)
            when (error is OperationCanceledException or LockRefusedException or ObjectDisposedException)
        {
            // The page must work without a quorum. It says that the locks are unknown.
            return null;
        }

        static LockRow Sum(string? name, IEnumerable<LockRequest> all) => new(
            name, all.Count(static it => it.IsHeld), all.Count(static it => !it.IsHeld),
            [.. all.Where(static it => it.IsHeld).Select(static it => it.Replica).Distinct().Order()]);
    }
}

internal sealed record KeyRow(string Key, int Effects, long Bytes, double Age, string? Parked);

internal sealed record LockRow(string? Name, int Holders, int Waiters, uint[] Replicas);
