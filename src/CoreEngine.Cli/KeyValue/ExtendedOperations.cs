using System;

namespace CoreEngine.Cli.KeyValue;

/// <summary>Multi-key writes and expiry, built from the store's primitives. Each applies wholly or not at all.
/// </summary>
internal static class ExtendedOperations
{
    private const int RemovalsPerTick = 1024;

    private static KeyValueReply Full => KeyValueReply.Refuse(KeyValueError.OutOfMemory);

    internal static KeyValueReply Execute(KeyValueStore store, in KeyValueCommand command) => command.Operation switch
    {
        KeyValueOperation.SetMany => SetMany(store, command.Keys, ifAbsent: false),
        KeyValueOperation.SetManyIfAbsent => SetMany(store, command.Keys, ifAbsent: true),
        KeyValueOperation.SetExpiring => Set(store, command.Key, command.Second, Expiry.Read(command.Third)),
        KeyValueOperation.Expire => Expire(store, command.Key, Expiry.Read(command.Second)),
        KeyValueOperation.Persist => Persist(store, command.Key),
        _ => KeyValueReply.Number(store.RemoveDue(RemovalsPerTick)),
    };

    private static KeyValueReply SetMany(KeyValueStore store, KeyValueParts pairs, bool ifAbsent)
    {
        long charge = 0;
        KeyValueParts scan = pairs;
        while (scan.TryRead(out ReadOnlySpan<byte> key) && scan.TryRead(out ReadOnlySpan<byte> value))
        {
            if (ifAbsent && store.TryGet(key, out _))
            {
                return KeyValueReply.Nil;
            }

            charge += KeyValueStore.ChargeOf(key.Length + value.Length);
        }

        if (!store.HasRoom(charge))
        {
            return Full;
        }

        while (pairs.TryRead(out ReadOnlySpan<byte> key) && pairs.TryRead(out ReadOnlySpan<byte> value))
        {
            store.Put(key, value, Deadlines.Never);
        }

        return KeyValueReply.Ok;
    }

    private static KeyValueReply Set(
        KeyValueStore store, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry)
    {
        if (!expiry.Allows(store.TryGet(key, out _)))
        {
            return KeyValueReply.Nil;
        }

        if (!store.HasRoom(KeyValueStore.ChargeOf(key.Length + value.Length) + Deadlines.ChargeOf(key.Length)))
        {
            return Full;
        }

        long deadline = expiry.Has(ExpiryOptions.Keep) ? store.Deadlines.Of(key) : expiry.DeadlineAt(store.NowMs);
        store.Put(key, value, deadline);
        return KeyValueReply.Ok;
    }

    private static KeyValueReply Expire(KeyValueStore store, ReadOnlySpan<byte> key, Expiry expiry)
    {
        long deadline = expiry.DeadlineAt(store.NowMs);
        return !store.TryGet(key, out _) || !expiry.Allows(store.Deadlines.Of(key), deadline) ? KeyValueReply.Number(0)
            : store.TrySetDeadline(key, deadline) ? KeyValueReply.Number(1)
            : Full;
    }

    private static KeyValueReply Persist(KeyValueStore store, ReadOnlySpan<byte> key) => KeyValueReply.Number(
        store.Deadlines.Of(key) != Deadlines.Never && store.TrySetDeadline(key, Deadlines.Never) ? 1 : 0);
}
