using System;
using System.Buffers;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The state machine of the map's group. A command's reply is one <see cref="StoreRefusalCode"/>.</summary>
internal sealed class MapMachine : IStoreMachine
{
    private readonly ArrayBufferWriter<byte> _reply = new();
    private readonly uint _group;
    private ReadOnlyMemory<byte> _encoded;

    internal MapMachine(uint group)
    {
        _group = group;
        State = new MapState { NextGroup = group + 1 };
    }

    public bool InlineSafe => false;

    public ulong StateDigest { get; private set; }

    internal MapState State
    {
        get;
        private set
        {
            field = value;
            _encoded = value.Encode();
            StateDigest = ShardingWire.Hash(_encoded.Span);
        }
    }

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies) =>
        MachineReplies.Apply(this, _reply, batch, ref replies);

    public GroupOutcome Execute(ReadOnlySpan<byte> command, EntryPosition entry, ArrayBufferWriter<byte> reply)
    {
        var reader = new WireReader(command);
        var operation = (MapOperation)reader.ReadOperation();
        StoreRefusalCode? result = State.OutdatedBy != 0 ? StoreRefusalCode.MapOutdated : operation switch
        {
            MapOperation.Create => Create(ref reader),
            MapOperation.Begin => Begin(ref reader),
            MapOperation.Advance => Advance(entry.Stamp, ref reader),
            MapOperation.Stop => Stop(ref reader),
            MapOperation.Observe => Observe(ref reader),
            _ => null,
        };
        if (result is not { } code)
        {
            return GroupOutcome.Refused;
        }

        reply.WriteByte((byte)code);
        return GroupOutcome.Applied;
    }

    public GroupOutcome Query(ReadOnlySpan<byte> query, ArrayBufferWriter<byte> reply)
    {
        var reader = new WireReader(query);
        reader.Require(reader.ReadOperation() == (byte)MapOperation.Read);
        ulong digest = reader.ReadUInt64();
        if (!reader.IsComplete)
        {
            return GroupOutcome.Refused;
        }

        reply.Write(digest == StateDigest ? [] : _encoded.Span);
        return GroupOutcome.Applied;
    }

    public ISnapshot Capture() => new BytesSnapshot(_encoded);

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        ReadOnlyMemory<byte> bytes = await BytesSnapshot.ReadAsync(reader, cancellationToken).ConfigureAwait(false);
        State = MapState.Decode(bytes.Span)
            ?? throw new InvalidDataException("The snapshot of the range map is malformed or from a newer release.");
    }

    private StoreRefusalCode? Create(ref WireReader reader)
    {
        List<(StoreKey Start, uint Group)> ranges = [];
        var groups = ImmutableSortedDictionary.CreateBuilder<uint, Placement>();
        uint next = _group + 1;
        int limit = int.Max(MapState.MaxRanges, State.IsRestoring ? State.Owners.Count : 0);
        for (int count = reader.ReadCount(limit); count > 0; count--, next++)
        {
            StoreKey start = reader.ReadBound();
            groups[next] = reader.ReadPlacement() with { Group = next };
            reader.Require(groups[next].Replicas.Length > 0);
            reader.Require(ranges.Count == 0 ? start.Length == 0 : ranges[^1].Start < start);
            ranges.Add((start, next));
        }

        if (!reader.IsComplete || ranges.Count == 0)
        {
            return null;
        }

        if (State.Version != 0)
        {
            return StoreRefusalCode.VersionChanged;
        }

        return Set(State with { Version = 1, NextGroup = next, Owners = new(ranges), Groups = groups.ToImmutable() });
    }

    private StoreRefusalCode? Begin(ref WireReader reader)
    {
        UInt128 id = reader.ReadMoveId();
        ulong expected = reader.ReadVarint();
        KeyRange range = reader.ReadRange();
        Placement target = reader.ReadPlacement();
        if (!reader.IsComplete || (target.Group == 0 && target.Replicas.Length == 0))
        {
            return null;
        }

        if (State.Move?.Id == id || State.ResultOf(id) is not null)
        {
            return StoreRefusalCode.None;
        }

        if (State.Version != expected || State.HasWork)
        {
            return State.Version != expected ? StoreRefusalCode.VersionChanged : StoreRefusalCode.MoveInProgress;
        }

        return State.Owners.ValueOf(range) is { } source
            ? Begin(new PendingMove(id, range, source, target.Group, StoreRefusalCode.None), target.Replicas)
            : StoreRefusalCode.RangesOverlap;
    }

    private StoreRefusalCode Begin(PendingMove move, uint[] replicas)
    {
        MapState next = State;
        if (move.Target == 0)
        {
            move = move with { Target = next.NextGroup };
            next = next with
            {
                NextGroup = move.Target + 1,
                Groups = next.Groups.Add(move.Target, new Placement(move.Target, replicas)),
            };
        }

        if (move.Target == move.Source || !next.Groups.ContainsKey(move.Target))
        {
            return StoreRefusalCode.InvalidTarget;
        }

        // A cancelled move can leave the map slightly over its limits. A move that does not add ranges is the way back.
        RangeTable<uint> owners = next.Owners.With(move.Remaining, move.Target);
        bool fits = next.NextGroup - _group <= MapState.GroupIds
            && (next.Fits(owners) || owners.Count < next.Owners.Count);
        return fits ? Set(next with { Version = next.Version + 1, Move = move }) : StoreRefusalCode.MapFull;
    }

    private StoreRefusalCode? Advance(ulong stamp, ref WireReader reader)
    {
        ulong version = reader.ReadVarint();
        KeyRange? moved = reader.ReadBool() ? reader.ReadRange() : null;
        if (!reader.IsComplete)
        {
            return null;
        }

        if (version != State.Version || version == 0 || !State.HasWork)
        {
            return StoreRefusalCode.VersionChanged;
        }

        // A restored map continues at the time in milliseconds, above the versions that callers hold from before.
        ulong least = State.IsRestoring ? stamp / HybridTime.Of(TimeSpan.FromMilliseconds(1)) : 0;
        MapState next = State with { Version = ulong.Max(version + 1, least), IsRestoring = false };
        if (State.Move is not { } move)
        {
            return Set(next);
        }

        return moved is { } slice ? Advance(next, move, slice)
            : move.Stop != StoreRefusalCode.None ? Set(next.Finish(move, move.Stop))
            : StoreRefusalCode.InvalidRange;
    }

    private StoreRefusalCode Advance(MapState next, PendingMove move, KeyRange slice)
    {
        if (slice.Start != move.Remaining.Start || !move.Remaining.Contains(slice))
        {
            return StoreRefusalCode.InvalidRange;
        }

        next = next with { Owners = next.Owners.With(slice, move.Target) };
        return Set(move.Remaining.After(slice) is { } rest
            ? next with { Move = move with { Remaining = rest } }
            : next.Finish(move, StoreRefusalCode.None));
    }

    private StoreRefusalCode? Stop(ref WireReader reader)
    {
        UInt128 id = reader.ReadMoveId();
        var reason = (StoreRefusalCode)reader.ReadByte();
        if (!reader.IsComplete || reason is not (StoreRefusalCode.Cancelled or StoreRefusalCode.StoreFull))
        {
            return null;
        }

        return State.Move is { Stop: StoreRefusalCode.None } move && move.Id == id
            ? Set(State with { Move = move with { Stop = reason } })
            : StoreRefusalCode.None;
    }

    private StoreRefusalCode? Observe(ref WireReader reader)
    {
        ulong version = reader.ReadVarint();
        return !reader.IsComplete ? null
            : version > State.Version ? Set(State with { OutdatedBy = version })
            : StoreRefusalCode.None;
    }

    private StoreRefusalCode Set(MapState next)
    {
        State = next;
        return StoreRefusalCode.None;
    }
}
