using System;
using System.IO.Pipelines;
using System.Threading;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Snapshots;

/// <summary>
/// Takes one snapshot. The state machine is captured between two batches and writes its view to a pipe, a worker
/// encodes chunks, and the shard writes them to disk.
/// </summary>
/// <remarks>
/// Stages hand over through <see cref="_job"/>, so at most one worker runs here besides the application's writer.
/// Memory is bounded by the pipe, two chunk buffers here and two in the sink.
/// </remarks>
internal sealed class SnapshotTaking : IThreadPoolWorkItem
{
    private const int PauseBytes = 512 * 1024;
    private const long SlowCaptureNs = 50_000_000;
    private const int Idle = 0;
    private const int Running = 1;
    private const int Done = 2;

    private readonly ShardContext _shard;
    private readonly GroupContext _group;
    private readonly ShardWaker _waker;
    private readonly Pipe _pipe;
    private readonly ChunkEncoder _encoder;
    private readonly SnapshotProducer _producer;
    private readonly ulong _index;
    private readonly ulong _term;
    private readonly ulong _timestamp;
    private readonly CommitCertificate _proof;
    private readonly ReadOnlyMemory<byte> _configuration;
    private readonly SessionStage _stage;
    private readonly ReadOnlyMemory<byte> _checkpoints;
    private readonly ReadOnlyMemory<byte> _releases;
    private readonly SnapshotAgreement? _agreement;
    private readonly SnapshotPace _pace;
    private SessionSection? _sessions;
    private byte[]? _certificate;
    private SnapshotSink? _sink;
    private Exception? _error;
    private int _job;
    private int _trailerWritten;
    private bool _mayHaveBytes;

    /// <summary>When a writer that has flushed nothing more is logged. Monotonic nanoseconds.</summary>
    private long _warnAt = long.MaxValue;

    /// <param name="group">Its state machine must be idle, and its applied index durable.</param>
    /// <param name="configuration">The configuration at the applied index.</param>
    internal SnapshotTaking(
        ShardContext shard,
        GroupContext group,
        Applier applier,
        ShardWaker waker,
        ReadOnlyMemory<byte> configuration,
        SignedSnapshots? signed)
    {
        _checkpoints = signed?.Capture() ?? default;
        _releases = applier.Releases?.Capture() ?? default;
        _agreement = signed?.Agreement;
        _configuration = configuration;
        _stage = applier.Sessions;
        _shard = shard;
        _pace = new(shard.Log.DurableEnd);
        _group = group;
        _waker = waker;
        _index = group.Frontiers.Applied;
        Invariant.Holds(_index <= group.Frontiers.Durable);
        Invariant.Holds(group.CommitProof.Index >= _index);
        _term = group.Suffix.TermAt(_index);
        _proof = group.CommitProof;
        _timestamp = _index >= group.Suffix.FirstCached ? group.Suffix.StampAt(_index) : _proof.Stamp;
        _pipe = new WorkerScheduler(shard.Workers).CreatePipe(PauseBytes, reader: PipeScheduler.Inline);
        _encoder = ChunkEncoder.For(group.Options.Snapshots, _pipe.Reader, isHashed: _agreement is not null);
        _producer = new SnapshotProducer(shard, group, _pipe.Writer, BytesArrived);
        if (applier.IsInline)
        {
            group.InlineSince = shard.Now;
            Capture();
            group.InlineSince = 0;
        }
        else
        {
            Start();
        }
    }

    /// <summary>See <see cref="SnapshotTrailer"/>.</summary>
    internal ReadOnlyMemory<byte> Trailer { get; init; }

    /// <summary>Nothing may be applied while the state machine is being captured.</summary>
    internal bool HoldsApply => _sink is null && !IsOver;

    /// <summary>The capture held up commands for long enough that callers notice.</summary>
    internal bool WasCaptureSlow { get; private set; }

    /// <summary>Whether the snapshot was published or aborted; see <see cref="File"/>.</summary>
    internal bool IsOver { get; private set; }

    /// <summary>The snapshot, once it is durable.</summary>
    internal SnapshotFile? File { get; private set; }

    /// <summary>Why there is no snapshot. Default if it was superseded and should be tried again.</summary>
    internal Refusal Refusal { get; private set; }

    /// <summary>The end of a pause. Monotonic nanoseconds.</summary>
    internal long Deadline => _pace.ResumesNs > _shard.Now ? _pace.ResumesNs : long.MaxValue;

    /// <summary>Advances the snapshot. Returns true if any work was done.</summary>
    internal bool Step()
    {
        if (IsOver || Volatile.Read(ref _job) == Running)
        {
            return false;
        }

        if (_agreement is { IsSuperseded: true })
        {
            Cancel();
            return true;
        }

        if (_job == Done)
        {
            _job = Idle;
            _ = Pass();
            return true;
        }

        return Pass();
    }

    /// <summary>Aborts the snapshot and discards the partial file.</summary>
    internal void Cancel()
    {
        _producer.Cancel();
        _sink?.Abort();
        IsOver = true;
    }

    /// <summary>On a worker: captures the state machine unless that ran inline, or else encodes a chunk.</summary>
    public void Execute()
    {
        try
        {
            if (_sink is null)
            {
                Capture();
            }
            else
            {
                _encoder.Encode();
            }
        }
        catch (Exception error)
        {
            // The application's stream failed. The shard aborts the snapshot and reports this error.
            _error = error;
        }

        Volatile.Write(ref _job, Done);
        _waker.Wake();
    }

