using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>The awareness states of a room's clients at all replicas (docs/internals/yjs.md). Thread-safe.</summary>
/// <remarks>A state belongs to the connection or peer that first reported it, until that one removes it.</remarks>
internal sealed class Presence(Action<byte[]> broadcast, TimeSpan renewal)
{
    private const int StateBytesMax = 64 << 10;
    private const int LocalBytesMax = 512 << 10;
    private const int RemovedMax = 1024;

    private readonly Lock _gate = new();
    private readonly Dictionary<long, State> _states = [];

    /// <summary>The encoding of an empty list of states.</summary>
    internal static ReadOnlySpan<byte> NoStates => [0];

    private IEnumerable<State> Local => _states.Values.Where(static state => state.Owner is Connection);

    /// <summary>Includes removed states. A client that finds its own among them announces itself again.</summary>
    internal byte[] EncodeAll() => Locked(() => Messages.Awareness(Encode([.. _states.Values])));

    internal byte[] EncodeLocal() => Locked(() => Encode([.. Local]));

    /// <summary>Takes a connection's own state from its message, and returns true if that changed.</summary>
    /// <remarks>A state that exceeds a limit is dropped, so that presence never keeps a client from editing.</remarks>
    internal bool Update(Connection owner, ReadOnlySpan<byte> update, SendQueue outbox, out bool isDropped)
    {
        isDropped = false;
        bool hasChanged = false;
        lock (_gate)
        {
            // Clients echo the states that they receive, which are either owned or have an old clock.
            foreach (State state in Decode(update, owner).Where(IsAccepted))
            {
                List<State> others = [.. Local.Where(other => other.Client != state.Client)];
                if (others.Exists(other => other.Owner == owner))
                {
                    continue;
                }

                int free = LocalBytesMax - others.Sum(static other => other.Json.Length);
                if (state.Owner is not null && state.Json.Length > int.Min(StateBytesMax, free))
                {
                    isDropped = true;
                    continue;
                }

                bool isFirst = _states.GetValueOrDefault(state.Client)?.Owner is null;
                hasChanged = Set([state]);
                if (isFirst && state.Clock < int.MaxValue)
                {
                    // A client that comes from another replica repeats its clock, which the others remember as
                    // removed. It adopts this higher one, and announces itself again.
                    outbox.Add(Messages.Awareness(Encode([state with { Clock = state.Clock + 1 }])));
                }
            }
        }

        return hasChanged;
    }

    /// <summary>Replaces all states of a peer or connection, and returns true if any changed.</summary>
    internal bool Replace(object owner, ReadOnlySpan<byte> update)
    {
        List<State> states = Decode(update, owner);
        HashSet<long> clients = [.. states.Select(static state => state.Client)];
        bool IsGone(State state) => state.Owner == owner && !clients.Contains(state.Client);
        return Locked(() => Set([.. states.Where(IsAccepted), .. Removed(IsGone)]));
    }

    /// <summary>Removes the states of silent connections, and returns true if there were any.</summary>
    internal bool Expire()
    {
        long oldest = Ambient.TickCount - (long)renewal.TotalMilliseconds;
        return Locked(() => Set([.. Removed(state => state.Owner is Connection && state.Time < oldest)]));
    }

    private static List<State> Decode(ReadOnlySpan<byte> update, object owner)
    {
        var reader = new Lib0Reader(update);
        List<State> states = [];
        int count = reader.ReadCount();
        reader.Require(count <= ushort.MaxValue, "it has more than 65,535 states");
        for (; count > 0 && reader.Error is null; count--)
        {
            long client = reader.ReadNumber();
            long clock = reader.ReadNumber();
            ReadOnlySpan<byte> json = reader.ReadString().Trim(" \t\r\n"u8);
            reader.Require(YjsUpdate.IsJson(json), "a state is not JSON, or is nested too deeply");
            states.Add(new(client, clock, json.ToArray(), json.SequenceEqual("null"u8) ? null : owner, owner));
        }

        return reader.Finish() ? states : throw Messages.Refused(reader.Error);
    }

    private static byte[] Encode(List<State> states)
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteNumber(states.Count);
        foreach (State state in states)
        {
            writer.WriteNumber(state.Client);
            writer.WriteNumber(state.Clock);
            writer.WriteBytes(state.Json);
        }

        return writer.WrittenSpan.ToArray();
    }

    private bool IsAccepted(State state)
    {
        State? known = _states.GetValueOrDefault(state.Client);
        bool isRemoval = state.Owner is null;
        if (known?.Owner is null)
        {
            return !isRemoval && (known is null || state.Clock > known.Clock);
        }

        return known.Owner == state.Sender && (state.Clock > known.Clock || (isRemoval && state.Clock == known.Clock));
    }

    private IEnumerable<State> Removed(Func<State, bool> which) =>
        _states.Values.Where(which).Select(static it => new State(it.Client, it.Clock, [.. "null"u8], null, null));

    private bool Set(List<State> states)
    {
        foreach (State state in states)
        {
            _states[state.Client] = state;
        }

        if (states.Exists(static state => state.Owner is null))
        {
            State[] removed = [.. _states.Values.Where(static state => state.Owner is null)];
            foreach (State state in removed.OrderByDescending(static state => state.Time).Skip(RemovedMax))
            {
                _ = _states.Remove(state.Client);
            }
        }

        if (states.Count > 0)
        {
            broadcast(Messages.Awareness(Encode(states)));
        }

        return states.Count > 0;
    }

    private T Locked<T>(Func<T> action)
    {
        lock (_gate)
        {
            return action();
        }
    }

    /// <summary>A removed state has no owner, and keeps its clock so that late echoes cannot bring it back.</summary>
    private sealed record State(long Client, long Clock, byte[] Json, object? Owner, object? Sender)
    {
        internal long Time { get; } = Ambient.TickCount;
    }
}
