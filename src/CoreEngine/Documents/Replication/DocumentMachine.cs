using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>
/// The state machine of a document's local log. Applied events are durable, so they may be replicated.
/// </summary>
/// <remarks>
/// Runs on the shard's thread, or on a worker while the document is large. Snapshots are written concurrently.
/// </remarks>
internal sealed class DocumentMachine : IStateMachine, IOffloadingMachine
{
    /// <summary>Refusal and dot; the results follow.</summary>
    internal const int ReplyHeadBytes = 1 + sizeof(ulong);

    /// <summary>
    /// The minimum budget for retaining local changes. Unlike events, they cannot be fetched from a peer.
    /// </summary>
    private const long EditBytesMin = 1024 * 1024;
    private const long LargeJoinBytes = 4 * 1024 * 1024;

    /// <summary>Changes wait meanwhile, so a slower snapshot is aborted, and a hanging disk is passed over.</summary>
    private const int SnapshotWaitMs = 15_000;

    /// <summary>Reads wait while values move to their file, so one command moves only this much.</summary>
    private const long SpillBytesMax = 32 * 1024 * 1024;
    private const long SpillRetryNs = 1_000_000_000;

    private readonly ByteBuffer _reply = new(256);
    private readonly ConcurrentQueue<DocumentSnapshot> _ended = new();
    private readonly long _eventBytesMax;
    private readonly ValuePlacement? _placement;
    private VersionVector? _frozen;

    /// <summary>Guarded by <see cref="Gate"/> as a monitor.</summary>
    private FrozenVector _observed;
    private bool _hasClosedViews;
    private bool _isReleasing;
    private long _spillAtNs;
    private int _images;
    private volatile bool _awaitsImages;
    private volatile bool _abortsImages;
    private ulong _latestTimestamp;

    /// <param name="eventBytesMax">Bytes of events kept for other replicas.</param>
    /// <param name="types">The custom types, with distinct kinds.</param>
    /// <param name="isPartition">The state holds named documents.</param>
    /// <param name="placement">Null keeps all values in memory.</param>
    internal DocumentMachine(
        long eventBytesMax, IReadOnlyList<IObjectType>? types, bool isPartition, ValuePlacement? placement = null)
    {
        _placement = isPartition && placement is not null ? placement with { ColdKind = DeletedNames.Kind } : placement;
        _eventBytesMax = eventBytesMax;
        Types = types ?? [];
        State = Begin();
        Directory = isPartition ? new DocumentDirectory() : null;
        Directory?.Attach(State);
    }

    /// <summary>Null unless the state holds named documents.</summary>
    internal DocumentDirectory? Directory { get; }

    /// <summary>The files of its values, which close when its log leaves the shard.</summary>
    internal ValueFiles? Files { get; init; }

    /// <summary>When <see cref="ProposeUpkeep"/> is next due, in monotonic nanoseconds.</summary>
    internal long DeadlineNs => long.Min(ReplayGuard.DeadlineNs, NeedsSpill ? _spillAtNs : long.MaxValue);

    private bool NeedsSpill => State.Store.HasRefusedValues && Files is not null;

    /// <summary>The custom types.</summary>
    internal IReadOnlyList<IObjectType> Types { get; }

    /// <summary>Belongs to the worker while <see cref="IsOnWorker"/>, and otherwise to the shard's thread.</summary>
    internal DocumentState State { get; private set; }

    /// <summary>Closed while entries, objects or the vector change. Other threads read them through it.</summary>
    internal StateGate Gate { get; } = new();

    /// <summary>The shard's thread must not touch the state.</summary>
    internal bool IsOnWorker { get; private set; }

    public bool NeedsWorker => State.IsLarge;

    /// <summary>Any thread sets it: a change was refused while a view kept removed entries.</summary>
    internal bool IsShortOfMemory { get; set; }

    /// <summary>Any thread: changes wait, or are refused, for the memory that views keep.</summary>
    internal bool NeedsViewsClosed => _awaitsImages || IsShortOfMemory;

    internal TypeReplayGuard ReplayGuard { get; } = new();

    /// <summary>Any thread: the state at the last <see cref="ChangeEffect.NoneAfterRemoteEvents"/>.</summary>
    internal FrozenVector Observed
    {
        get
        {
            lock (Gate)
            {
                return _observed;
            }
        }
    }

    /// <summary>Any thread: a lower bound on the HLC timestamp of the next change.</summary>
    internal ulong LatestTimestamp => Volatile.Read(ref _latestTimestamp);

    /// <summary>Called on the shard's thread after commands are applied. Null during recovery.</summary>
    internal Action? Moved { get; set; }

    /// <inheritdoc/>
    public bool InlineSafe => true;

    /// <summary>An entry takes about 128 bytes in tables and indexes.</summary>
    public long? MemoryBytes => State.Store.BytesInUse - State.Store.FileBytes + (128L * State.Store.Count);

