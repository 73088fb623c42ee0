using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Snapshots;

internal enum SinkState : byte
{
    /// <summary>Accepts chunks.</summary>
    Writing,

    /// <summary>The manifest is being written, and the file fsynced and renamed.</summary>
    Finishing,

    /// <summary>Complete and durable under its final name.</summary>
    Published,

    /// <summary>Aborted; the partial file is being deleted.</summary>
    Aborted,

    /// <summary>Aborted and cleaned up.</summary>
    Closed,
}

/// <summary>Writes one snapshot file: the chunks in order, then the manifest, then the final name.</summary>
/// <remarks>
/// Shard's thread only; one buffer is filled while the other is written. Writes use the page cache with frequent
/// fsyncs, so that no large fsync delays the log.
/// </remarks>
internal sealed class SnapshotSink : ISnapshotIo
{
    /// <summary>Bytes written between two fsyncs.</summary>
    private const long SyncBytes = 4 * 1024 * 1024;

    private const int OpenCode = 1;
    private const int SyncCode = 2;
    private const int StepCode = 3;
    private const int WriteCode = 16;
    private const int NoFile = -1;

    private readonly SnapshotStore _store;
    private readonly string _temporary;
    private readonly int _slot;
    private readonly AlignedSlab _first;
    private readonly AlignedSlab _second;
    private readonly bool[] _isTaken = new bool[2];
    private Step _step;
    private int _file = NoFile;
    private int _inFlight;
    private long _unsynced;
    private bool _isSyncing;
    private bool _ownsTemporary;
    private SnapshotManifest _manifest;
    private ReadOnlyMemory<byte> _trailer;

    internal SnapshotSink(SnapshotStore store, string temporary)
    {
        _store = store;
        _temporary = temporary;
        _first = store.RentSlab();
        _second = store.RentSlab();
        _slot = store.Register(this);
        Pump();
    }

    /// <summary>The steps after the last chunk, in order.</summary>
    private enum Step
    {
        None,
        Manifest,
        Sync,
        Close,
        Rename,
        SyncDirectory,
        Remove,
    }

    internal SinkState State { get; private set; }

    /// <summary>The error that aborted the file; zero if there was none.</summary>
    internal int Errno { get; private set; }

    /// <summary>The file offset of the next chunk.</summary>
    internal long Offset { get; private set; } = SnapshotFormat.FirstChunk;

    internal bool IsOpen => _file != NoFile;

    /// <summary>Null until published.</summary>
    internal SnapshotFile? File { get; private set; }

    /// <summary>A free buffer; null if none can be written now.</summary>
    internal AlignedSlab? TryTake(out int buffer)
    {
        buffer = _isTaken[0] ? 1 : 0;
        return State == SinkState.Writing && _file != NoFile && !_isTaken[buffer] && !_isSyncing
            ? SlabAt(buffer)
            : null;
    }

    /// <summary>Appends a buffer's contents to the file.</summary>
    internal void Write(int buffer, int length)
    {
        Invariant.Holds(State == SinkState.Writing);
        Invariant.Holds(!_isTaken[buffer]);
        _isTaken[buffer] = true;
        var write = new IoOp(IoKind.Write, IoFlags.Background, _file, Offset, SlabAt(buffer).Address, length);
        Enqueue(in write, WriteCode + buffer);
        Offset += length;
        _unsynced += length;
        _store.BytesWritten += length;
    }

    /// <summary>Writes the manifest and makes the file durable under its final name.</summary>
    /// <param name="trailer">The bytes that were written after the last chunk.</param>
    internal void Finish(in SnapshotManifest manifest, ReadOnlyMemory<byte> trailer = default)
    {
        Invariant.Holds(State == SinkState.Writing);
        Invariant.Holds(manifest.FileBytes + trailer.Length == Offset);
        (_manifest, _trailer) = (manifest, trailer);
        State = SinkState.Finishing;
        Pump();
    }

    /// <summary>Aborts the snapshot and deletes its file, unless the rename has begun.</summary>
    internal void Abort()
    {
        if (State is SinkState.Writing or SinkState.Finishing && _step < Step.Rename)
        {
            State = SinkState.Aborted;
            Pump();
        }
    }

    public void OnEvent(int code, int result)
    {
        _inFlight--;
        bool isHarmless = State == SinkState.Aborted && (code == OpenCode || _step is Step.Close or Step.Remove);
        if (result < 0 && !isHarmless)
        {
            OnFailure(-result);
        }

        switch (code)
        {
            case OpenCode:
                _file = result >= 0 ? result : NoFile;
                break;
            case SyncCode:
                _isSyncing = false;
                break;
            case StepCode:
                OnStep();
                break;
            default:
                _isTaken[code - WriteCode] = false;
                break;
        }

        Pump();
    }

