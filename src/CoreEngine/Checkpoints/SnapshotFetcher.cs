using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Snapshots;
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
    private const int RetriesMax = 4;
    private const int DoublingsMax = 16;

    /// <summary>At first a source must reach this fraction of the configured rate.</summary>
    private const int RateDivisor = 8;

    private readonly ShardContext _shard = group.Shard;
    private readonly List<SnapshotUpload> _uploads = [];
    private SnapshotDownload? _download;
    private uint _source;
    private bool _isQuerying;
    private int _retries;
    private long _timeoutAtNs;
    private long _logAtNs;
    private long _renewAtNs;
    private double _finishByNs;
    private int _slowSources;

    public bool IsBusy => _uploads.Count > 0 || _download is not null || IsNeeded;

    public ulong OldestSent => _uploads.Count == 0 ? ulong.MaxValue : _uploads.Min(static upload => upload.Index);

    public ulong SlowestNeed => 0;

    public long Deadline { get; private set; } = long.MaxValue;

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

    internal ReceiveResult Receive(uint from, MessageType type, ReadOnlySpan<byte> body)
    {
        if (type is MessageType.SnapshotQuery or MessageType.SnapshotChunkRequest)
        {
            return driver.MayFetch(from) ? Serve(from, type, body) : ReceiveResult.Stranger;
        }

        if (from == _source && type == MessageType.SnapshotOffer && _isQuerying)
        {
            return ReceiveOffer(body);
        }

        if (from == _source && type == MessageType.SnapshotChunk && _download?.Receive(body) == true)
        {
            _retries = 0;
            RestartTimer();
            return ReceiveResult.Accepted;
        }

        return ReceiveResult.Stale;
    }

    /// <summary>A replica that joins from recent keys needs a snapshot that they signed, so a query leads to one for
    /// each set of signers.</summary>
    private ReceiveResult Serve(uint replica, MessageType type, ReadOnlySpan<byte> body)
    {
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

        return UploadTo(replica).Receive(type, body);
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
        _retries = 0;

        // A liar could send just fast enough to avoid timeouts. If every source is slow, the link is, so allow more.
        double expectedNs = certificate.Checkpoint.Snapshot.Bytes * 1e9 / group.Options.Snapshots.SendBytesPerSecond;
        int factor = 1 << int.Min(_slowSources / (driver.Ring.Faults + 1), DoublingsMax);
        _finishByNs = _shard.Now + (factor * (_shard.ProposalTimeoutNs + (RateDivisor * expectedNs)));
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
        else if (download.Error is not null || _retries > RetriesMax)
        {
            Abandon(download.Error ?? "the transfer timed out");
        }
        else if (download.IsWaitingForSource && _shard.Now >= _finishByNs)
        {
            _slowSources++;
            Abandon("the transfer was too slow");
        }
        else if (download.NeedsRequest || (download.IsWaitingForSource && _shard.Now >= _timeoutAtNs))
        {
            _retries++;
            download.Requested();
            _ = outbox.TrySend(_source, MessageType.SnapshotChunkRequest, download.Next.ToBytes());
            RestartTimer();
        }

        return any;
    }

    private void RestartTimer() => _timeoutAtNs =
        _shard.Now + (_shard.LeaderlessTimeoutNs / 2) + SnapshotUpload.TransferNs(group, SnapshotFormat.SlabBytes);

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
