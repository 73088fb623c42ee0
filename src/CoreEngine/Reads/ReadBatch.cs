using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol;
using CoreEngine.Threading;

namespace CoreEngine.Reads;

/// <summary>The condition that all reads of a batch wait for.</summary>
internal enum ReadClass : byte
{
    /// <summary>A quorum barrier (ReadIndex).</summary>
    Barrier = 0,

    /// <summary>A quorum barrier for single-key reads.</summary>
    Key,

    /// <summary>The leader's lease.</summary>
    Lease,

    /// <summary>A quorum barrier whose last entries need not be applied.</summary>
    Entries,

    /// <summary>A quorum barrier for bounded-staleness reads that found the state too old.</summary>
    Stale,

    /// <summary>A barrier without reads, which refreshes the state's known age.</summary>
    Refresh,
}

/// <summary>The reads of one turn that share a request to the protocol core. Pooled.</summary>
/// <remarks>The reads are linked, so that pooled batches have no lists that each grow to the largest size.</remarks>
internal sealed class ReadBatch
{
    private IReadRequest? _first;
    private IReadRequest? _last;

    internal ulong Id { get; set; }

    internal ReadClass Class { get; set; }

    internal bool HasResult { get; set; }

    internal bool IsRequested { get; set; }

    /// <summary>The term of the last request. It is not repeated to the same term's leader.</summary>
    internal ulong? RequestedTerm { get; set; }

    /// <summary>When the batch was created. Monotonic nanoseconds.</summary>
    internal long WaitsSince { get; set; }

    /// <summary>No later than when the request was made to the core. Monotonic nanoseconds.</summary>
    internal long RequestedNs { get; set; }

    /// <summary>The read index: the batch runs once it is applied.</summary>
    internal ulong Index { get; set; }

    /// <summary>How far the applied index may lag the read index; the minimum over the batch.</summary>
    internal ulong Slack { get; set; }

    /// <summary>The slack applies only while the state is at most this old; the minimum over the batch.</summary>
    internal ulong SlackAgeNs { get; set; }

    /// <summary>No later than the earliest deadline of its reads. Monotonic nanoseconds.</summary>
    internal long DeadlineNs { get; set; } = long.MaxValue;

    internal ReadCertificate Proof { get; set; }

    internal Refusal Refusal { get; set; }

    /// <summary>The result is valid only for keys that no undecided entry touches.</summary>
    internal bool IsPerKey { get; set; }

    internal int Count { get; private set; }

    internal IReadRequest? First => _first;

    internal bool IsGranted => Refusal.Code == RefusalCode.None;

    /// <summary>What it requests from the core.</summary>
    internal ReadKind Kind => Class switch
    {
        ReadClass.Lease => ReadKind.Lease,
        ReadClass.Key => ReadKind.Key,
        _ => ReadKind.Barrier,
    };

    /// <summary>All its reads have timed out, and the core owes it no result.</summary>
    internal bool IsAbandoned => Count == 0 && Class != ReadClass.Refresh && (HasResult || !IsRequested);

    internal void Reset(ulong id, ReadClass kind, long nowNs)
    {
        Id = id;
        Class = kind;
        HasResult = false;
        IsRequested = false;
        RequestedTerm = null;
        WaitsSince = nowNs;
        RequestedNs = nowNs;
        Index = 0;
        Slack = ulong.MaxValue;
        SlackAgeNs = Recency.AnyAge;
        DeadlineNs = long.MaxValue;
        Proof = default;
        Refusal = default;
        IsPerKey = false;
    }

    internal void Add(IReadRequest request)
    {
        if (_last is null)
        {
            _first = request;
        }
        else
        {
            _last.Next = request;
        }

        _last = request;
        Count++;
        DeadlineNs = long.Min(DeadlineNs, request.DeadlineNs);
    }

    /// <summary>Adds a new read, and tightens the slack to its bounds.</summary>
    internal void Add(IReadRequest request, in Read read)
    {
        if (Class == ReadClass.Entries)
        {
            Slack = ulong.Min(Slack, read.Amount);
            SlackAgeNs = read.MaxAgeNs == 0 ? SlackAgeNs : ulong.Min(SlackAgeNs, read.MaxAgeNs);
        }

        Add(request);
    }

    /// <summary>The refusal for a read that times out now: it names what the batch is waiting for.</summary>
    internal Refusal Overdue(GroupContext group, long timeoutNs) =>
        group.HasLeft ? group.Removal
        : HasResult ? new Refusal(RefusalCode.NotReached, group.Frontiers.Applied, Index)
        : group.Core.Status.Leader == 0 ? BootstrapWait.Annotate(group, new Refusal(RefusalCode.NoLeader))
        : new Refusal(RefusalCode.NoQuorum, (ulong)timeoutNs / 1_000_000);

    /// <summary>Refuses all its reads.</summary>
    internal void Refuse(IStateMachine machine, in ReadResult point, Completions completions)
    {
        while (TryTake(out IReadRequest? request))
        {
            request.Run(machine, point);
            completions.Add(request, request.Mode);
        }
    }

    /// <summary>Removes the oldest read.</summary>
    internal bool TryTake([NotNullWhen(true)] out IReadRequest? request)
    {
        request = _first;
        if (request is null)
        {
            return false;
        }

        (_first, request.Next) = (request.Next, null);
        _last = _first is null ? null : _last;
        DeadlineNs = _first is null ? long.MaxValue : DeadlineNs;
        Count--;
        return true;
    }
}

/// <summary>Searches the batches in flight, which are in the order of their creation.</summary>
internal static class ReadBatches
{
    internal static ReadBatch? WithId(this List<ReadBatch> batches, ulong id)
    {
        foreach (ReadBatch batch in batches)
        {
            if (batch.Id == id)
            {
                return batch;
            }
        }

        return null;
    }

    internal static IReadRequest? FirstRead(this List<ReadBatch> batches) =>
        batches.Find(static batch => batch.Count > 0)?.First;
}

/// <summary>A read that can run now.</summary>
/// <param name="Point">Its result, granted or refused.</param>
/// <param name="CurrentNs">For bounded staleness, the local time at which the state was known to be current.</param>
internal readonly record struct ReadyRead(IReadRequest Request, ReadResult Point, long CurrentNs = 0);
