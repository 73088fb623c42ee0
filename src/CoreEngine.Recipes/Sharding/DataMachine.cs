using System;
using System.Buffers;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The state machine of a data group: its storage, the keys that it owns, and their hand-over.</summary>
/// <remarks>A key never has two owners. A group gains keys only from the first layout, or by importing a slice, and a
/// slice can be exported only after its source has given it up.</remarks>
internal sealed class DataMachine : IStoreMachine, IKeyOwnership
{
    internal const int MaxChunkBytes = 256 * 1024;

    private readonly ArrayBufferWriter<byte> _reply = new();
    private volatile GroupState _state;
    private ulong _stateDigest;
    private ulong _collectAt = ulong.MaxValue;

    internal DataMachine(Placement self, StoreLimits? limits = null)
    {
        Store = new GroupStore(limits);
        _state = new GroupState(self, RangeTable<uint>.Empty, new Transfer(0, TransferPhase.None));
        Set(_state);
    }

    public bool InlineSafe => false;

    public long? MemoryBytes => Store.LiveBytes + Store.State.Versions.OldBytes;

    /// <summary>A backup is streamed, so it cannot state the digest of what follows.</summary>
    public ulong StateDigest => IsUnplaced ? 0 : Store.Digest ^ _stateDigest;

    /// <summary>Any thread may read it.</summary>
    internal GroupState State => _state;

    /// <summary>The <see cref="StoreState.CollectAt"/> after the last batch. Any thread may read it.</summary>
    internal ulong CollectAt => Volatile.Read(ref _collectAt);

    internal GroupStore Store { get; }

    /// <summary>Any thread may read it.</summary>
    internal RangeStatus Status
    {
        get
        {
            (Placement self, RangeTable<uint> owned, _) = _state;
            KeyRange[] ranges = [.. Enumerable.Range(0, owned.Count).Where(i => owned[i] != 0).Select(owned.RangeOf)];
            return new RangeStatus(self.Group, ranges, Store);
        }
    }

    private Transfer Transfer => _state.Transfer;

    /// <summary>It holds a range from a backup, and does not serve it yet.</summary>
    private bool IsUnplaced => Transfer.Version == 0 && Store.State.Versions.Horizon != 0;

    /// <summary>The snapshot of a group that owns nothing, and takes the replicas that it is opened with.</summary>
    internal static ISnapshot Unplaced(ISnapshot storage) =>
        new Snapshot(storage, Encode(new DataMachine(Placement.None).State));

    /// <summary>Any thread may call it.</summary>
    public bool Owns(StoreKey key)
    {
        RangeTable<uint> owned = _state.Owned;
        return owned[owned.IndexOf(key)] != 0;
    }

