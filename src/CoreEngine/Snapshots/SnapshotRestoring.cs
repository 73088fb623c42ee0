using System;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Snapshots;

/// <summary>Restores a snapshot file into the state machine, at startup or after a transfer.</summary>
/// <remarks>
/// The shard reads chunks, a worker verifies them and fills a pipe, and the state machine reads it on a worker. No
/// command or query runs meanwhile. A failure stops the group, whose state is half replaced. A database
/// on a full volume has rolled back instead, and gets the file again.
/// </remarks>
internal sealed class SnapshotRestoring : IThreadPoolWorkItem
{
    private const int PauseBytes = 512 * 1024;
    private const int Idle = 0;
    private const int Running = 1;
    private const int Done = 2;

    private readonly ShardContext _shard;
    private readonly GroupContext _group;
    private readonly PersistentStore? _store;
    private readonly ShardWaker _waker;
    private readonly SnapshotSource _source;
    private readonly Pipe _pipe;
    private readonly ChunkDecoder _decoder;
    private readonly StreamCancellation _cancellation;
    private readonly byte[] _chunk = new byte[SnapshotFormat.SlabBytes];
    private int _length;
    private long _next = SnapshotFormat.FirstChunk;
    private Exception? _error;
    private Exception? _machineError;
    private ulong _digest;
    private int _job;
    private bool _isFlushing;
    private Task? _decoded;
    private bool _isRestored;
    private bool _isCompleted;
    private bool _isReading;
    private bool _isSkipping;

    internal SnapshotRestoring(
        ShardContext shard, GroupContext group, PersistentStore? store, ShardWaker waker, SnapshotFile file)
        : this(shard, group, store, waker, new SnapshotSource(shard.Snapshots, file))
    {
    }

    private SnapshotRestoring(
        ShardContext shard, GroupContext group, PersistentStore? store, ShardWaker waker, SnapshotSource source)
    {
        _shard = shard;
        _group = group;
        _store = store;
        _waker = waker;
        File = source.File;
        _source = source;
        _pipe = new WorkerScheduler(shard.Workers).CreatePipe(PauseBytes);
        _decoder = new ChunkDecoder(File.Manifest, _pipe.Writer) { Sessions = new() };
        _cancellation = new StreamCancellation(shard, group);
        shard.Calls.Begin(this, nameof(IStateMachine.RestoreAsync), group);
        shard.Workers.Run(new Stream(this));
    }

    internal SnapshotFile File { get; }

    /// <summary>Whether the restore has ended. It failed if the group has a fault.</summary>
    internal bool IsOver { get; private set; }

    /// <summary>The snapshot's configuration, once the restore has ended.</summary>
    internal ReadOnlyMemory<byte> Configuration => _decoder.Configuration;

    /// <summary>The snapshot's sessions, once the restore has ended.</summary>
    internal SessionTable? Sessions { get; private set; }

    /// <summary>Whether the restore may end without a state, because a peer's snapshot will be fetched.</summary>
    internal bool MayLeaveToRebuild { get; init; }

    /// <summary>The state machine's exception, if any, once the restore has ended.</summary>
    internal Exception? MachineError => _machineError;

    internal bool AreSessionsValid { get; private set; } = true;

    internal ReadOnlyMemory<byte> Checkpoints => _decoder.Checkpoints;

    internal ReadOnlyMemory<byte> Releases => _decoder.Releases;

    private bool HasJob => Volatile.Read(ref _job) == Running || Volatile.Read(ref _isFlushing);

    /// <summary>The restore that replaces this one because the database has asked for that, or null.</summary>
    /// <remarks>It takes over the open file, which a newer snapshot may have deleted meanwhile.</remarks>
    internal SnapshotRestoring? TryRepeat() =>
        !IsOver && Volatile.Read(ref _isRestored) && _machineError is RestoreAgainException
            ? new(_shard, _group, _store, _waker, _source) { MayLeaveToRebuild = MayLeaveToRebuild }
            : null;

    /// <summary>Advances the restore. Returns true if any work was done.</summary>
    internal bool Step()
    {
        bool isRestored = Volatile.Read(ref _isRestored);
        if (IsOver || HasJob || (isRestored && _machineError is RestoreAgainException))
        {
            return false;
        }

        _job = Idle;
        if (_source.Errno != 0)
        {
            Cancel();
            _shard.Stop(new EngineFault(
                $"the snapshot {File.Name} of group '{_group.Name}' cannot be read ({Errno.Text(_source.Errno)}); "
                + "the shard has stopped",
                null));
            return true;
        }

        if (_error is not null)
        {
            Fail(_error);
            return true;
        }

        if (isRestored && _machineError is not null && !(MayLeaveToRebuild && _store?.Fault is null))
        {
            Fail(_machineError, RemedyFor(_machineError));
            return true;
        }

        // What the state machine left unread is still decoded, to verify it.
        if (isRestored && _decoder.IsAtEnd)
        {
            return End();
        }

        return !_isCompleted && Feed();
    }

    internal void Cancel()
    {
        _cancellation.Request();
        _pipe.Reader.CancelPendingRead();
        _source.Close();
        IsOver = true;
    }

    /// <summary>On a worker: verifies a chunk and writes it to the pipe, or completes the pipe.</summary>
    public void Execute()
    {
        try
        {
            if (_decoder.IsAtEnd)
            {
                _pipe.Writer.Complete();
            }
            else
            {
                Volatile.Write(ref _isFlushing, true);
                _decoded = _decoder.DecodeAsync(_chunk.AsMemory(0, _length));
                if (_decoded.IsCompleted)
                {
                    Flushed();
                }
                else
                {
                    _decoded.ConfigureAwait(false).GetAwaiter().OnCompleted(Flushed);
                }
            }
        }
        catch (Exception error)
        {
            // Handed to the shard's thread, which stops the group.
            _error = error;
        }

        Volatile.Write(ref _job, Done);
        _waker.Wake();
    }

