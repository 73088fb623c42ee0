using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Linq;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Reports this replica's backlog, from any thread. Keys never appear in metric tags.</summary>
internal sealed class OutboxMonitor(IGroup<IOutboxMachine> group, uint replica, EffectSource source)
{
    private const double NearlyFull = 0.9;
    private const int QuotedCharsMax = 256;

    private EffectBacklog Backlog => group.Machine.Backlog;

    private bool IsTransactional => group.Machine is ReplicatedOutbox { RowState.HasBegun: true };

    /// <summary>A transaction needs no headroom.</summary>
    private OutboxLimits? Limits =>
        IsTransactional ? Backlog.Limits! with { HeadroomEffects = 1, HeadroomBytes = 1 } : Backlog.Limits;

    /// <summary>Shortens and escapes users' text, so that it stays one value on one line of a log.</summary>
    internal static string Quote(string text) => "\"" + JsonEncodedText.Encode(
        Effect.WellFormed(text.Length > QuotedCharsMax ? text[..QuotedCharsMax] + "…" : text),
        JavaScriptEncoder.UnsafeRelaxedJsonEscaping) + "\"";

    internal OutboxStatus GetStatus() => Backlog.Read((pending, history) => new OutboxStatus
    {
        PendingEffects = pending.Count,
        PendingBytes = pending.Bytes,
        ParkedEffects = pending.ParkedCount,
        Usage = UsageOf(pending.Count, pending.Bytes, Limits),
        OldestEffectAge = AgeOfOldest(pending.Heads),
        RetainedEffects = history.Count,
        SinkRestores = (long)history.Rewinds,
        Lost = history.Lost.Describe(source),
    });

    internal PendingEffect[] GetLargestKeys(int limit)
    {
        OutboxLimits limits = Backlog.Limits ?? new();
        return Backlog.Read((pending, _) => pending.Queues.OrderByDescending(it => UsageOf(it.Count, it.Bytes, limits))
            .Take(limit).Select(it => Show(pending, it.Head)).ToArray());
    }

    internal PendingEffect Show(PendingEffects pending, StoredEffect effect) => new(
        source.IdOf(effect.Position), effect.Key, effect.Effect.Payload, effect.Age, effect.Parking?.Reason,
        pending.QueueOf(effect.Key)!.Count, pending.QueueOf(effect.Key)!.Bytes);

    internal string[] FindProblems(TimeSpan overdueAfter, string? failure) =>
        Backlog.Read((pending, history) => Describe(history.Lost.Describe(source))
            .Concat(Problems(pending, Limits, overdueAfter, failure, !IsTransactional)).ToArray());

    internal Meter Publish()
    {
        string id = replica.ToString(CultureInfo.InvariantCulture);
        KeyValuePair<string, object?>[] tags = [new("replica.id", id), new("group.name", group.Group.Name)];
        var meter = new Meter(Engine.MeterName, null, [new("replica", id), new("outbox", group.Group.Name)]);
        Gauge("effects", null, "Effects that wait for delivery.", static it => it.Count);
        Gauge("size", "By", "The size of the waiting effects.", static it => it.Bytes);
        Gauge("usage", null, "How full the backlog is.", it => UsageOf(it.Count, it.Bytes, Limits));
        Gauge("oldest.age", "s", "How long the oldest effect has waited.", it => AgeOfOldest(it.Heads).TotalSeconds);
        Gauge("parked", null, "Parked effects, each of which blocks its key.", static it => it.ParkedCount);
        return meter;

        void Gauge(string name, string? unit, string description, Func<PendingEffects, double> value) =>
            _ = meter.CreateObservableGauge(
                $"coreengine.outbox.{name}",
                () => new Measurement<double>(Backlog.Read((pending, _) => value(pending)), tags),
                unit,
                description);
    }

    /// <summary>Reaches 1 when the headroom no longer fits.</summary>
    private static double UsageOf(int effects, long bytes, OutboxLimits? limits) => limits is null ? 0 : double.Max(
        effects / double.Max(1, 1.0 + limits.MaxEffects - limits.HeadroomEffects),
        bytes / double.Max(1, 1.0 + limits.MaxBytes - limits.HeadroomBytes));

    private static TimeSpan AgeOfOldest(IEnumerable<StoredEffect> effects) =>
        effects.MinBy(static effect => effect.EmittedMs)?.Age ?? default;

    private static string[] Describe(LostEffects? lost) => lost is null ? [] :
    [
        $"the outbox's database was restored without up to {lost.MaxCount} effects that cannot be sent again, between "
        + $"{lost.FirstId} and {lost.LastId}. Repair the data, then pass the last ID to "
        + "OutboxDispatcher.AcceptLossAsync",
    ];

    private static IEnumerable<string> Problems(
        PendingEffects pending, OutboxLimits? limits, TimeSpan overdueAfter, string? failure, bool needsKeyOf)
    {
        if (UsageOf(pending.Count, pending.Bytes, limits) is >= NearlyFull and double usage)
        {
            yield return $"the outbox is {(usage < 1 ? "nearly full" : "full and refuses commands")}, with "
                + $"{pending.Count} effects of {pending.Bytes} bytes. Repair the sink, purge the largest keys "
                + "(OutboxDispatcher.GetLargestKeys, PurgeAsync) or raise OutboxLimits"
                + (needsKeyOf ? ". If one key fills it, override KeyOf so that the others continue" : "");
        }

        if (pending.ParkedAfter(default).FirstOrDefault() is { } parked)
        {
            yield return $"the outbox has {pending.ParkedCount} parked key(s), such as {Quote(parked.Key)}: "
                + $"{Quote(parked.Parking!.Reason)}. Remove the cause and call OutboxDispatcher.RetryAsync, or give "
                + "up with DiscardAsync or PurgeAsync";
        }

        if (limits is { HasShare: true } && pending.Queues.FirstOrDefault(limits.IsFull) is { } full)
        {
            yield return $"the outbox refuses commands for keys that hold {limits.MaxKeyPercent}% of it, such as "
                + $"{Quote(full.Head.Key)}. Repair their destination, purge them or raise "
                + "OutboxLimits.MaxKeyPercent"
                + (needsKeyOf ? ". If such a key still grows, override KeyOf so that it names the key" : "");
        }

        StoredEffect? oldest = pending.Heads.Where(static it => it.Parking is null).MinBy(static it => it.EmittedMs);
        if (oldest?.Age is { } waited && waited >= overdueAfter)
        {
            yield return $"the outbox cannot deliver or is behind: an effect has waited {(long)waited.TotalSeconds} s. "
                + $"Its key is {Quote(oldest.Key)}. Check the sink, and that the leader runs a dispatcher. "
                + (failure is null ? "The leader logs its failures" : $"The last failure here was {Quote(failure)}");
        }
    }
}