    public bool Owns(KeyRange range) => _state.Owned.ValueOf(range) > 0;

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        MachineReplies.Apply(this, _reply, batch, ref replies);
        Volatile.Write(ref _collectAt, Store.State.CollectAt);
    }

    public GroupOutcome Execute(ReadOnlySpan<byte> command, EntryPosition entry, ArrayBufferWriter<byte> reply)
    {
        var reader = new WireReader(command);
        var operation = (DataOperation)reader.ReadOperation();
        if (operation == DataOperation.Storage)
        {
            Store.Counters.Writes++;
            var coordinate = new EntryCoordinate(_state.Self.Group, entry.Term, entry.Index);
            return Store.Apply(reader.Rest, coordinate, entry.Stamp, this, entry.IsUnawaited ? null : reply)
                ? GroupOutcome.Applied
                : GroupOutcome.WrongOwner;
        }

        ulong version = reader.ReadVarint(long.MaxValue);
        bool isValid = operation switch
        {
            DataOperation.Create => Create(version, null, ref reader),
            DataOperation.Resume => Create(version, ulong.Min(reader.ReadTimestamp(), entry.Stamp), ref reader),
            DataOperation.Prepare =>
                Start(version, Store.IsFull ? TransferPhase.None : TransferPhase.Receiving, reader),
            DataOperation.Fence => Start(version, TransferPhase.None, reader),
            DataOperation.Freeze => Freeze(version, ref reader),
            DataOperation.Import => Import(version, ref reader),
            DataOperation.Drop => Drop(version, reader),
            _ => false,
        };
        if (!isValid)
        {
            return GroupOutcome.Refused;
        }

        Transfer.Write(reply);
        return GroupOutcome.Applied;
    }

    public GroupOutcome Query(ReadOnlySpan<byte> query, ArrayBufferWriter<byte> reply)
    {
        Store.Counters.Reads++;
        var reader = new WireReader(query);
        return (DataOperation)reader.ReadOperation() switch
        {
            DataOperation.Storage =>
                Store.Query(reader.Rest, this, reply) ? GroupOutcome.Applied : GroupOutcome.WrongOwner,
            DataOperation.Export => Export(ref reader, reply),
            DataOperation.Count => Count(ref reader, reply),
            DataOperation.Peek => Peek(ref reader, reply),
            _ => GroupOutcome.Refused,
        };
    }

    /// <returns>Null unless the group owns the key.</returns>
    internal KeyState? Find(StoreKey key)
    {
        Store.Counters.Reads++;
        return Owns(key) ? KeyState.Of(Store.State, key) : null;
    }

    public ISnapshot Capture() => new Snapshot(Store.Capture(), Encode(_state));

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        const string Error = "The snapshot of a data group is malformed or from a newer release.";
        ReadOnlySequence<byte> start = (await reader.ReadAsync(cancellationToken).ConfigureAwait(false)).Buffer;
        if (start.IsEmpty || start.Slice(0, 1).ToArray()[0] != ShardingWire.Version)
        {
            throw new InvalidDataException(Error);
        }

        reader.AdvanceTo(start.GetPosition(1));
        await Store.RestoreAsync(reader, cancellationToken).ConfigureAwait(false);
        ReadOnlyMemory<byte> rest = await BytesSnapshot.ReadAsync(reader, cancellationToken).ConfigureAwait(false);
        var fields = new WireReader(rest.Span);
        GroupState state = GroupState.Read(ref fields);
        state = state.Self.Group == 0 ? state with { Self = _state.Self } : state;
        Set(fields.IsComplete ? state : throw new InvalidDataException(Error));
        Volatile.Write(ref _collectAt, Store.State.CollectAt);
    }

    private static ReadOnlyMemory<byte> Encode(GroupState state)
    {
        var writer = new ArrayBufferWriter<byte>();
        state.Write(writer);
        return writer.WrittenMemory;
    }

    private void Set(GroupState state)
    {
        _state = state;
        _stateDigest = ShardingWire.Hash(Encode(state).Span);
    }

    private bool CanStart(ulong version) => version > Transfer.Version && !Transfer.IsInFlight;

    /// <summary>A group that should have been restored but is empty gets no range, nor does the reverse.</summary>
    private bool Create(ulong version, ulong? restoredAt, ref WireReader reader)
    {
        KeyRange range = reader.ReadRange();
        if (reader.IsComplete && version == 1 && Transfer.Version == 0 && IsUnplaced == restoredAt.HasValue)
        {
            Store.StartHistory(restoredAt ?? 0);
            Set(new(_state.Self, _state.Owned.With(range, _state.Self.Group), new Transfer(1, TransferPhase.None)));
        }

        return reader.IsComplete;
    }

    private bool Start(ulong version, TransferPhase phase, in WireReader reader)
    {
        if (reader.IsComplete && CanStart(version))
        {
            Set(_state with { Transfer = new Transfer(version, phase) });
        }

        return reader.IsComplete;
    }

    private bool Freeze(ulong version, ref WireReader reader)
    {
        KeyRange range = reader.ReadRange();
        Placement target = reader.ReadPlacement();
        long bytes = (long)reader.ReadVarint(int.MaxValue);
        reader.Require(target.Replicas.Length > 0 && target.Group != 0 && target.Group != _state.Self.Group);
        if (reader.IsComplete && CanStart(version) && Owns(range))
        {
            KeyRange slice = range with { End = Store.FindSliceEnd(range, bytes) ?? range.End };
            var frozen = new Transfer(version, TransferPhase.Frozen) { Slice = slice, Target = target };
            Set(_state with { Owned = _state.Owned.With(slice, 0), Transfer = frozen });
        }

        return reader.IsComplete;
    }

    private GroupOutcome Export(ref WireReader reader, ArrayBufferWriter<byte> reply)
    {
        ulong version = reader.ReadVarint();
        ReadOnlySpan<byte> cursor = reader.ReadBytes();
        int bytes = (int)reader.ReadVarint(MaxChunkBytes);
        if (!reader.IsComplete)
        {
            return GroupOutcome.Refused;
        }

        if (Transfer.Version != version || Transfer.Phase != TransferPhase.Frozen)
        {
            return GroupOutcome.WrongOwner;
        }

        if (Store.Export(Transfer.Slice, cursor, bytes) is not { } chunk)
        {
            return GroupOutcome.Refused;
        }

        _ = reply.GetSpan(chunk.Chunk.Length + (2 * Transfer.MaxBytes));
        reply.Write(DataCommands.Import(version, Transfer.Slice, cursor, chunk.Next, chunk.Chunk.Span).Span);
        return GroupOutcome.Applied;
    }

    private GroupOutcome Count(ref WireReader reader, ArrayBufferWriter<byte> reply)
    {
        KeyRange range = reader.ReadRange();
        if (!reader.IsComplete)
        {
            return GroupOutcome.Refused;
        }

        int count = Store.State.Versions.Chains.In(range).Take(SliceSizer.CountedKeysMax + 1).Count();
        reply.WriteCount(int.Min(count, SliceSizer.CountedKeysMax));
        if (count > SliceSizer.CountedKeysMax)
        {
            reply.WriteKey(Store.State.Versions.Chains.In(range).ElementAt(SliceSizer.CountedKeysMax).Key);
        }

        return GroupOutcome.Applied;
    }

    private GroupOutcome Peek(ref WireReader reader, ArrayBufferWriter<byte> reply)
    {
        var key = KeyRange.Of(reader.ReadKey());
        Transfer.Write(reply);
        if (Transfer.Phase == TransferPhase.Frozen && Transfer.Slice.Contains(key))
        {
            var read = new StoreRequest(StoreOperation.Read) { Range = key, Timestamp = HybridTime.Latest };
            StoreQueries.Execute(Store.State, Store.Queue, read).WriteTo(reply, Store.State.Clock);
        }

        return reader.IsComplete ? GroupOutcome.Applied : GroupOutcome.Refused;
    }

    private bool Import(ulong version, ref WireReader reader)
    {
        KeyRange slice = reader.ReadRange();
        ReadOnlySpan<byte> cursor = reader.ReadBytes(Transfer.MaxCursorBytes);
        ReadOnlySpan<byte> next = reader.ReadBytes(Transfer.MaxCursorBytes);
        ReadOnlySpan<byte> chunk = reader.ReadBytes();
        bool isNext = version == Transfer.Version && Transfer.Phase == TransferPhase.Receiving
            && cursor.SequenceEqual(Transfer.Cursor.Span);
        if (!reader.IsComplete || !isNext)
        {
            return reader.IsComplete;
        }

        if (_state.Owned.ValueOf(slice) != 0 || !Store.Import(chunk))
        {
            return false;
        }

        Transfer transfer = Transfer with { Slice = slice, Cursor = next.ToArray() };
        RangeTable<uint> owned = _state.Owned;
        if (next.IsEmpty)
        {
            transfer = transfer with { Phase = TransferPhase.Received };
            owned = owned.With(slice, _state.Self.Group);
        }

        Set(_state with { Owned = owned, Transfer = transfer });
        return true;
    }

    private bool Drop(ulong version, in WireReader reader)
    {
        if (reader.IsComplete && version == Transfer.Version
            && Transfer.Phase is TransferPhase.Frozen or TransferPhase.Dropping)
        {
            TransferPhase phase = Store.Drop(Transfer.Slice) ? TransferPhase.Dropped : TransferPhase.Dropping;
            Set(_state with { Transfer = Transfer with { Phase = phase } });
        }

        return reader.IsComplete;
    }

    private sealed class Snapshot(ISnapshot storage, ReadOnlyMemory<byte> state) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
        {
            writer.WriteByte(ShardingWire.Version);
            await storage.WriteAsync(writer, cancellationToken).ConfigureAwait(false);
            _ = await writer.WriteAsync(state, cancellationToken).ConfigureAwait(false);
        }
    }
}
