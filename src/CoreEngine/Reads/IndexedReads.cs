using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Threading;

namespace CoreEngine.Reads;

/// <summary>The reads that wait until an index is applied: AtLeast, AsOf, and Local after a restart.</summary>
/// <remarks>Bounded. Owned by the shard's thread.</remarks>
internal sealed class IndexedReads
{
    private const int WaitingMax = 4096;

    private readonly List<(IReadRequest Request, long DeadlineNs)> _waiting = [];
    private ulong _least = ulong.MaxValue;

    internal int Count => _waiting.Count;

    internal IReadRequest? Oldest => _waiting.Count > 0 ? _waiting[0].Request : null;

    /// <summary>When the next read times out. Monotonic nanoseconds.</summary>
    internal long DeadlineNs { get; private set; } = long.MaxValue;

    /// <summary>The read's entry is in another group or history, so waiting would not help.</summary>
    internal static bool IsLost(GroupContext group, in Read read)
    {
        if (read.Group != 0 && read.Group != group.Id)
        {
            return true;
        }

        (LogSuffix log, ulong applied) = (group.Suffix, group.Frontiers.Applied);
        return read.Term != 0 && applied >= log.BaseIndex && (
            read.Amount > applied ? HistoryTerms.IdOf(read.Term) < HistoryTerms.IdOf(log.TermAt(applied))
            : read.Amount >= log.BaseIndex ? read.Term != log.TermAt(read.Amount)
            : !HistoryTerms.MayPrecede(read.Term, log.TermAt(log.BaseIndex)));
    }

    /// <summary>Returns false if too many reads are waiting.</summary>
    internal bool TryAdd(IReadRequest request, long deadlineNs)
    {
        if (_waiting.Count == WaitingMax)
        {
            return false;
        }

        _waiting.Add((request, deadlineNs));
        _least = ulong.Min(_least, request.Level.Amount);
        DeadlineNs = long.Min(DeadlineNs, deadlineNs);
        return true;
    }

    /// <summary>Moves the reads whose index is applied, or that have timed out.</summary>
    internal void TakeReady(GroupContext group, long nowNs, List<ReadyRead> ready)
    {
        ulong applied = group.Frontiers.Applied;
        if (applied < _least && nowNs < DeadlineNs)
        {
            return;
        }

        int kept = 0;
        _least = ulong.MaxValue;
        DeadlineNs = long.MaxValue;
        for (int i = 0; i < _waiting.Count; i++)
        {
            (IReadRequest request, long deadlineNs) = _waiting[i];
            ulong wanted = request.Level.Level == ReadLevel.Local ? group.ServedFrom : request.Level.Amount;
            if (wanted <= applied)
            {
                ready.Add(new ReadyRead(request, ResultOf(group, request.Level, applied)));
            }
            else if (deadlineNs <= nowNs)
            {
                Refusal refusal = group.HasLeft ? group.Removal
                    : IsLost(group, request.Level) ? new(RefusalCode.NoHistory, wanted)
                    : new(RefusalCode.NotReached, applied, wanted);
                ready.Add(new ReadyRead(request, ReadResult.Refused(refusal)));
            }
            else
            {
                _waiting[kept++] = _waiting[i];
                _least = ulong.Min(_least, request.Level.Amount);
                DeadlineNs = long.Min(DeadlineNs, deadlineNs);
            }
        }

        _waiting.RemoveRange(kept, _waiting.Count - kept);
    }

    /// <summary>Refuses all waiting reads.</summary>
    internal void Refuse(GroupContext group, in ReadResult point, Completions completions)
    {
        foreach ((IReadRequest request, _) in _waiting)
        {
            request.Run(group.Machine, point);
            completions.Add(request, request.Mode);
        }

        _waiting.Clear();
        _least = ulong.MaxValue;
        DeadlineNs = long.MaxValue;
    }

    /// <summary>Builds the result once the index is applied. Refuses it if the entry has another term.</summary>
    internal static ReadResult ResultOf(GroupContext group, in Read read, ulong applied)
    {
        if (read.Level == ReadLevel.Local)
        {
            return ReadProofs.Local(group, null);
        }

        ulong target = read.Amount;
        bool isKnown = target > group.Frontiers.Values.Trimmed;
        if (IsLost(group, read))
        {
            return ReadResult.Refused(new Refusal(RefusalCode.NoHistory, target));
        }

        bool isAsOf = read.Level == ReadLevel.AsOf;
        ReadProof proof = isAsOf ? ReadProof.History : ReadProof.SessionToken;
        ulong index = isAsOf ? target : applied;
        ulong term = isAsOf && !isKnown ? read.Term : group.Suffix.TermAt(index);
        return new ReadResult
        {
            Index = index,
            Term = term,
            Certificate = ReadProofs.OfCommit(group, proof, index),
            Guarantee = read.Promise,
        };
    }
}
