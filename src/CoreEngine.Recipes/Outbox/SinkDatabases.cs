using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Tracks the SQL databases behind a sink during one <see cref="DispatcherEpoch"/>: it finds those that were
/// restored, and gives them horizons. Calls may run concurrently.</summary>
/// <remarks>Each database counts its own effects, and the group does not record which one reported a count. A database
/// with a low count may therefore be restored, or merely another one. Only the application's routing can tell, so
/// delivered effects go through the sink as probes, and the database that receives one must have reached its count.
/// </remarks>
internal sealed class SinkDatabases(EffectBacklog backlog, OutboxOptions options, ulong term)
{
    private const int DatabasesMax = 256;

    /// <summary>By connection string, the databases that were found complete, and the latest effect of each.</summary>
    private readonly ConcurrentDictionary<string, (long Count, StoredEffect? Latest)> _known = [];
    private readonly DatabasePins _pins = new(backlog);
    private volatile Horizon? _horizon;
    private int _untilHorizon;

    /// <summary>The history of the newest effect that earlier leaders have delivered, and this leader's.</summary>
    internal (ulong Delivered, ulong Current) Histories { get; } =
        (backlog.Read(static (_, history) => history.Newest.History), EffectPosition.HistoryOf(term));

    internal long? CountOf(string database) => _known.TryGetValue(database, out var known) ? known.Count : null;

    /// <summary>The least count that shows a database to have every effect that a horizon relies on.</summary>
    internal long Expected(EffectBatch batch, string database) => batch.ProbedCount ?? CountOf(database)
        ?? Latest().Aggregate(backlog.SinkCount, static (highest, effect) => long.Max(highest, effect.SinkCount));

    /// <remarks>A complete database with a lower count than the group's shows that there is another.</remarks>
    internal bool HasSeveral => _known.Count > 1 || _known.Any(item => item.Value.Count < backlog.SinkCount);

    internal EffectPosition[] ChoosePins(DeliveryReport[] reports) => _pins.Choose(reports, HasSeveral);

    /// <summary>Delivers effects, or checks the databases if there are none.</summary>
    internal async Task<(DeliveryResult, Task?)> DeliverAsync(
        List<StoredEffect> effects,
        Func<StoredEffect, CertifiedEffect> certify,
        Func<EffectBatch, Task<(DeliveryResult, Task?)>> call)
    {
        if (_untilHorizon <= 0 && effects.Count > 0 && backlog.SinkCount > 0)
        {
            _horizon = backlog.CaptureHorizon();
            _untilHorizon = int.Max(options.HorizonEvery, _horizon.Heads.Length / Deduplication.KeysPerDelivery);
        }

        // Every batch carries the latest horizon, so that it reaches every database. Each uses it once.
        var batch = new EffectBatch(effects.Select(certify)) { Databases = this, Horizon = _horizon };
        (DeliveryResult result, Task? abandoned) = await call(batch).ConfigureAwait(false);
        if (result is { RestoredTo: not null, Database: { } known } && CountOf(known) is not null)
        {
            // A concurrent call may have identified the database after it was compared with another one's count.
            (result, abandoned) = await call(batch).ConfigureAwait(false);
        }
        else if (result is { RestoredTo: not null, Database: { } database, SinkCount: long count }
            && (Latest().Any() || backlog.Read(static (_, all) => all.Count > 0)))
        {
            // If the application refuses a probe, the database counts as restored. That only repeats deliveries.
            DeliveryResult probed = await ProbeAsync(Latest(), static all => all.Retained, count, ProbeOneAsync)
                .ConfigureAwait(false);
            result = probed.Status == DeliveryStatus.Unavailable ? probed : result;
            if (probed.Status == DeliveryStatus.Applied)
            {
                Record([], probed with { Database = database, SinkCount = count });
                (result, abandoned) = await call(batch).ConfigureAwait(false);
            }
        }

        // An empty batch reaches only one of several databases.
        Record(effects, result);
        if (effects.Count == 0 && result.Status == DeliveryStatus.Applied)
        {
            result = await ProbeAsync(Latest(result.Database), Pinned, 0, ProbeOneAsync).ConfigureAwait(false);
        }

        return (result, abandoned);

        Task<(DeliveryResult, Task?)> ProbeOneAsync(StoredEffect effect) =>
            call(new([certify(effect)]) { Databases = this, ProbedCount = effect.SinkCount });
    }

    private static IEnumerable<StoredEffect> Pinned(DeliveryHistory history) =>
        history.Retained.Where(effect => history.Pins.Contains(effect.Position)).Take(history.Pins.Count);

    /// <summary>Highest count first, so the first probe that a database passes proves it complete.</summary>
    private async Task<DeliveryResult> ProbeAsync(
        IEnumerable<StoredEffect> latest, Func<DeliveryHistory, IEnumerable<StoredEffect>> select, long above,
        Func<StoredEffect, Task<(DeliveryResult, Task?)>> probe)
    {
        StoredEffect[] retained = backlog.Read((_, history) => select(history).ToArray());
        ILookup<string, StoredEffect> byKey = retained.ToLookup(static effect => effect.Key);
        IEnumerable<StoredEffect> probes = latest.Concat(retained).Where(effect => effect.SinkCount > above);
        foreach (StoredEffect effect in probes.OrderByDescending(e => e.SinkCount).DistinctBy(e => e.Key))
        {
            (DeliveryResult answer, _) = await probe(effect).ConfigureAwait(false);
            Record([effect], answer);
            if (answer.Status != DeliveryStatus.Applied)
            {
                return answer;
            }

            if (answer.Database is { } database)
            {
                _pins.Locate(byKey[effect.Key], database);
            }
        }

        return DeliveryResult.Applied;
    }

    private IEnumerable<StoredEffect> Latest(string? except = null) => _known
        .Where(item => item.Key != except && item.Value.Latest is not null)
        .Select(static item => item.Value.Latest! with { SinkCount = item.Value.Count });

    private void Record(List<StoredEffect> effects, DeliveryResult result)
    {
        if (result is { Status: DeliveryStatus.Applied, Database: { } database, SinkCount: long count })
        {
            // Connection strings may change without end. A forgotten database is checked again.
            if (CountOf(database) is null && _known.Count >= DatabasesMax)
            {
                _known.Clear();
            }

            StoredEffect? last = effects.LastOrDefault();
            _ = _known.AddOrUpdate(database, (count, last), (_, at) => (long.Max(at.Count, count), last ?? at.Latest));
            _ = Interlocked.Add(ref _untilHorizon, -effects.Count);
        }
    }
}