    private string RemedyFor(Exception error)
    {
        if (_group.Machine is ITypedMachine)
        {
            return "nothing was deleted. Deploy a release that reads it, or if the other replicas are fine, start "
                + $"this one with {_group.Options.RebuildAdvice}";
        }

        // A document's error has its own remedy.
        return _group.Options.IsLocal && error is IOException
            ? "nothing was deleted"
            : "the state machine threw and nothing was deleted, so fix RestoreAsync and restart";
    }

    private bool Feed()
    {
        if (_decoder.IsAtEnd)
        {
            _isCompleted = true;
            Start();
            return true;
        }

        if (!_source.IsReady)
        {
            return false;
        }

        if (!_isReading)
        {
            _isReading = true;
            bool isUnwanted = Volatile.Read(ref _isRestored) && _store?.HasSkippedSnapshot == true;
            _isSkipping = isUnwanted && _decoder.IsInsideState;
            _source.Read(_next, _isSkipping ? SnapshotChunk.HeaderBytes : SnapshotFormat.SlabBytes);
            return true;
        }

        _isReading = false;
        ReadOnlySpan<byte> bytes = _source.Bytes;
        long available = _isSkipping ? File.Manifest.FileBytes - _next - 1 : bytes.Length;
        if (!SnapshotChunk.TryReadHeader(bytes, out SnapshotChunk chunk) || chunk.Size > available)
        {
            Fail(new InvalidDataException($"no chunk starts at byte {_next}"));
            return true;
        }

        if (_isSkipping)
        {
            _decoder.Skip(chunk);
            _next += chunk.Size;
            return true;
        }

        _length = chunk.Size;
        bytes[.._length].CopyTo(_chunk);
        _next += _length;
        Start();
        return true;
    }

    private bool End()
    {
        File.Certificate = _decoder.Certificate;

        // A downloaded snapshot has no digest: its source could lie about it to stop this replica.
        bool hasDigest = File.Certificate.IsEmpty || File.Manifest.StateDigest != 0;
        bool isAhead = _store?.ResumeIndex > File.Manifest.Index;
        if (hasDigest && !isAhead && _machineError is null && _digest != File.Manifest.StateDigest)
        {
            string mismatch =
                $"the restored state has digest {_digest:x16}, at the capture it was {File.Manifest.StateDigest:x16}";

            // A local group has digests off only because it has no peers.
            if (_group.Options.DigestEvery != 0 || _group.Options.IsLocal)
            {
                Fail(
                    new InvalidDataException(mismatch),
                    "the file is intact. If StateDigest has changed or differs between processes, open the group with "
                    + $"{_group.Options.KeyPrefix}DigestEvery = 0, commit a command and take a snapshot; "
                    + "otherwise fix WriteAsync or RestoreAsync");
                return true;
            }

            _group.Report(LogEvent.StateDiverged, $"{mismatch}; accepted because GroupOptions.DigestEvery is 0");
        }

        _source.Close();
        IsOver = true;
        return true;
    }

    private void Fail(Exception error, string remedy = "restart this replica, to restore it from its peers")
    {
        Cancel();
        remedy = error is OutOfMemoryException ? "nothing was deleted, so raise the heap limit and restart" : remedy;
        _group.Control.Fail(_store?.Fault ?? new EngineFault(
            $"the snapshot {File.Name} of group '{_group.Name}' cannot be restored: {error.Message.TrimEnd('.')}; "
            + remedy,
            error));
    }

    private void Start()
    {
        _job = Running;
        _shard.Workers.Run(this);
    }

    private void Flushed()
    {
        _error ??= _decoded!.Exception?.InnerException;
        if (_error is null && _decoder.IsAtEnd && File.Manifest.SessionsBytes > 0)
        {
            DecodeSessions();
        }

        Volatile.Write(ref _isFlushing, false);
        _waker.Wake();
    }

    /// <summary>On a worker: a million keys would stall the shard for longer than an election timeout.</summary>
    private void DecodeSessions()
    {
        try
        {
            AreSessionsValid = SessionTableCodec.TryRead(_decoder.Sessions!, out SessionTable table, out _);
            Sessions = table;
        }
        catch (Exception error)
        {
            // Runs on a worker: stops the group, not the process.
            _error = error;
        }
    }

    private async Task RestoreAsync()
    {
        try
        {
            _cancellation.ThrowIfRequested();
            var reader = new SnapshotReader(_pipe.Reader, _cancellation);
            ValueTask restore = _store is null
                ? _group.Machine.RestoreAsync(reader, _cancellation.Token)
                : _store.RestoreAsync(File.Manifest.Index, reader, _cancellation.Token);
            await restore.ConfigureAwait(false);
            _machineError = reader.Error;
            (_group.Machine as ITypedMachine)?.Rows?.Restored(File.Manifest.StateDigest);
            _digest = _group.Machine.StateDigest;
        }
        catch (Exception error)
        {
            // Handed to the shard's thread, which stops the group.
            _machineError = error;
        }

        await _pipe.Reader.CompleteAsync().ConfigureAwait(false);
        Volatile.Write(ref _isRestored, true);
        _waker.Wake();
        _shard.Calls.End(this);
    }

    /// <summary>Starts the application's restore on a worker.</summary>
    private sealed class Stream(SnapshotRestoring restoring) : IThreadPoolWorkItem
    {
        public void Execute() => _ = restoring.RestoreAsync();
    }
}
