using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>The owner of an actor ID.</summary>
/// <param name="Incarnation">The incarnation under which the replica requested the ID.</param>
/// <param name="Reason">Why the actor was retired; None while it is live.</param>
/// <param name="RetiredAt">The log index of its retirement; 0 while it is live.</param>
internal readonly record struct ControlActor(
    uint Replica, ulong Incarnation, RetireReason Reason = RetireReason.None, ulong RetiredAt = 0);

/// <summary>All actors. IDs start at 1 and are never reused; 0 is the control group itself.</summary>
internal sealed class ControlActors
{
    /// <summary>Lower than a dot allows, because a cut's two vectors must fit into one entry.</summary>
    internal const int Max = 16 * 1024;

    /// <summary>Every actor ever assigned, at the index of its ID minus 1.</summary>
    private readonly List<ControlActor> _actors = [];

    /// <summary>Maps a replica to its only live actor. Contains exactly the actors that are not retired.</summary>
    private readonly Dictionary<uint, ushort> _live = [];

    /// <summary>The number of IDs assigned, which is also the highest.</summary>
    internal int Count => _actors.Count;

    internal int Retired => _actors.Count - _live.Count;

    internal ControlActor this[int id] => _actors[id - 1];

    /// <summary>The actor ID assigned to an incarnation, live or retired; 0 if none.</summary>
    internal ushort Find(uint replica, ulong incarnation)
    {
        int index = _actors.FindIndex(actor => actor.Replica == replica && actor.Incarnation == incarnation);
        return (ushort)(index + 1);
    }

    /// <summary>A replica's live actor ID; 0 if it has none.</summary>
    internal ushort LiveOf(uint replica) => _live.GetValueOrDefault(replica);

    internal bool IsLive(int id) =>
        id > 0 && id <= Count && this[id].Reason == RetireReason.None;

    internal ushort Add(uint replica, ulong incarnation)
    {
        Invariant.Holds(_actors.Count < Max);
        Invariant.Holds(LiveOf(replica) == 0);
        _actors.Add(new ControlActor(replica, incarnation));
        _live.Add(replica, (ushort)_actors.Count);
        return (ushort)_actors.Count;
    }

    internal void Retire(ushort id, RetireReason reason, ulong index)
    {
        Invariant.Holds(reason != RetireReason.None);
        Invariant.Holds(this[id].Reason == RetireReason.None);
        _actors[id - 1] = this[id] with { Reason = reason, RetiredAt = index };
        _ = _live.Remove(this[id].Replica);
    }

    internal void Write(ByteBuffer target)
    {
        target.Varint((ulong)_actors.Count);
        foreach (ControlActor actor in _actors)
        {
            target.Varint(actor.Replica);
            target.Varint(actor.Incarnation);
            target.Varint((ulong)actor.Reason);
            target.Varint(actor.RetiredAt);
        }
    }

    /// <returns>False if the bytes are malformed.</returns>
    internal bool TryRead(ref ControlReader reader)
    {
        bool isValid = true;
        for (ulong left = reader.Next(Max); left > 0 && isValid; left--)
        {
            var actor = new ControlActor(
                reader.NextId(),
                reader.Next(),
                (RetireReason)reader.Next((ulong)RetireReason.Copied),
                reader.Next());
            _actors.Add(actor);
            bool isLive = actor.Reason == RetireReason.None;
            isValid = reader.IsValid && isLive == (actor.RetiredAt == 0)
                && (!isLive || _live.TryAdd(actor.Replica, (ushort)_actors.Count));
        }

        return isValid && reader.IsValid;
    }
}