    /// <inheritdoc/>
    public ulong StateDigest => unchecked((ulong)State.Store.Digest);

    /// <inheritdoc/>
    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        // After an exception the state is incomplete, so the gate stays closed.
        Gate.EnterWrite();
        ReleaseViews();
        foreach (CommittedEntry entry in batch)
        {
            _reply.Clear();
            DocumentCommand kind = Verify(entry.Command);
            if (kind == DocumentCommand.Join)
            {
                AwaitSnapshots();
            }
            else if (entry.Command.IsEmpty)
            {
                Spill();
            }

            ulong before = State.Vector[State.Actor];
            DocumentLog.Apply(State, entry.Command, entry.Stamp, _reply);
            Directory?.AfterCommand();
            (bool ran, bool threw) = ReplayGuard.Observe(State.Types, entry.Index, isReplay: Moved is null);
            Volatile.Write(ref _latestTimestamp, ulong.Max(entry.Stamp, State.MaxTimestamp));
            bool isChange = kind is DocumentCommand.Operations or DocumentCommand.TimedOperations;
            if (isChange && _reply.Written[0] == (byte)OperationRefusal.TypeMissing)
            {
                throw new InvalidOperationException(
                    "The document's log has operations of a custom type that is missing. Add the type to "
                    + "DocumentOptions.Types and restart the engine.");
            }

            if (isChange && replies.IsWanted)
            {
                Shorten(entry.Command, threw ? ChangeEffect.TypeThrew : EffectSince(before), ran);
                replies.Reply(entry, _reply.Written);
            }
        }

