using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Storage;

/// <summary>A part of a group's state, as ranges are moved and snapshots are stored.</summary>
/// <remarks>Every chunk starts with the clock, the horizon, the floor and the pins, because collection continues at
/// the source between two chunks. Tagged records follow.</remarks>
internal sealed class StoreChunk
{
    private readonly ArrayBufferWriter<byte> _writer = new();

    internal StoreChunk(ulong clock, ulong horizon, ulong floor, IReadOnlyList<SnapshotPin> pins)
    {
        _writer.WriteByte(StoreWire.Version);
        _writer.WriteVarint(clock);
        _writer.WriteVarint(horizon);
        _writer.WriteVarint(floor);
        _writer.WriteList(pins, static (writer, pin) =>
        {
            writer.WriteUInt64(pin.Nonce);
            writer.WriteVarint(pin.Timestamp);
            writer.WriteVarint(pin.Expiry);
        });
    }

    private enum Tag : byte
    {
        Version = 1,
        Reset = 2,
        Lock = 3,
        Decision = 4,
    }

    internal ReadOnlyMemory<byte> Bytes => _writer.WrittenMemory;

    internal bool HasRecords { get; private set; }

    /// <summary>Adds a chunk to a state.</summary>
    /// <returns>False if the chunk is malformed. The state is then unchanged.</returns>
    internal static bool TryImport(StoreState state, ReadOnlySpan<byte> chunk)
    {
        var reader = new WireReader(chunk);
        reader.Require(reader.ReadByte() == StoreWire.Version);
        (ulong clock, ulong horizon, ulong floor) =
            (reader.ReadTimestamp(), reader.ReadTimestamp(), reader.ReadTimestamp());
        SnapshotPin[] pins = reader.ReadList(int.MaxValue, static (ref WireReader pin) =>
            new SnapshotPin(pin.ReadUInt64(), pin.ReadTimestamp(), pin.ReadTimestamp()));
        var changes = new List<Action<StoreState>>();
        while (!reader.Rest.IsEmpty)
        {
            changes.Add(ReadRecord(ref reader));
        }

        if (!reader.IsComplete)
        {
            return false;
        }

        state.AdvanceClock(clock);
        state.Versions.RaiseHorizon(horizon);
        state.Decisions.RaiseFloor(floor);
        state.Pins.AddRange(Array.FindAll(pins, pin => !state.Pins.Exists(known => known.Nonce == pin.Nonce)));
        changes.ForEach(change => change(state));
        return true;
    }

    /// <summary>Adds a version. Those of one key must be added oldest first.</summary>
    internal void Add(StoreKey key, KeyVersion version)
    {
        Start(Tag.Version).WriteKeyWrite(new KeyWrite(key, version.Value));
        _writer.WriteVarint(version.Timestamp);
    }

    /// <summary>Withdraws the versions of a key that earlier chunks had.</summary>
    internal void Reset(StoreKey key) => Start(Tag.Reset).WriteKey(key);

    internal void Add(KeyLock held) => Start(Tag.Lock).WriteLock(held);

    internal void Add(Decision decision) => Start(Tag.Decision).WriteDecision(decision);

    private static Action<StoreState> ReadRecord(ref WireReader reader)
    {
        var tag = (Tag)reader.ReadByte();
        switch (tag)
        {
            case Tag.Version:
                (StoreKey key, byte[]? value) = reader.ReadKeyWrite();
                var version = new KeyVersion(reader.ReadTimestamp(), value);
                reader.Require(version.Timestamp != 0);
                return state => state.Versions.Append(key, version);
            case Tag.Reset:
                StoreKey reset = reader.ReadKey();
                return state => state.Versions.Remove(reset);
            case Tag.Lock:
                KeyLock held = reader.ReadLock();
                return state => state.Locks.Add(held);
            default:
                reader.Require(tag == Tag.Decision);
                Decision decision = reader.ReadDecision();
                return state => state.Decisions.Add(decision);
        }
    }

    private ArrayBufferWriter<byte> Start(Tag tag)
    {
        HasRecords = true;
        _writer.WriteByte((byte)tag);
        return _writer;
    }
}
