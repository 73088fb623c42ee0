using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>Who has written under a number.</summary>
/// <param name="Replica">Where.</param>
/// <param name="Incarnation">In which life of its documents.</param>
/// <param name="Reason">Why it writes no more; None while it does.</param>
/// <param name="RetiredAt">The command that retired it; 0 while it writes.</param>
internal readonly record struct ControlActor(
    uint Replica, ulong Incarnation, RetireReason Reason = RetireReason.None, ulong RetiredAt = 0);

/// <summary>The actors by number, from 1, each given once and never again; 0 is the control group itself.</summary>
internal sealed class ControlActors
{
    /// <summary>Fewer than a dot has room for: a cut, two vectors of them, must fit into one entry.</summary>
    internal const int Max = 16 * 1024;

    private readonly List<ControlActor> _actors = [];

    /// <summary>The number under which each replica writes now; of one that has retired, none.</summary>
    private readonly Dictionary<uint, ushort> _live = [];

    /// <summary>The newest number; all below were given too.</summary>
    internal int Count => _actors.Count;

    /// <summary>How many of them are retired.</summary>
    internal int Retired => _actors.Count - _live.Count;

    internal ControlActor this[int number] => _actors[number - 1];

    /// <summary>The number of an incarnation; 0 when it has none.</summary>
    internal ushort Find(uint replica, ulong incarnation)
    {
        int place = _actors.FindIndex(actor => actor.Replica == replica && actor.Incarnation == incarnation);
        return (ushort)(place + 1);
    }

    /// <summary>The number under which a replica writes now; 0 when there is none: it has one at most.</summary>
    internal ushort LiveOf(uint replica) => _live.GetValueOrDefault(replica);

    /// <summary>The number was given, and is not retired.</summary>
    internal bool IsLive(int number) =>
        number > 0 && number <= Count && this[number].Reason == RetireReason.None;

    internal ushort Add(uint replica, ulong incarnation)
    {
        Invariant.Holds(_actors.Count < Max);
        Invariant.Holds(LiveOf(replica) == 0);
        _actors.Add(new ControlActor(replica, incarnation));
        _live.Add(replica, (ushort)_actors.Count);
        return (ushort)_actors.Count;
    }

    internal void Retire(ushort number, RetireReason reason, ulong index)
    {
        Invariant.Holds(reason != RetireReason.None);
        Invariant.Holds(this[number].Reason == RetireReason.None);
        _actors[number - 1] = this[number] with { Reason = reason, RetiredAt = index };
        _ = _live.Remove(this[number].Replica);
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

    /// <returns>False when the bytes make no sense.</returns>
    internal bool TryRead(ref ControlReader reader)
    {
        bool isSound = true;
        for (ulong left = reader.Next(Max); left > 0 && isSound; left--)
        {
            var actor = new ControlActor(
                reader.NextNumber(),
                reader.Next(),
                (RetireReason)reader.Next((ulong)RetireReason.Copied),
                reader.Next());
            _actors.Add(actor);
            bool isLive = actor.Reason == RetireReason.None;
            isSound = reader.IsSound && isLive == (actor.RetiredAt == 0)
                && (!isLive || _live.TryAdd(actor.Replica, (ushort)_actors.Count));
        }

        return isSound && reader.IsSound;
    }
}
