using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Snapshots;

namespace CoreEngine.Checkpoints;

/// <summary>Snapshot transfer between replicas that do not trust each other.</summary>
/// <remarks>The receiver asks one peer at a time and ignores the others, so none can start or abort a transfer.
/// </remarks>
internal sealed class SnapshotFetcher(
    GroupContext group,
    GroupSnapshots snapshots,
    CheckpointLedger ledger,
    CheckpointOutbox outbox,
    IByzantineDriver driver) : ISnapshotTransfer
{
    /// <summary>A source gets this many maximum election timeouts for its first chunk.</summary>
    private const int SilentTimeoutsMax = 5;
    private const int DoublingsMax = 16;

    /// <summary>At first a source must reach this fraction of the configured rate, or half of 5 Mbit/s.</summary>
    private const int RateDivisor = 8;
    private const double ThinBytesPerSecond = 312_500;

    private readonly ShardContext _shard = group.Shard;
    private readonly List<SnapshotUpload> _uploads = [];
    private SnapshotDownload? _download;
    private uint _source;
    private bool _isQuerying;

    /// <summary>The rate at which the source delivers.</summary>
    private PeerPath _path = new(0);

    /// <summary>Rises with each chunk and each restart, so that only a probe sent since shows a loss.</summary>
    private ulong _probe;
    private bool _needsRestart;
    private bool _owesAcknowledgement;
    private long _startedNs;
    private long _abandonAtNs;
    private long _timeoutAtNs;
    private long _logAtNs;
    private long _renewAtNs;
    private double _finishByNs;
    private int _slowSources;

    public bool IsBusy => _uploads.Count > 0 || _download is not null || IsNeeded;

    public ulong OldestSent => _uploads.Count == 0 ? ulong.MaxValue : _uploads.Min(static upload => upload.Index);

    public ulong SlowestNeed => 0;

    public long Deadline { get; private set; } = long.MaxValue;

    private long ChunkTimeoutNs =>
        (_shard.LeaderlessTimeoutNs / 2) + SnapshotUpload.TransferNs(group, SnapshotFormat.SlabBytes);

    private ulong NewestIndex => _shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0;

    /// <summary>This replica's own copy of the newest certified snapshot differed and was discarded.</summary>
    private bool NeedsCopy =>
        snapshots.Signed!.Agreement!.DownloadIndex is > 0 and ulong index
        && index == ledger.SnapshotIndex && index > NewestIndex;

    private bool IsNeeded =>
        !snapshots.IsInstalling && (driver.NeedsSnapshot || NeedsCopy || group.IsRebuilding);

    /// <summary>A snapshot up to this index is of no use.</summary>
    private ulong HeldIndex =>
        group.Pause is { } pause ? pause.SnapshotIndexMin - 1 : NeedsCopy ? NewestIndex : group.Frontiers.Applied;

    public bool TryFastForward(in TrimCertificate proof) => proof.SnapshotIndex <= group.Frontiers.Committed;

    public bool Step()
    {
        Deadline = long.MaxValue;
        for (int i = _uploads.Count - 1; i >= 0; i--)
        {
            _uploads[i].Step();
            Deadline = long.Min(Deadline, _uploads[i].Deadline);
            if (_uploads[i].HasExpired)
            {
                _uploads[i].Close();
                _uploads.RemoveAt(i);
            }
        }

        if (_download is not null)
        {
            return StepDownload(_download);
        }

        if (_shard.Now >= _timeoutAtNs)
        {
            _isQuerying = IsNeeded && QueryNextPeer();
        }

        return false;
    }

    public void Stop()
    {
        _download?.Abort();
        _download = null;
        _uploads.ForEach(static upload => upload.Close());
        _uploads.Clear();
    }

    internal ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        var type = (MessageType)header.Type;
        if (type is MessageType.SnapshotQuery or MessageType.SnapshotChunkRequest)
        {
            return driver.MayFetch(header.From) ? Serve(header, body) : ReceiveResult.Stranger;
        }

        if (header.From == _source && type == MessageType.SnapshotOffer && _isQuerying)
        {
            _path = new PeerPath(_source);
            return ReceiveOffer(body);
        }

        return header.From == _source && type == MessageType.SnapshotChunk && _download is not null
            ? ReceiveChunk(_download, header.Correlation, body)
            : ReceiveResult.Stale;
    }

    private ReceiveResult ReceiveChunk(SnapshotDownload download, ulong probe, ReadOnlySpan<byte> body)
    {
        if (probe != 0)
        {
            _needsRestart |= probe == _probe && ChunkAddress.Read(body) != download.Next;
            return ReceiveResult.Accepted;
        }

        if (!download.Receive(body))
        {
            return ReceiveResult.Stale;
        }

        // The window counts chunks, because a compressed one takes its full size in memory.
        _path.RecordRoundTrip(_shard.Paths.RoundTripNs(_source));
        _path.Delivered(SnapshotFormat.ChunkBytesMax, _shard.Now);
        (_probe, _owesAcknowledgement, _needsRestart) = (_probe + 1, true, false);
        AwaitSource();
        return ReceiveResult.Accepted;
    }

    /// <summary>A replica that joins from recent keys needs a snapshot that they signed, so a query leads to one for
    /// each set of signers.</summary>
    private ReceiveResult Serve(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        var type = (MessageType)header.Type;
        KeyRing signers = ledger.Signers.Ring;
        if (type == MessageType.SnapshotQuery && _shard.Now >= _renewAtNs && signers.Digest == driver.Ring.Digest)
        {
            _renewAtNs = _shard.Now + _shard.ProposalTimeoutNs;
            ReadOnlyMemory<byte> newest = _shard.Snapshots.Newest(group.Id)?.Certificate ?? default;
            if ((CheckpointCertificate.Read(newest.Span)?.Chain.Scope.Epoch ?? 0) < signers.Epoch)
            {
                snapshots.Request(null);
            }
        }

        return UploadTo(header.From).Receive(header, body);
    }

    private SnapshotUpload UploadTo(uint replica)
    {
        foreach (SnapshotUpload upload in _uploads)
        {
            if (upload.Replica == replica)
            {
                return upload;
            }
        }

        _uploads.Add(new SnapshotUpload(group, outbox, replica));
        return _uploads[^1];
    }

    /// <summary>A joining replica knows only the initial members, so its configured peers are asked too.</summary>
    private bool QueryNextPeer()
    {
        _source = driver.Ring.Members.Select(static member => member.Replica)
            .Concat(_shard.Options.Peers.Select(static peer => peer.Replica))
            .Where(replica => replica != _shard.Replica)
            .OrderBy(replica => (replica <= _source, replica))
            .FirstOrDefault();
        bool isSent = _source != 0 && outbox.TrySend(_source, MessageType.SnapshotQuery, default);
        _timeoutAtNs = _shard.Now + (isSent ? _shard.LeaderlessTimeoutNs : outbox.HeartbeatNs);
        return isSent;
    }

    private ReceiveResult ReceiveOffer(ReadOnlySpan<byte> body)
    {
        _isQuerying = false;
        _timeoutAtNs = _shard.Now + (_shard.LeaderlessTimeoutNs / 4);
        var certificate = CheckpointCertificate.Read(body);
        if (body.IsEmpty || certificate?.Checkpoint.Index <= HeldIndex)
        {
            return ReceiveResult.Stale;
        }

        KeyRing trusted = driver.JoiningKeys ?? ledger.Signers.Ring;
        if (certificate is not { Checkpoint: { IsByzantine: true, Snapshot.Chunks: > 0 } }
            || certificate.Chain.Scope with { Epoch = trusted.Epoch } != trusted.Scope
            || certificate.Verify(trusted, out _) is null)
        {
            Abandon(driver.JoiningKeys is null ? "its certificate is invalid" : "the recent keys do not vouch for it");
            return ReceiveResult.Malformed;
        }

        _download = new SnapshotDownload(group, certificate);
        (_needsRestart, _startedNs) = (true, _shard.Now);
        AwaitSource();

        // A liar could send just fast enough to avoid timeouts. If every source is slow, the link is, so allow more.
        double rate = double.Min((double)group.Options.Snapshots.SendBytesPerSecond / RateDivisor, ThinBytesPerSecond);
        double expectedNs = certificate.Checkpoint.Snapshot.Bytes * 1e9 / rate;
        int factor = 1 << int.Min(_slowSources / (driver.Ring.Faults + 1), DoublingsMax);
        _finishByNs = _shard.Now + (factor * (_shard.ProposalTimeoutNs + expectedNs));
        return ReceiveResult.Accepted;
    }

    private bool StepDownload(SnapshotDownload download)
    {
        bool any = download.Step();
        if (download.File is { } file)
        {
            _download = null;
            _slowSources = 0;
            if (file.Manifest.Index == NewestIndex)
            {
                snapshots.Offer(file);
            }
        }
        else if (download.Error is not null)
        {
            Abandon(download.Error);
        }
        else if (!download.IsWaitingForSource)
        {
            AwaitSource();
        }
        else if (_shard.Now >= _abandonAtNs)
        {
            Abandon("the transfer timed out");
        }
        else if (_shard.Now >= _finishByNs)
        {
            _slowSources++;
            Abandon("the transfer was too slow");
        }
        else
        {
            Request(download);
        }

        return any;
    }

    /// <summary>Restarts the source after a loss, acknowledges chunks, or probes when none has come.</summary>
    private void Request(SnapshotDownload download)
    {
        const int ChunkBytes = SnapshotFormat.ChunkBytesMax;
        bool isOverdue = _shard.Now >= _timeoutAtNs;
        int window = 0;
        if (_needsRestart)
        {
            _probe++;
        }
        else if (isOverdue || _owesAcknowledgement)
        {
            long bytes = _path.TransferWindow(ChunkAddress.Window * ChunkBytes, ChunkAddress.WindowMax * ChunkBytes);
            window = (int)(bytes / ChunkBytes);
        }
        else
        {
            return;
        }

        download.Request(int.Max(window, ChunkAddress.Window));
        ulong probe = isOverdue && window > 0 ? _probe : 0;
        _ = outbox.TrySend(_source, MessageType.SnapshotChunkRequest, download.Next.ToBytes(), default, window, probe);
        (_needsRestart, _owesAcknowledgement) = (false, false);
        _timeoutAtNs = _shard.Now + ChunkTimeoutNs;
    }

    /// <summary>A transfer that has lasted longer survives a longer break, up to when the source forgets it.</summary>
    private void AwaitSource()
    {
        long earnedNs = long.Min(_shard.Now - _startedNs, _shard.ProposalTimeoutNs);
        _timeoutAtNs = _shard.Now + ChunkTimeoutNs;
        _abandonAtNs = _shard.Now + long.Max(SilentTimeoutsMax * ChunkTimeoutNs, earnedNs);
    }

    private void Abandon(string reason)
    {
        _download?.Abort();
        _download = null;
        if (_shard.Now >= _logAtNs)
        {
            _logAtNs = _shard.Now + _shard.ProposalTimeoutNs;
            outbox.Log(
                LogEvent.SnapshotFailed,
                $"discarded the snapshot from replica {_source} because {reason}; trying another replica");
        }
    }
}
