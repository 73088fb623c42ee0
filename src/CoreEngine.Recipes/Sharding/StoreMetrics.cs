using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Linq;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Publishes each <see cref="RangeStatus"/> when a collector polls. Keys never appear in tags.</summary>
internal static class StoreMetrics
{
    internal static Meter Publish(string store, EngineReplica replica)
    {
        const string Prefix = "coreengine.store.";
        string id = replica.Replica.ToString(CultureInfo.InvariantCulture);
        var meter = new Meter(Engine.MeterName, null, [new("replica", id), new("store", store)]);
        _ = meter.CreateObservableGauge(Prefix + "size", Of(static it => it.Bytes), "By", "Current keys and values.");
        _ = meter.CreateObservableGauge(Prefix + "keys", Of(static it => it.Keys), null, "Stored keys.");
        Count("reads", static it => it.Reads, "Queries that this replica answered.");
        Count("writes", static it => it.Writes, "Commands that this replica applied.");
        Count("conflicts", static it => it.Conflicts, "Commands that were refused because a key had changed.");
        Count("lock_waits", static it => it.LockWaits, "Requests that had to wait for another transaction.");
        return meter;

        void Count(string name, Func<RangeStatus, long> value, string description) =>
            _ = meter.CreateObservableCounter(Prefix + name, Of(value), null, description);

        Func<IEnumerable<Measurement<long>>> Of(Func<RangeStatus, long> value) => () => replica.Statuses.Select(it =>
            new Measurement<long>(
                value(it), new("replica.id", id), new("store.name", store), new("group.id", (long)it.Group)));
    }
}
