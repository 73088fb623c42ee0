using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Standings;

namespace CoreEngine.Documents;

/// <summary>Sees that a peer has each numbered document open that is open here, or was closed with unconfirmed changes.
/// If changes wait for more copies, further peers open it. Ordinary replication does the rest. Thread-safe.</summary>
/// <remarks>One round runs at a time, and only after documents, their contents or the links have changed.</remarks>
internal sealed class SpareCopies(IEngineHost host, DocumentOpenings documents, DocumentLoans loans)
{
    /// <summary>How long a keeper may make no progress before a round passes it over.</summary>
    private const long StallNs = 10_000_000_000;
    private const long PauseNs = 2_000_000_000;
    private const long RetryNsMax = 16_000_000_000;
    private const int GraceMs = 250;
    private const int PollMs = 20;

    private readonly Lock _gate = new();
    private readonly uint _self = host.Options.Replica;

    /// <summary>The closed documents that this round has dealt with, and the peers that have stalled in it.</summary>
    private readonly HashSet<uint> _tried = [];
    private readonly HashSet<uint> _stalled = [];
    private Dictionary<uint, Keeper> _keepers = [];

    /// <summary>The further keepers of the documents whose changes wait for more than two copies.</summary>
    private HashSet<(uint Id, uint Replica)> _further = [];
    private DocumentOpening[] _open = [];
    private uint[] _peers = [];

    /// <summary>While this replica is being retired: the replicas that stay, and the documents that they must open.
    /// </summary>
    private (uint[] Heirs, uint[] Ids) _handover = ([], []);
    private Task? _round;
    private (long Links, ulong Progress) _seen;
    private ((uint Id, byte Progress) Seen, long AtNs) _advanced;
    private long _dueNs = long.MaxValue;
    private long _retryNs;

    /// <summary>When nothing was last left to do.</summary>
    private long _coveredNs = long.MinValue;

    /// <summary>When a probe last passed that had peers, and knew the current members.</summary>
    private long _passedNs = long.MinValue;

    /// <summary>A host declares what all replicas open, so the rest needs a keeper at once. Other applications get a
    /// pause in which to open a document on their peers.</summary>
    internal bool IsEager { get; set; }

    private long Now => host.Loop.Shard.FreshNow();

    private DocumentTurns Turns => host.Loop.Service<DocumentTurns>();

    /// <summary>A replica has left or lost its disk, and <see cref="RecheckAsync"/> has yet to deal with that.
    /// </summary>
    private bool HasDepartures => (!host.Roster.Departed.IsEmpty && documents.AppliedMembers is not null)
        || (!Turns.Holders.IsEmpty && Turns.Holders.Ids.Any(documents.HasLeft));

    internal static SpareCopies Start(IEngineHost host, DocumentOpenings documents)
    {
        var spares = new SpareCopies(host, documents, DocumentLoans.Serve(host, documents));
        host.Loop.Shard.Housekeeping!.Add(spares.Check);
        if (!spares.Turns.OnlyCopies.IsEmpty)
        {
            spares.Schedule();
        }

        return documents.Spares = spares;
    }

    /// <summary>A document has opened or closed.</summary>
    internal void Schedule()
    {
        lock (_gate)
        {
            (_dueNs, _retryNs) = (long.Min(_dueNs, Now + (IsEager ? 0 : PauseNs)), 0);
            StartIfDue();
        }
    }

    /// <summary>A change is waiting for copies.</summary>
    internal void Hurry()
    {
        lock (_gate)
        {
            _dueNs = long.Min(_dueNs, Now);
            StartIfDue();
        }
    }

    /// <summary>Has all heirs keep these documents open, because a retirement needs more than one keeper.</summary>
    internal void HandOver(uint[] heirs, IEnumerable<uint> ids)
    {
        uint[] onDemand = [.. ids.Except(host.ListDeclared().Keys).Where(id => documents.NameOf(id) is not null)];
        if (onDemand is [])
        {
            return;
        }

        Array.ForEach(host.Options.Budget?.Problem is null ? onDemand : [], id => documents.TryBorrow(id));
        lock (_gate)
        {
            _handover = (heirs, [.. _handover.Ids.Union(onDemand)]);
            Schedule();
        }
    }

