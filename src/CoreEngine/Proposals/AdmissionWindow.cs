using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Proposals;

/// <summary>Limits a replica's undecided proposals in a Raft group to what can commit in a quarter of the timeout.
/// </summary>
/// <remarks>
/// The rest stays in the queue, where it can still be refused. A batch that is decided after time L, with B bytes
/// outstanding when it left, shows a rate of at least B / L. Leader and followers see the same L under overload, and
/// each adds the same share to its window, so the windows converge. Shard's thread only.
/// </remarks>
internal sealed class AdmissionWindow(GroupProposals group)
{
    private const long FirstBytes = 512 * 1024;
    private const long ShareBytes = 128 * 1024;

    /// <summary>Beyond this many batches, small ones are merged.</summary>
    private const int ExactBatches = 8;
    private const int BatchesMax = 3 * ExactBatches;

    /// <summary>The undecided batches before the newest, oldest first.</summary>
    private Queue<Batch>? _older;
    private Batch _newest;
    private long _limitBytes = FirstBytes;
    private long _latencyNs;
    private ulong _term;

    /// <summary>The bytes that have left the queue and are undecided.</summary>
    internal long Outstanding { get; private set; }

    /// <summary>The bytes that may leave the queue now. If nothing is outstanding, any one command may.</summary>
    internal long Room
    {
        get
        {
            long ageNs = Outstanding == 0 ? 0 : group.Shard.Now - Oldest.LeftNs;
            return (ageNs > TargetNs ? long.Min(_limitBytes, LimitFor(Oldest, ageNs)) : _limitBytes) - Outstanding;
        }
    }

    /// <summary>How long a proposal may wait for room and still commit well within its timeout.</summary>
    internal long PatienceNs => PatienceFor(TimeoutNs, _latencyNs, group.Queue.Bytes, Outstanding);

    private long TimeoutNs => group.Shard.ProposalTimeoutNs;

    private long TargetNs => TimeoutNs / 4;

    private Batch Oldest => _older is { Count: > 0 } ? _older.Peek() : _newest;

    internal static long PatienceFor(long timeoutNs, long latencyNs, long queuedBytes, long openBytes)
    {
        // A queue of a turn or two is no overload that could slow commits further, and needs half the margin.
        long marginNs = timeoutNs / (queuedBytes <= (2 * openBytes) + ShareBytes ? 6 : 3);
        return long.Clamp(timeoutNs - marginNs - latencyNs, timeoutNs / 8, timeoutNs / 2);
    }

    /// <summary>Batches of an earlier term may be lost, and must not keep the next leader waiting.</summary>
    internal void Follow(ulong term)
    {
        if (term != _term)
        {
            _older?.Clear();
            (_term, _newest, Outstanding, _limitBytes, _latencyNs) = (term, default, 0, FirstBytes, 0);
        }
    }

    /// <param name="correlation">The batch's first proposal, which stands for all of them.</param>
    internal void Add(ulong correlation, int bytes)
    {
        int count = _older?.Count ?? 0;
        bool isMerged = count == BatchesMax || (count >= ExactBatches && _newest.Bytes < _limitBytes / ExactBatches);
        if (Outstanding > 0 && !isMerged)
        {
            (_older ??= new(BatchesMax)).Enqueue(_newest);
        }

        Outstanding += bytes;
        _newest = new Batch(correlation, bytes + (isMerged ? _newest.Bytes : 0), Outstanding, group.Shard.Now);
    }

    /// <summary>Measures the batches that have been decided.</summary>
    internal void Update(bool isLeader)
    {
        while (Outstanding > 0 && !IsOpen(Oldest, isLeader))
        {
            Batch batch = _older is { Count: > 0 } ? _older.Dequeue() : _newest;
            Outstanding -= batch.Bytes;
            Invariant.Holds(Outstanding >= 0);
            _latencyNs = group.Shard.Now - batch.LeftNs;

            // A small batch that was quick says little about the rate.
            long keptBytes = _latencyNs < TargetNs ? long.Min(_limitBytes, FirstBytes) : 0;
            _limitBytes = long.Max(keptBytes, LimitFor(batch, _latencyNs));
        }
    }

    private long LimitFor(in Batch batch, long latencyNs)
    {
        // Count the room that was too small for a command, or a window of one large command could never grow.
        long bytes = latencyNs < TargetNs
            ? batch.Backlog
            : long.Clamp(_limitBytes, batch.Backlog, batch.Backlog + batch.Bytes);
        return (long)double.Min(ShareBytes + ((double)bytes * TargetNs / (latencyNs + 1)), int.MaxValue);
    }

    /// <summary>A proposal that is back in the queue must not wait for itself.</summary>
    private bool IsOpen(in Batch batch, bool isLeader) =>
        group.Slots.Find(batch.Correlation) is { } source
        && (source.Stage is ProposalStage.InLog or ProposalStage.Forwarded || (isLeader && source.Retry is null));

    /// <param name="Backlog">The outstanding bytes when it left the queue, including its own.</param>
    private readonly record struct Batch(ulong Correlation, long Bytes, long Backlog, long LeftNs);
}