        Gate.ExitWrite();
        if (!IsOnWorker)
        {
            Moved?.Invoke();
        }
    }

    public void WorkerStarting() => IsOnWorker = true;

    public void WorkerReturned()
    {
        IsOnWorker = false;
        Moved?.Invoke();
    }

    /// <summary>In the document's turn: proposes the commands and erasures that no caller asks for.</summary>
    internal void ProposeUpkeep(DocumentReplication document)
    {
        Directory?.Packing.Turn(document);
        Directory?.Erasures.Turn(document);
        ReplayGuard.Record(document);

        // Only a command frees what a snapshot has kept, and none comes while changes are refused.
        if (IsShortOfMemory && !_isReleasing && (_hasClosedViews || !_ended.IsEmpty))
        {
            _isReleasing = document.TryPropose([]);
        }

        // A full log refuses the command, so the values leave the first free space to the log.
        if (NeedsSpill && document.Loop.Shard.Now >= _spillAtNs)
        {
            _spillAtNs = document.Loop.Shard.Now + SpillRetryNs;
            _ = document.TryPropose([]);
        }
    }

    /// <summary>The state's version vector, for a token. Any thread that may read the state.</summary>
    internal FrozenVector FreezeVector() => FrozenVector.Of(State.Vector, ref _frozen);

    /// <inheritdoc/>
    public ISnapshot Capture()
    {
        CloseEnded();
        return Moved is null && ReplayGuard.HasUnverifiedFailures
            ? throw new InvalidOperationException("A custom type threw during replay; snapshots resume after recovery.")
            : ImageOf(State);
    }

    /// <inheritdoc/>
    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        DocumentState state = Begin();
        var restore = new DocumentRestore(state);
        bool isValid = true;
        System.IO.Pipelines.ReadResult read;
        do
        {
            read = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            ReadOnlySequence<byte> rest = read.Buffer;
            while (isValid && TryTakeChunk(ref rest, out byte[] chunk))
            {
                isValid = restore.TryTake(chunk);
            }

            isValid &= !read.IsCompleted || rest.IsEmpty;
            reader.AdvanceTo(rest.Start, rest.End);
        }
        while (isValid && !read.IsCompleted);
        State = isValid && restore.TryEnd()
            ? state
            : throw new InvalidOperationException("The document's snapshot is corrupt.");
        Directory?.Attach(state);
    }

    /// <summary>Captures a view that any replica of a new cluster can start from. The caller disposes it.</summary>
    internal ISnapshot CaptureShared()
    {
        CloseEnded();
        return ImageOf(State.Shared());
    }

    private DocumentState Begin()
    {
        var state = new DocumentState(_eventBytesMax, EditBytesMin, _placement);
        foreach (IObjectType type in Types)
        {
            bool isNew = state.Types.TryAdd(type);
            Invariant.Holds(isNew);
        }

        return state;
    }

    /// <summary>Reduces a change's results to the first and the sum, so that the reply has a bounded size.</summary>
    private void Shorten(ReadOnlySpan<byte> command, ChangeEffect effect, bool hasRunType)
    {
        (long first, long sum) = ChangeResults.Summarize(
            DocumentLog.OperationsOf(command), _reply.Written[ReplyHeadBytes..]);
        _reply.Truncate(ReplyHeadBytes);
        _reply.Byte((byte)((int)effect | (hasRunType ? DocumentCall.TypeFlag : 0)));
        _reply.Varint(Varint.ZigZag(first));
        _reply.Varint(Varint.ZigZag(sum));
    }

    private DocumentCommand Verify(ReadOnlySpan<byte> command)
    {
        DocumentCommand kind = command.IsEmpty ? default : (DocumentCommand)command[0];
        if (kind == DocumentCommand.TypesSucceeded)
        {
            ReplayGuard.Verify(command);
        }

        return command.IsEmpty || kind is >= DocumentCommand.Operations and <= DocumentCommand.TypesSucceeded
            ? kind
            : throw new InvalidOperationException(
                $"The log has an unknown document command ({command[0]}). It belongs to a group with the same ID and "
                + "name, or was written by a newer version.");
    }

    /// <param name="sequence">This replica's last event before the change.</param>
    private ChangeEffect EffectSince(ulong sequence)
    {
        if (State.Vector[State.Actor] != sequence)
        {
            return ChangeEffect.Written;
        }

        if (!State.HasNewerRemoteEvents || _reply.Written[0] != (byte)OperationRefusal.None)
        {
            return ChangeEffect.None;
        }

        lock (Gate)
        {
            _observed = FreezeVector();
        }

        return ChangeEffect.NoneAfterRemoteEvents;
    }

    /// <summary>Reads one snapshot chunk, which has a 4-byte length prefix.</summary>
    private static bool TryTakeChunk(ref ReadOnlySequence<byte> rest, out byte[] chunk)
    {
        var reader = new SequenceReader<byte>(rest);
        chunk = [];
        if (!reader.TryReadLittleEndian(out int length) || length < 0 || reader.Remaining < length)
        {
            return false;
        }

        chunk = rest.Slice(sizeof(int), length).ToArray();
        rest = rest.Slice(sizeof(int) + length);
        return true;
    }

    /// <summary>A snapshot in progress would keep all that a large join replaces in memory. Reads go on meanwhile.
    /// </summary>
    /// <remarks>Only the local disk sets the pace: a backup moves the rest of its view to a scratch file.</remarks>
    private void AwaitSnapshots()
    {
        // The simulator has no files, and writes snapshots on this thread.
        if (IsOnWorker && Files is not null && State.Staged.Entries.SpilledBytes > LargeJoinBytes)
        {
            Gate.ExitWrite();
            _awaitsImages = true;
            if (!TryAwaitImages())
            {
                _abortsImages = true;
                _ = TryAwaitImages();
            }

            (_awaitsImages, _abortsImages) = (false, false);
            Gate.EnterWrite();
            ReleaseViews();
        }
    }

    private bool TryAwaitImages() => Ambient.SpinUntil(() => Volatile.Read(ref _images) == 0, SnapshotWaitMs);

    /// <summary>Moves values out of memory that a full disk has left there.</summary>
    private void Spill()
    {
        if (!NeedsSpill || !Files!.MayWrite)
        {
            return;
        }

        if (State.Store.Spill(SpillBytesMax))
        {
            _spillAtNs = 0;
        }
        else if (!NeedsSpill)
        {
            State.ReleaseMemory();
        }
    }

    private void ReleaseViews()
    {
        CloseEnded();
        if (_hasClosedViews)
        {
            _hasClosedViews = false;
            _isReleasing = false;
            IsShortOfMemory = false;
            State.ReleaseMemory();
        }
    }

    private Image ImageOf(DocumentState state)
    {
        var image = new Image(this, new DocumentSnapshot(state));
        _ = Interlocked.Increment(ref _images);
        return image;
    }

    /// <summary>Closes disposed snapshot views, which only the thread that changes the state may do.</summary>
    private void CloseEnded()
    {
        while (_ended.TryDequeue(out DocumentSnapshot? ended))
        {
            ended.Close();
            _hasClosedViews = true;
        }
    }

    private sealed class Image(DocumentMachine machine, DocumentSnapshot snapshot) : ISnapshot, IDisposable
    {
        private const int ChunkBytes = 64 * 1024;

        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken)
        {
            var chunk = new ByteBuffer(ChunkBytes);
            while (snapshot.TryWrite(chunk, ChunkBytes))
            {
                if (machine._abortsImages)
                {
                    throw new IOException("The document needs its memory to catch up with a peer. Try again.");
                }

                BinaryPrimitives.WriteInt32LittleEndian(writer.GetSpan(sizeof(int)), chunk.Length);
                writer.Advance(sizeof(int));
                writer.Write(chunk.Written);
                chunk.Clear();
                if ((await writer.FlushAsync(cancellationToken).ConfigureAwait(false)).IsCanceled)
                {
                    throw new OperationCanceledException();
                }
            }
        }

        public void Dispose()
        {
            machine._ended.Enqueue(snapshot);
            _ = Interlocked.Decrement(ref machine._images);
        }
    }
}