    /// <summary>Waits briefly for a keeper, so that the first change replicates like any other.</summary>
    internal Task PlaceAsync(DocumentOpening opening, CancellationToken cancellationToken)
    {
        Schedule();
        return IsEager && !host.ListDeclared().ContainsKey(opening.Identity.Id)
            ? opening.Placed.Task.WaitAsync(TimeSpan.FromSeconds(1), Ambient.Time, cancellationToken)
            : Task.CompletedTask;
    }

    /// <summary>Waits for the round, because a peer's readiness covers only what it has open.</summary>
    /// <param name="peers">Those that are reachable.</param>
    /// <returns>Why this replica must be unready, or null.</returns>
    internal async Task<string?> FindLackAsync(uint[] peers, CancellationToken timeout)
    {
        // The other holder of a closed document may have been replaced while this replica was away.
        bool knowsMembers = Turns.Holders.IsEmpty || !HasReturnedSince(Volatile.Read(ref _passedNs), peers)
            || await documents.CatchUpAsync(timeout).ConfigureAwait(false);
        Task round;
        lock (_gate)
        {
            Check();
            _dueNs = _coveredNs == long.MinValue ? Now : _dueNs;
            StartIfDue();
            round = _round ?? Task.CompletedTask;
        }

        // The probe may have used up its time, and a peer that has the document open says so at once.
        await round.WaitAsync(TimeSpan.FromMilliseconds(GraceMs), Ambient.Time, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await round.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // Only a start or an outage makes the holder unready. Steady use could otherwise do so to all replicas.
        if (!round.IsCompleted && HasReturnedSince(Volatile.Read(ref _coveredNs), peers))
        {
            return "this replica is copying documents to a peer, because no other replica may have their latest "
                + "changes";
        }

        if (knowsMembers && peers is not [])
        {
            Volatile.Write(ref _passedNs, Now);
        }

        return null;
    }

    private bool HasReturnedSince(long timeNs, uint[] peers) =>
        peers is not [] && peers.All(peer => host.Loop.PeerMonitor!.ReachOf(peer).SinceNs > timeNs);

    private void Check()
    {
        lock (_gate)
        {
            if (_round is not null)
            {
                return;
            }

            (long links, ulong progress) = Observe();
            if (links != _seen.Links || HasDepartures)
            {
                Schedule();
            }
            else if (progress != _seen.Progress)
            {
                // A keeper may have given up, which matters only once there are changes.
                _dueNs = long.Min(_dueNs, Now + PauseNs);
            }

            _coveredNs = _dueNs == long.MaxValue ? Now : _coveredNs;
            StartIfDue();
        }
    }

    /// <summary>Checksums of the links and of the open documents. Allocates nothing.</summary>
    private (long Links, ulong Progress) Observe()
    {
        (long links, ulong progress) = (0, 0);
        foreach (uint peer in _peers)
        {
            (bool isUp, long sinceNs) = host.Loop.PeerMonitor!.ReachOf(peer);
            links = unchecked(links + (isUp && !documents.HasLeft(peer) ? sinceNs + 1 : 0));
        }

        foreach (DocumentOpening opening in _open)
        {
            progress = unchecked(progress + opening.Progress);
        }

        return (links, progress);
    }

    private void StartIfDue() => _round ??= Now >= _dueNs ? Task.Run(RunAsync) : null;

    private async Task RunAsync()
    {
        bool isPlaced = false;
        bool isMember = host.Standing.Current.Kind == StandingKind.Member;
        try
        {
            _tried.Clear();
            _stalled.Clear();
            while (!await StepAsync().ConfigureAwait(false) && !host.Loop.Shard.Housekeeping!.IsStopped)
            {
                await Ambient.Delay(PollMs).ConfigureAwait(false);
            }

            isPlaced = _peers is [] || (_tried.Count == 0 && _keepers.Values.All(static it => it.Replica != 0));
        }
        catch (Exception error)
        {
            // A background task: the error is logged, and the round is repeated.
            if (host.Loop.Fault is null && error is not ObjectDisposedException)
            {
                host.Options.Report(LogEvent.OnlyCopy, $"cannot copy documents to a peer: {error.Message}");
            }
        }

        lock (_gate)
        {
            _retryNs = long.Clamp(2 * _retryNs, PauseNs / 4, RetryNsMax);
            _dueNs = isPlaced ? _dueNs : long.Min(_dueNs, Now + _retryNs);
            (_round, _coveredNs) = (null, isMember && Observe().Links == _seen.Links ? Now : _coveredNs);
            StartIfDue();
        }
    }

    /// <returns>True if nothing is left to wait for.</returns>
    private async Task<bool> StepAsync()
    {
        (uint[] Heirs, uint[] Ids) handover;
        lock (_gate)
        {
            _dueNs = long.MaxValue;
            handover = _handover = host.Standing.Fence.IsRaised ? _handover : ([], []);
        }

        await RecheckAsync().ConfigureAwait(false);

        // Every replica opens a declared document, except during the deployment that adds it.
        IEnumerable<uint> shared = host.ListDeclared().Keys.Where(id => QuorumOf(id) is not { HasLackedPeers: true });
        uint[] marked = [.. Turns.OnlyCopies.Ids.Where(documents.IsStored).Except(shared)];
        _open = [.. marked.Select(documents.Find).OfType<DocumentOpening>().Where(static it => !it.IsBorrowed)];
        _peers = marked is [] && handover.Ids is [] && _keepers.Count == 0
            ? []
            : [.. host.Members.Select(static it => it.Replica).Where(peer => peer != _self).Order()];
        _seen = Observe();

        // One at a time, because the application may have closed them to save memory.
        uint[] open = Array.ConvertAll(_open, static it => it.Identity.Id);
        uint[] closed =
        [
            .. marked.Except(open).Except(_tried).Where(id => documents.Find(id) is not { IsConfirmed: true })
                .OrderByDescending(_keepers.ContainsKey).Take(1),
        ];
        uint[] listed = [.. closed.Concat(open).Union(handover.Ids).Take(DocumentLoans.DocumentsMax)];
        bool isSettled = await ChooseKeepersAsync(listed, handover.Heirs, [.. handover.Ids]).ConfigureAwait(false);
        foreach (DocumentOpening opening in _open.Where(it => !_keepers.GetValueOrDefault(it.Identity.Id).IsAwaited))
        {
            _ = opening.Placed.TrySetResult();
        }

        await ReopenAsync(closed).ConfigureAwait(false);
        return isSettled && closed is [] && !HasDepartures;
    }

    /// <summary>Counts the documents as only copies again, if a data directory has left that may have held the other.
    /// </summary>
    /// <remarks>Healing is not enough, because it goes on without the members that are down.</remarks>
    private async Task RecheckAsync()
    {
        uint[] departed = documents.AppliedMembers is null ? [] : [.. host.Roster.Departed.Keys];
        Array.ForEach(departed, replica => host.Roster.Departed.TryRemove(replica, out _));
        uint[] gone = Array.FindAll(Turns.Holders.Ids, it => departed.Contains(it) || documents.HasLeft(it));
        if (gone is [])
        {
            return;
        }

        lock (_gate)
        {
            // A replica that has just returned may have finished a round before it knew.
            _coveredNs = long.Min(_coveredNs, Volatile.Read(ref _passedNs));
        }

        DocumentOpening[] open = documents.All;
        Array.ForEach(open, static it => it.IsConfirmed = false);
        UnopenedGroup[] closed = await host.ListClosedAsync(default).ConfigureAwait(false);
        IEnumerable<uint> ids = closed.Select(static it => it.Id).Concat(open.Select(static it => it.Identity.Id));
        foreach (uint id in ids.Where(id => documents.NameOf(id) is not null))
        {
            Turns.OnlyCopies.Add(id);
        }

        Array.ForEach(gone, replica => Turns.Holders.Remove(replica));
    }

    /// <summary>Sends the last choice to the peers, and chooses again from their replies.</summary>
    /// <returns>True if the choice stands, and its keepers replicate.</returns>
    private async Task<bool> ChooseKeepersAsync(uint[] ids, uint[] heirs, HashSet<uint> handed)
    {
        Dictionary<uint, Keeper> sent = _keepers;
        HashSet<(uint, uint)> further = _further;
        uint[] up = Array.FindAll(_peers, peer => host.Loop.PeerMonitor!.ReachOf(peer).IsUp);
        Keeper[][] replies = await Task.WhenAll(up.Select(peer => loans.RequestAsync(
            peer,
            ids,
            id => sent.GetValueOrDefault(id).Lender == peer || further.Contains((id, peer))
                || (heirs.Contains(peer) && handed.Contains(id)))))
            .ConfigureAwait(false);
        _keepers = ids.Index().ToDictionary(static it => it.Item, it => Choose(
            sent.GetValueOrDefault(it.Item), replies.Select(reply => reply[it.Index])));
        _further = [.. ids.Index().SelectMany(it => ChooseFurther(it.Item, replies.Select(reply => reply[it.Index])))];
        _stalled.UnionWith(from it in _keepers.Values where Now - it.SinceNs > StallNs select it.Replica);
        return _further.SetEquals(further)
            && _keepers.All(it => !it.Value.IsAwaited && it.Value.Lender == sent.GetValueOrDefault(it.Key).Lender);
    }

    private CopyQuorum? QuorumOf(uint id) => documents.Find(id)?.Replication?.Waits.Quorum;

    /// <summary>Adds peers to a document's keeper, until its changes can get the copies that they wait for.</summary>
    private IEnumerable<(uint, uint)> ChooseFurther(uint id, IEnumerable<Keeper> replies)
    {
        if (QuorumOf(id) is not { Demand: > 0 } quorum)
        {
            yield break;
        }

        Keeper[] offers = [.. replies.Where(static it => it.State > LoanState.Full)];
        HashSet<uint> holders =
            [.. from it in offers where it.Lender == 0 || it.Replica == _keepers[id].Replica select it.Replica];
        foreach (Keeper offer in offers.OrderByDescending(it => (quorum.IsVoter(it.Replica), it.State)))
        {
            if (!quorum.MeetsDemand(holders) && holders.Add(offer.Replica))
            {
                yield return (id, offer.Replica);
            }
        }
    }

    private Keeper Choose(Keeper last, IEnumerable<Keeper> offers)
    {
        Keeper best = offers
            .Where(it => it.State != LoanState.Refused && !(it.IsAwaited && _stalled.Contains(it.Replica)))
            .DefaultIfEmpty().MaxBy(it => (it.State, it.Replica == last.Replica));
        return best.IsAwaited && (best.Replica, best.State) == (last.Replica, last.State) ? last : best;
    }

    /// <summary>Keeps a closed document open here until its keeper has confirmed it, or stalls.</summary>
    /// <param name="closed">That document, or none.</param>
    private async Task ReopenAsync(uint[] closed)
    {
        Keeper[] own = await loans.RequestAsync(_self, closed, id => _keepers[id].Replica != 0)
            .ConfigureAwait(false);
        if (closed is not [uint id])
        {
            return;
        }

        DocumentOpening? opening = documents.Find(id);
        bool isConfirmed = await IsConfirmedAsync(opening).ConfigureAwait(false);
        Keeper keeper = _keepers[id];
        bool isLoading = keeper.IsAwaited || opening is { IsRecovering: true };
        _advanced = (id, keeper.Progress) == _advanced.Seen && !isLoading ? _advanced : ((id, keeper.Progress), Now);
        if (isConfirmed || keeper.Replica == 0 || own[0].State == LoanState.Refused || Now - _advanced.AtNs > StallNs)
        {
            opening?.IsConfirmed = isConfirmed;
            _ = _tried.Add(id);
            _advanced = default;
        }
    }

    private static async Task<bool> IsConfirmedAsync(DocumentOpening? opening)
    {
        using var timeout = new CancellationTokenSource();
        Ambient.CancelAfter(timeout, TimeSpan.FromMilliseconds(GraceMs));
        Copies? copies = opening?.Replication is { } document
            ? await document.Copies.CompareAsync(static it => !it.IsOnlyCopy, timeout.Token).ConfigureAwait(false)
            : null;
        return copies is { IsOnlyCopy: false };
    }
}
