using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Members.Founding;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sync;

namespace CoreEngine.Documents;

/// <summary>Compares a document's events with those of its peers. It sends nothing unless somebody asks.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class DocumentCopies(DocumentReplication document)
{
    /// <summary>A peer that had the document open, and is silent for this long, has closed it or is stuck.</summary>
    private const long SilenceNs = 2_000_000_000;

    /// <summary>After this replica has opened the document, a connected peer has this long to open its own.</summary>
    private const long OpeningNs = 10_000_000_000;

    private const int PollMsMax = 50;

    private readonly EngineLoop _loop = document.Loop;
    private readonly long _openedNs = document.Loop.Shard.Now;
    private readonly Dictionary<uint, Report> _reports = [];
    private Comparison? _closing;
    private (int Fence, Comparison Comparison)? _changing;

    /// <summary>Whether all its changes were confirmed earlier, or came from peers. Of two borrowed copies, the last to
    /// close gets no answer, and must not open the other again for that. Any thread may set it.</summary>
    internal Func<bool> IsCovered { get; set; } = static () => false;

    /// <summary>Any thread: compares until the result is enough or the time is up.</summary>
    /// <returns>The last result. Null if the document was busy all the time, or has stopped.</returns>
    internal async Task<Copies?> CompareAsync(Predicate<Copies> isEnough, CancellationToken timeout)
    {
        var comparison = new Comparison(isLeaving: false);
        Copies? copies = null;
        for (int pauseMs = 1; document.Log.Fault is null && !timeout.IsCancellationRequested;)
        {
            copies = await LookWhenFreeAsync(comparison, timeout).ConfigureAwait(false) ?? copies;
            if (copies is not null && isEnough(copies))
            {
                break;
            }

            await Ambient.Delay(pauseMs, timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            pauseMs = int.Min(2 * pauseMs, PollMsMax);
        }

        return copies;
    }

    /// <summary>Any thread: begins or continues the comparison of a change of machines, which outlasts its requests.
    /// </summary>
    /// <param name="fence">The result of <see cref="Members.Standings.RetirementFence.Raise"/>, or null for a
    /// newcomer.</param>
    /// <returns>Null if the document is busy, or has stopped.</returns>
    internal Task<Copies?> ContinueAsync(int? fence, CancellationToken timeout) => LookAsync(
        () =>
        {
            int key = fence ?? -1;
            _changing = _changing?.Fence == key ? _changing : (key, new(isLeaving: fence is not null));
            return _changing.Value.Comparison;
        },
        timeout);

    /// <summary>The log is closing: whether a peer that listens still lacks changes that too few others have.</summary>
    internal bool DelaysClose() =>
        document.Members > 1 && (document.IsBusy || Look(_closing ??= new(isLeaving: true)).IsSpreading);

    /// <summary>The log has closed: whether it may have the only copy of a change. Null if that is unknown.</summary>
    internal bool? HasClosedOnlyCopy()
    {
        if (document.Members == 1 || IsCovered())
        {
            return false;
        }

        if (_closing?.Latest is { } latest)
        {
            return latest.IsOnlyCopy;
        }

        // The close had no time to ask, but the peers may have confirmed everything before.
        bool isIntact = document.Log.Fault is { IsOrderly: true } && !document.IsBusy;
        return isIntact && !Look(new(isLeaving: true) { Round = ulong.MaxValue }).IsOnlyCopy ? false : null;
    }

    /// <summary>The log has closed: the peers on which that answer depends. None if all have everything.</summary>
    internal IEnumerable<uint> ListHolders() => _closing?.Latest?.Peers is { } all && all.Any(static it => it.Owed > 0)
        ? all.Select(static it => it.Replica)
        : [];

    /// <summary>A request for the peer's version vector has been sent.</summary>
    internal void RecordRequest(SyncPeer peer)
    {
        Report report = ReportOf(peer.Id);
        report.AskedNs = report.IsOpen(peer) ? report.AskedNs : _loop.Shard.Now;
    }

    /// <summary>Keeps a peer's reply to a request for its version vector. Allocates only for its first.</summary>
    internal void Record(uint peer, ulong round, VersionVector vector)
    {
        Report report = ReportOf(peer);
        if (round > report.Round)
        {
            (report.Round, report.AskedNs) = (round, null);
            report.Vector.CopyFrom(vector);
        }
    }

    private static long CountBeyond(VersionVector more, VersionVector less) => Enumerable.Range(0, more.Length)
        .Sum(actor => long.CreateSaturating(more[actor] - ulong.Min(more[actor], less[actor])));

    /// <summary>Queues behind the worker, because polling may never find a large document free under load.</summary>
    private async Task<Copies?> LookWhenFreeAsync(Comparison comparison, CancellationToken timeout)
    {
        var done = new TaskCompletionSource<Copies?>(TaskCreationOptions.RunContinuationsAsynchronously);
        document.Post(() => done.SetResult(document.Log.Fault is null ? Look(comparison) : null), Fail, Fail);
        await ((Task)done.Task).WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return done.Task.IsCompleted ? await done.Task.ConfigureAwait(false) : null;

        void Fail() => done.TrySetResult(null);
    }

    private async Task<Copies?> LookAsync(Func<Comparison> comparison, CancellationToken timeout)
    {
        try
        {
            return await _loop.Requests.CallAsync(
                () => document.Log.Fault is null && !document.IsBusy ? Look(comparison()) : null,
                static () => null,
                timeout).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private Copies Look(Comparison comparison)
    {
        DocumentState state = document.Machine.State;
        VersionVector own = new(comparison.Latest?.Own ?? state.Vector);
        if (comparison.IsLeaving && state.Actor != 0)
        {
            // Peers reject a retired actor's last events, which this replica then reapplies under its new actor.
            own[state.Actor] = state.Vector[state.Actor];
        }

        foreach (int actor in state.Ends.Keys)
        {
            own[actor] = ulong.Min(own[actor], state.CountedOf(actor));
        }

        // The first event of a boot only marks it, so nothing is lost with it.
        for (int actor = 1; actor < own.Length; actor++)
        {
            while (own[actor] > 0 && state.Boots.BegunBy(actor, own[actor]) != 0)
            {
                own[actor]--;
            }
        }

        if (document.Log.Fault is null)
        {
            comparison.Round = document.Waits.RepeatRequest(comparison.Round);
        }

        return comparison.Latest = new(own, [.. document.Peers.Select(peer => Compare(comparison, own, peer))]);
    }

    private PeerCopy Compare(Comparison comparison, VersionVector own, SyncPeer peer)
    {
        Report report = ReportOf(peer.Id);
        (bool isReachable, long sinceNs) = _loop.PeerMonitor?.ReachOf(peer.Id) ?? (peer.IsUp, 0);
        bool isConnected = peer.IsUp && isReachable;
        bool hasAnswered = report.Round >= comparison.Round;
        VersionVector has = peer.HasSentDigest ? new(peer.Known) : new();
        has.Join(hasAnswered ? report.Vector : has);
        VersionVector wanted = hasAnswered ? WantedFrom(comparison, peer.Id, report) : has;
        has = peer.HasSecondWriter ? new() : has;

        // Every member has the stable events, even if it has closed the document since.
        has.Join(peer.HasSentDigest ? has : document.Machine.State.Stable);
        return new(peer.Id, has)
        {
            ConnectedNs = isConnected ? sinceNs : null,
            IsListening = isConnected && !IsSilent(peer, report),
            HasAnswered = hasAnswered,
            IsExpected = report.Round == 0 && MayBeStarting(peer, isConnected, sinceNs),
            IsRefused = peer.RefusedTimestamp != 0 || peer.HasSecondWriter,
            ClockSkew = SkewOf(peer),
            Lacked = hasAnswered || peer.HasSentDigest ? CountBeyond(wanted, document.Machine.State.Vector) : 0,
            Owed = CountBeyond(own, has),
        };
    }

    private TimeSpan SkewOf(SyncPeer peer) => _loop.PeerMonitor?.StatusOf(peer.Id).ClockSkew ?? default;

    private bool MayBeStarting(SyncPeer peer, bool isConnected, long sinceNs) => !peer.HasSentDigest && (isConnected
        ? _loop.Shard.Now - _openedNs < OpeningNs
        : _loop.Shard.Now - sinceNs < ShardContext.Nanoseconds(LoneStart.DefaultWait(_loop.Shard.Options)));

    /// <summary>The peer's first answer, without the events that it has lost or that nobody will accept.</summary>
    private VersionVector WantedFrom(Comparison comparison, uint peer, Report report)
    {
        _ = comparison.Wanted.TryAdd(peer, new(report.Vector));
        VersionVector wanted = comparison.Wanted[peer];
        wanted.Meet(report.Vector);
        foreach ((int actor, ActorEnd end) in document.Machine.State.Ends.Where(static it => it.Value.IsFinal))
        {
            wanted[actor] = ulong.Min(wanted[actor], end.Last);
        }

        return wanted;
    }

    /// <summary>Remembers the silence, so that later comparisons do not wait for a peer that has the document closed.
    /// </summary>
    private bool IsSilent(SyncPeer peer, Report report)
    {
        long limitNs = peer.HasSentDigest || report.Round != 0
            ? SilenceNs
            : ShardContext.Nanoseconds(_loop.Shard.Options.ElectionMin);
        return report.IsOpen(peer)
            && _loop.Shard.Now - report.AskedNs > limitNs + (2 * _loop.Shard.Paths.RoundTripNs(peer.Id));
    }

    private Report ReportOf(uint peer) =>
        _reports.TryGetValue(peer, out Report? report) ? report : _reports[peer] = new();

    /// <summary>A peer's latest answer.</summary>
    private sealed class Report
    {
        internal VersionVector Vector { get; } = new();

        /// <summary>The request that it answers; 0 if there was none.</summary>
        internal ulong Round { get; set; }

        /// <summary>When the first request since that answer was sent, or null.</summary>
        internal long? AskedNs { get; set; }

        /// <summary>The peer has sent nothing since that request.</summary>
        internal bool IsOpen(SyncPeer peer) => AskedNs >= peer.HeardNs;
    }

    /// <param name="isLeaving">This replica takes no more changes, and those in flight count too.</param>
    private sealed class Comparison(bool isLeaving)
    {
        internal bool IsLeaving => isLeaving;

        /// <summary>Its first request. Replies to earlier ones do not count.</summary>
        internal ulong Round { get; set; }

        internal Dictionary<uint, VersionVector> Wanted { get; } = [];

        internal Copies? Latest { get; set; }
    }
}