    public void Free()
    {
        _store.Return(_first);
        _store.Return(_second);
    }

    /// <inheritdoc/>
    public void NameFreed()
    {
        if (State == SinkState.Finishing || !_ownsTemporary)
        {
            Pump();
        }
    }

    /// <summary>The file's final name.</summary>
    private string Name => SnapshotFormat.NameOf(_manifest.Group, _manifest.Index);

    private AlignedSlab SlabAt(int buffer) => buffer == 0 ? _first : _second;

    /// <summary>Reports to the store, because the sink's owner may be busy or may have aborted the snapshot.</summary>
    private void OnFailure(int errno)
    {
        bool isOutOfSpace = Ring.Errno.IsOutOfSpace(errno);
        if (!isOutOfSpace)
        {
            _store.Fault ??= $"the snapshot {_temporary} could not be written ({Ring.Errno.Text(errno)})";
        }

        if (State != SinkState.Aborted)
        {
            (Errno, State) = (errno, SinkState.Aborted);
            _store.OutOfSpaceFailures += isOutOfSpace ? 1 : 0;
        }
    }

    private void OnStep()
    {
        if (State == SinkState.Aborted)
        {
            _file = _step == Step.Close ? NoFile : _file;
            return;
        }

        switch (_step)
        {
            case Step.Close:
                _file = NoFile;
                break;
            case Step.SyncDirectory:
                State = SinkState.Published;
                File = new SnapshotFile(_manifest, Name) { Trailer = _trailer };
                _store.Publish(File);
                break;
            default:
                break;
        }
    }

    private void Pump()
    {
        if (_inFlight > 0 || !IsStarted())
        {
            return;
        }

        switch (State)
        {
            case SinkState.Writing when _unsynced >= SyncBytes:
                _unsynced = 0;
                _isSyncing = true;
                Enqueue(new IoOp(IoKind.Sync, IoFlags.Background, _file, 0, 0, 0), SyncCode);
                break;
            case SinkState.Finishing when _step == Step.Close && !_store.TryClaim(Name):
                // The store calls back once the older file with this name is deleted.
                break;
            case SinkState.Finishing:
                _step++;
                Enqueue(OperationOf(_step), StepCode);
                break;
            case SinkState.Aborted when _file != NoFile:
                _step = Step.Close;
                Enqueue(OperationOf(_step), StepCode);
                break;
            case SinkState.Aborted when _step != Step.Remove:
                _step = Step.Remove;
                Enqueue(OperationOf(_step), StepCode);
                break;
            case SinkState.Aborted or SinkState.Published:
                _store.Release(Name);
                State = State == SinkState.Published ? State : SinkState.Closed;
                Free();
                _store.Forget(_slot);
                _store.ReleaseTemporary(_temporary);
                break;
            default:
                break;
        }
    }

    /// <summary>Opens the temporary file as soon as the previous sink has deleted or renamed its own.</summary>
    private bool IsStarted()
    {
        if (_ownsTemporary)
        {
            return true;
        }

        _ownsTemporary = _store.TryOwnTemporary(_temporary);
        if (_ownsTemporary)
        {
            Enqueue(new IoOp(IoKind.Open, IoFlags.Create | IoFlags.Background, 0, 0, 0, 0, _temporary), OpenCode);
        }

        return false;
    }

    private IoOp OperationOf(Step step)
    {
        switch (step)
        {
            case Step.Manifest:
                _first.GetSpan()[..SnapshotFormat.FirstChunk].Clear();
                _manifest.Write(_first.GetSpan());
                SnapshotTrailer.Write(_first.GetSpan(), _trailer.Span);
                return new IoOp(
                    IoKind.Write, IoFlags.Background, _file, 0, _first.Address, SnapshotFormat.FirstChunk);
            case Step.Sync:
                return new IoOp(IoKind.Sync, IoFlags.Background, _file, 0, 0, 0);
            case Step.Close:
                return new IoOp(IoKind.Close, IoFlags.Background, _file, 0, 0, 0);
            case Step.Rename:
                return new IoOp(IoKind.Rename, IoFlags.Background, 0, 0, 0, 0, _temporary, Name);
            case Step.SyncDirectory:
                return new IoOp(IoKind.SyncDirectory, IoFlags.Background, 0, 0, 0, 0);
            default:
                return new IoOp(IoKind.Delete, IoFlags.Background, 0, 0, 0, 0, _temporary);
        }
    }

    private void Enqueue(in IoOp op, int code)
    {
        bool queued = _store.TryEnqueue(_slot, in op, code);
        Invariant.Holds(queued);
        _inFlight++;
    }
}
