using System.Collections.Generic;

namespace CoreEngine.Recipes.Storage;

/// <summary>Everything that a group stores about its keys.</summary>
internal sealed class StoreState(StoreLimits limits)
{
    /// <summary>Removals per entry while over a bound: more than the largest entry can add, in bytes too.</summary>
    private const int PressureBudget = 16_384;

    internal StoreLimits Limits => limits;

    /// <summary>Every later prepare and commit gets a higher timestamp, so a read up to here can change only through
    /// an intent that exists already. It is never below an applied entry's stamp or a version's timestamp.</summary>
    internal ulong Clock { get; private set; }

    internal VersionTable Versions { get; } = new();

    internal LockTable Locks { get; } = new();

    internal DecisionTable Decisions { get; } = new();

    internal List<SnapshotPin> Pins { get; } = [];

    internal bool IsFull => Versions.LiveBytes >= limits.LiveBytesMax;

    internal ulong Digest
    {
        get
        {
            StableHash hash = new StableHash(Clock).Add(Versions.Horizon).Add(Decisions.Floor)
                .Add(Versions.Digest).Add(Locks.Digest).Add(Decisions.Digest);
            foreach (SnapshotPin pin in Pins)
            {
                hash = hash.Add(pin.Nonce).Add(pin.Timestamp).Add(pin.Expiry);
            }

            return hash.Value;
        }
    }

    /// <summary>The first stamp at which a command collects something for its age, or the maximum.</summary>
    internal ulong CollectAt
    {
        get
        {
            ulong? needed = Versions.CollectableAt;
            ulong version = needed + HybridTime.Of(limits.VersionRetention) ?? ulong.MaxValue;
            foreach (SnapshotPin pin in Pins)
            {
                version = pin.Timestamp < needed ? ulong.Max(version, pin.Expiry + 1) : version;
            }

            return ulong.Min(version, Decisions.Oldest + HybridTime.Of(limits.DecisionRetention) + 1 ?? ulong.MaxValue);
        }
    }

    internal void AdvanceClock(ulong timestamp) => Clock = ulong.Max(Clock, timestamp);

    /// <summary>Returns a timestamp that is above every earlier one and not below <paramref name="least"/>.</summary>
    internal ulong Tick(ulong least = 0) => Clock = ulong.Max(Clock + 1, least);

    /// <summary>Removes expired pins, and a bounded number of old versions and decisions.</summary>
    /// <param name="stamp">The current entry's stamp.</param>
    /// <param name="budget">How many of each to remove because of their age.</param>
    internal void Collect(ulong stamp, int budget)
    {
        ulong pinned = ExpirePins(stamp);
        ulong aged = ulong.Min(pinned, HybridTime.Before(stamp, limits.VersionRetention));
        for (int i = 0; i < PressureBudget; i++)
        {
            ulong upTo = Versions.OldBytes > limits.PinnedBytesMax ? Clock
                : Versions.OldBytes > limits.OldBytesMax ? pinned
                : i < budget ? aged
                : 0;
            if (!Versions.TryCollect(upTo))
            {
                break;
            }
        }

        ulong expired = HybridTime.Before(stamp, limits.DecisionRetention);
        for (int i = 0; i < PressureBudget; i++)
        {
            if (!Decisions.TryEvict(i < budget ? expired : 0, limits.DecisionsMax))
            {
                break;
            }
        }
    }

    /// <returns>The lowest timestamp that is still pinned, or the clock.</returns>
    private ulong ExpirePins(ulong stamp)
    {
        ulong pinned = Clock;
        for (int i = Pins.Count - 1; i >= 0; i--)
        {
            if (Pins[i].Expiry < stamp)
            {
                Pins.RemoveAt(i);
            }
            else
            {
                pinned = ulong.Min(pinned, Pins[i].Timestamp);
            }
        }

        return pinned;
    }
}
