using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>An event by its actor and its sequence.</summary>
internal readonly record struct ModelEvent(ushort Actor, ulong Sequence);

/// <summary>A replica of one document as the control group's rules want it: it takes events in causal order, and news
/// in order.</summary>
internal sealed class ModelReplica(uint number)
{
    private readonly Dictionary<ushort, ulong?> _fences = [];

    internal uint Number => number;

    internal ulong Incarnation { get; private set; } = 1;

    /// <summary>Under which it writes; 0 while it has none.</summary>
    internal ushort Actor { get; set; }

    /// <summary>The command that gave it its actor: before it has the cut of that time it writes nothing.</summary>
    internal ulong AssignedAt { get; set; }

    internal ulong Seen { get; private set; }

    internal ulong Version { get; set; }

    internal ulong[] Applied { get; private set; } = new ulong[64];

    /// <summary>What the control group had ordered when it got its number.</summary>
    private ulong _floor;

    /// <summary>Strict operations that it has been told, and takes when what they depend on is there.</summary>
    internal HashSet<ulong> Ordered { get; } = [];

    /// <summary>It has consumed the news up to the command that gave it its first number: before that it takes nothing,
    /// for it does not know who is fenced.</summary>
    private bool _hasBegun;

    /// <summary>It has more of a retired actor than all others are to have.</summary>
    internal bool IsBeyondFinal => _fences.Any(fence => fence.Value is { } final && Applied[fence.Key] > final);

    internal bool MayWrite => Actor != 0 && _hasBegun && Seen >= AssignedAt && Applied[0] >= _floor;

    /// <summary>Its number was retired: it goes on under another, with what it has.</summary>
    internal void Renew() => Incarnation++;

    /// <summary>Its state is lost; others have what they were given.</summary>
    internal void Forget()
    {
        Incarnation++;
        Actor = 0;
        Seen = 0;
        Applied = new ulong[64];
        _hasBegun = false;
        _fences.Clear();
        Ordered.Clear();
    }

    /// <summary>It may take the next event of an actor.</summary>
    internal bool MayTake(ModelEvent next, ReadOnlySpan<ulong> depends)
    {
        bool isFenced = _fences.TryGetValue(next.Actor, out ulong? final) && (final is null || next.Sequence > final);
        return _hasBegun && !isFenced && next.Sequence == Applied[next.Actor] + 1 && IsReady(depends);
    }

    /// <summary>What an event rests on is here, or lies beyond the end of who wrote it: nobody will ever have
    /// that.</summary>
    private bool IsReady(ReadOnlySpan<ulong> depends)
    {
        bool isReady = true;
        for (int actor = 0; actor < depends.Length; actor++)
        {
            bool hasEnded = _fences.TryGetValue((ushort)actor, out ulong? final) && Applied[actor] >= final;
            isReady &= hasEnded || Applied[actor] >= depends[actor];
        }

        return isReady;
    }

    internal void Take(ModelEvent next) => Applied[next.Actor] = next.Sequence;

    /// <summary>Takes in what the control group tells.</summary>
    /// <returns>The strict operations among it.</returns>
    internal List<(ModelEvent Event, ulong[] Depends)> Consume(ReadOnlySpan<byte> news)
    {
        var ordered = new List<(ModelEvent, ulong[])>();
        var reader = new ControlUpdateReader(news);
        Xunit.Assert.Equal(Seen, reader.Since);
        while (reader.MoveNext())
        {
            switch (reader.Kind)
            {
                case UpdateKind.Strict:
                    _ = Ordered.Add(reader.Sequence);
                    ordered.Add((new ModelEvent(0, reader.Sequence), reader.Vector));
                    break;
                case UpdateKind.Fence:
                    _fences[reader.Actor] = null;
                    Actor = reader.Actor == Actor ? (ushort)0 : Actor;
                    break;
                default:
                    _fences[reader.Actor] = reader.Sequence;
                    break;
            }
        }

        Xunit.Assert.True(reader.IsValid);
        _floor = Seen < AssignedAt && reader.Through >= AssignedAt ? reader.Orders : _floor;
        Seen = reader.Through;
        _hasBegun |= Actor != 0 && Seen >= AssignedAt;
        return ordered;
    }

    /// <summary>What it would tell now.</summary>
    internal ControlReport Report(uint document) => new(
        document, Actor, ++Version, Seen, Applied[Actor], Applied.AsSpan().TrimEnd(0UL).ToArray());

    public override string ToString() => $"{number} as {Actor}, seen {Seen}: {string.Join(' ', Applied.Take(12))}";
}
