using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// The boots of each actor: the sequence at which each process start began to write, and its boot ID. If two replicas
/// disagree, two writers used one actor ID: a directory was copied or restored from an old backup.
/// </summary>
internal sealed class ActorBoots
{
    /// <summary>Boots kept per actor. The writes of a directory copy older than that may be applied twice.</summary>
    private const int KeptMax = 64;

    private List<(ulong First, ulong BootId)>?[] _actors = [];

    internal void Begin(int actor, ulong first, ulong bootId)
    {
        if (actor >= _actors.Length)
        {
            System.Array.Resize(ref _actors, int.Max(actor + 1, 2 * _actors.Length));
        }

        List<(ulong, ulong)> boots = _actors[actor] ??= [];
        if (boots.Count == KeptMax)
        {
            boots.RemoveAt(0);
        }

        boots.Add((first, bootId));
    }

    /// <summary>The ID of the boot in which an event was written; 0 if unknown.</summary>
    internal ulong At(int actor, ulong sequence) => Find(actor, sequence).BootId;

    /// <summary>The boot in which an event was written, with its first sequence; zeros if unknown.</summary>
    internal (ulong First, ulong BootId) Find(int actor, ulong sequence)
    {
        (ulong, ulong) found = default;
        foreach ((ulong First, ulong) begun in Of(actor))
        {
            found = begun.First <= sequence ? begun : found;
        }

        return found;
    }

    /// <summary>The ID of the boot that begins at exactly this sequence; 0 if none does.</summary>
    internal ulong BegunBy(int actor, ulong sequence)
    {
        foreach ((ulong first, ulong begun) in Of(actor))
        {
            if (first == sequence)
            {
                return begun;
            }
        }

        return 0;
    }

    /// <summary>The first sequence of the next boot; <see cref="ulong.MaxValue"/> if there is none.</summary>
    internal ulong NextAfter(int actor, ulong sequence)
    {
        foreach ((ulong first, _) in Of(actor))
        {
            if (first > sequence)
            {
                return first;
            }
        }

        return ulong.MaxValue;
    }

    /// <summary>The first sequence of the oldest known boot; 0 if none is known.</summary>
    internal ulong KnownFrom(int actor) => Of(actor) is { Count: > 0 } boots ? boots[0].First : 0;

    /// <summary>
    /// The last sequence, at most <paramref name="through"/>, up to which both sides have the same boots of an actor.
    /// Only boots that both still remember are compared.
    /// </summary>
    internal ulong AgreedThrough(int actor, ActorBoots other, ulong through)
    {
        ulong at = ulong.Max(KnownFrom(actor), other.KnownFrom(actor));
        bool areKnown = KnownFrom(actor) != 0 && other.KnownFrom(actor) != 0;
        while (areKnown && at <= through)
        {
            if (At(actor, at) != other.At(actor, at))
            {
                return at - 1;
            }

            at = ulong.Min(NextAfter(actor, at), other.NextAfter(actor, at));
        }

        return through;
    }

    /// <summary>Replaces an actor's boots with those from another table.</summary>
    /// <param name="since">Boots before the one that contains this sequence are left out.</param>
    internal void Adopt(ActorBoots other, int actor, ulong since = 0)
    {
        Forget(actor);
        List<(ulong First, ulong BootId)> boots = other.Of(actor);
        for (int i = other.IndexAt(actor, since); i < boots.Count; i++)
        {
            Begin(actor, boots[i].First, boots[i].BootId);
        }
    }

    /// <summary>Writes <c>varint count, count x (varint actor, varint first, u64 boot ID)</c>.</summary>
    internal void Write(ByteBuffer target) => Write(target, Nothing);

    /// <summary>Writes only the boots from the one that contains each actor's sequence in the vector on.</summary>
    internal void Write(ByteBuffer target, VersionVector common)
    {
        int count = 0;
        for (int actor = 0; actor < _actors.Length; actor++)
        {
            count += Of(actor).Count - IndexAt(actor, common[actor]);
        }

        target.Varint((ulong)count);
        for (int actor = 0; actor < _actors.Length; actor++)
        {
            List<(ulong First, ulong BootId)> boots = Of(actor);
            for (int i = IndexAt(actor, common[actor]); i < boots.Count; i++)
            {
                target.Varint((ulong)actor);
                target.Varint(boots[i].First);
                System.Buffers.Binary.BinaryPrimitives.WriteUInt64LittleEndian(target.Take(8), boots[i].BootId);
            }
        }
    }

    /// <summary>Replaces the contents with serialized boots.</summary>
    internal bool TryRead(scoped ref ByteReader source)
    {
        for (int actor = 0; actor < _actors.Length; actor++)
        {
            Forget(actor);
        }

        if (!source.TryCount(1 << 20, 10, out int count))
        {
            return false;
        }

        for (int i = 0; i < count; i++)
        {
            if (!source.TryVarint(out ulong actor) || actor > CrdtLimits.ActorsMax
                || !source.TryVarint(out ulong first)
                || !source.TryTake(8, out System.ReadOnlySpan<byte> bootId))
            {
                return false;
            }

            Begin((int)actor, first, System.Buffers.Binary.BinaryPrimitives.ReadUInt64LittleEndian(bootId));
        }

        return true;
    }

    /// <summary>The list index of the boot that contains a sequence; 0 if the sequence precedes all boots.</summary>
    private int IndexAt(int actor, ulong sequence)
    {
        List<(ulong First, ulong BootId)> boots = Of(actor);
        int index = 0;
        while (index + 1 < boots.Count && boots[index + 1].First <= sequence)
        {
            index++;
        }

        return index;
    }

    private void Forget(int actor)
    {
        if (Of(actor) is { Count: > 0 } boots)
        {
            boots.Clear();
        }
    }

    private List<(ulong First, ulong BootId)> Of(int actor) =>
        actor < _actors.Length && _actors[actor] is { } boots ? boots : None;

    private static readonly List<(ulong, ulong)> None = [];

    private static readonly VersionVector Nothing = new();
}