    private void Capture()
    {
        long startNs = _shard.FreshNow();
        _error = _producer.Capture();
        _sessions = _stage.Capture();
        WasCaptureSlow = _shard.FreshNow() - startNs >= SlowCaptureNs;
    }

    private bool Pass()
    {
        if (_error is not null || !_producer.HasView)
        {
            return Abort();
        }

        if (_sink is null)
        {
            Begin();
            return true;
        }

        if (_sink.State is SinkState.Published or SinkState.Aborted or SinkState.Closed)
        {
            return End();
        }

        bool any = false;
        if (!_encoder.Chunk.IsEmpty && _sink.TryTake(out int buffer) is { } slab)
        {
            _encoder.Chunk.CopyTo(slab.GetSpan());
            _sink.Write(buffer, _encoder.Chunk.Length);
            _encoder.Taken();

            // The pipe may hold another chunk even if the application does not flush again.
            Volatile.Write(ref _mayHaveBytes, true);
            any = true;
        }

        if (_encoder.Chunk.IsEmpty && _sink.State == SinkState.Writing)
        {
            any |= EncodeOrFinish();
        }

        return any;
    }

    private bool EncodeOrFinish()
    {
        if (_encoder.IsAtEnd && _agreement is not null && _certificate is null)
        {
            return AwaitCertificate(_agreement);
        }

        if (_encoder.IsAtEnd)
        {
            return WriteTrailerOrFinish(_sink!);
        }

        // Members that must agree on a snapshot wait for each other, and a full log waits for the snapshot.
        if (_agreement is null && !_shard.Log.IsOutOfSpace && _shard.SnapshotSpace is not { IsAmple: false }
            && !_pace.MayContinue(_encoder.MachineBytes, _shard.Log.DurableEnd, _shard.Now))
        {
            return false;
        }

        if (!Volatile.Read(ref _mayHaveBytes))
        {
            if (_shard.Now >= _warnAt)
            {
                _warnAt = long.MaxValue;
                _group.Report(
                    LogEvent.ApplicationBlocked,
                    "ISnapshot.WriteAsync has flushed nothing for "
                    + $"{_shard.Options.ProposalTimeout}; the log cannot be trimmed until it returns");
            }

            return false;
        }

        _warnAt = _shard.Now + _shard.ProposalTimeoutNs;
        Volatile.Write(ref _mayHaveBytes, false);
        Start();
        return true;
    }

    private bool WriteTrailerOrFinish(SnapshotSink sink)
    {
        int length = int.Min(Trailer.Length - _trailerWritten, SnapshotFormat.ChunkBytesMax);
        if (length == 0)
        {
            long fileBytes = sink.Offset - Trailer.Length;
            SnapshotManifest manifest =
                _encoder.Manifest(_index, _term, _timestamp, _proof, _producer.Digest, fileBytes);
            if (!_shard.Log.TryUseFeatures(LogFormat.FeaturesOfSnapshot(!_releases.IsEmpty, manifest.SessionsBytes)))
            {
                return false;
            }

            sink.Finish(manifest, Trailer);
            return true;
        }

        if (sink.TryTake(out int buffer) is not { } slab)
        {
            return false;
        }

        Trailer.Span.Slice(_trailerWritten, length).CopyTo(slab.GetSpan());
        sink.Write(buffer, length);
        _trailerWritten += length;
        return true;
    }

    private bool AwaitCertificate(SnapshotAgreement agreement)
    {
        _certificate = agreement.Poll(_encoder.Summary, out Refusal refusal)?.ToBytes();
        if (_certificate is not null)
        {
            _encoder.Add(SnapshotSection.Certificate, _certificate);
            Start();
        }
        else if (refusal.Code != RefusalCode.None)
        {
            Refusal = refusal;
            Cancel();
        }

        return _certificate is not null || IsOver;
    }

    /// <summary>Creates the file after the capture, which lets apply resume.</summary>
    private void Begin()
    {
        Invariant.Holds(_producer.HasView);
        _sink = new SnapshotSink(_shard.Snapshots, SnapshotFormat.TemporaryOf(_group.Id));
        _encoder.Add(SnapshotSection.Configuration, _configuration);
        _encoder.Add(_sessions);
        _encoder.Add(SnapshotSection.Checkpoints, _checkpoints);
        _encoder.Add(SnapshotSection.Releases, _releases);
        _mayHaveBytes = true;
    }

    private bool Abort()
    {
        Refusal = new Refusal(_error is null ? RefusalCode.NoSnapshots : RefusalCode.SnapshotFailed);
        if (Refusal.Code == RefusalCode.SnapshotFailed)
        {
            ReportFailure($"the state machine threw {_error!.GetType().Name}: {_error.Message}");
        }

        Cancel();
        return true;
    }

    private bool End()
    {
        File = _sink!.File;
        IsOver = true;
        if (File is not null)
        {
            File.Certificate = _certificate;
            return true;
        }

        _producer.Cancel();
        Refusal = new Refusal(RefusalCode.SnapshotFailed, (ulong)_sink.Errno);
        ReportFailure($"its file could not be written ({Errno.Text(_sink.Errno)}); check the disk's free space");
        return true;
    }

    private void ReportFailure(string cause) =>
        _group.SetProblem(LogEvent.SnapshotFailed, $"no snapshot at {_index}, so the log is kept: {cause}");

    private void Start()
    {
        _job = Running;
        _shard.Workers.Run(this);
    }

    private void BytesArrived()
    {
        Volatile.Write(ref _mayHaveBytes, true);
        _waker.Wake();
    }
}
