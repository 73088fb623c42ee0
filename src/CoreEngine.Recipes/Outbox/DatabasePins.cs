using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Chooses <see cref="DeliveryHistory.Pins"/> during one <see cref="DispatcherEpoch"/>.</summary>
/// <remarks>An effect identifies its database through the application's routing. A name could not: a connection string
/// may change, and an ID in the database is lost with it.</remarks>
internal sealed class DatabasePins(EffectBacklog backlog)
{
    private const int PinsMax = 1024;

    /// <summary>The acknowledged effects whose database is known, until a later one replaces them.</summary>
    private readonly ConcurrentDictionary<EffectPosition, (string Database, long Count)> _located = [];

    /// <summary>Reads the optional end of a report or a snapshot.</summary>
    internal static EffectPosition[] Read(ref WireReader reader)
    {
        if (reader.IsComplete)
        {
            return [];
        }

        EffectPosition[] pins = reader.ReadList(PinsMax, EffectPosition.Read);
        reader.Require(pins.Length > 0);
        return pins;
    }

    internal static void Write(IReadOnlyCollection<EffectPosition> pins, IBufferWriter<byte> writer)
    {
        if (pins.Count > 0)
        {
            writer.WriteCount(pins.Count);
            foreach (EffectPosition pin in pins.Order())
            {
                pin.Write(writer);
            }
        }
    }

    internal void Locate(IEnumerable<StoredEffect> retained, string database)
    {
        foreach (StoredEffect effect in retained)
        {
            _located[effect.Position] = (database, effect.SinkCount);
        }
    }

    /// <summary>Returns the pins to replicate with some reports. A pin stays while its database is unknown.</summary>
    internal EffectPosition[] Choose(IEnumerable<DeliveryReport> reports, bool hasSeveral)
    {
        foreach (DeliveryReport report in reports.Where(static report => report.Database is not null))
        {
            // A purged effect will not be retained.
            if (backlog.Read((pending, _) => pending.Find(report.Position)) is not null)
            {
                _located[report.Position] = (report.Database!, report.SinkCount);
            }
        }

        (HashSet<EffectPosition> pins, int retained) = backlog.Read(static (_, it) => (it.Pins.ToHashSet(), it.Count));
        bool isEnabled = pins.Count > 0 || (hasSeveral && retained > 0);
        HashSet<string> databases = [];
        foreach (var item in _located.ToArray().OrderByDescending(it => (it.Value.Count, pins.Contains(it.Key))))
        {
            if (databases.Count < PinsMax && databases.Add(item.Value.Database))
            {
                _ = pins.Add(item.Key);
            }
            else
            {
                _ = pins.Remove(item.Key);
                _ = _located.TryRemove(item);
            }
        }

        return isEnabled ? [.. pins.OrderDescending().Take(PinsMax)] : [];
    }
}
